// The heads of collections in the engine, and the calls for strings that meet one.
import { describe, expect, test } from 'vitest'
import type { PageRange } from '../../lib/base/source.ts'
import { type Database, open, verify } from '../../lib/index.ts'
import { failureOf, scratch } from './support/databases.ts'
import { putHead, putPart } from './support/heads.ts'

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
    expect(db.allowsCollections).toBe(true)
    await db.close()
    expect((await verify(db.path)).ok).toBe(true)
  })

  test('reads of values refuse them', async () => {
    await using db = await filled(place)
    const calls = (key: string): (() => unknown)[] => [
      () => db.get(key),
      () => db.get(key, { valueEncoding: 'buffer' }),
      () => db.getSync(key),
      () => db.getMany(['a', key]),
      () => db.getEntry(key),
      () => db.increment(key),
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

  test('the reads of the server stop at them', async () => {
    await using db = await filled(place)
    const keys = { source: Buffer.from('azbc'), spans: Uint32Array.of(0, 1, 1, 1, 2, 1, 3, 1), from: 0, count: 4 }
    expect(db.getFramed(keys, { target: Buffer.alloc(99), missing: Buffer.from('-'), ends: new Uint32Array(4) })).toBe(
      2
    )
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

test('an attached thread prepares the database, and writes heads and parts', async () => {
  await using owner = await open(scratch())
  await using db = await open(owner.path, { attach: true })
  expect([owner.allowsCollections, db.allowsCollections]).toEqual([false, false])
  await putHead(db, 'h')
  await putPart(db, 'p')
  expect([owner.allowsCollections, db.allowsCollections]).toEqual([true, true])
  expect([entryOf(owner, 'h')?.isTyped, entryOf(db, 'h')?.isTyped]).toEqual([true, true])
  expect(await owner.systemBytes.has(Buffer.from('\x01p'))).toBe(true)
  await using other = await open(owner.path, { attach: true })
  expect(other.allowsCollections).toBe(true)
})
