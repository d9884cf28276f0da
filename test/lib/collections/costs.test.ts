// The reads and writes that operations need, the chances of random members, and the operations on whole collections.
import { describe, expect, it } from 'vitest'
import { type Combination, combine, combineInto, inOrder } from '../../../lib/collections/structures/algebra.ts'
import { type AnyCollection, classes, collectionOf, copyTo, putMoved } from '../../../lib/collections/structures/any.ts'
import { type CollectionType, collectionTypes } from '../../../lib/collections/structures/head.ts'
import type { StoredList } from '../../../lib/collections/structures/list.ts'
import { orphanGcStep } from '../../../lib/collections/structures/orphans.ts'
import type { Scored } from '../../../lib/collections/structures/scores.ts'
import type { StoredSortedSet } from '../../../lib/collections/structures/sorted-set.ts'
import { streamIdOf } from '../../../lib/collections/structures/streams/ids.ts'
import { verifyCollection } from '../../../lib/collections/structures/verify.ts'
import { all, finish, MemoryStore } from './support/store.ts'

const bytes = (text: string | number) => Buffer.from(String(text))
const open = (store: MemoryStore, name: string) =>
  collectionOf(store, bytes(name), store.get(bytes(name))) as AnyCollection
function elementOf(type: CollectionType, i: number) {
  const member = bytes(`m${i}`)
  if (type === 'stream') return { id: streamIdOf(i + 1, 0), fields: [member, bytes(i)] }
  return type === 'hash' ? [member, bytes(i)] : type === 'sortedSet' ? { member, score: i % 97 } : member
}

function filled(store: MemoryStore, name: string, type: CollectionType, count: number, from = 0) {
  const collection = new classes[type](store, bytes(name), undefined)
  for (let i = from; i < from + count; i++) collection.insert(elementOf(type, i) as never)
  collection.save()
  return collection
}

function costOf(
  store: MemoryStore,
  name: string,
  work: (collection: StoredList & Pick<StoredSortedSet, 'rankOf'>) => unknown
) {
  store.counts = { reads: 0, writes: 0, ranges: 0, flushes: 0, growing: 0 }
  const collection = open(store, name)
  work(collection as never)
  collection.save()
  return store.counts
}

describe('costs', () => {
  it('finds a rank among 30 000 members with a few reads', () => {
    const store = new MemoryStore()
    filled(store, 'z', 'sortedSet', 30_000)
    expect(costOf(store, 'z', (set) => set.rankOf(bytes('m15000'))).reads).toBeLessThanOrEqual(5)
    // Inner pages stay in memory, so most further ranks need only the member and its leaf.
    const many = costOf(store, 'z', (set) => Array.from({ length: 500 }, (_, i) => set.rankOf(bytes(`m${59 * i}`))))
    expect(many.reads / 500).toBeLessThan(2.25)
    expect(costOf(store, 'z', (set) => set.pop(false))).toMatchObject({ reads: 1, writes: 2, growing: 0 })
  })

  it('keeps a queue as small and cheap as it was, however many items have passed', () => {
    const store = new MemoryStore()
    filled(store, 'l', 'list', 5_000)
    const before = store.subkeys.size
    let [reads, writes] = [0, 0]
    for (let i = 0; i < 20_000; i++) {
      const cost = costOf(store, 'l', (list) => list.push(list.pop(false) as Buffer, true))
      reads += cost.reads
      writes += cost.writes
    }
    expect(store.subkeys.size).toBeLessThanOrEqual(before + 3)
    expect(reads / 20_000).toBeLessThan(2.1)
    expect(writes / 20_000).toBeLessThan(3.1)
  })

  it('merges the pages of a list that is thinned out', () => {
    const store = new MemoryStore()
    filled(store, 'l', 'list', 20_000)
    const before = store.subkeys.size
    costOf(store, 'l', (list) => {
      for (let start = 0; start < 1_000; start++) finish(list.removeRanks({ start, end: start + 19 }))
    })
    expect(store.subkeys.size).toBeLessThan(before / 5)
  })
})

describe.each(collectionTypes)('a %s', (type) => {
  it.each([3, 600, 5_000])('of %i members is copied, moved and deleted', (count) => {
    const store = new MemoryStore()
    const source = filled(store, 'a', type, count)
    filled(store, 'b', 'list', 500)
    finish(copyTo(source, store, bytes('b')))
    expect(store.counts.flushes > 0).toBe(count === 5_000)
    putMoved(store, bytes('c'), store.get(bytes('b')) as never)
    store.delHead(bytes('b'))
    const copy: AnyCollection = open(store, 'c')
    finish(verifyCollection(copy))
    const contents = [source, copy].map((each) =>
      all<unknown>(each.reader())
        .map((element) => JSON.stringify(element))
        .sort()
    )
    expect(contents[1]?.join()).toBe(contents[0]?.join())
    for (const name of ['a', 'c']) {
      expect(costOf(store, name, (collection) => collection.deleteSubkeys()).reads).toBeLessThan(2)
      store.delHead(bytes(name))
    }
    expect([store.heads.size, store.subkeys.size]).toEqual([0, 0])
  })

  it('is reported as damaged if any subkey is lost', () => {
    const store = new MemoryStore()
    filled(store, 'a', type, 600)
    for (const [key, value] of [...store.subkeys].filter((_, i, { length }) => i % 100 === 0 || i === length - 1)) {
      store.delSubkey(Buffer.from(key, 'latin1'))
      expect(() => finish(verifyCollection(open(store, 'a')))).toThrow(/The collection at the key 'a' is damaged/)
      store.putSubkey(Buffer.from(key, 'latin1'), value, 0)
    }
  })
})

it('deletes the subkeys whose head is gone or has another id, and no others', () => {
  const store = new MemoryStore()
  filled(store, 'kept', 'sortedSet', 300)
  filled(store, 'replaced', 'list', 300)
  const needed = store.subkeys.size
  filled(store, 'replaced', 'list', 300)
  filled(store, 'gone', 'hash', 600)
  store.delHead(bytes('gone'))
  const gcStore = Object.assign(store, { entryIn: (_: string, key: Buffer) => store.get(key) })
  let [from, orphans] = [undefined as Uint8Array | undefined, 0]
  do {
    const step = orphanGcStep(gcStore, from, 1)
    orphans += step.orphans
    from = step.next
  } while (from !== undefined)
  expect([orphans, store.subkeys.size, store.counts.ranges]).toEqual([2, needed, 1])
  for (const name of ['kept', 'replaced']) finish(verifyCollection(open(store, name)))
})

it.each([
  ['set', 20],
  ['set', 200],
  ['sortedSet', 200]
] as const)('gives each member of a %s of %i the same chance', (type, size) => {
  const set = filled(new MemoryStore(), 'a', type, size) as InstanceType<typeof classes.set>
  for (const count of [1, 3, size / 2]) {
    const times = new Map<string, number>()
    for (let drawn = 0; drawn < 20 * size; drawn += count) {
      const members = all(set.sample(count, true)).map((element) => String(set.memberOf(element)))
      if (new Set(members).size !== count) expect.fail(`${members} are not ${count} distinct members`)
      for (const member of members) times.set(member, (times.get(member) ?? 0) + 1)
    }
    expect(times.size).toBe(size)
    const chiSquare = [...times.values()].reduce((sum, seen) => sum + (seen - 20) ** 2 / 20, 0)
    expect(chiSquare).toBeLessThan(size + 4 * Math.sqrt(2 * size))
  }
})

describe('algebra', () => {
  const textsOf = (elements: readonly Scored[]) => elements.map(({ member, score }) => `${member} ${score}`)

  it.each(['union', 'intersection', 'difference'] as const)(
    'gives the same %s as a reply and as a stored set',
    (operation) => {
      const store = new MemoryStore()
      const collections = [
        filled(store, 'a', 'sortedSet', 600),
        filled(store, 'b', 'set', 600, 400),
        filled(store, 'c', 'sortedSet', 90, 550)
      ]
      const operands = collections.map((collection, i) => ({ collection, weight: i + 1 }))
      const combination = { operation, operands, aggregate: 'sum' } as Combination
      store.coldShare = 0.05
      const target = new classes.sortedSet(store, bytes('t'), undefined)
      finish(combineInto(target, combination))
      const replied = all(finish(inOrder(store, () => combine(combination))).reader)
      expect(replied).toHaveLength({ union: 1_000, intersection: 50, difference: 400 }[operation])
      expect(textsOf(replied)).toEqual(textsOf(all(target.reader())))
      expect(target.scoreOf(bytes('m560'))).toBe(operation === 'difference' ? undefined : 4 * (560 % 97) + 2)
    }
  )

  it('merges and sorts a union that does not fit into memory', () => {
    const store = new MemoryStore()
    const memberOf = (i: number) => Buffer.alloc(2 ** 20, String(i))
    const operands = [0, 5].map((from) => {
      const collection = new classes.sortedSet(store, bytes(from), undefined)
      for (let i = from; i < from + 13; i++) collection.add(memberOf(100 + i), -i)
      return { collection, weight: 1 }
    })
    let passes = 0
    const read = () => {
      passes++
      return combine({ operation: 'union', operands, aggregate: 'min' })
    }
    expect(all(finish(inOrder(store, read)).reader).map(({ score }) => score + 17)).toEqual(
      Array.from({ length: 18 }, (_, i) => i)
    )
    expect(passes).toBe(2)
  })
})
