// The heads of collections in the engine, and the calls for strings that meet one.
import { describe, expect, test } from 'vitest'
import native from '#native'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { type PageRange, putFlags } from '../../../lib/base/source.ts'
import { Database } from '../../../lib/database/database.ts'
import { type ChangeFeed, open, VarveError, verify } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf, openMemory } from '../support/databases.ts'
import { read } from '../support/feeds.ts'
import { putHead, putSubkey } from '../support/heads.ts'

const sourceOf = (db: Database) => db.source({ idOf: (id) => id, mode: 'blocking' })
const entryOf = (db: Database, key: string) => sourceOf(db).get(1, Buffer.from(key), true)
const pageOf = (db: Database, range: PageRange): string[] =>
  sourceOf(db)
    .page(1, range, { entriesMax: 1000, bytesMax: 1 << 30 })
    .entries.map((pair) => `${pair[0]}${pair.isTyped ? '*' : ''}`)

const long = '\x01'.padEnd(300_000, 'v')
const later = Date.now() + 3_600_000

/** The strings a, c and e, and the heads b and d, of which d is long and expires. */
async function filled(place: string): Promise<Database> {
  const db = await open(scratch())
  for (const key of 'abce') await db.put(key, '1')
  await putHead(db, 'b')
  await putHead(db, 'd', { value: long, expiresAt: later })
  if (place === 'compacted') await db.compact()
  if (place === 'flushed') await db.flush()
  if (place !== 'replayed') return db
  await db.close()
  return open(db.path)
}

describe.each(['in memory', 'replayed', 'flushed', 'compacted'])('heads that are %s', (place) => {
  test('a source tells them from strings', async () => {
    await using db = await filled(place)
    expect(entryOf(db, 'a')?.isTyped).toBeUndefined()
    expect(entryOf(db, 'b')).toMatchObject({ isTyped: true, value: Buffer.from('\x01head'), expiresAt: undefined })
    expect(entryOf(db, 'd')).toMatchObject({ isTyped: true, expiresAt: later })
    expect(entryOf(db, 'd')?.value.toString()).toBe(long)
    expect(pageOf(db, {})).toEqual(['a', 'c', 'e'])
    expect(pageOf(db, { reverse: true })).toEqual(['e', 'c', 'a'])
    expect(pageOf(db, { collections: true })).toEqual(['a', 'b*', 'c', 'd*', 'e'])
    expect(pageOf(db, { collections: true, reverse: true, values: false })).toEqual(['e', 'd*', 'c', 'b*', 'a'])
    await db.close()
    // The files are intact, but these heads are not those of real collections.
    const { files, collections } = await verify(db.path)
    expect([files.every(({ ok }) => ok), collections?.damaged.map(({ key }) => String(key))]).toEqual([
      true,
      ['b', 'd']
    ])
  })

  test('reads of values refuse them', async () => {
    await using db = await filled(place)
    const calls = (key: string): (() => unknown)[] => [
      () => db.get(key),
      () => db.get(key, { valueEncoding: 'buffer' }),
      () => db.getSync(key),
      () => db.getInto(key, Buffer.alloc(10)),
      () => db.getIntoSync(key, Buffer.alloc(10)),
      () => db.getMany(['a', key]),
      () => db.getEntry(key),
      () => db.increment(key),
      () => db.transaction((tx) => tx.get(key)),
      () => db.decide([key], () => ({ result: 0 })),
      () => db.putIf(key, '2', { value: '\x01head' }),
      () => db.delIf(key, { value: '\x01head' })
    ]
    for (const key of 'bd') {
      for (const call of calls(key)) {
        const { code, message } = await failureOf(call)
        expect([code, message], String(call)).toEqual(['VARVE_WRONG_TYPE', expect.stringContaining(`'${key}'`)])
      }
    }
  })

  test('reads of ranges skip them unless they ask for collections', async () => {
    await using db = await filled(place)
    const collections = true
    expect(await db.keys().all()).toEqual([...'ace'])
    expect([await db.first({ gt: 'a' }), await db.last({ lt: 'e' })]).toEqual([
      ['c', '1'],
      ['c', '1']
    ])
    expect([await db.count(), db.estimateCount(), (await db.query({})).length]).toEqual([3, 3, 3])
    expect(await db.keys({ collections, reverse: true }).all()).toEqual([...'edcba'])
    expect([await db.count({ collections }), db.estimateCount({ collections })]).toEqual([5, 5])
    await db.transaction(
      async (tx) => {
        expect([await tx.values().all(), await tx.count()]).toEqual([[...'111'], 3])
        expect([await tx.keys({ collections }).all(), await tx.count({ collections })]).toEqual([[...'abcde'], 5])
        tx.put('z', '')
      },
      { retries: 0 }
    )
    for (const call of [
      () => db.values({ collections } as object),
      () => db.count({ collections, filter: () => true })
    ])
      expect((await failureOf(call)).code).toBe('VARVE_INVALID_ARGUMENT')
  })

  test('the calls for any key work on them', async () => {
    await using db = await filled(place)
    expect([await db.hasMany([...'bdz']), await db.transaction((tx) => tx.has('b'))]).toEqual([
      [true, true, false],
      true
    ])
    expect([await db.putIf('b', '2', { absent: true }), await db.ttl('b')]).toEqual([false, Number.POSITIVE_INFINITY])
    expect([await db.touch('b', { expiresAt: later }), await db.persist('d')]).toEqual([true, true])
    expect(entryOf(db, 'b')).toMatchObject({ isTyped: true, expiresAt: later })
    expect(entryOf(db, 'd')).toMatchObject({ isTyped: true, expiresAt: undefined })
    await db.clear({ limit: 2 })
    await db.put('d', 'string')
    expect([pageOf(db, { collections: true }), await db.get('d')]).toEqual([[...'cde'], 'string'])
  })

  test('the reads of the server stop at them', async () => {
    await using db = await filled(place)
    const keys = { source: Buffer.from('azbc'), spans: Uint32Array.of(0, 1, 1, 1, 2, 1, 3, 1), from: 0, count: 4 }
    expect(
      db.getRespEncoded(keys, { target: Buffer.alloc(99), missing: Buffer.from('-'), ends: new Uint32Array(4) })
    ).toBe(2)
  })
})

test('scans that have passed many heads do not hide them from other scans', async () => {
  await using db = await open(scratch())
  const keys = Array.from({ length: 200 }, (_, i) => `k${1000 + i}`)
  for (const key of keys) await putHead(db, key)
  for (const reverse of [false, true, false]) expect(pageOf(db, { reverse })).toEqual([])
  expect(pageOf(db, { collections: true })).toHaveLength(200)
  for (const key of keys) await db.del(key)
  for (const reverse of [false, true, false]) expect(pageOf(db, { reverse, collections: true })).toEqual([])
  await putHead(db, 'k1100')
  expect(pageOf(db, { collections: true })).toEqual(['k1100*'])
})

test('an attached thread writes heads and subkeys', async () => {
  await using owner = await open(scratch())
  await using db = await open(owner.path, { attach: true })
  await putHead(db, 'h')
  await putSubkey(db, 'p')
  expect([entryOf(owner, 'h')?.isTyped, entryOf(db, 'h')?.isTyped]).toEqual([true, true])
  expect(await owner.systemBytes.has(Buffer.from('\x01p'))).toBe(true)
})

test('reads that need the disk recognise a head', async () => {
  const fs = native.memoryFileSystem()
  await using db = await openMemory(fs, { blockCacheBytes: 0 })
  await putHead(db, 'h')
  await db.flush()
  native.memoryCold(fs, true)
  for (const call of [() => db.get('h'), () => db.getMany(['a', 'h']), () => db.getEntry('h')])
    expect((await failureOf(call)).code).toBe('VARVE_WRONG_TYPE')
})

test('a head expires, and compaction removes it', async () => {
  let nowMs = 1_000
  await using db = await open(scratch(), { clock: () => nowMs })
  await putHead(db, 'h', { expiresAt: 2_000 })
  await db.flush()
  nowMs = 2_000
  expect([await db.get('h'), await db.count({ collections: true })]).toEqual([undefined, 0])
  await db.put('a', '')
  await db.compact()
  expect(db.describe()).not.toContain('heads')
})

test.each([
  [false, false],
  [false, true],
  [true, false],
  [true, true]
])(
  'a new head conflicts with a range that was read with collections (%s; attached: %s)',
  async (collections, attach) => {
    await using owner = await open(scratch())
    await using other = await open(owner.path, { attach: true })
    let runs = 0
    await (attach ? other : owner).transaction(async (tx) => {
      await tx.keys({ collections }).all()
      if (runs++ === 0) await putHead(owner, 'h')
      tx.put('z', '')
    })
    expect(runs).toBe(collections ? 2 : 1)
  }
)

test('the removals of an attached thread are no puts for a full disk', async () => {
  await using owner = await open(scratch())
  await using db = await open(owner.path, { attach: true })
  const refusal = new VarveError('VARVE_DISK_FULL', 'The disk is full.')
  Object.defineProperty(Database.componentsOf(owner).health, 'refusal', { value: refusal })
  const write = (flags: number) => db.writeBatch((batch) => batch.put(1, 'h', '\x01', 0, putFlags.typed | flags), false)
  expect((await failureOf(() => write(0))).code).toBe('VARVE_DISK_FULL')
  await write(putFlags.shrinking)
  expect(entryOf(owner, 'h')?.isTyped).toBe(true)
})

test('Level skips heads, and clears them', async () => {
  const db = await filled('in memory')
  await db.close()
  const level = new VarveLevel(db.path)
  await level.open()
  expect(await level.keys().all()).toEqual([...'ace'])
  await expect(level.get('b')).rejects.toMatchObject({ code: 'VARVE_WRONG_TYPE' })
  await level.clear({ lt: 'c', snapshot: level.snapshot() })
  await level.clear({ limit: 2 })
  expect(await level.hasMany([...'abcde'])).toEqual([false, false, false, false, true])
  await level.close()
})

describe('indexes', () => {
  const whole = (value: string): string => value

  test.each([false, true])('have no entries for heads (unique: %s)', async (unique) => {
    await using db = await open(scratch())
    await putHead(db, 'before')
    await db.put('a', 'A')
    await db.put('b', 'B')
    const index = db.index('value', whole, { unique })
    await index.ready
    await putHead(db, 'a', { value: 'A' })
    await putHead(db, 'c', { value: 'B' })
    await db.put('before', 'A')
    // Replacing the head must not remove the index entry that its bytes would have.
    await db.del('c')
    expect(await db.query({ orderBy: 'value' })).toEqual([
      ['before', 'A'],
      ['b', 'B']
    ])
    expect(await index.verify()).toMatchObject({ ok: true, entries: 2, extra: 0 })
  })

  test('pass an entry of a deleted range that has become a head', async () => {
    await using db = await open(scratch())
    const index = db.index('value', whole)
    await index.ready
    await db.batch(Array.from({ length: 300 }, (_, i) => ({ type: 'put', key: `k${i}`, value: 'v' }) as const))
    const written = db.writeBatch((batch, idOf) => {
      batch.deleteRange(idOf(''), 'k', 'l')
      batch.put(1, 'k99', 'v', 0, putFlags.typed)
    }, false)
    const query = { where: { value: 'v' } }
    expect(await Promise.all([db.query(query), db.transaction((tx) => tx.query(query)), written])).toEqual([
      [],
      [],
      undefined
    ])
  })
})

describe('change feeds', () => {
  test.each(['owner', 'attach', 'readOnly'])('show no head and no part (%s)', async (way) => {
    await using owner = await open(scratch(), { valueEncoding: 'json' })
    await owner.put('a', 1)
    await putHead(owner, 'a', { expiresAt: later })
    await putSubkey(owner, 'p')
    await using other = await open(owner.path, way === 'attach' ? { attach: true } : { readOnly: true })
    const db = way === 'owner' ? owner : other
    const past = { since: 'start', follow: false } as const
    expect(await read(db.changes(past) as ChangeFeed)).toEqual(['put a', 'collection a'])
    expect(await read(db.changes({ ...past, collections: false }) as ChangeFeed)).toEqual(['put a'])
    using feed = db.changes({ ...past, since: 1 })
    const change = { type: 'collection', key: 'a', expiresAt: later, sequence: 2, timeMs: expect.any(Number) }
    expect([await feed.next(), await feed.next()]).toEqual([change, undefined])
  })

  test('report the expiry of a head, also in a copy', async () => {
    let nowMs = 1_000
    const options = { logExpiries: true, historyBytes: 2 ** 26, clock: () => nowMs }
    await using db = await open(scratch(), options)
    const copy = scratch()
    await putHead(db, 'h', { expiresAt: 2_000 })
    await db.checkpoint(copy)
    await using copied = await open(copy, options)
    const feeds = [db.changes(), copied.changes()]
    nowMs = 2_000
    for (const feed of feeds) expect(await read(feed, 'expire h')).toEqual(['expire h'])
  })
})

test('the keys of a transaction include its own collections only if it asks for them', async () => {
  await using db = await open(scratch())
  await db.transaction(async (tx) => {
    await tx.hash('h').set('field', 'value')
    expect([await tx.keys().all(), await tx.keys({ collections: true }).all()]).toEqual([[], ['h']])
  })
})
