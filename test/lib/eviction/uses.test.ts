// Which methods count as a use of a key in a cache. A method that is in no table fails the test.
import { EventEmitter } from 'node:events'
import { describe, expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { encodedKeyHash } from '../../../lib/base/hash.ts'
import { Database } from '../../../lib/database/database.ts'
import type { OpenOptions } from '../../../lib/index.ts'
import { scratchInMemory } from '../../support/directory.ts'
import { keyAt, keysFrom, opened } from '../support/caches.ts'

/** The arguments of each method. */
type Calls = Readonly<Record<string, readonly unknown[]>>

interface Methods {
  /** They use the key `used`, and no other. */
  readonly uses: Calls
  readonly others: Calls
  /** They write, which the evictor sees in the log, or they concern no stored value, or they are internal. */
  readonly uncalled: string
}

const used = 'ü'
const byGroup = { where: { group: 1 }, limit: 1 }
const queries = { query: [{ ...byGroup, filter: () => true }], page: [byGroup] }
const scans = { iterator: [], keys: [], values: [], count: [{ ...byGroup, filter: () => true }] }
const handles = 'index hash list set sortedSet stream'

const ofSpace: Methods = {
  uses: {
    get: [used],
    getSync: [used],
    getEntry: [used],
    getMany: [[used]],
    getInto: [used, Buffer.alloc(100)],
    getIntoSync: [used, Buffer.alloc(100)],
    decide: [[used], () => ({ result: 0 })],
    update: [used, () => undefined],
    ...queries
  },
  others: {
    has: [used],
    hasMany: [[used]],
    ttl: [used],
    type: [used],
    first: [],
    last: [],
    explain: [byGroup],
    ...scans
  },
  uncalled: `${handles} put del batch putSync delSync batchSync load deleteRange clear putIf delIf increment touch persist compact changes
    estimateCount approximateSize withIndexes indexes dropIndex
    getRespEncoded storedEntry countsInTables bytesInTables scan scanMarked access putZeroCopy delAtOwner`
}
const ofTransaction: Methods = {
  uses: { get: [used], getEntry: [used], getMany: [[used]], update: [used, () => undefined], ...queries },
  others: { has: [used], ttl: [used], type: [used], ...scans },
  uncalled: `${handles} space put del deleteRange increment touch persist`
}
const ofIndexReads: Methods = { uses: { get: [1] }, others: { iterator: [], count: [] }, uncalled: '' }
const ofIndex: Methods = { ...ofIndexReads, others: { ...ofIndexReads.others, verify: [] } }

const whole = { size: [], toArray: [] }
const random = { random: [], randomMany: [1] }
const algebra = { union: [[]], intersection: [[]], difference: [[]] }
const ofCollection = (uses: Calls, uncalled: string): Methods => ({ uses, others: {}, uncalled: `${uncalled} clear` })
const ofCollections = {
  hash: ofCollection(
    { ...whole, ...random, get: ['a'], getMany: [['a']], has: ['a'], ttl: ['a'], entries: [], keys: [], values: [] },
    'set setMany touch persist delete deleteMany increment'
  ),
  list: ofCollection(
    { ...whole, at: [0], slice: [], indexOf: ['a'], lastIndexOf: ['a'], includes: ['a'], values: [] },
    'push pushMany unshift unshiftMany pop popMany shift shiftMany moveTo set trim insertBefore insertAfter delete'
  ),
  set: ofCollection(
    { ...whole, ...random, ...algebra, has: ['a'], hasMany: [['a']], values: [] },
    'add addMany delete deleteMany pop popMany'
  ),
  sortedSet: ofCollection(
    {
      ...{ ...whole, ...random, ...algebra, has: ['a'], score: ['a'], scoreMany: [['a']], rank: ['a'], at: [0] },
      ...{ count: [], range: [], entries: [], values: [] }
    },
    'add addMany increment delete deleteMany deleteRange popMin popMax popMinMany popMaxMany'
  ),
  stream: ofCollection(
    { ...whole, get: ['1-1'], range: [], entries: [], read: [{ after: '0-0' }], info: [], groups: [] },
    'add delete deleteMany trim group follow'
  )
}
const ofGroup = ofCollection({ consumers: [], pending: [] }, 'create seek consumer acknowledge acknowledgeMany delete')
const ofConsumer = ofCollection(
  { read: [], readPending: [], claim: [['1-1']], claimIdle: [{ idleMs: 0 }] },
  'follow delete'
)

function methodsOf(object: object): string[] {
  const prototype = Object.getPrototypeOf(object)
  const own = Object.entries(Object.getOwnPropertyDescriptors(object))
    .filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
    .map(([name]) => name)
  return prototype === Object.prototype ? own : [...new Set([...own, ...methodsOf(prototype)])]
}

/** Collects the hashes that the reads of a space report. */
function recorded(db: Database, name: string, hashes = new Set<number>()): Set<number> {
  const space = Database.componentsOf(db as Database<unknown, unknown>).spaces.of(name)
  expect(space.usage).toBeDefined()
  space.usage = { touch: (hash) => void hashes.add(hash) }
  return hashes
}

async function expectUses(object: object, methods: Methods, hashes: Set<number>, hash = encodedKeyHash(used)) {
  const { uses, others, uncalled } = methods
  const calls = Object.entries({ ...uses, ...others })
  const classified = [...calls.map(([name]) => name), ...uncalled.split(/\s+/)]
  expect(methodsOf(object).filter((name) => !classified.includes(name))).toEqual([])
  for (const [name, args] of calls) {
    hashes.clear()
    const result = (await Reflect.apply(Reflect.get(object, name), object, args)) as AsyncIterable<unknown> | undefined
    if (result?.[Symbol.asyncIterator] !== undefined) for await (const _ of result);
    expect([...hashes], name).toEqual(name in uses ? [hash] : [])
  }
}

const cacheIn = (db: Database) =>
  db
    .space<string, unknown>('cache', { maxBytes: 100_000, valueEncoding: 'json' })
    .withIndexes({ token: { on: 'token', unique: true }, group: 'group' })

describe.each<[string, OpenOptions, OpenOptions | undefined]>([
  ['the owner', {}, undefined],
  ['an attached thread', {}, { attach: true }],
  ['a sharing process', { shared: true }, { shared: true }]
])('in %s', (_, ofOwner, ofOther) => {
  async function start() {
    const owner = await opened(ofOwner)
    cacheIn(owner)
    const db = ofOther === undefined ? owner : await opened(ofOther, owner.path)
    return { owner, db, cache: cacheIn(db), hashes: recorded(db, 'cache') }
  }

  test('the methods of spaces, indexes and transactions', async () => {
    const { db, cache, hashes } = await start()
    await cache.put(used, { token: 1, group: 1 })
    await cache.put(`${used}2`, { token: 2, group: 1 })
    await expectUses(cache, ofSpace, hashes)
    for (const name of ['token', 'group'] as const) await expectUses(cache.index(name), ofIndex, hashes)
    await db.transaction(async (transaction) => {
      await expectUses(transaction.space(cache), ofTransaction, hashes)
      await expectUses(transaction.index(cache.index('token')), ofIndexReads, hashes)
    })
    await using snapshot = db.snapshot()
    const uses = { get: [used, { snapshot }], query: [{ ...byGroup, snapshot }] }
    await expectUses(cache, { uses, others: {}, uncalled: methodsOf(cache).join(' ') }, hashes)
    await expectUses(cache.index('token'), { ...ofIndex, uses: { get: [1, { snapshot }] } }, hashes)
  })

  test('the methods of collections', async () => {
    const { owner, db, cache, hashes } = await start()
    await cache.hash('hash').set('a', 1)
    await cache.list('list').push('a')
    await cache.set('set').add('a')
    await cache.sortedSet('sortedSet').add('a', 1)
    await cache.stream('stream').add({ a: 1 })
    for (const type of Object.keys(ofCollections) as (keyof typeof ofCollections)[]) {
      const check = (collection: object) => expectUses(collection, ofCollections[type], hashes, encodedKeyHash(type))
      const open = (place: Record<typeof type, (key: string) => object>) => place[type](type)
      await check(open(cache))
      await db.transaction((transaction) => check(open(transaction.space(cache))))
      hashes.clear()
      expect([await cache.type(type), hashes.size]).toEqual([type, 0])
    }
    const group = cache.stream('stream').group('group')
    await group.create()
    await cache.stream('stream').add({ a: 2 })
    await expectUses(group, ofGroup, hashes, encodedKeyHash('stream'))
    // These calls write, so the owner runs them. With `shared`, it does so in a database that no handle shows.
    if (ofOwner.shared === true) return
    await expectUses(group.consumer('consumer'), ofConsumer, recorded(owner, 'cache', hashes), encodedKeyHash('stream'))
  })
})

test('the methods of a database', async () => {
  const db = await opened()
  const uncalled = `space spaces dropSpace snapshot refresh resume transaction flush drain checkpoint backup flushArchive
    backupToArchive takeOverArchive migrate stats describe on off close discard skipUnbuiltIndexes randomBytes source runDecision writeBatch
    confirm indexEntries prepareBatch prepareFormat pauseOrphanGc leaveExpiredFieldsIn ${methodsOf(db.space('other')).join(' ')}`
  await expectUses(db, { uses: {}, others: {}, uncalled }, new Set())
})

test('builds and copies use no key', async () => {
  const db = await opened()
  const cache = cacheIn(db)
  await cache.put(used, { token: 1, other: 1 })
  await cache.hash('hash').set('other', 1)
  const hashes = recorded(db, 'cache')
  await cache.index('other', 'other').ready
  await db.backup(scratchInMemory())
  await db.checkpoint(`${scratchInMemory()}/copy`)
  await db.compact()
  expect(hashes.size).toBe(0)
})

test('the methods of the adapters', async () => {
  const db = await opened()
  const [keyv, driver] = [new KeyvVarve({ db, maxBytes: 10_000 }), varveDriver({ db, maxBytes: 10_000 })]
  await keyv.set(used, 'x')
  await driver.setItem?.(used, 'x', {})
  const hashes = recorded(db, 'keyv')
  const [stored] = await db.space('keyv').keys({ keyEncoding: 'buffer' }).all()
  const ofKeyv = {
    uses: { get: [used], getMany: [[used]] },
    others: { has: [used], hasMany: [[used]], iterator: [] },
    uncalled: `set setMany delete deleteMany clear disconnect ${methodsOf(new EventEmitter()).join(' ')}`
  }
  await expectUses(keyv, ofKeyv, hashes, encodedKeyHash(stored as Buffer))
  const ofDriver = {
    uses: { getItem: [used], getItemRaw: [used], getItems: [[{ key: used }]] },
    others: { hasItem: [used], getMeta: [used], getKeys: [] },
    uncalled: 'getInstance setItem setItemRaw setItems removeItem clear dispose'
  }
  await expectUses(driver, ofDriver, recorded(db, 'unstorage'))
})

test('an entry that is read only through an index stays', async () => {
  const db = await opened()
  const cache = cacheIn(db)
  for (const [token, key] of keysFrom(0, 40).entries()) {
    await cache.put(key, { token, text: 'x'.repeat(5000) })
    await Promise.all([cache.index('token').get(0), cache.query({ where: { token: 1 } }), db.drain()])
  }
  expect(await cache.hasMany([0, 1, 2].map(keyAt))).toEqual([true, true, false])
})
