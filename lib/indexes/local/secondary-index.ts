// The objects that `space.index` and `tx.index` return.

import { checkOptions } from '../../base/known-options.ts'
import {
  type CallEncodings,
  type KeyEncoding,
  type KeyOf,
  type ValueEncoding,
  type ValueOf,
  valueEncodingOf
} from '../../bytes/encodings.ts'
import { diskNeeded, tiers } from '../../engine/read/reader.ts'
import type { LiveIndex } from '../local/live-index.ts'
import { asciiTermOf, termBytesOf } from '../model/spans.ts'
import { isKeyedByTerm } from '../model/stored-index.ts'
import type { IndexKey, IndexRange, IndexReadOptions, IndexVerification } from '../model/types.ts'
import { rangeNames } from '../query/query.ts'
import { type AnyIndexOptions, IndexIterator } from './index-iterator.ts'
import { countMatches } from './queries.ts'
import { LocalReader, type Scope } from './reader.ts'

type LookupOptions = Pick<IndexReadOptions, 'snapshot' | 'signal'>

const asBuffer = valueEncodingOf('buffer')
const asText = valueEncodingOf('utf8')

/** The reads of a secondary index. They wait until it is built. `Wanted` is the type of its keys. */
export class IndexReads<Key = string, Value = string, Wanted = IndexKey> {
  readonly #scope: Scope
  readonly #live: LiveIndex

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
    return this.#live
  }

  get name(): string {
    return this.#live.record.name
  }

  /** Resolves to the value of the first entry that has this index key, or to undefined if there is none. */
  get<AskedValue extends ValueEncoding = ValueEncoding>(
    key: Wanted,
    options?: LookupOptions & CallEncodings<KeyEncoding, AskedValue>
  ): Promise<ValueOf<AskedValue, Value> | undefined> {
    type Found = ValueOf<AskedValue, Value>
    try {
      const value = options === undefined && this.#scope.transaction === undefined ? this.#getNow(key) : diskNeeded
      if (value !== diskNeeded) return this.#live.store.context.turn.answer(value as Found | undefined, 2)
      return new IndexIterator<unknown, Found>(this.#scope, this.#live, { ...options, eq: key as IndexKey, limit: 1 })
        .all()
        .then(([entry]) => entry?.[1])
    } catch (error) {
      return Promise.reject(error)
    }
  }

  // Looks a key up without waiting, or returns `diskNeeded`. Both reads happen in one turn, so they need no snapshot.
  #getNow(key: unknown): unknown {
    const live = this.#live
    const { store } = live
    live.check()
    if (!live.isComplete || !live.isOrphanFree || live.space.blocked !== undefined) return diskNeeded
    if (store.context.writer.drain() !== undefined) return diskNeeded
    const term = this.#termOf(key)
    if (term === undefined) return diskNeeded
    const primary = isKeyedByTerm(live) ? this.#holderOf(term) : store.firstValue(live.record.id, term)
    if (primary === undefined || primary === diskNeeded) return primary
    const { valueEncoding } = this.#scope.encodings
    // If the entry has expired between the two reads, an iterator finds the next one.
    return live.spaceReader.get(primary as string | Buffer, valueEncoding, -1, 0, tiers.noWait) ?? diskNeeded
  }

  // Returns the term of an index key; undefined if the key is not valid. An iterator then reports the error.
  #termOf(key: unknown): string | Buffer | undefined {
    try {
      this.#live.definition.checkWanted(key)
      return asciiTermOf(key) ?? termBytesOf(key)
    } catch {
      return undefined
    }
  }

  // Returns the primary key of a term. It prefers a string, which is cheaper than a Buffer, and which has the same
  // bytes unless it contains the replacement character.
  #holderOf(term: string | Uint8Array): unknown {
    const { indexReader } = this.#live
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
    options: IndexRange<Wanted> & IndexReadOptions & CallEncodings<AskedKey, AskedValue> = {}
  ): IndexIterator<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>> {
    return new IndexIterator(this.#scope, this.#live, options as AnyIndexOptions)
  }

  /** Resolves to the number of entries that have an index key in a range. */
  async count(options: IndexRange<Wanted> & LookupOptions = {}): Promise<number> {
    checkOptions(`A count of the index '${this.name}'`, options, [...rangeNames, 'snapshot', 'signal'])
    const { snapshot, signal, ...range } = options as IndexRange & LookupOptions
    this.#live.check()
    const where = { [this.name]: range }
    return countMatches(this.#scope, { where, ...(snapshot && { snapshot }), ...(signal && { signal }) })
  }
}

/** A secondary index of a space. */
export class Index<Key = string, Value = string, Wanted = IndexKey> extends IndexReads<Key, Value, Wanted> {
  /**
   * Resolves when the index has all entries of the space. Rejects if it could not be built, and with VARVE_DUPLICATE_KEY
   * if a unique index has duplicates from the time before it; such an index works nevertheless.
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
