// Index: the object that `space.index` returns.

import { valueEncodingOf } from '../bytes/encodings.ts'
import { encodeOrdered, type OrderedKey } from '../bytes/ordered.ts'
import { diskNeeded, tiers } from '../read/reader.ts'
import { IndexIterator } from './index-iterator.ts'
import type { LiveIndex } from './live-index.ts'
import { snapshotFor } from './reading.ts'
import { asciiTermOf } from './spans.ts'
import type { IndexRange, IndexReadOptions, IndexVerification } from './types.ts'
import { verifyIndex } from './verify.ts'

const asBuffer = valueEncodingOf('buffer')
const asText = valueEncodingOf('utf8')

/** A secondary index of a space. Its reads wait until it is built. */
export class Index<Key = string, Value = string> {
  readonly #live: LiveIndex

  /** @internal */
  constructor(live: LiveIndex) {
    this.#live = live
  }

  get name(): string {
    return this.#live.record.name
  }

  /** Resolves when the index has all entries of the space. Rejects if it could not be built. */
  get ready(): Promise<void> {
    return this.#live.ready
  }

  /** Resolves to the value of the first entry that has this index key, or to undefined if there is none. */
  get(key: OrderedKey, options?: Pick<IndexReadOptions, 'snapshot'>): Promise<Value | undefined> {
    try {
      const value = options === undefined ? this.#getNow(key) : diskNeeded
      if (value !== diskNeeded) return this.#live.store.context.turn.answer(value as Value | undefined, 2)
      return this.iterator({ ...options, eq: key, limit: 1 })
        .all()
        .then(([entry]) => entry?.[1])
    } catch (error) {
      return Promise.reject(error)
    }
  }

  // Both reads happen in one turn, so they need no snapshot. Returns `diskNeeded` if the answer has to wait.
  #getNow(key: OrderedKey): unknown {
    const live = this.#live
    const { definition, store } = live
    live.check()
    if (!live.isComplete || !live.isSwept || store.context.writer.settle() !== undefined) return diskNeeded
    const term = asciiTermOf(key) ?? encodeOrdered(key)
    const primary = definition.isUnique ? this.#holderOf(term) : store.firstValue(live.record.id, term)
    if (primary === undefined || primary === diskNeeded) return primary
    // If the entry has expired between the two reads, an iterator finds the next one.
    return (
      live.spaceReader.get(primary as string | Buffer, definition.encodings.valueEncoding, -1, 0, tiers.noWait) ??
      diskNeeded
    )
  }

  // A string is cheaper than a Buffer. It has the same bytes unless it has the replacement character.
  #holderOf(term: string | Uint8Array): unknown {
    const { indexReader, definition } = this.#live
    if (definition.encodings.keyEncoding.isText) {
      const text = indexReader.get(term, asText, -1, 0, tiers.noWait)
      if (typeof text !== 'string' || !text.includes('\ufffd')) return text
    }
    return indexReader.get(term, asBuffer, -1, 0, tiers.noWait)
  }

  /**
   * Iterates over the entries `[key, value]` whose index keys are in a range, in the order of the index keys and then
   * of their own keys. An entry appears once for each of its index keys in the range.
   */
  iterator(options: IndexRange & IndexReadOptions = {}): IndexIterator<Key, Value> {
    return new IndexIterator(this.#live, options)
  }

  /** Compares the index with all entries of the space. Writes continue meanwhile. */
  async verify(): Promise<IndexVerification> {
    const live = this.#live
    await live.idle()
    const snapshot = await snapshotFor(live.store, [live])
    try {
      return await verifyIndex(live, snapshot)
    } finally {
      snapshot.close()
    }
  }
}
