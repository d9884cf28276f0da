// TransactionIterator: iterates over the entries of the snapshot, merged with the transaction's own writes.
//
// For the commit it records the part of the range that was consumed, and how many entries of the snapshot that part
// contained. Changes in the part that was not consumed are no conflict.

import { invalid } from '../../../base/errors.ts'
import { keyAfter } from '../../../base/key-ranges.ts'
import { bytesOf, textOf } from '../../../base/key-text.ts'
import { decodeBytes, keyBytes } from '../../../bytes/codec.ts'
import type { KeyEncoding, ValueEncoding } from '../../../bytes/encodings.ts'
import { decodeValueAt } from '../../../bytes/explained.ts'
import { type Bounds, boundsOf, limitOf } from '../../read/bounds.ts'
import { type EntryIterator, headsOf, type IteratorOptions } from '../../read/iterator.ts'
import type { Turn } from '../../read/turn.ts'
import type { RangeCheck } from '../checks.ts'
import type { Access } from './access.ts'
import { isPendingHead, isTouchedPaged, type PendingWrites } from './pending.ts'
import type { ReadSet } from './read-set.ts'

const pageEntries = 64

/** @internal */
export interface TransactionReads {
  readonly readSet: ReadSet
  readonly sequence: number
  readonly timeMs: number
  readonly turn: Turn
  /** Throws once the transaction has ended. */
  check(): void
}

type Found = readonly [key: string, value: string | Uint8Array]

export class TransactionIterator<Item> {
  readonly #reads: TransactionReads
  readonly #access: Access
  readonly #pending: PendingWrites
  readonly #options: IteratorOptions<unknown, KeyEncoding, ValueEncoding>
  readonly #bounds: Bounds
  readonly #withHeads: boolean
  readonly #readRanges: RangeCheck[] = []
  #base: EntryIterator
  #page: readonly (readonly [Buffer, Buffer])[] = []
  #at = 0
  /** The scan of the snapshot has reached its end. */
  #isDry = false
  /** The last unanswered call. */
  #lastCall: Promise<unknown> | undefined
  /** The start of the current part of the range, and the last key that was passed. */
  #start: string | undefined
  #passed: string | undefined
  #entries = 0
  #isAtEnd = false
  #left: number
  #closed = false

  /** @internal */
  constructor(
    reads: TransactionReads,
    access: Access,
    pending: PendingWrites,
    options: IteratorOptions<unknown, KeyEncoding, ValueEncoding>
  ) {
    this.#reads = reads
    this.#access = access
    this.#pending = pending
    this.#options = options
    this.#bounds = boundsOf(options, access.keyEncoding)
    this.#left = limitOf(options.limit)
    this.#withHeads = headsOf(options) !== undefined
    this.#base = access.scan(this.#bounds, options.reverse === true, this.#withHeads)
    reads.readSet.noteScan(this)
  }

  /** Resolves to the next item, or undefined at the end. */
  next(): Promise<Item | undefined> {
    return this.#inOrder(() => this.#next())
  }

  // Answers overlapping calls in their order, each with the items that follow the previous answer.
  #inOrder<Result>(work: () => Promise<Result>): Promise<Result> {
    const answer = this.#lastCall === undefined ? work() : this.#lastCall.then(work, work)
    this.#lastCall = answer
    const over = (): void => {
      if (this.#lastCall === answer) this.#lastCall = undefined
    }
    answer.then(over, over)
    return answer
  }

  async #next(): Promise<Item | undefined> {
    this.#reads.check()
    if (this.#isOver()) return undefined
    for (;;) {
      if (this.#at >= this.#page.length && !this.#isDry) await this.#load()
      const pause = this.#reads.turn.spend(1)
      if (pause !== undefined) {
        await pause
        this.#reads.check()
      }
      const found = this.#step()
      if (found === undefined) return undefined
      if (found === hidden) continue
      this.#left--
      return this.#itemOf(found)
    }
  }

  // After the end was reached, later writes of the transaction do not continue the iteration.
  #isOver(): boolean {
    return this.#closed || this.#left <= 0 || this.#isAtEnd
  }

  async #load(): Promise<void> {
    this.#page = (await this.#base.nextv(pageEntries)) as [Buffer, Buffer][]
    this.#at = 0
    this.#isDry = this.#page.length === 0
    this.#reads.check()
  }

  // Moves past the next key. Returns its entry, `hidden` if the transaction has deleted it, or undefined at the end.
  #step(): Found | typeof hidden | undefined {
    const entry = this.#page[this.#at]
    const stored = entry === undefined ? undefined : textOf(entry[0])
    const own = this.#nextOwn()
    const key = this.#nearer(stored, own)
    if (key === undefined) {
      this.#isAtEnd = true
      return undefined
    }
    if (key === stored) {
      this.#at++
      this.#entries++
      this.#reads.readSet.noteEntries(1)
    }
    this.#passed = key
    const write = this.#pending.get(key)
    if (write === undefined) return entry === undefined ? hidden : [key, entry[1]]
    const isGone = write.type === 'del' || (write.expiresAtMs !== 0 && write.expiresAtMs <= this.#reads.timeMs)
    if (!isGone && entry !== undefined && isTouchedPaged(write)) return [key, entry[1]]
    return isGone || (isPendingHead(write) && !this.#withHeads) ? hidden : [key, write.value]
  }

  #nearer(a: string | undefined, b: string | undefined): string | undefined {
    if (a === undefined || b === undefined) return a ?? b
    return a < b === (this.#options.reverse === true) ? b : a
  }

  #nextOwn(): string | undefined {
    const isReverse = this.#options.reverse === true
    const { start, end } = this.#bounds
    const from = this.#passed ?? this.#start
    let key: string | undefined
    if (from !== undefined) key = this.#pending.seek(from, isReverse, this.#passed === undefined)
    else if (!isReverse) key = this.#pending.seek(start === null ? '' : textOf(start), false, true)
    else key = end === null ? this.#pending.last() : this.#pending.seek(textOf(end), true, false)
    if (key === undefined) return undefined
    const isInside = (start === null || key >= textOf(start)) && (end === null || key < textOf(end))
    return isInside ? key : undefined
  }

  #itemOf([text, stored]: Found): Item {
    const { keyEncoding, valueEncoding } = this.#access
    const key = (): unknown => decodeBytes(keyEncoding, bytesOf(text))
    const value = (): unknown => decodeValueAt(bytesOf(text), valueEncoding, Buffer.from(stored as Uint8Array))
    if (this.#options.values === false) return key() as Item
    if (this.#options.keys === false) return value() as Item
    return [key(), value()] as Item
  }

  /** Resolves to up to `count` items; an empty array at the end. */
  async nextv(count: number): Promise<Item[]> {
    if (!Number.isSafeInteger(count) || count < 1)
      throw invalid(`nextv takes a count of at least 1, not ${String(count)}.`)
    return this.#inOrder(() => this.#gather(count))
  }

  /** Resolves to all remaining items, and closes the iterator. */
  all(): Promise<Item[]> {
    return this.#inOrder(async () => {
      try {
        return await this.#gather(Number.POSITIVE_INFINITY)
      } finally {
        await this.#close()
      }
    })
  }

  /** The same as `all`. */
  toArray(): Promise<Item[]> {
    return this.all()
  }

  async #gather(count: number): Promise<Item[]> {
    const items: Item[] = []
    while (items.length < count) {
      const item = await this.#next()
      if (item === undefined) break
      items.push(item)
    }
    return items
  }

  /** Moves to the first key at or after `key`, or in reverse to the last key at or before it. */
  seek(key: unknown): void {
    this.#reads.check()
    const bytes = keyBytes(this.#access.keyEncoding, key)
    if (this.#lastCall === undefined) this.#seekTo(bytes)
    else this.#inOrder(async () => this.#seekTo(bytes)).catch(() => undefined)
  }

  #seekTo(bytes: Uint8Array): void {
    this.#endRange()
    const { start, end } = this.#bounds
    const isBefore =
      this.#options.reverse === true
        ? end !== null && Buffer.compare(bytes, end) >= 0
        : start !== null && Buffer.compare(bytes, start) < 0
    // If the key lies before the range, the iteration starts at the beginning of the range.
    this.#start = isBefore ? undefined : textOf(bytes)
    this.#base.seek(bytes)
    this.#page = []
    this.#at = 0
    this.#isDry = false
  }

  #endRange(): void {
    const check = this.#currentRange()
    if (check !== undefined) this.#readRanges.push(check)
    this.#passed = undefined
    this.#start = undefined
    this.#entries = 0
    this.#isAtEnd = false
  }

  // The check for the current part of the range; undefined if nothing of it was consumed.
  #currentRange(): RangeCheck | undefined {
    if (this.#passed === undefined && !this.#isAtEnd) return undefined
    let { start, end } = this.#bounds
    const { sequence } = this.#reads
    if (this.#options.reverse === true) {
      if (this.#start !== undefined) end = earlier(keyAfter(bytesOf(this.#start)), end)
      if (!this.#isAtEnd && this.#passed !== undefined) start = bytesOf(this.#passed)
    } else {
      if (this.#start !== undefined) start = later(bytesOf(this.#start), start)
      if (!this.#isAtEnd && this.#passed !== undefined) end = keyAfter(bytesOf(this.#passed))
    }
    return {
      type: 'range',
      space: this.#access.space.id,
      start,
      end,
      sequence,
      entries: this.#entries,
      withHeads: this.#withHeads
    }
  }

  /** @internal */
  checks(): readonly RangeCheck[] {
    const last = this.#currentRange()
    return last === undefined ? this.#readRanges : [...this.#readRanges, last]
  }

  /** Closes the iterator after all earlier calls have been answered. Later calls return no items. */
  close(): Promise<void> {
    return this.#inOrder(() => this.#close())
  }

  async #close(): Promise<void> {
    this.#closed = true
    await this.#base.close()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Item> {
    try {
      for (let item = await this.next(); item !== undefined; item = await this.next()) yield item
    } finally {
      await this.close()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

const hidden = Symbol('hidden')

const later = (a: Uint8Array, b: Uint8Array | null): Uint8Array => (b !== null && Buffer.compare(b, a) > 0 ? b : a)
const earlier = (a: Uint8Array, b: Uint8Array | null): Uint8Array => (b !== null && Buffer.compare(b, a) < 0 ? b : a)
