// What can be done with a collection of any type: open, replace, move and copy it.
import { isCorruption } from '../../base/errors.ts'
import { type Entry, putFlags, type Steps } from '../../base/source.ts'
import { Bitmap, copyOf } from './bitmaps/bitmap.ts'
import type { Collection } from './collection.ts'
import { Hash } from './hash.ts'
import { type CollectionType, idOf, isChunked, knownTypeOf, typeOf } from './head.ts'
import { List } from './list.ts'
import { MemberSet } from './set.ts'
import { SortedSet } from './sorted-set.ts'
import { announce, type CollectionStore, fetched } from './store.ts'
import { Stream } from './streams/stream.ts'
import { putOwner } from './sub-entries.ts'

export const classes = { hash: Hash, list: List, set: MemberSet, sortedSet: SortedSet, stream: Stream } as const

export type AnyCollection = InstanceType<(typeof classes)[CollectionType]>
/** A collection that is nothing but its elements. */
export type PlainCollection = Exclude<AnyCollection, Stream>

/** Undefined for a missing key or a string, also a chunked one. REQUIRES: the entry was read with its value. */
export function collectionOf(
  store: CollectionStore,
  key: Uint8Array,
  entry: Entry | undefined
): AnyCollection | undefined {
  const type = entry && typeOf(entry)
  return type === undefined || type === 'string' ? undefined : new classes[type](store, key, entry)
}

/** Like `collectionOf`, but undefined for a head that cannot be read. Its parts are left to the sweep. */
export function readableCollectionOf(store: CollectionStore, key: Uint8Array, head: Entry): AnyCollection | undefined {
  try {
    return knownTypeOf(head.value) && collectionOf(store, key, head)
  } catch (error) {
    if (isCorruption(error)) return undefined
    throw error
  }
}

/** Deletes the parts at a key, if it has any. Returns whether the key exists. It is one step. */
export function deletePartsAt(store: CollectionStore, key: Uint8Array): boolean {
  const entry = store.get(key, false)
  const head = entry?.isTyped === true ? store.get(key, true) : undefined
  if (head !== undefined && isChunked(head)) new Bitmap(store, key, head).deleteParts()
  else if (head !== undefined) readableCollectionOf(store, key, head)?.deleteParts()
  return entry !== undefined
}

/**
 * Saves a collection that was opened without an entry, in place of whatever its key holds. An empty one deletes the key.
 * Returns whether the key existed.
 */
export function* saveOver(collection: Collection<unknown>): Steps<boolean> {
  const { store, key } = collection
  const existed = yield* fetched(store, () => deletePartsAt(store, key))
  yield* collection.saveInSlices()
  if (existed && !collection.exists) store.delHead(key)
  return existed
}

/** Stores a head under another key, also of another space. The caller deletes the old key, and the parts of the new one. */
export function putMoved(store: CollectionStore, key: Uint8Array, { value, expiresAt }: Entry): void {
  const id = idOf(value)
  if (id !== undefined) putOwner(store, id, key, 0)
  store.putHead(key, value, expiresAt, putFlags.typed)
}

/** Copies a collection with its expiry time, in place of whatever the key holds. Returns whether the key existed. */
export function* copyTo(source: Collection<unknown>, store: CollectionStore, key: Uint8Array): Steps<boolean> {
  const target: Collection<unknown> = new classes[source.type](store, key, undefined)
  // A sorted set that is not compact keeps the scores -0.
  target.isCompact = source.isCompact
  announce(store, source.size)
  yield* target.addAll(source.reader())
  if (target instanceof Stream) yield* target.copyRestOf(source as Stream)
  target.expiresAt = source.expiresAt
  target.isCompact = source.isCompact
  return yield* saveOver(target)
}

/** `copyTo` for a chunked string. */
export function* copyChunkedTo(source: Bitmap, store: CollectionStore, key: Uint8Array): Steps<boolean> {
  const target = yield* copyOf(source, store, key)
  const isReplacing = yield* fetched(store, () => deletePartsAt(store, key))
  yield* target.save()
  return isReplacing
}
