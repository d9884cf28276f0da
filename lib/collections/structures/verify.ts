// Reads all subkeys of a collection, and compares them with the head and each other.
import type { Entry, PageRange, Steps } from '../../base/source.ts'
import type { AnyCollection } from './any.ts'
import type { BTreeState } from './b-tree.ts'
import { allBitmapPagesOf, BitmapPageCheck, positionOf } from './bitmaps/pages.ts'
import { StoredHash } from './hash.ts'
import { damaged, idOf } from './head.ts'
import { StoredList } from './list.ts'
import { keyBytesOf } from './nodes.ts'
import { Position, scoreBytes, scoredOf } from './scores.ts'
import { orders } from './sequence.ts'
import { StoredSortedSet } from './sorted-set.ts'
import { type CollectionStore, drain, each, fetched, repeat, visitEach } from './store.ts'
import { entryOfItem } from './streams/entries.ts'
import { compareIds, lowestId } from './streams/ids.ts'
import { recordCheckOf } from './streams/mending.ts'
import { StoredStream, treesOf } from './streams/stream.ts'
import { ownerValue, ownsSubkeys, subkeyKinds, subkeysOfKind } from './subkeys.ts'
import { Walk } from './walk.ts'

/** @throws VarveError: VARVE_CORRUPTION */
export function* verifyCollection(collection: AnyCollection): Steps<void> {
  const { store, key, id, size, opened } = collection
  if (id !== undefined) yield* verifyOwner(store, key, id)
  if (collection instanceof StoredList)
    yield* verifyPageCount(collection, yield* verifyTree(collection, opened, orders.list))
  if (collection instanceof StoredSortedSet) yield* verifyPageCount(collection, yield* verifyScores(collection))
  if (collection instanceof StoredStream) yield* verifyPageCount(collection, yield* verifyStream(collection))
  if (collection.hasMembers) yield* drain<unknown>(collection.scanner(size), () => {})
  if (collection instanceof StoredHash) yield* verifyFieldTimes(collection)
}

/** REQUIRES: no field is hidden. */
function* verifyFieldTimes(hash: StoredHash): Steps<void> {
  const { store, key, times, trailer } = hash
  if (times === undefined || trailer === undefined) return
  yield* verifyCollection(times)
  yield* visitEach(store, times.scanner(), ({ member }) => {
    if (!hash.has(member)) throw damaged(key, 'it has the expiry time of a missing field')
  })
  yield* fetched(store, () => {
    const lastMs = times.size === hash.size ? times.timeAt(times.size - 1) : Number.POSITIVE_INFINITY
    if (trailer.firstMs !== times.timeAt(0) || trailer.lastMs !== lastMs)
      throw damaged(key, 'its head does not match the expiry times of its fields')
    if (store.getSubkey(trailer.timer, true)?.equals(ownerValue(store.spaceName, key)) !== true)
      throw damaged(key, 'the timer of its expiring fields is missing or names another key')
  })
}

/** @throws VarveError: VARVE_CORRUPTION */
export function* verifyBitmap(store: CollectionStore, key: Uint8Array, { value: head }: Entry): Steps<void> {
  yield* verifyOwner(store, key, idOf(head) as Buffer)
  const check = new BitmapPageCheck(key, head)
  let rest: PageRange | undefined = allBitmapPagesOf(head)
  yield* repeat(store, () => {
    const page = store.pageSubkeys(rest as PageRange, { entriesMax: 256, bytesMax: 2 ** 20 })
    for (const [subkey, bytes] of page.entries) check.add(positionOf(subkey), bytes.length)
    rest = page.rest
    return rest !== undefined
  })
  check.end()
}

function* verifyOwner(store: CollectionStore, key: Uint8Array, id: Uint8Array): Steps<void> {
  if (!(yield* fetched(store, () => ownsSubkeys(store, key, id))))
    throw damaged(key, 'the record of its owner is missing or names another key')
}

/** Returns the fault of an item, if it has one. It may be repeated after a CacheMiss. */
type Check = (item: Buffer, before: Buffer | undefined, rank: number) => string | undefined

/** Returns the number of pages. */
function* verifyTree(collection: AnyCollection, state: BTreeState, keyBytes: number, check?: Check): Steps<number> {
  const fail = (fault: string): never => {
    throw damaged(collection.key, fault)
  }
  const walk = new Walk(collection, state, keyBytes, fail)
  let count = 0
  let before: Buffer | undefined
  for (let items = yield* walk.reader(); items !== undefined; items = yield* walk.reader()) {
    if (check === undefined) count += items.length
    else
      yield* each(collection.store, items, (item) => {
        const fault = check(item, before, count)
        if (fault !== undefined) fail(fault)
        before = item
        count++
      })
  }
  if (count !== state.size) fail(`its head counts ${state.size} members, but it has ${count}`)
  return walk.pages
}

const verifyScores = (set: StoredSortedSet): Steps<number> =>
  verifyTree(set, set.opened, orders.sortedSet, (item, before, rank) => {
    if (item.length < scoreBytes) return 'a member has no score'
    const { member, score } = scoredOf(item)
    const isInOrder = !before || new Position(score, member, false).isAfter(before, 0, before.length, true)
    if (isInOrder && set.scoreOf(member) === score) return undefined
    return `the score of the member with the rank ${rank} does not match its place`
  })

function* verifyStream(stream: StoredStream): Steps<number> {
  const { entries, records } = treesOf(stream.opened)
  const pages = yield* verifyTree(stream, entries, orders.stream, (item, before = lowestId, rank) => {
    if (entryOfItem(item) === undefined) return `its entry with the rank ${rank} is malformed`
    const isInOrder = compareIds(item, before) > 0 && compareIds(item, stream.lastId) <= 0
    return isInOrder ? undefined : `the id of its entry with the rank ${rank} does not match its place`
  })
  if (stream.entriesAdded < stream.size) throw damaged(stream.key, 'it has more entries than were ever added')
  return pages + (yield* verifyTree(stream, records, keyBytesOf.item, recordCheckOf(stream)))
}

function* verifyPageCount({ store, key, id }: AnyCollection, reached: number): Steps<void> {
  let rest: PageRange | undefined = id && { ...subkeysOfKind(id, subkeyKinds.page), values: false }
  let pages = 0
  yield* repeat(store, () => {
    const page = rest && store.pageSubkeys(rest, { entriesMax: 256, bytesMax: 2 ** 20 })
    pages += page?.entries.length ?? 0
    rest = page?.rest
    return rest !== undefined
  })
  if (pages !== reached) throw damaged(key, 'it has pages that its head does not lead to')
}
