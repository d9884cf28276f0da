// Changes of many elements give what the same changes give one by one, while reads fail at random.
import { expect, it } from 'vitest'
import type { Steps } from '../../../lib/base/source.ts'
import { StoredHash } from '../../../lib/collections/structures/hash.ts'
import { StoredList } from '../../../lib/collections/structures/list.ts'
import type { Scored } from '../../../lib/collections/structures/scores.ts'
import { type AddOptions, StoredSortedSet } from '../../../lib/collections/structures/sorted-set.ts'
import { verifyCollection } from '../../../lib/collections/structures/verify.ts'
import { campaign } from '../../support/campaign.ts'
import { all, finish, MemoryStore } from './support/store.ts'

const key = Buffer.from('key')
const seeds = Array.from({ length: campaign('bulk changes of collections', { short: 3, long: 100 }) }, (_, i) => i + 1)
const counted = (outcome: number | Steps<number>) => (typeof outcome === 'number' ? outcome : finish(outcome))
const textOf = ({ member, score }: Scored) => `${member} ${Object.is(score, -0) ? '-0' : score}`

function drawsOf(seed: number) {
  const store = new MemoryStore(seed)
  store.coldShare = 0.02
  const below = (count: number) => Math.floor(store.random() * count)
  const padding = 'p'.repeat([0, 50, 300][seed % 3] as number)
  const name = () => ((n) => Buffer.from(`${n % 3 === 0 ? padding : ''}${n}`))(below(900))
  return { store, below, name }
}

it.each(seeds)('adds and removes members of a sorted set, seed %i', (seed) => {
  const { store, below, name } = drawsOf(seed)
  const model = new StoredSortedSet(new MemoryStore(), key, undefined)
  const special = [0, -0, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
  const rounds: (AddOptions | 'remove')[] = [
    {},
    { only: 'new' },
    'remove',
    { direction: 'up' },
    { only: 'existing' },
    {}
  ]
  for (const options of rounds) {
    const set = new StoredSortedSet(store, key, store.get(key))
    const given = Array.from({ length: 64 + below(500) }, () => ({
      member: name(),
      score: special[below(12)] ?? below(50)
    }))
    const at = (i: number) => given[i] as Scored
    if (options === 'remove')
      expect(counted(set.removeMany(given.length, (i) => at(i).member))).toBe(
        given.filter(({ member }) => model.remove(member)).length
      )
    else {
      const changed = given.filter(({ member, score }) =>
        /added|changed/.test(model.add(member, score, options).outcome)
      )
      expect(counted(set.addMany(given.length, at, { ...options, countsChanged: true }))).toBe(changed.length)
    }
    finish(set.saveInSlices())
    finish(verifyCollection(new StoredSortedSet(store, key, store.get(key))))
    expect([set.isCompact, all(set.reader()).map(textOf).join()]).toEqual([
      model.isCompact,
      all(model.reader()).map(textOf).join()
    ])
  }
  const set = new StoredSortedSet(store, key, store.get(key))
  const members = all(set.reader()).map(({ member }) => member)
  // The tree is empty between the removal of the old scores and the insertion of the new ones.
  counted(set.addMany(members.length, (i) => ({ member: members[i] as Buffer, score: -1 - i }), {}))
  expect(
    all(set.reader(undefined, true))
      .map(({ member }) => member)
      .join()
  ).toBe(members.join())
  counted(set.removeMany(members.length, (i) => members[i] as Buffer))
  finish(set.saveInSlices())
  expect([store.heads.size, store.subkeys.size]).toEqual([0, 0])
})

it.each(seeds)('pushes values to both ends of a list, seed %i', (seed) => {
  const { store, below, name } = drawsOf(seed)
  let model: Buffer[] = []
  for (let round = 0; round < 6; round++) {
    const list = new StoredList(store, key, store.get(key))
    const [values, isLast] = [Array.from({ length: 64 + below(100 * round) }, name), below(2) === 0]
    counted(list.pushMany(values.length, (i) => values[i] as Buffer, isLast))
    model = isLast ? [...model, ...values] : [...values.toReversed(), ...model]
    finish(list.saveInSlices())
    finish(verifyCollection(new StoredList(store, key, store.get(key))))
    expect(all(list.reader()).join()).toBe(model.join())
  }
})

it('adds members to a sorted set in several passes if they do not fit into memory', () => {
  const set = new StoredSortedSet(new MemoryStore(), key, undefined)
  const memberOf = (i: number) => Buffer.alloc(i < 18 ? 2 ** 20 - 1 : 1, i)
  expect(counted(set.addMany(64, (i) => ({ member: memberOf(i % 62), score: i }), {}))).toBe(62)
  expect(all(set.reader()).map(({ member }) => member[0])).toEqual(Array.from({ length: 62 }, (_, i) => (i + 2) % 62))
})

it('fills a new hash with few reads, and draws many of its fields with one scan', () => {
  const store = new MemoryStore()
  const hash = new StoredHash(store, key, undefined)
  expect(
    counted(hash.change(1_020, (i) => hash.set(Buffer.from(`f${i % 1_000}`), Buffer.from(`f${i % 1_000}=`))))
  ).toBe(1_000)
  const drawn = all(hash.sample(3_000, false))
  expect(store.counts.reads).toBeLessThan(100)
  expect(drawn.filter(([field, value]) => `${field}=` === `${value}`)).toHaveLength(3_000)
  expect(new Set(drawn.map(String)).size).toBeGreaterThan(900)
})

it.each(seeds)('sets and removes fields that are read ahead, also those that are given twice, seed %i', (seed) => {
  const { store, below, name } = drawsOf(seed)
  const model = new Map<string, string>()
  for (let round = 0; round < 6; round++) {
    const hash = new StoredHash(store, key, store.get(key))
    const fields = Array.from({ length: 100 + below(900) }, name)
    const fieldAt = (i: number) => fields[i] as Buffer
    const before = model.size
    for (const [i, field] of fields.entries())
      if (round % 3 === 2) model.delete(`${field}`)
      else model.set(`${field}`, `${round}.${i}`)
    const outcome =
      round % 3 === 2
        ? hash.removeMany(fields.length, fieldAt)
        : hash.putMany(fields.length, fieldAt, (i) => Buffer.from(`${round}.${i}`))
    expect(counted(outcome)).toBe(Math.abs(model.size - before))
    finish(hash.saveInSlices())
    expect(all(hash.reader()).map(String).sort().join()).toBe([...model].map(String).sort().join())
  }
})

it.each(seeds)('pops and removes ranges of a sorted set by pages, seed %i', (seed) => {
  const { store, below, name } = drawsOf(seed)
  const set = new StoredSortedSet(store, key, undefined)
  counted(set.addMany(3_000, () => ({ member: name(), score: below(50) }), {}))
  const model = all(set.reader()).map(textOf)
  for (const isLast of [true, false]) {
    const [count, popped] = [64 + below(100), [] as string[]]
    finish(set.popMany(count, isLast, (element) => popped.push(textOf(element))))
    expect(popped.join()).toBe((isLast ? model.splice(-count).reverse() : model.splice(0, count)).join())
  }
  const start = below(100)
  finish(set.removeRanks({ start, end: start + 300 }))
  model.splice(start, 300)
  finish(set.saveInSlices())
  finish(verifyCollection(new StoredSortedSet(store, key, store.get(key))))
  expect(all(set.reader()).map(textOf).join()).toBe(model.join())
})

it.each([
  [0, 1],
  [2_000, 0]
])('removes most members of a sorted set, beside others of %i bytes, with %i ranges', (bytes, ranges) => {
  const store = new MemoryStore()
  const set = new StoredSortedSet(store, key, undefined)
  const memberOf = (i: number) => Buffer.from(`${i}`.padEnd(i < 100 ? bytes : 0))
  counted(set.addMany(4_200, (i) => ({ member: memberOf(i), score: i }), {}))
  finish(set.saveInSlices())
  const [model, { growing }] = [all(set.reader()).map(textOf).toSpliced(100, 4_000), store.counts]
  store.coldShare = 0.02
  finish(set.removeRanks({ start: 100, end: 4_100 }))
  finish(set.saveInSlices())
  finish(verifyCollection(new StoredSortedSet(store, key, store.get(key))))
  expect([all(set.reader()).map(textOf), store.counts.ranges, store.counts.growing]).toEqual([model, ranges, growing])
})
