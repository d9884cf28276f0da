// StoredHash: fields with values. A packed one keeps the fields in the order in which they were added.
import type { Entry, Pair } from '../../base/source.ts'
import type { CollectionStore } from './store.ts'
import { Table } from './table.ts'

const zero = Buffer.from('0')

export class StoredHash extends Table<Pair> {
  constructor(store: CollectionStore, key: Uint8Array, entry: Entry | undefined) {
    super(store, key, entry, 'hash')
  }

  get(field: Uint8Array): Buffer | undefined {
    return this.valueOfMember(field)
  }

  /** Returns whether the field is new. */
  set(field: Uint8Array, value: Uint8Array): boolean {
    return this.put(field, value)
  }

  /**
   * Stores and returns the sum that `add` makes of a field's value, which is 0 if the field is missing. The caller
   * gives the arithmetic, which has 64 bits or fractions. `add` may throw.
   */
  increment<Sum>(field: Uint8Array, encode: (sum: Sum) => Uint8Array, add: (value: Buffer) => Sum): Sum {
    const sum = add(this.get(field) ?? zero)
    this.put(field, encode(sum))
    return sum
  }

  insert([field, value]: Pair): boolean {
    return this.put(field, value)
  }

  memberOf(pair: Pair): Buffer {
    return pair[0]
  }

  bytesOf([field, value]: Pair): number {
    return field.length + value.length
  }

  protected valueIn(pair: Pair): Buffer {
    return pair[1]
  }

  protected elementOf(pair: Pair): Pair {
    return pair
  }

  protected staysCompact(field: Uint8Array, value: Uint8Array, size: number): boolean {
    const { hashEntries, hashValueBytes } = this.store.thresholds
    return size <= hashEntries && Math.max(field.length, value.length) <= hashValueBytes
  }
}
