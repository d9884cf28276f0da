// IndexIterator: the entries to which a range of an index refers.

import { checkSignal, unlessAborted } from '../../base/abort.ts'
import { noop } from '../../base/empty.ts'
import { invalid, VarveError } from '../../base/errors.ts'
import { checkOptions } from '../../base/known-options.ts'
import type { Steps } from '../../base/source.ts'
import { type CallEncodings, encodingsOf, type KeyEncoding, type ValueEncoding } from '../../bytes/encodings.ts'
import { limitOf } from '../../engine/read/bounds.ts'
import type { LiveIndex } from '../local/live-index.ts'
import type { Document } from '../model/document.ts'
import type { IndexRange, IndexReadOptions } from '../model/types.ts'
import { readNames } from '../query/options.ts'
import { Condition, rangeNames } from '../query/query.ts'
import { fetched, type Stored } from '../query/reader.ts'
import { Scan } from '../query/scan.ts'
import type { Decoded } from './read-entry.ts'
import { LocalReader, type Scope, theRead } from './reader.ts'

/** @internal */
export type AnyIndexOptions = IndexRange & IndexReadOptions & CallEncodings<KeyEncoding, ValueEncoding>

type Pairs = [unknown, unknown][]

const optionNames = [...rangeNames, ...readNames]

/** An iterator over entries `[key, value]`, returned by `index.iterator()`. Close it unless you read it to its end. */
export class IndexIterator<Key, Value> {
  readonly #reader: Promise<LocalReader>
  readonly #answers: AsyncGenerator<Pairs, Pairs | undefined>
  readonly #signal: AbortSignal | undefined
  /**
   * The number of entries that a loop reads at once. A transaction reads none ahead, because they could cause
   * conflicts.
   */
  readonly #loopEntries: number
  #left: number
  /** The entries that the current call has got so far. It asks for `#wanted` of them. */
  #answer: Pairs = []
  #wanted = 0
  #lastCall: Promise<unknown> | undefined
  #isClosed = false

  /** @internal */
  constructor(scope: Scope, live: LiveIndex, options: AnyIndexOptions) {
    checkOptions(`A read of the index '${live.record.name}'`, options, optionNames)
    const condition = new Condition(live, options)
    const encodings = encodingsOf(options, scope.encodings)
    this.#answers = this.#read(condition, options.reverse === true)
    this.#signal = options.signal
    this.#loopEntries = scope.transaction === undefined ? 16 : 1
    this.#left = limitOf(options.limit)
    this.#reader = LocalReader.open(scope, [live], { snapshot: options.snapshot, signal: options.signal, encodings })
    // The first read reports the error.
    this.#reader.catch(noop)
  }

  // Yields the answer of each call that gets all the entries that it wants, and returns the last answer.
  async *#read(condition: Condition, reverse: boolean): AsyncGenerator<Pairs, Pairs> {
    const reader = await this.#reader
    const decode = (document: Document) => reader.run(fetched(reader, () => reader.decoded(document)))
    try {
      if (this.#left === 0) return []
      const own = reader.hasOwnWrites ? await reader.run(ownEntriesOf(reader, condition, reverse)) : []
      const scan = new Scan(reader, { condition, spans: condition.spans }, reverse)
      while (await reader.run(scan.fill(Math.min(this.#left, this.#wanted - this.#answer.length)))) {
        for (let candidate = scan.take(); candidate !== undefined; candidate = scan.take()) {
          const { key, term = '', ahead } = candidate
          for (let next = own.at(-1); next !== undefined && next.rank < term + key !== reverse; next = own.at(-1)) {
            own.pop()
            if (this.#add(await decode(next.document))) yield this.#answer
            if (this.#left === 0) return this.#answer
          }
          const pause = reader.store.context.turn.spend(4)
          if (pause !== undefined) await pause
          const document =
            ahead === undefined
              ? await reader.run(fetched(reader, () => documentWith(reader, condition, key, term)))
              : documentWith(reader, condition, key, term, ahead)
          if (document === undefined) continue
          if (this.#add(document.kind === 'value' ? reader.decoded(document) : await decode(document)))
            yield this.#answer
          if (this.#left === 0) return this.#answer
        }
      }
      for (const { document } of own.reverse().slice(0, this.#left))
        if (this.#add(await decode(document))) yield this.#answer
      return this.#answer
    } finally {
      reader.close()
    }
  }

  /** Adds an entry to the answer. Returns whether the current call has all the entries that it wants. */
  #add(entry: Decoded): boolean {
    this.#left--
    return this.#answer.push(entry) === this.#wanted
  }

  /** Resolves to the next entry, or undefined at the end. */
  async next(): Promise<[Key, Value] | undefined> {
    return (await this.nextv(1))[0]
  }

  /** Resolves to up to `count` entries; an empty array at the end. After an error, every call rejects with it. */
  nextv(count: number): Promise<[Key, Value][]> {
    if (!Number.isSafeInteger(count) || count < 1)
      return Promise.reject(invalid(`nextv takes a count of at least 1, not ${String(count)}.`))
    if (this.#isClosed) return Promise.reject(new VarveError('VARVE_CLOSED', 'The iterator is closed.'))
    const answer = unlessAborted(theRead, this.#signal, this.#answerAfter(this.#lastCall, count))
    this.#lastCall = answer
    return answer
  }

  async #answerAfter(before: Promise<unknown> | undefined, count: number): Promise<[Key, Value][]> {
    if (before !== undefined) await before
    this.#answer = []
    this.#wanted = count
    return ((await this.#answers.next()).value ?? []) as [Key, Value][]
  }

  /** Resolves to all remaining entries, and closes the iterator. */
  async all(): Promise<[Key, Value][]> {
    const entries = this.nextv(Number.MAX_SAFE_INTEGER)
    this.#isClosed = true
    try {
      // The read has closed the snapshot if it has come to its end.
      return await entries
    } catch (error) {
      void this.close()
      throw error
    }
  }

  /** Closes the iterator after all earlier calls have been answered. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#lastCall?.catch(noop)
    void this.#reader.then((reader) => reader.close(), noop)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<[Key, Value], void> {
    try {
      for (;;) {
        const entries = await this.nextv(this.#loopEntries)
        if (entries.length === 0) return
        for (const entry of entries) {
          checkSignal(theRead, this.#signal)
          yield entry
        }
      }
    } finally {
      await this.close()
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

// Returns the document of an index entry; undefined if the entry is an orphan, or the transaction has written the key.
function documentWith(
  reader: LocalReader,
  condition: Condition,
  key: string,
  term: string,
  ahead?: Stored
): Document | undefined {
  const document = reader.isOwn(key) ? undefined : reader.document(key, ahead)
  return document !== undefined && reader.termsOf(document, condition).has(term) ? document : undefined
}

/** Returns the entries that a transaction has put, once for each accepted term, in the reverse order of the read. */
function* ownEntriesOf(
  reader: LocalReader,
  condition: Condition,
  reverse: boolean
): Steps<{ rank: string; document: Document }[]> {
  const own: { rank: string; document: Document }[] = []
  for (const key of reader.ownKeys()) {
    const document = reader.document(key)
    if (reader.spend(2)) yield
    if (document === undefined) continue
    for (const term of yield* fetched(reader, () => reader.termsOf(document, condition)))
      if (condition.accepts(term)) own.push({ rank: term + key, document })
  }
  return own.sort((a, b) => (a.rank < b.rank === reverse ? -1 : 1))
}
