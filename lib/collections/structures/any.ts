// What can be done with a collection of any type: open, replace, move and copy it.
import { isCorruption } from '../../base/errors.ts'
import { type Entry, putFlags, type Steps } from '../../base/source.ts'
import { Bitmap, copyOf } from './bitmaps/bitmap.ts'
import type { Collection } from './collection.ts'
import { trailerOf } from './field-expiry/trailer.ts'
import { StoredHash } from './hash.ts'
import { type CollectionType, hasFieldExpiry, idOf, isPaged, knownTypeOf, typeOf } from './head.ts'
import { StoredList } from './list.ts'
import { StoredSet } from './set.ts'
import { StoredSortedSet } from './sorted-set.ts'
import { announce, type CollectionStore, fetched, overValueAt } from './store.ts'
import { StoredStream } from './streams/stream.ts'
import { ownerValue, putOwner } from './subkeys.ts'

export const classes = {
  hash: StoredHash,
  list: StoredList,
  set: StoredSet,
  sortedSet: StoredSortedSet,
  stream: StoredStream
} as const

export type AnyCollection = InstanceType<(typeof classes)[CollectionType]>
/** A collection that is nothing but its elements. */
export type PlainCollection = Exclude<AnyCollection, StoredStream>

/** Undefined for a missing key or a string, also a paged one. REQUIRES: the entry was read with its value. */
export function collectionOf(
  store: CollectionStore,
  key: Uint8Array,
  entry: Entry | undefined
): AnyCollection | undefined {
  const type = entry && typeOf(entry)
  return type === undefined || type === 'string' ? undefined : new classes[type](store, key, entry)
}

/** `collectionOf` for all that is stored, including expired fields. It reads nothing. */
export const wholeCollectionOf = (store: CollectionStore, key: Uint8Array, head: Entry): AnyCollection | undefined =>
  collectionOf(store, key, hasFieldExpiry(head.value) ? { ...head, fieldsAtMs: Number.NEGATIVE_INFINITY } : head)

/** Like `wholeCollectionOf`, but undefined for a head that cannot be read. Its subkeys are left to the orphan GC. */
export function readableCollectionOf(store: CollectionStore, key: Uint8Array, head: Entry): AnyCollection | undefined {
  try {
    return knownTypeOf(head.value) && wholeCollectionOf(store, key, head)
  } catch (error) {
    if (isCorruption(error)) return undefined
    throw error
  }
}

/** Deletes the subkeys at a key, if it has any. Returns whether the key exists. It is one step. */
export function deleteSubkeysAt(store: CollectionStore, key: Uint8Array): boolean {
  const entry = store.get(key, false)
  const head = entry?.isTyped === true ? store.get(key, true) : undefined
  if (head !== undefined && isPaged(head)) new Bitmap(store, key, head).deleteSubkeys()
  else if (head !== undefined) readableCollectionOf(store, key, head)?.deleteSubkeys()
  return entry !== undefined
}

/**
 * Saves a collection that was opened without an entry, in place of whatever its key holds. An empty one deletes the key.
 * Returns whether the key existed.
 */
export function* saveOver(collection: Collection<unknown>): Steps<boolean> {
  const { store, key } = collection
  const existed = yield* fetched(store, () => deleteSubkeysAt(store, key))
  if (existed) collection.overValue = yield* fetched(store, () => overValueAt(store, key))
  yield* collection.saveInSlices()
  if (existed && !collection.exists) store.delHead(key)
  return existed
}

/**
 * Stores a head under another key, also of another space. The caller deletes the old key, and the subkeys of the
 * new one.
 */
export function putMoved(store: CollectionStore, key: Uint8Array, { value, expiresAt }: Entry): void {
  const id = idOf(value)
  if (id !== undefined) putOwner(store, id, key, 0)
  const timer = trailerOf({ value, isTyped: true })?.timer
  if (timer !== undefined) store.putSubkey(timer, ownerValue(store.spaceName, key), 0)
  store.putHead(key, value, expiresAt, putFlags.typed | overValueAt(store, key))
}

/** Copies a collection with its expiry time, in place of whatever the key holds. Returns whether the key existed. */
export function* copyTo(source: Collection<unknown>, store: CollectionStore, key: Uint8Array): Steps<boolean> {
  return yield* saveOver(yield* unsavedCopyOf(source, store, key))
}

/** Builds a copy with a new id, which the caller has to save. It does not read the key. */
export function* unsavedCopyOf(
  source: Collection<unknown>,
  store: CollectionStore,
  key: Uint8Array
): Steps<Collection<unknown>> {
  const target: Collection<unknown> = new classes[source.type](store, key, undefined)
  target.isCompact = source.isCompact
  announce(store, source.size)
  yield* target.copyFrom(source)
  target.expiresAt = source.expiresAt
  target.isCompact = source.isCompact
  return target
}

/** `copyTo` for a paged string. */
export function* copyPagedTo(source: Bitmap, store: CollectionStore, key: Uint8Array): Steps<boolean> {
  const target = yield* copyOf(source, store, key)
  const isReplacing = yield* fetched(store, () => deleteSubkeysAt(store, key))
  yield* target.save()
  return isReplacing
}
