// The expiry of hash fields: the stored form against a model, and the calls of the library.
import { expect, test } from 'vitest'
import type { Entry } from '../../../lib/base/source.ts'
import { timers } from '../../../lib/base/timers.ts'
import { copyTo, deleteSubkeysAt, wholeCollectionOf } from '../../../lib/collections/structures/any.ts'
import { shiftedHead } from '../../../lib/collections/structures/field-expiry/trailer.ts'
import { StoredHash } from '../../../lib/collections/structures/hash.ts'
import { rebuild } from '../../../lib/collections/structures/rebuild.ts'
import { verifyCollection } from '../../../lib/collections/structures/verify.ts'
import type { Database, OpenOptions } from '../../../lib/index.ts'
import { isLong, seedOf } from '../../support/campaign.ts'
import { Machine, useMachineTime } from '../support/machine.ts'
import { all, finish, MemoryStore, retried } from './support/store.ts'

useMachineTime()

const never = Number.POSITIVE_INFINITY
const bytes = (text: string): Buffer => Buffer.from(text)
const key = bytes('h')
const opened = (store: MemoryStore, at = key) => retried(() => new StoredHash(store, at, store.get(at)))
const whole = (store: MemoryStore) => wholeCollectionOf(store, key, store.get(key) as Entry) as StoredHash

type Model = Map<string, readonly [value: string, atMs: number | undefined]>
const contentOf = (hash: StoredHash): Model =>
  new Map(all(hash.withExpiries().reader()).map((field) => [String(field[0]), [String(field[1]), field.expiresAt]]))
const linesOf = (model: Model): string => [...model].map(String).sort().join('\n')

function changeOne(store: MemoryStore, hash: StoredHash, model: Model, name: string): void {
  const [field, value, before] = [bytes(name), String(store.random()), model.get(name)]
  const atMs = store.random() < 0.15 ? undefined : store.nowMs + Math.floor(store.random() * 100) - 3
  const kind = Math.floor(store.random() * 6)
  expect(retried(() => hash.get(field))?.toString()).toBe(before?.[0])
  if (kind === 0) expect(retried(() => hash.remove(field))).toBe(model.delete(name))
  else if (kind === 1 && before !== undefined) {
    retried(() => hash.expire(field, atMs))
    model.set(name, [before[0], atMs])
  } else {
    expect(retried(() => hash.set(field, bytes(value), kind === 2 ? 'keep' : atMs))).toBe(before === undefined)
    model.set(name, [value, kind === 2 ? before?.[1] : atMs])
  }
  if ((model.get(name)?.[1] ?? never) <= store.nowMs) model.delete(name)
}

test.each([
  [3, 1, 150],
  [4, 3_000, 100],
  [40, 1, 40],
  [700, 1, 12]
])('a hash with up to %i fields of at least %i bytes follows a model', (count, length, rounds) => {
  const store = new MemoryStore(seedOf('field expiry'))
  const model: Model = new Map()
  for (let left = rounds * (isLong ? 30 : 1); left > 0; left--) {
    store.coldShare = 0.02
    const hash = opened(store)
    for (let i = store.random() * count; i > 0; i--)
      changeOne(store, hash, model, String(Math.floor(store.random() * count)).padStart(length, '-'))
    finish(hash.saveInSlices())
    store.coldShare = 0
    const lastMs = Math.max(...[...model.values()].map(([, atMs = never]) => atMs))
    if (model.size === 0) expect(store.heads.size + store.subkeys.size).toBe(0)
    else {
      expect(store.get(key)?.expiresAt ?? never).toBe(lastMs)
      finish(verifyCollection(whole(store)))
    }
    store.nowMs += Math.floor(store.random() * 40)
    for (const [name, [, atMs = never]] of model) if (atMs <= store.nowMs) model.delete(name)
    const later = opened(store)
    expect([later.size, linesOf(contentOf(later))]).toEqual([model.size, linesOf(model)])
    expect(all(later.sample(3, false)).filter(([name]) => model.has(String(name)))).toHaveLength(model.size && 3)
    if (model.size === 0 || store.random() < 0.4) later.removeExpired(Math.ceil(store.random() * count))
    later.save()
  }
  deleteSubkeysAt(store, key)
  expect(store.subkeys.size).toBe(0)
})

/** Field `i` expires at 2000 + i. */
function filled(count: number): MemoryStore {
  const store = new MemoryStore()
  const hash = opened(store)
  for (let i = 0; i < count; i++) hash.set(bytes(`f${i}`), bytes('v'), 2_000 + i)
  hash.save()
  return store
}

test('a hash has its former bytes when no field expires', () => {
  const [store, plain] = [filled(1), new MemoryStore()]
  for (const hash of [opened(store), opened(plain)]) {
    hash.set(bytes('f0'), bytes('v'))
    hash.save()
  }
  expect([store.get(key), store.subkeys.size]).toEqual([plain.get(key), 0])
})

test('one field among many expired ones is counted by few reads, is found at random, and causes no write', () => {
  const store = filled(3_000)
  store.nowMs = 4_998
  store.counts.reads = store.counts.writes = 0
  const hash = opened(store)
  expect([hash.size, store.counts.reads < 8]).toEqual([1, true])
  for (const isDistinct of [true, false]) expect(String(all(hash.sample(1, isDistinct)))).toBe('f2999,v')
  expect(store.counts.writes).toBe(0)
})

test.each([5, 300])('a shifted head moves the times of %i fields, and a copy has those that are left', (count) => {
  const store = filled(count)
  const head = store.get(key) as Entry
  store.heads.set('h', { ...head, value: shiftedHead(head.value, 500) })
  finish(verifyCollection(whole(store)))
  store.nowMs = 2_501
  finish(copyTo(opened(store), store, bytes('copy')))
  const copy = opened(store, bytes('copy'))
  expect([copy.size, copy.hiddenCount, copy.expiryOf(bytes('f2'))]).toEqual([count - 2, 0, 2_502])
})

test.each([
  ['timer', (name: string) => name[0] === '\x03', 300],
  ['page', (name: string) => name[0] === '\x01' && name[13] === '\x00', 300],
  ['field', (name: string) => name[0] === '\x01' && name[13] === '\x01', 299],
  ['time', (name: string) => name[0] === '\x01' && name[13] === '\x02', 300]
])('a lost %s is found and repaired', (_, isLost, size) => {
  const store = filled(300)
  store.delSubkey(Buffer.from([...store.subkeys.keys()].find(isLost) as string, 'latin1'))
  expect(() => finish(verifyCollection(whole(store)))).toThrow('is damaged')
  finish(rebuild(whole(store)))
  finish(verifyCollection(whole(store)))
  expect([...contentOf(opened(store))].filter(([name, [, at]]) => at === 2_000 + Number(name.slice(1)))).toHaveLength(
    size
  )
})

const pairs = (count: number) => Array.from({ length: count }, (_, i) => [`f${i}`, 'v'] as const)
const pass = (ms: number): Promise<void> => new Promise((resolve) => timers.after(ms, resolve))
const subkeysIn = (db: Database): Promise<number> => db.systemBytes.count({ gte: Buffer.of(1), lt: Buffer.of(4) })

/** Opens the same database for each part. Its date moves only by `clock.ms`. */
async function using(...parts: ((db: Database, clock: { ms: number }) => Promise<void>)[]): Promise<void> {
  const [machine, clock] = [new Machine(1), { ms: 1_700_000_000_000 }]
  const options: OpenOptions = { clock: () => clock.ms }
  for (const part of parts) {
    const db = await machine.run(machine.open(options))
    await machine.run(part(db, clock).finally(() => db.close()))
  }
  machine.release()
}

test('the key has an expiry of its own, and goes with its last field', () =>
  using(async (db, clock) => {
    const hash = db.hash('h')
    await db.transaction((tx) => tx.hash('h').set('a', '1', { ttl: 100 }))
    await hash.set('b', '1', { expiresAt: new Date(clock.ms + 200) })
    expect(await db.ttl('h')).toBe(never)
    await db.touch('h', { ttl: 900 })
    expect([await hash.increment('a'), await hash.ttl('a'), await db.ttl('h')]).toEqual([2, 100, 900])
    await db.touch('h', { ttl: 50 })
    await db.transaction((tx) => tx.persist('h'))
    const snapshot = db.snapshot()
    clock.ms += 100
    expect([await hash.toArray(), await hash.size({ snapshot })]).toEqual([[['b', '1']], 2])
    snapshot.close()
    clock.ms += 100
    expect([await db.has('h'), await db.type('h')]).toEqual([false, undefined])
  }))

test('expired fields give their space back without a read, also after a restart', () =>
  using(
    async (db, clock) => {
      for (const hash of [db.hash('h'), db.space('s').hash('h')]) {
        await hash.setMany(pairs(1_200), { ttl: 100 })
        await hash.persist('f7')
      }
      await db.hash('all').setMany(pairs(200), { ttl: 100 })
      await db.hash('replaced').set('a', '1', { ttl: 10 ** 10 })
      await db.put('replaced', '')
      clock.ms += 60_000
    },
    async (db, clock) => {
      await pass(15_000)
      // Two hashes have an owner and one field each.
      expect(await subkeysIn(db)).toBe(4)
      await db.hash('h').set('later', '1', { ttl: 100 })
      await pass(300)
      expect(await subkeysIn(db)).toBe(6)
      clock.ms += 100
      await pass(300)
      expect([await subkeysIn(db), await db.hash('h').toArray()]).toEqual([4, [['f7', 'v']]])
    }
  ))

test('a slow transaction commits although fields of its hash keep expiring', () =>
  using(async (db, clock) => {
    for (let i = 1; i <= 20; i++) await db.hash('h').set(`f${i}`, 'v', { ttl: i * 300 })
    await db.transaction(
      async (tx) => {
        clock.ms += 300
        await pass(300)
        await tx.hash('h').increment('count')
      },
      { retries: 5 }
    )
    clock.ms += 60_000
    await pass(300)
    expect([await subkeysIn(db), await db.hash('h').toArray()]).toEqual([0, [['count', '1']]])
  }))
