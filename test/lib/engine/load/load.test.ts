// db.load, alone and beside the other features.
import { readdirSync, rmSync } from 'node:fs'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { open, repair, verify } from '../../../../lib/index.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { failureOf } from '../../support/databases.ts'
import { contentOf, entriesOf, loggedBy, small } from '../../support/loads.ts'

const entries = entriesOf('new')
const leftIn = (path: string): string[] => readdirSync(path).filter((name) => name.startsWith('LOAD'))

async function* followedBy(last: () => unknown): AsyncGenerator<[string, string]> {
  yield* entries
  await last()
}

test('loads of any keys and values replace older entries, and the last entry of a key counts', async () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('load')))
  const [path, model] = [scratch(), new Map<string, string>()]
  const part = (): string => oneOf(['', '\0', 'a', 'b', 'c'.repeat(9), 'd'.repeat(130), `${below(300)}`])
  for (let round = 0; round < 5; round++) {
    await using db = await open(path, small)
    expect(await contentOf(db)).toEqual(model)
    await db.deleteRange({ prefix: 'a' })
    for (const key of model.keys()) if (key.startsWith('a')) model.delete(key)
    const given = Array.from({ length: 1500 }, (_, i): [string, string] => [
      i === 7 ? 'e'.repeat(20_000) : part() + part() + part(),
      `${round} ${i}`.repeat(below(50) === 0 ? 1500 : below(3))
    ])
    expect(await db.load(round % 2 === 0 ? given : Readable.from(given))).toBe(given.length)
    for (const [key, value] of given) model.set(key, value)
    expect([loggedBy(db), leftIn(path)]).toEqual([1, []])
    expect(db.stats().values.files).toBeGreaterThan(0)
    if (round === 3) await db.compact()
    expect(await db.getMany([...model.keys()])).toEqual([...model.values()])
  }
  expect((await verify(path)).ok).toBe(true)
})

test('a load into a new space uses its encodings and the expiry, and needs no compaction', async () => {
  const [path, encodings] = [scratch(), { keyEncoding: 'ordered', valueEncoding: 'json' } as const]
  const expiresAt = Date.now() + 1e9
  const first = await open(path, small)
  await first.space('s', encodings).load(new Map(entries.map(([, text], i) => [i, { text }])), { expiresAt })
  await first.drain()
  expect(first.stats().background.compactions).toBe(0)
  await first.close()
  await using db = await open(path)
  expect(await db.space('s', encodings).getEntry(5)).toMatchObject({ value: { text: entries[5]?.[1] }, expiresAt })
  expect(await db.load([])).toBe(0)
  expect(await db.load([['few', [1]]], { valueEncoding: 'json' })).toBe(1)
  expect([await db.iterator().all(), loggedBy(db)]).toEqual([[['few', '[1]']], 1])
})

test('snapshots stay as they were, transactions run again, and scans see a range that was empty', async () => {
  await using db = await open(scratch(), small)
  await db.batch(entries.map(([key]) => ({ type: 'del' as const, key })))
  using snapshot = db.snapshot()
  const iterator = db.iterator()
  const seen: number[] = []
  await db.transaction(async (tx) => {
    seen.push((await tx.iterator({ prefix: 'k' }).all()).length)
    if (seen.length === 1) await db.load(entries)
    tx.del('other')
  })
  expect(seen).toEqual([0, entries.length])
  expect([await iterator.all(), await db.iterator({ snapshot }).all()]).toEqual([[], []])
  expect(await contentOf(db)).toEqual(new Map(entries))
})

test('a feed that is opened during a load gets its entries', async () => {
  await using db = await open(scratch(), small)
  let feed: ReturnType<typeof db.changes> | undefined
  await db.load(followedBy(() => (feed = db.changes())))
  const keys = new Set<unknown>()
  for await (const change of feed ?? [])
    if (change.type === 'put' && keys.add(change.key).size === entries.length) break
  expect(await contentOf(db)).toEqual(new Map(entries))
})

test('a feed that waits at the end of the log gets the entries', async () => {
  await using db = await open(scratch(), small)
  await using feed = db.changes({ prefix: 'k' })
  const next = feed.next()
  await db.put('other', '', { sync: true })
  await db.flush()
  await db.load(entries)
  expect(await next).toMatchObject({ key: 'k0' })
})

test.each([0, 1 << 20])('a later feed never skips a load, with historyBytes %i', async (historyBytes) => {
  await using db = await open(scratch(), { ...small, historyBytes })
  await db.put('before', '')
  const since = db.stats().log.lastSequence
  await db.load(entries)
  await db.put('after', '')
  const read = () => Readable.from(db.changes({ since, follow: false })).toArray()
  if (historyBytes === 0) expect((await failureOf(read)).code).toBe('VARVE_HISTORY_GONE')
  else expect(await read()).toHaveLength(entries.length + 1)
})

test('an index that is declared during a load gets its entries, and refuses the duplicates of the next', async () => {
  await using db = await open(scratch(), small)
  await db.load(followedBy(() => db.index('value', (value) => value, { unique: true }).ready))
  expect(await db.index('value').iterator().all()).toHaveLength(entries.length)
  const failure = await failureOf(() => db.load(entries.map(([key, value]) => [`other ${key}`, value])))
  expect(failure.code).toBe('VARVE_DUPLICATE_KEY')
})

test('attached handles and readers see a load, and the former can load too', async () => {
  const path = scratch()
  await using db = await open(path, small)
  await using attached = await open(path, { attach: true })
  await using reader = await open(path, { readOnly: true })
  await db.load(entries)
  await reader.refresh()
  expect(loggedBy(db)).toBe(0)
  await attached.space('new').load(entries)
  for (const one of [attached, reader, db.space('new')]) expect(await contentOf(one)).toEqual(new Map(entries))
  expect((await failureOf(() => reader.load([]))).code).toBe('VARVE_READ_ONLY')
})

test('the handles of a shared database see the loads of each other', async () => {
  const path = scratch()
  await using first = await open(path, { ...small, shared: true })
  await using second = await open(path, { ...small, shared: true })
  await Promise.all([first.space('a').load(entries), second.space('b').load(Readable.from(entries))])
  for (const one of [second.space('a'), first.space('b')]) expect(await contentOf(one)).toEqual(new Map(entries))
})

test('a database with an archive logs each entry', async () => {
  await using db = await open(scratch(), { ...small, archive: { url: `file://${scratch()}` } })
  await db.load(entries)
  expect(loggedBy(db)).toBe(entries.length)
})

test('loads run side by side', async () => {
  await using db = await open(scratch(), small)
  const spaces = [db, db.space('a'), db.space('b')]
  await Promise.all(spaces.map((space) => space.load(entries)))
  for (const space of spaces) expect(await contentOf(space)).toEqual(new Map(entries))
  expect(loggedBy(db)).toBeLessThan(10)
})

test('bad input, a signal, a dropped space and closing end a load, and leave no file', async () => {
  const path = scratch()
  const db = await open(path, small)
  const controller = new AbortController()
  const cases = [
    ['VARVE_INVALID_ARGUMENT', () => db.load('text' as never)],
    ['VARVE_INVALID_ARGUMENT', () => db.load([], { ttls: 1 } as never)],
    ['VARVE_INVALID_ARGUMENT', () => db.load([...entries, 'ab' as never])],
    ['VARVE_TOO_LARGE', () => db.load([...entries, ['k'.repeat(70_000), '']])],
    [
      'VARVE_ABORTED',
      () =>
        db.load(
          followedBy(() => controller.abort()),
          { signal: controller.signal }
        )
    ],
    ['VARVE_CLOSED', () => db.space('s').load(followedBy(() => db.dropSpace('s')))],
    ['VARVE_CLOSED', () => db.load(followedBy(() => db.close()))]
  ] as const
  for (const [code, load] of cases) expect([(await failureOf(load)).code, leftIn(path)]).toEqual([code, []])
})

test('a large index is built without the log, unless it has duplicates', async () => {
  await using db = await open(scratch(), small)
  await db.load(entries)
  const index = db.index('value', (value) => value, { unique: true })
  await index.ready
  expect(await index.iterator().all()).toHaveLength(entries.length)
  expect(loggedBy(db)).toBeLessThan(10)
  expect(
    await db
      .index('empty', () => undefined)
      .iterator()
      .all()
  ).toEqual([])
  const twice = db.index('twice', (_, key) => (key === 'k99' ? 'k0' : key), { unique: true })
  expect((await failureOf(() => twice.ready)).code).toBe('VARVE_DUPLICATE_KEY')
})

test('a copy logs the expiry of each loaded entry, although they share their sequence and time', async () => {
  let nowMs = 1000
  const [copy, clock] = [`${scratch()}/copy`, () => nowMs]
  await using original = await open(scratch(), { ...small, clock })
  await original.load(entries, { expiresAt: 2000 })
  await original.put('last', '', { expiresAt: 2001 })
  await original.checkpoint(copy)
  await using db = await open(copy, { clock, logExpiries: true, historyBytes: 1 << 20 })
  await using feed = db.changes()
  nowMs = 3000
  const keys = new Set<unknown>()
  for await (const change of feed) if ('key' in change && keys.add(change.key).has('last')) break
  expect(keys.size).toBe(entries.length + 1)
})

test('a repair without the manifest misses no write after a load', async () => {
  const path = scratch()
  const db = await open(path, small)
  await db.load(entries)
  await db.put('after', '')
  await db.close()
  for (const name of readdirSync(path)) if (name.startsWith('MANIFEST')) rmSync(`${path}/${name}`)
  expect((await repair(path)).files.flatMap(({ lost }) => lost)).toEqual([])
})
