// StoredHash: fields with values. A packed one keeps the fields in the order in which they were added.
import type { Entry, Pair } from '../../base/source.ts'
import type { CollectionStore } from './store.ts'
import { Table } from './table.ts'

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
