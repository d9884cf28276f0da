// Collections whose subkeys or head are missing or older than the rest, as a repair of the files leaves them.
import { describe, expect, it } from 'vitest'
import { VarveError } from '../../../../lib/base/errors.ts'
import { type Entry, putFlags } from '../../../../lib/base/source.ts'
import {
  classes,
  collectionOf,
  deleteSubkeysAt,
  type PlainCollection
} from '../../../../lib/collections/structures/any.ts'
import type { Collection } from '../../../../lib/collections/structures/collection.ts'
import { StoredHash } from '../../../../lib/collections/structures/hash.ts'
import { type CollectionType, collectionTypes } from '../../../../lib/collections/structures/head.ts'
import { StoredList } from '../../../../lib/collections/structures/list.ts'
import { type OrphanStore, orphanGcStep } from '../../../../lib/collections/structures/orphans.ts'
import { rebuild } from '../../../../lib/collections/structures/rebuild.ts'
import { StoredSet } from '../../../../lib/collections/structures/set.ts'
import { StoredSortedSet } from '../../../../lib/collections/structures/sorted-set.ts'
import { verifyCollection } from '../../../../lib/collections/structures/verify.ts'
import {
  damagedOf,
  isRefused,
  key,
  type State,
  seed,
  storeWith,
  WatchedStore
} from '../../../lib/collections/support/damage.ts'
import { all, finish, MemoryStore, retried } from '../../../lib/collections/support/store.ts'
import { campaign } from '../../../support/campaign.ts'

const cases = campaign('damaged collections', { short: 10, long: 1_000 })

type PlainType = Exclude<CollectionType, 'stream'>
const plainTypes = collectionTypes.filter((type) => type !== 'stream')

const opened = (store: MemoryStore, type: PlainType): PlainCollection => new classes[type](store, key, store.get(key))
const elementsOf = (collection: Collection<unknown>): unknown[] => all(collection.reader())

function nameOf(element: unknown): string {
  if (Buffer.isBuffer(element)) return String(element)
  return String(Array.isArray(element) ? element[0] : (element as { member: Buffer }).member)
}

/** Every tenth name is too long for a page. */
const nameAt = (n: number): Buffer => Buffer.from(`${n}`.padEnd(n % 10 === 0 ? 300 : 100, '.'))

function add(collection: PlainCollection, store: WatchedStore): void {
  const name = nameAt(store.below(2_000))
  if (collection instanceof StoredList) collection.insertAt(store.below(collection.size + 1), name)
  else if (collection instanceof StoredSortedSet) collection.add(name, store.below(100))
  else if (collection instanceof StoredHash) collection.set(name, name)
  else collection.insert(name)
}

function remove(collection: PlainCollection, store: WatchedStore): void {
  const [name, start, choice] = [nameAt(store.below(2_000)), store.below(collection.size), store.below(4)]
  if (collection instanceof StoredHash || collection instanceof StoredSet) collection.remove(name)
  else if (choice === 0) finish(collection.popMany(5, start % 2 === 0, () => {}))
  else if (choice < 3) finish(collection.removeRanks({ start, end: Math.min(collection.size, start + 5) }))
  else if (collection instanceof StoredList) finish(collection.remove(name, start % 2 === 0, 2))
  else collection.remove(name)
}

function change(store: WatchedStore, type: PlainType, count: number, addedShare: number): void {
  const collection = opened(store, type)
  for (let i = 0; i < count; i++) (store.random() < addedShare ? add : remove)(collection, store)
  finish(collection.saveInSlices())
}

/** The states of a collection that grows to three levels, and then changes. */
function historyOf(type: PlainType): State[] {
  const store = new WatchedStore(seed)
  // Each head of the list counts more than `fewSubkeysMax` pages. The delete of a smaller list removes only the pages
  // that its head knows, so newer ones would stay on the disk unless the list was rebuilt first.
  const [first, second] = type === 'list' ? [400, 200] : [100, 200]
  return [first, second, 20, 20, 3, 1].map((count, i) => {
    change(store, type, count, i < 2 ? 1 : 0.7)
    return { head: store.get(key) as Entry, subkeys: new Map(store.subkeys) }
  })
}

/** It can be changed and emptied, and no subkey stays. */
function expectWell(store: WatchedStore, type: PlainType): void {
  change(store, type, 30, 0.6)
  const collection = opened(store, type)
  if (collection.size > 0) finish(verifyCollection(collection))
  if (collection instanceof StoredList || collection instanceof StoredSortedSet)
    finish(collection.popMany(collection.size, false, () => {}))
  else for (const element of elementsOf(collection)) collection.remove(Buffer.from(nameOf(element)))
  finish(collection.saveInSlices())
  expect([store.heads.size, store.subkeys.size]).toEqual([0, 0])
}

describe.each(plainTypes)('a damaged %s', (type) => {
  const history = historyOf(type)
  const numbers = Array.from({ length: cases }, (_, i) => i)

  it('answers with as many elements as it has announced, or reports the damage', () => {
    for (const store of numbers.map((number) => damagedOf(history, number))) {
      const collection = opened(store, type)
      isRefused(() => expect(elementsOf(collection).length).toBe(collection.size))
      if (collection instanceof StoredList || collection instanceof StoredSortedSet)
        isRefused(() => expect(all<unknown>(collection.reader(undefined, true)).length).toBe(collection.size))
      if (collection instanceof StoredList) continue
      for (const count of [3, collection.size])
        isRefused(() => expect(all<unknown>(collection.sample(count, true)).length).toBe(count))
    }
  })

  it('can be changed without an endless loop or another error, and deleted', () => {
    for (const store of numbers.map((number) => damagedOf(history, number))) {
      const before = opened(store, type).size
      // Five changes remove up to 25 elements. The collection has to keep one, or there would be no head to delete.
      for (let i = 0; i < 20 && opened(store, type).size > 25; i++) isRefused(() => change(store, type, 5, 0.5))
      expect(opened(store, type).size).toBeLessThanOrEqual(before + 100)
      expect(deleteSubkeysAt(store, key)).toBe(true)
      expect(store.subkeys.size).toBe(0)
    }
  })

  it('passes verification only if it works', () => {
    let found = 0
    for (const store of numbers.map((number) => damagedOf(history, number))) {
      if (isRefused(() => finish(verifyCollection(opened(store, type))))) found++
      else expectWell(store, type)
    }
    expect(found).toBeGreaterThan(cases / 2)
  })

  it('is rebuilt from the members that can be read', () => {
    const everThere = new Set(history.flatMap((state) => elementsOf(opened(storeWith(state), type)).map(nameOf)))
    for (const store of numbers.map((number) => damagedOf(history, number))) {
      store.coldShare = 0.05
      const size = finish(rebuild(retried(() => opened(store, type))))
      store.coldShare = 0
      const names = elementsOf(opened(store, type)).map(nameOf)
      expect(names.length).toBe(size)
      expect(names.filter((name) => !everThere.has(name))).toEqual([])
      expectWell(store, type)
    }
  })

  it('loses only the members of a missing subkey when it is rebuilt', () => {
    const last = history.at(-1) as State
    const names = elementsOf(opened(storeWith(last), type)).map(nameOf)
    const store = storeWith({ ...last, head: { ...last.head, expiresAt: 77 } })
    const lost = names.find((name) => name.length === 100) as string
    const holds = ([name, value]: [string, Buffer]) => name.endsWith(lost) || value.includes(lost)
    const [name, value] = [...store.subkeys].findLast(holds) as [string, Buffer]
    store.subkeys.delete(name)
    finish(rebuild(opened(store, type)))
    const kept = elementsOf(opened(store, type)).map(nameOf)
    expect(store.get(key)?.expiresAt).toBe(77)
    // A sorted set has each member twice.
    if (type === 'sortedSet') expect(kept).toEqual(names)
    else if (type !== 'list') expect(kept.sort()).toEqual(names.filter((one) => one !== lost).sort())
    else {
      const at = kept.findIndex((one, i) => one !== names[i])
      const [gone, start] = [names.length - kept.length, at < 0 ? kept.length : at]
      expect(kept).toEqual(names.toSpliced(start, gone))
      expect(names.slice(start, start + gone).every((one) => one.length > 100 || value.includes(one))).toBe(true)
    }
  })
})

it.each(['list', 'sortedSet'] as const)('the pages of a %s may refer to each other in any way', (type) => {
  const last = historyOf(type).at(-1) as State
  const pages = [...last.subkeys.keys()].filter((name) => name[0] === '\x01' && name[13] === '\0')
  // A long element has a page of its own. Other bytes in that page are another element, and no damage.
  const ofTree = pages.filter((name) => last.subkeys.get(name)?.length !== nameAt(0).length)
  for (let number = 0; number < cases; number++) {
    const store = storeWith(last, number)
    const oneOf = (names: readonly string[]): string => names[store.below(names.length)] as string
    for (let i = 0; i < 10; i++) store.subkeys.set(oneOf(ofTree), last.subkeys.get(oneOf(pages)) as Buffer)
    expect(isRefused(() => finish(verifyCollection(opened(store, type))))).toBe(true)
    isRefused(() => elementsOf(opened(store, type)))
    finish(rebuild(opened(store, type)))
    expectWell(store, type)
  }
})

it('a head of an unknown type can be deleted', () => {
  const store = new MemoryStore()
  store.putHead(key, Buffer.of(9), undefined, putFlags.typed)
  expect(() => collectionOf(store, key, store.get(key))).toThrow('unknown type 9')
  expect(deleteSubkeysAt(store, key)).toBe(true)
})

it('the orphan GC deletes an orphan whose subkeys lie in a damaged table', () => {
  const store = storeWith(historyOf('hash').at(-1) as State)
  const gcStore: OrphanStore = {
    entryIn: () => undefined,
    pageSubkeys: (range, limits) => {
      if (range.gte?.[0] === 1) throw new VarveError('VARVE_CORRUPTION', 'bad checksum of a block')
      return store.pageSubkeys(range, limits)
    },
    deleteSubkeys: (range) => store.deleteSubkeys(range),
    delSubkey: (part) => store.delSubkey(part)
  }
  expect([orphanGcStep(gcStore, undefined, 10).orphans, store.subkeys.size]).toEqual([1, 0])
})
