// What can be done with a collection of any type: open, replace, move, copy and verify it.
import { type Entry, putFlags, type Steps } from '../base/source.ts'
import type { Collection } from './collection.ts'
import { Hash } from './hash.ts'
import { type CollectionType, damaged, idOf, typeOf } from './head.ts'
import { List } from './list.ts'
import { ownerKey, ownerOf, putOwner } from './parts.ts'
import { MemberSet } from './set.ts'
import { SortedSet } from './sorted-set.ts'
import { type CollectionStore, drain, each, fetched, repeat } from './store.ts'

export const classes = { hash: Hash, list: List, set: MemberSet, sortedSet: SortedSet } as const

export type AnyCollection = InstanceType<(typeof classes)[CollectionType]>

/** Undefined for a missing key or a string. REQUIRES: the entry was read with its value. */
export function collectionOf(
  store: CollectionStore,
  key: Uint8Array,
  entry: Entry | undefined
): AnyCollection | undefined {
  const type = entry && typeOf(entry)
  return type === undefined || type === 'string' ? undefined : new classes[type](store, key, entry)
}

/** Deletes the parts of the collection at a key, if there is one. Returns whether the key exists. It is one step. */
export function deletePartsAt(store: CollectionStore, key: Uint8Array): boolean {
  const entry = store.get(key, false)
  if (entry?.isTyped === true) collectionOf(store, key, store.get(key, true))?.deleteParts()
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
  if (existed && collection.size === 0) store.delHead(key)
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
  yield* target.addAll(source.reader())
  target.expiresAt = source.expiresAt
  target.isCompact = source.isCompact
  return yield* saveOver(target)
}

/** Reads all parts, and compares them with the head and each other. @throws VarveError: VARVE_CORRUPTION */
export function* verifyCollection(collection: AnyCollection): Steps<void> {
  const { store, key, id, size } = collection
  const check = (count: number, what: string): void => {
    if (count !== size) throw damaged(key, `its head counts ${size} members, but ${what} ${count}`)
  }
  let count = 0
  if (collection instanceof SortedSet) {
    const reader = collection.reader()
    for (let all = yield* reader(); all !== undefined; all = yield* reader()) {
      yield* each(store, all, ({ member, score }) => {
        if (collection.scoreOf(member) !== score || collection.rankOf(member) !== count)
          throw damaged(key, `the score of the member with the rank ${count} does not match its place`)
        count++
      })
    }
    let [cursor, scores] = [0, 0]
    yield* repeat(store, () => {
      const scanned = collection.scan(cursor, 256)
      scores += scanned.elements.length
      cursor = scanned.cursor
      return cursor !== 0
    })
    check(scores, 'the number of scores is')
  } else yield* drain<unknown>(collection.reader(), () => ++count)
  check(count, 'it has')
  if (id === undefined) return
  const stored = yield* fetched(store, () => store.getPart(ownerKey(id), true))
  const owner = stored && ownerOf(ownerKey(id), stored)
  if (owner?.spaceName !== store.spaceName || !owner.key.equals(key))
    throw damaged(key, owner === undefined ? 'the record of its owner is missing' : 'its parts belong to another key')
}
