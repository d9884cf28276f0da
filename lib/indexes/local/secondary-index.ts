// The objects that `space.index` and `tx.index` return, and their iterator.

import { checkSignal, unlessAborted } from '../../base/abort.ts'
import { checkArguments, checkFurther } from '../../base/arguments.ts'
import { noop } from '../../base/empty.ts'
import { invalid, VarveError } from '../../base/errors.ts'
import { encodedKeyHash } from '../../base/hash.ts'
import { checkOptions, isOptions, withInherited } from '../../base/known-options.ts'
import type { Steps, Stored } from '../../base/source.ts'
import {
  type CallEncodings,
  encodingsOf,
  type KeyEncoding,
  type KeyOf,
  lenientUtf8,
  type ValueEncoding,
  type ValueOf,
  valueEncodingOf
} from '../../bytes/encodings.ts'
import { limitOf } from '../../engine/read/bounds.ts'
import { diskNeeded, tiers } from '../../engine/read/reader.ts'
import type { Document } from '../model/document.ts'
import { needsDigits } from '../model/exact-terms.ts'
import { hasNull, nullLookupText } from '../model/nulls.ts'
import { asciiTermOf, termBytesOf } from '../model/spans.ts'
import { keptLength, mayMeetStandIn } from '../model/stand-ins.ts'
import { isKeyedByTerm } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import type { IndexKey, IndexRange, IndexReadOptions, IndexVerification } from '../model/types.ts'
import { ExactScan } from '../query/exact-scan.ts'
import { mayLack } from '../query/lacked.ts'
import { readNames } from '../query/options.ts'
import { Condition, type IndexPosition, rangeNames } from '../query/query.ts'
import { fetched } from '../query/reader.ts'
import { runQuery } from '../query/run.ts'
import type { LiveIndex } from './live-index.ts'
import { countMatches, decodeAll } from './queries.ts'
import type { Decoded } from './read-entry.ts'
import { LocalReader, type Scope, theRead } from './reader.ts'

type LookupOptions = Pick<IndexReadOptions, 'snapshot' | 'signal'>

const asBuffer = valueEncodingOf('buffer')
const asText = valueEncodingOf(lenientUtf8)

/** The reads of a secondary index. They wait until it is built. `Wanted` is the type of its keys. */
export class IndexReads<Key = string, Value = string, Wanted = IndexKey> {
  readonly #scope: Scope
  #live: LiveIndex

  /** @internal */
  constructor(scope: Scope, live: LiveIndex) {
    this.#scope = scope
    this.#live = live
  }

  /** @internal */
  get scope(): Scope {
    return this.#scope
  }

  /** @internal */
  get live(): LiveIndex {
    while (this.#live.successor !== undefined) this.#live = this.#live.successor
    return this.#live
  }

  get name(): string {
    return this.live.record.name
  }

  /** Resolves to the value of the first entry that has this index key, or to undefined if there is none. A unique index by field refuses null. */
  get<AskedValue extends ValueEncoding = ValueEncoding>(
    key: Wanted,
    options?: LookupOptions & CallEncodings<KeyEncoding, AskedValue>,
    ...further: []
  ): Promise<ValueOf<AskedValue, Value> | undefined> {
    type Found = ValueOf<AskedValue, Value>
    try {
      if (options !== undefined) checkArguments(ofLookup, options, ...further)
      const value = options === undefined && this.#scope.transaction === undefined ? this.#getNow(key) : diskNeeded
      if (value !== diskNeeded) return this.live.store.context.turn.answer(value as Found | undefined, 2)
      const { isUnique, fields } = this.live.definition
      if (isUnique && fields !== undefined && hasNull(key)) throw invalid(nullLookupText(this.name))
      // It returns no key, so one that is not UTF-8 must not make it fail.
      const { kind } = encodingsOf(options, this.#scope.encodings).keyEncoding
      const first = {
        ...(isOptions(options) && withInherited(options)),
        ...(kind === 'utf8' && { keyEncoding: lenientUtf8 }),
        eq: key as IndexKey,
        limit: 1
      }
      return new IndexIterator<unknown, Found>(this.#scope, this.live, first, true).all().then(([entry]) => entry?.[1])
    } catch (error) {
      return Promise.reject(error)
    }
  }

  // Looks a key up without waiting, or returns `diskNeeded`. Both reads happen in one turn, so they need no snapshot.
  #getNow(key: unknown): unknown {
    const live = this.live
    const { store } = live
    live.check()
    if (!live.isComplete || !live.isOrphanFree || !store.context.order.isApplied(live.space)) return diskNeeded
    const term = this.#termOf(key)
    if (term === undefined) return diskNeeded
    const primary = isKeyedByTerm(live) ? this.#holderOf(term) : store.firstValue(live.record.id, term)
    if (primary === undefined || primary === diskNeeded) return primary
    const { valueEncoding } = this.#scope.encodings
    live.space.usage?.touch(encodedKeyHash(primary as string | Buffer))
    // If the entry has expired between the two reads, an iterator finds the next one.
    return live.spaceReader.get(primary as string | Buffer, valueEncoding, -1, 0, tiers.noWait) ?? diskNeeded
  }

  // Returns the term of an index key; undefined if it needs an iterator, to check the document, to find nulls, or to report an error.
  #termOf(key: unknown): string | Buffer | undefined {
    try {
      this.live.definition.checkWanted(key)
      const ascii = asciiTermOf(key)
      if (ascii !== undefined && ascii.length <= keptLength) return ascii
      return hasNull(key) || needsDigits(key) || mayMeetStandIn(key) ? undefined : termBytesOf(key)
    } catch {
      return undefined
    }
  }

  // Returns the primary key of a term. It prefers a string, which is cheaper than a Buffer, and which has the same
  // bytes unless it contains the replacement character.
  #holderOf(term: string | Uint8Array): unknown {
    const { indexReader } = this.live
    if (this.#scope.encodings.keyEncoding.isText) {
      const text = indexReader.get(term, asText, -1, 0, tiers.noWait)
      if (typeof text !== 'string' || !text.includes('\ufffd')) return text
    }
    return indexReader.get(term, asBuffer, -1, 0, tiers.noWait)
  }

  /**
   * Iterates over the entries `[key, value]` whose index keys are in a range, in the order of the index keys and then
   * of their own keys. An entry appears once for each of its index keys in the range.
   */
  iterator<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: IndexRange<Wanted> & IndexReadOptions & CallEncodings<AskedKey, AskedValue> = {},
    ...further: []
  ): IndexIterator<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>> {
    checkFurther('iterator of an index', further)
    return new IndexIterator(this.#scope, this.live, options as AnyIndexOptions)
  }

  /** Resolves to the number of entries that have an index key in a range. */
  async count(options: IndexRange<Wanted> & LookupOptions = {}, ...further: []): Promise<number> {
    checkFurther('count of an index', further)
    checkOptions(`A count of the index '${this.name}'`, options, [...rangeNames, 'snapshot', 'signal'])
    const { snapshot, signal, ...range } = withInherited(options) as IndexRange & LookupOptions
    this.live.check()
    const where = { [this.name]: range }
    return countMatches(this.#scope, { where, ...(snapshot && { snapshot }), ...(signal && { signal }) })
  }
}

/** A secondary index of a space. */
export class Index<Key = string, Value = string, Wanted = IndexKey> extends IndexReads<Key, Value, Wanted> {
  /**
   * Resolves when the index has all entries of the space. Rejects if it could not be built, and with VARVE_DUPLICATE_KEY
   * if a unique index has duplicates from the time before it; such an index works nevertheless. So does a vector index,
   * for which it rejects with VARVE_INVALID_ARGUMENT if earlier entries have vectors that do not fit.
   */
  get ready(): Promise<void> {
    return this.live.ready
  }

  /** Compares the index with all entries of the space. Writes continue meanwhile. */
  async verify(): Promise<IndexVerification<Key>> {
    const { scope, live } = this
    await live.idle()
    const reader = await LocalReader.open(scope, [live], {})
    try {
      return (await live.verify(reader.snapshot, scope.encodings.keyEncoding)) as IndexVerification<Key>
    } finally {
      reader.close()
    }
  }
}

/** @internal */
type AnyIndexOptions = IndexRange & IndexReadOptions & CallEncodings<KeyEncoding, ValueEncoding>

type Pairs = [unknown, unknown][]

const optionNames = [...rangeNames, ...readNames]
const ofLookup = { call: 'get of an index', names: readNames, takesIndex: true }

/** An iterator over entries `[key, value]`, returned by `index.iterator()`. Close it unless you read it to its end. */
export class IndexIterator<Key, Value> {
  readonly #reader: Promise<LocalReader>
  readonly #answers: AsyncGenerator<Pairs, Pairs | undefined>
  readonly #signal: AbortSignal | undefined
  /** The number of entries that a loop reads at once. In a transaction, reading ahead could cause conflicts. */
  readonly #loopEntries: number
  /** Whether it serves `get`. A cache counts that as a use, but not an iteration. */
  readonly #isLookup: boolean
  #left: number
  /** The entries that the current call has got so far. It asks for `#wanted` of them. */
  #answer: Pairs = []
  #wanted = 0
  #lastCall: Promise<unknown> | undefined
  #isClosed = false

  /** @internal */
  constructor(scope: Scope, live: LiveIndex, options: AnyIndexOptions, isLookup = false) {
    checkOptions(`A read of the index '${live.record.name}'`, options, optionNames)
    const condition = new Condition(live, options)
    const encodings = encodingsOf(options, scope.encodings)
    const reverse = options.reverse === true
    const isQuery = mayLack(condition)
    this.#answers = isQuery ? this.#query(condition, reverse) : this.#read(condition, reverse)
    this.#signal = options.signal
    this.#isLookup = isLookup
    this.#loopEntries = scope.transaction === undefined ? 16 : 1
    this.#left = limitOf(options.limit)
    const { snapshot, signal } = options
    this.#reader = LocalReader.open(scope, [live], { snapshot, signal, encodings, isQuery })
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
      const scan = new ExactScan(reader, { condition, spans: condition.spans }, { reverse })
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
          if (this.#isLookup) reader.noteUse(key)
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

  // `#read` for a range whose entries the index may lack. Each page may need a scan, so the pages grow.
  async *#query(condition: Condition, reverse: boolean): AsyncGenerator<Pairs, Pairs> {
    const reader = await this.#reader
    const all = { where: condition, order: condition, eachTerm: true, reverse }
    try {
      let after: IndexPosition | undefined
      for (let taken = 0; this.#left > 0;) {
        const limit = Math.min(this.#left, Math.max(this.#wanted - this.#answer.length, taken))
        const { matches } = await reader.run(runQuery(reader, { ...all, after, limit }))
        const entries = await reader.run(decodeAll(reader, matches, this.#isLookup))
        await reader.endQuery(false)
        reader.abandonPlan()
        for (const entry of entries) if (this.#add(entry)) yield this.#answer
        const last = matches[limit - 1]
        if (last === undefined) break
        after = { term: last.rank.slice(0, last.rank.length - last.key.length), key: last.key }
        taken += limit
      }
      return this.#answer
    } catch (error) {
      // The function of a transaction may go on after the error, which tells it something about the entries.
      await reader.endQuery(false)?.catch(noop)
      throw error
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

  /** The same as `all`. */
  toArray(): Promise<[Key, Value][]> {
    return this.all()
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

// Returns the document of an index entry; undefined if it does not match, is an orphan, or the transaction has written the key.
function documentWith(
  reader: LocalReader,
  condition: Condition,
  key: string,
  term: string,
  ahead?: Stored
): Document | undefined {
  const document = reader.isOwn(key) || !condition.accepts(term) ? undefined : reader.document(key, ahead)
  return document !== undefined && termsOf(reader, document, condition).has(term) ? document : undefined
}

const termsOf = (reader: LocalReader, document: Document, condition: Condition): Terms =>
  condition.exactTermsIn(document, reader.termsOf(document, condition))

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
    for (const term of yield* fetched(reader, () => termsOf(reader, document, condition)))
      if (condition.accepts(term)) own.push({ rank: term + key, document })
  }
  return own.sort((a, b) => (a.rank < b.rank === reverse ? -1 : 1))
}
