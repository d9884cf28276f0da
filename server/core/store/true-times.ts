// The expiry times that clients see. While an import is open, the stored times are shifted (import-record.ts), so every
// reply and export converts them back. A key whose true time has passed still exists, because only the source of the
// import may delete it.
import type { Steps } from '../../../lib/internal/base.ts'
import {
  type Collection,
  type CollectionStore,
  earliestExpiryOf,
  fetched,
  fieldOf,
  type HashField
} from '../../../lib/internal/collections.ts'
import { type Expiring, importRecordKey, isShifted, releasedTime } from './import-record.ts'

/** The record has to come from the same snapshot as the times, because the import may have ended since. */
const hasImport = (store: CollectionStore): boolean => store.getSubkey(importRecordKey, false) !== undefined

/** It reads the store only for a time in the range of shifted ones. @throws CacheMiss */
export function trueTime<Time extends number | undefined>(
  store: CollectionStore,
  timeMs: Time,
  of: Expiring
): Time | number {
  return isShifted(timeMs, of) && hasImport(store) ? releasedTime(timeMs, of) : timeMs
}

/** Converts the fields of a hash that may have shifted times. */
export const shiftedFields = {
  /** During the release a hash has times of both kinds, so its first stored time says nothing about the true ones. */
  earliestMs: 1,
  convert: ({ 0: name, 1: value, expiresAt }: HashField): HashField =>
    fieldOf(name, value, expiresAt && releasedTime(expiresAt, 'field'))
} as const

/** Undefined unless the collection is a hash whose fields need a conversion. */
export function* conversionOf(collection: Collection<unknown> | undefined): Steps<typeof shiftedFields | undefined> {
  if (collection === undefined || earliestExpiryOf(collection) === undefined) return undefined
  const { store } = collection
  return (yield* fetched(store, () => hasImport(store))) ? shiftedFields : undefined
}
