// A copy by pages has what its source has, or reports the damage.
import { expect, it } from 'vitest'
import type { Entry } from '../../../lib/base/source.ts'
import { type AnyCollection, collectionOf, copyTo } from '../../../lib/collections/structures/any.ts'
import { StoredList } from '../../../lib/collections/structures/list.ts'
import { itemOf } from '../../../lib/collections/structures/scores.ts'
import { StoredSortedSet } from '../../../lib/collections/structures/sorted-set.ts'
import { isMemberKey } from '../../../lib/collections/structures/subkeys.ts'
import { verifyCollection } from '../../../lib/collections/structures/verify.ts'
import { isRefused, key } from './support/damage.ts'
import { all, finish, MemoryStore } from './support/store.ts'

const memberOf = (i: number): Buffer => Buffer.from(`m${1_000 + i}`.padEnd(i % 100 === 99 ? 300 : 0))
const opened = (store: MemoryStore) => collectionOf(store, key, store.get(key) as Entry) as AnyCollection
const pagesOf = ({ subkeys }: MemoryStore): [string, Buffer][] =>
  [...subkeys].filter(([name]) => name[0] === '\x01' && !isMemberKey(Buffer.from(name, 'latin1')))

function storeOf(type: 'list' | 'sortedSet'): MemoryStore {
  const store = new MemoryStore()
  const collection = new (type === 'list' ? StoredList : StoredSortedSet)(store, key, undefined)
  for (let i = 0; i < 500; i++)
    if (collection instanceof StoredList) collection.insert(memberOf(i))
    else collection.add(memberOf(i), i)
  finish(collection.saveInSlices())
  return store
}

it.each(['list', 'sortedSet'] as const)('copies each page of a %s once, and notices any that is missing', (type) => {
  const [store, target] = [storeOf(type), new MemoryStore(2)]
  store.coldShare = target.coldShare = 0.1
  finish(copyTo(opened(store), target, key))
  finish(verifyCollection(opened(target)))
  expect(JSON.stringify(all<unknown>(opened(target).reader()))).toBe(
    JSON.stringify(all<unknown>(opened(store).reader()))
  )
  expect(target.counts.writes).toBe(store.subkeys.size + 1)
  for (const [name, page] of pagesOf(store)) {
    store.subkeys.delete(name)
    const other = new MemoryStore(3)
    expect([isRefused(() => finish(copyTo(opened(store), other, key))), other.heads.size]).toEqual([true, 0])
    store.subkeys.set(name, page)
  }
})

it.each([
  ['out of order', itemOf(1, memberOf(210))],
  ['there twice', itemOf(210, memberOf(1))]
])('refuses a sorted set with a member that is %s', (_, item) => {
  const store = storeOf('sortedSet')
  const replaced = itemOf(210, memberOf(210))
  const [, leaf] = pagesOf(store).find(([, page]) => page.includes(replaced)) as [string, Buffer]
  leaf.set(item, leaf.indexOf(replaced))
  expect(() => finish(copyTo(opened(store), new MemoryStore(2), key))).toThrow('not in the order of their scores')
})
