// EntryIterator: answers the calls of one iterator in their order, even if they overlap, and keeps the event loop
// responsive. A PageReader reads the entries.

import { checkSignal, unlessAborted } from '../../base/abort.ts'
import { noop } from '../../base/empty.ts'
import { invalid, VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { type Encoding, keyBytes } from '../../bytes/codec.ts'
import type { CallEncodings, KeyEncoding, ValueEncoding } from '../../bytes/encodings.ts'
import { boundsOf, limitOf, type RangeOptions } from './bounds.ts'
import type { KeptView } from './kept-view.ts'
import { LongAnswer } from './long-answer.ts'
import type { Entry, Shape } from './page.ts'
import { type PageContext, PageReader, type PageRequest } from './page-reader.ts'
import { holdDuring, type Pin, type Pinned } from './pins.ts'
import { tiers } from './reader.ts'
import type { Snapshot } from './snapshot.ts'
import type { Turn } from './turn.ts'

/** Options of `iterator`, `keys` and `values`. */
export interface IteratorOptions<Key, AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never>
  extends RangeOptions<Key>,
    CallEncodings<AskedKey, AskedValue> {
  /** true: iterates from the last key of the range to the first. */
  readonly reverse?: boolean | undefined
  /** The maximum number of entries; -1 or Infinity for all. */
  readonly limit?: number | undefined
  /** Reads the state of this snapshot. Default: the state at the call. */
  readonly snapshot?: Snapshot | undefined
  /** Aborting this signal ends the iteration: waiting and further reads reject with VARVE_ABORTED. */
  readonly signal?: AbortSignal | undefined
  /** false: keys are not read; they are undefined in the returned entries. */
  readonly keys?: boolean | undefined
  /** false: values are not read; they are undefined in the returned entries. */
  readonly values?: boolean | undefined
  /**
   * false: blocks that are read from tables are not added to the block cache. By default, a long scan adds blocks only
   * while the cache has free space.
   */
  readonly fillCache?: boolean | undefined
  /** @see PageRequest @internal */
  readonly heads?: PageRequest['heads']
}

/** The option of `keys`, `count` and `estimateCount` for collections, which all other reads of ranges skip. */
export interface CollectionsOption {
  /** true: includes the keys that hold a hash, a list, a set or a sorted set. */
  readonly collections?: boolean | undefined
}

/**
 * The option `heads` for the options of a call.
 * @internal
 */
export function headsOf(
  options: CollectionsOption & { readonly values?: boolean | undefined }
): 'included' | undefined {
  if (options.collections !== true) return undefined
  if (options.values === false) return 'included'
  throw invalid('A collection has no value, so only keys() and count() take the option collections.')
}

/** @internal */
export interface IteratorContext extends PageContext {
  readonly keyEncoding: Encoding
  readonly valueEncoding: Encoding
  readonly turn: Turn
  readonly drain: () => Promise<unknown> | undefined
  readonly drainSync: () => void
  readonly onClose: (iterator: { readonly pin: Pin | undefined }) => void
}

/**
 * Iterates over entries. Calls may overlap; they are answered in their order, each with the entries that follow the
 * previous answer.
 * @internal
 */
export class EntryIterator<Item = Entry> implements Pinned {
  readonly #context: IteratorContext
  readonly #signal: AbortSignal | undefined
  readonly #pages: PageReader<Item>
  /** Whether `close` was called. Later calls are refused. */
  #isClosing = false
  #isClosed = false
  /** The last unanswered call; undefined if there is none. */
  #lastCall: Promise<unknown> | undefined
  #hasRetried = false
  pin: Pin | undefined

  constructor(
    context: IteratorContext,
    options: IteratorOptions<unknown, KeyEncoding, ValueEncoding>,
    at: { readonly sequence: number; readonly timeMs: number },
    shape: Shape = 'entry'
  ) {
    this.#context = context
    this.#signal = options.signal
    this.#pages = new PageReader<Item>(context, {
      bounds: boundsOf(options, context.keyEncoding),
      isReverse: options.reverse === true,
      fillsCache: options.fillCache !== false,
      heads: options.heads ?? headsOf(options),
      limit: limitOf(options.limit),
      encodings: {
        key: options.keys === false ? undefined : context.keyEncoding,
        value: options.values === false ? undefined : context.valueEncoding
      },
      shape,
      at
    })
    if (this.#whenApplied() === undefined) this.#pages.open()
  }

  // The scan sees only what is applied when it is opened. Returns a promise if earlier writes are not applied yet.
  #whenApplied(): Promise<unknown> | undefined {
    return this.#pages.isOpen ? undefined : this.#context.drain()
  }

  get isClosed(): boolean {
    return this.#isClosing
  }

  next(holder?: object): Promise<Item | undefined> {
    if (this.#lastCall !== undefined || !this.#pages.hasItem) return this.nextv(1, holder).then(first)
    try {
      this.#check()
      return this.#context.turn.answer(this.#pages.take())
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /**
   * Resolves to up to `count` items; an empty array at the end. `holder` is the user's iterator object. It is kept
   * alive during the call, so that the garbage collector does not close the iterator.
   */
  nextv(count: number, holder?: object): Promise<Item[]> {
    if (!Number.isSafeInteger(count) || count < 1)
      return Promise.reject(invalid(`nextv takes a count of at least 1, not ${String(count)}.`))
    return this.#read(count, holder)
  }

  /** Resolves to all remaining items, and closes the iterator. */
  all(holder?: object): Promise<Item[]> {
    const items = this.#read(Number.POSITIVE_INFINITY, holder)
    // `close` is called before the items are there, so that all later calls are refused.
    const closed = this.close()
    return items.finally(() => closed)
  }

  #read(count: number, holder: object | undefined): Promise<Item[]> {
    try {
      if (this.#isClosing) throw closedError()
      const answer = new LongAnswer<Item>()
      const before = this.#lastCall ?? this.#whenApplied()
      if (before === undefined) this.#check()
      const waiting = before === undefined ? this.#gather(answer, count) : before.catch(noop)
      const items = waiting === undefined ? answer.join(this.#context.turn) : this.#gatherLater(answer, count, waiting)
      if (!(items instanceof Promise)) return this.#context.turn.answer(items)
      return this.#enqueue(unlessAborted(theIteration, this.#signal, items), holder)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Makes later calls wait for this one. */
  #enqueue<Result>(answer: Promise<Result>, holder?: object): Promise<Result> {
    this.#lastCall = answer
    const over = (): void => {
      if (this.#lastCall === answer) this.#lastCall = undefined
    }
    answer.then(over, over)
    if (this.pin !== undefined && holder !== undefined) holdDuring(this.pin, holder, answer)
    return answer
  }

  async #gatherLater(answer: LongAnswer<Item>, count: number, waiting: Promise<unknown>): Promise<Item[]> {
    for (let next: Promise<unknown> | undefined = waiting; next !== undefined; next = this.#gather(answer, count)) {
      await next
      this.#check()
    }
    return answer.join(this.#context.turn)
  }

  /**
   * Takes up to `count` items that are available without blocking. Returns a promise if the caller has to wait and call
   * again.
   */
  #gather(answer: LongAnswer<Item>, count: number): Promise<unknown> | undefined {
    const pages = this.#pages
    while (answer.length < count && !pages.isAtEnd) {
      if (!pages.hasItem) {
        if (pages.failure !== undefined) {
          // Items before the failed entry are returned first, unless all items were requested.
          if (answer.length > 0 && count !== Number.POSITIVE_INFINITY) break
          throw pages.failure.error
        }
        if (!pages.read(tiers.noWait)) return this.#waitForDisk()
      }
      answer.add(pages.takeSome(count - answer.length))
      const pause = pages.hasItem ? undefined : this.#context.turn.spend(pages.weight)
      if (pause !== undefined && answer.length < count) return pause
    }
    return undefined
  }

  /**
   * On Linux a refused read has started the disk's work, so it often succeeds in the next turn of the event loop, which
   * costs less than a job. An iterator tries that only once, because a job reads ahead and fetches large values together.
   */
  #waitForDisk(): Promise<void> {
    if (this.#hasRetried) return this.#pages.readOnThread(() => this.#check())
    this.#hasRetried = true
    return new Promise((resolve) => timers.nextTurn(resolve))
  }

  /** Moves to the first key at or after `key`, or in reverse to the last key at or before it. */
  seek(key: unknown): void {
    if (this.#isClosing) throw closedError()
    this.#check()
    const bytes = keyBytes(this.#context.keyEncoding, key)
    const before = this.#lastCall ?? this.#whenApplied()
    if (before === undefined) {
      this.#pages.seek(bytes)
      return
    }
    const sought = before.catch(noop).then(() => {
      // An aborted read may still be using the scan.
      this.#check()
      this.#pages.seek(bytes)
    })
    this.#enqueue(unlessAborted(theIteration, this.#signal, sought)).catch(noop)
  }

  #check(): void {
    if (this.#isClosed) throw closedError()
    this.checkSignal()
  }

  checkSignal(): void {
    checkSignal(theIteration, this.#signal)
  }

  /** Moves to the current view if the iterator's own view is older than `beforeMs`. */
  refresh(beforeMs: number): 'fresh' | 'stale' | 'refreshed' {
    return this.#pages.refresh(beforeMs)
  }

  /** Stays on the iterator's own view. */
  keep(view: KeptView): void {
    if (!this.#isClosed) this.#pages.keep(view)
  }

  /** Closes the iterator after the calls that were made before. Later calls reject with VARVE_CLOSED. */
  close(): Promise<void> {
    this.#isClosing = true
    if (this.#isClosed) return Promise.resolve()
    if (this.#lastCall === undefined) {
      this.release()
      return Promise.resolve()
    }
    const end = (): void => this.release()
    return this.#enqueue(this.#lastCall.then(end, end))
  }

  /** Closes the iterator at once. Unanswered calls reject with VARVE_CLOSED. */
  release(): void {
    if (this.#isClosed) return
    this.#isClosing = true
    this.#isClosed = true
    this.#context.onClose(this)
    this.#pages.close()
  }

  *[Symbol.iterator](): Generator<Item> {
    const pages = this.#pages
    try {
      if (this.#lastCall !== undefined)
        throw invalid(
          'A for…of loop cannot wait for pending calls of the iterator. Await them first, or use for await.'
        )
      if (this.#isClosing) throw closedError()
      this.#context.drainSync()
      for (;;) {
        this.#check()
        if (pages.hasItem) yield pages.take() as Item
        else if (pages.failure !== undefined) throw pages.failure.error
        else if (pages.isAtEnd) return
        else pages.read(tiers.mayBlock)
      }
    } finally {
      void this.close()
    }
  }
}

const theIteration = 'The iteration'
const first = <Item>(items: readonly Item[]): Item | undefined => items[0]
const closedError = (): VarveError => new VarveError('VARVE_CLOSED', 'The iterator is closed.')
