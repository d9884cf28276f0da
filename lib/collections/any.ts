// What can be done with a collection of any type: open, replace, move, copy and verify it.
import { type Entry, type PageRange, putFlags, type Steps } from '../base/source.ts'
import type { Collection } from './collection.ts'
import { Hash } from './hash.ts'
import { type CollectionType, damaged, idOf, knownTypeOf, typeOf } from './head.ts'
import { List } from './list.ts'
import { ownsParts, partKinds, partsOfKind, putOwner } from './parts.ts'
import { Position, scoreBytes, scoredOf } from './scores.ts'
import { MemberSet } from './set.ts'
import { SortedSet } from './sorted-set.ts'
import { announce, type CollectionStore, drain, each, fetched, repeat } from './store.ts'
import { Walk } from './walk.ts'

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
  const head = entry?.isTyped === true ? store.get(key, true) : undefined
  if (head !== undefined && knownTypeOf(head.value) !== undefined) collectionOf(store, key, head)?.deleteParts()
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
  announce(store, source.size)
  yield* target.addAll(source.reader())
  target.expiresAt = source.expiresAt
  target.isCompact = source.isCompact
  return yield* saveOver(target)
}

/** Reads all parts, and compares them with the head and each other. @throws VarveError: VARVE_CORRUPTION */
export function* verifyCollection(collection: AnyCollection): Steps<void> {
  const { store, key, id, size } = collection
  if (id !== undefined && !(yield* fetched(store, () => ownsParts(store, key, id))))
    throw damaged(key, 'the record of its owner is missing or names another key')
  if (collection instanceof List || collection instanceof SortedSet) yield* verifyTree(collection)
  if (!(collection instanceof List)) yield* drain<unknown>(collection.scanner(size), () => {})
}

function* verifyTree(collection: List | SortedSet): Steps<void> {
  const { store, key, id, size, opened } = collection
  const fail = (fault: string): never => {
    throw damaged(key, fault)
  }
  const walk = new Walk(collection, opened, collection instanceof SortedSet, fail)
  let count = 0
  let before: Buffer | undefined
  for (let items = yield* walk.reader(); items !== undefined; items = yield* walk.reader()) {
    if (collection instanceof List) count += items.length
    else
      yield* each(store, items, (item) => {
        if (item.length < scoreBytes) fail('a member has no score')
        const { member, score } = scoredOf(item)
        const isInOrder = !before || new Position(item, 'both', false).isAfter(before, 0, before.length, true)
        if (!isInOrder || collection.scoreOf(member) !== score)
          fail(`the score of the member with the rank ${count} does not match its place`)
        before = item
        count++
      })
  }
  if (count !== size) fail(`its head counts ${size} members, but it has ${count}`)
  let rest: PageRange | undefined = id && { ...partsOfKind(id, partKinds.page), values: false }
  let pages = 0
  yield* repeat(store, () => {
    const page = rest && store.pageParts(rest, { entriesMax: 256, bytesMax: 2 ** 20 })
    pages += page?.entries.length ?? 0
    rest = page?.rest
    return rest !== undefined
  })
  if (pages !== walk.pages) fail('it has pages that its head does not lead to')
}
