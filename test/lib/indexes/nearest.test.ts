// Queries with `nearest` give what comparing every entry gives, with each plan and wherever they run.
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import native from '#native'
import { Database } from '../../../lib/database/database.ts'
import { type Neighbour, type OpenOptions, open, type Query } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { pair } from '../support/sharers.ts'
import { keyOf, outcomeOf } from '../support/users.ts'

interface Note {
  readonly v?: unknown
  readonly tags?: number[]
}
type Notes = Database<string, Note>

const { below, oneOf } = drawsOf(randomOf(seedOf('nearest')))
const plane = { vector: { dimensions: 2, metric: 'l2' } } as const
const origin = { index: 'v', vector: [0, 0] }
const shown = (found: Neighbour<string, unknown>[]): string[] => found.map(([key, , distance]) => `${key} ${distance}`)

async function opened(options: OpenOptions<'utf8', 'json'> = {}, path = scratch()): Promise<Notes> {
  const db = await open<string, Note>(path, { valueEncoding: 'json', durability: 'os', ...options })
  onTestFinished(() => db.close())
  return db
}

async function filled(notes: readonly Note[], options: OpenOptions<'utf8', 'json'> = {}): Promise<Notes> {
  const db = await opened(options)
  await Promise.all([db.index('v', 'v', plane).ready, db.index('tag', 'tags').ready])
  await db.batch(notes.map((value, i) => ({ type: 'put', key: keyOf(i), value })))
  return db
}

const line = (length: number): Note[] => Array.from({ length }, (_, i) => ({ v: [i, 0], tags: [Math.floor(i / 1500)] }))

test.each([
  ['cosine', ['same 0', `slanted ${Math.fround(0.4)}`, 'across 1', 'zero 1', 'opposite 2']],
  ['l2', ['same 1', 'zero 1', 'across 2', 'opposite 4', 'slanted 20']],
  ['ip', ['slanted -2', 'same -1', 'across 1', 'zero 1', 'opposite 2']]
] as const)('the distances of %s; what is no vector is left out', async (metric, expected) => {
  const db = await opened()
  const vectors = { same: [2, 0], slanted: [3, 4], across: [0, 1], zero: [0, 0], opposite: [-1, 0] }
  const others = { short: [1], long: [1, 0, 0], text: ['1', 0], nan: [null, 0], huge: [1e39, 0], none: undefined }
  for (const [key, v] of Object.entries({ ...vectors, ...others })) await db.put(key, { v })
  const notes = db.withIndexes({ v: { on: 'v', vector: { dimensions: 2, metric } } })
  const unaligned = Buffer.from('000000803f00000000', 'hex').subarray(1)
  for (const vector of [[1, 0], Float32Array.of(1, 0), Float64Array.of(1, 0), unaligned]) {
    const found = await notes.query({ nearest: { index: 'v', vector } })
    expectTypeOf(found).toEqualTypeOf<[string, Note, number][]>()
    expect(shown(found)).toEqual(expected)
  }
})

test('a wrong query is refused with its reason', async () => {
  const db = await filled(line(3))
  const { cursor } = await db.page({ nearest: { index: 'v', vector: [1, 1] }, limit: 1 })
  const near = (wrong: object) => ({ nearest: { ...origin, ...wrong } })
  const cases: [object, string][] = [
    [near({ vector: [1] }), 'has 1 dimension, but the index has 2'],
    [near({ vector: Buffer.alloc(7) }), 'has 7 bytes, but the index needs 8'],
    [near({ vector: [1, Number.NaN] }), 'Component 1'],
    [near({ vector: '12' }), 'must be an array of numbers'],
    [near({ index: 'tag' }), "'tag' has no vectors"],
    [near({ index: undefined }), 'must be a name'],
    [near({ distanceMax: Number.NaN }), 'distanceMax must be a number'],
    [near({ k: 3 }), "no option 'k'"],
    [{ nearest: null }, 'nearest takes an object'],
    [{ nearest: origin, orderBy: 'tag' }, 'sorted by distance'],
    [{ nearest: origin, reverse: true }, 'sorted by distance'],
    [{ nearest: origin, cursor }, 'for the same nearest'],
    [{ where: { v: 1 } }, 'Query it with nearest']
  ]
  for (const [query, message] of cases) await expect(db.query(query)).rejects.toThrow(message)
  for (const wrong of [{ dimensions: 0 }, { dimensions: 32_769 }, { dimensions: 1.5 }, { metric: 'dot' }])
    expect(() => db.index('w', 'v', { vector: { ...plane.vector, ...(wrong as object) } })).toThrow(
      'of a vector must be'
    )
})

test('random queries, pages and counts over several rounds, with ties, changes and orphans', async () => {
  const draw = () => ({ v: [below(80), below(80)] as [number, number], tags: [below(3), 3 + below(60), 3 + below(60)] })
  const notes = Array.from({ length: 11_000 }, draw)
  const db = await filled(notes, { blockCacheBytes: 1 << 20 })
  const model = new Map(notes.map((note, i) => [keyOf(i), note]))
  await db.compact()
  await db.deleteRange({ gte: keyOf(500), lt: keyOf(1700) })
  for (let i = 500; i < 1700; i++) model.delete(keyOf(i))
  for (let left = campaign('nearest', { short: 25, long: 2_000 }); left > 0; left--) {
    const [changed, note] = [keyOf(below(notes.length)), draw()]
    model.set(changed, note)
    void db.put(changed, note)
    const [x, y] = note.v
    const tags = oneOf([undefined, [below(3)], [3 + below(60), 3 + below(60)], [99]])
    const [distanceMax, limit] = [oneOf([undefined, 0, 50]), oneOf([1, 10, 60])]
    const [gte, isFiltered] = [oneOf(['', '', keyOf(below(notes.length))]), below(2) === 0]
    const filter = (_: Note, key: string): boolean => !isFiltered || key.endsWith('7')
    const expected = shown(
      [...model]
        .filter(([key, one]) => key >= gte && filter(one, key) && (tags?.some((tag) => one.tags.includes(tag)) ?? true))
        .map(([key, one]): Neighbour<string, Note> => [key, one, (one.v[0] - x) ** 2 + (one.v[1] - y) ** 2])
        .filter(([, , distance]) => distance <= (distanceMax ?? distance))
        .sort((a, b) => a[2] - b[2] || (a[0] < b[0] ? -1 : 1))
    )
    const nearest = { index: 'v', vector: note.v, distanceMax }
    const query = { nearest, ...(tags && { where: { tag: { in: tags } } }), range: { gte }, filter }
    const { entries, cursor } = await db.page({ ...query, limit })
    if (cursor !== undefined) entries.push(...(await db.query({ ...query, limit, cursor })))
    expect(shown(entries)).toEqual(expected.slice(0, 2 * limit))
    if (distanceMax !== undefined) expect(await db.count(query)).toBe(expected.length)
  }
})

test('each plan reads few entries, also if the matches are far away', async () => {
  const db = await filled(line(3100))
  const query = (tag: number) => ({ nearest: origin, where: { tag }, limit: 2 })
  expect(await db.explain(query(0))).toMatchObject({ indexes: ['v'], entriesRead: 2, results: 2 })
  expect(await db.explain(query(2))).toMatchObject({ indexes: ['tag', 'v'], entriesRead: 2 })
  await db.put('near', { v: [1, 1], tags: [1] })
  const { reason, entriesRead } = await db.explain(query(1))
  expect(reason).toContain('A scan was given up')
  expect(entriesRead).toBeLessThan(600)
  expect(shown(await db.query(query(1)))).toEqual(['near 2', 'k01500 2250000'])
  expect(await db.query({ nearest: origin, limit: 0 })).toEqual([])
})

test('long vectors of hashes lie in value files; an abort or a close ends their scan', async () => {
  const dimensions = 32_768
  const bytesAt = (x: number) => Buffer.from(new Float32Array(dimensions).fill(x, -1).buffer)
  const first = await open(scratch(), { valueEncoding: 'buffer', durability: 'os' })
  await first.index('v', 'v', { hashes: true, vector: { dimensions, metric: 'l2' } }).ready
  // The keys divide unevenly, and are prefixes of each other.
  for (let i = 1; i <= 200; i++) await first.hash('k'.repeat(i)).set('v', bytesAt(i))
  await first.compact()
  await first.close()
  await using db = await open(first.path, { valueEncoding: 'buffer', blockCacheBytes: 1 << 20 })
  const query = { nearest: { index: 'v', vector: bytesAt(199) }, limit: 3 }
  const found = await Promise.all([db.query(query), db.query(query)])
  for (const each of found)
    expect(each.map(([key, , distance]) => [key.length, distance]).join(' ')).toBe('199,0 198,1 200,1')
  expect((await db.explain(query)).reason).toContain('vectors: 200')

  const controller = new AbortController()
  const aborting = () => controller.abort() === undefined
  expect(await outcomeOf(db.query({ ...query, signal: controller.signal, filter: aborting }))).toBe('VARVE_ABORTED')
  // At this entry, the next round has begun.
  const closing = (_: unknown, key: string): boolean => {
    if (key.length > 64) void db.close()
    return false
  }
  expect(await outcomeOf(db.query({ ...query, filter: closing }))).toBe('VARVE_CLOSED')
})

test('scans take all read threads only while no block has to be read', async () => {
  const first = await filled(line(1000))
  await first.compact()
  await first.close()
  const db = await opened({ readThreads: 3 }, first.path)
  using snapshot = db.snapshot()
  const source = db.source({ idOf: () => 1, snapshot })
  const scan = () => source.nearest(0, {}, { metric: 'l2', vector: new Uint8Array(8), distanceMax: 0 })
  await scan()
  for (const expected of [2, 3]) {
    const all = Array.from({ length: 9 }, scan)
    expect(native.engineStats(Database.componentsOf(db).engine).scans).toBe(expected)
    await Promise.all(all)
  }
})

test('a scan that ends after a compaction and the close leaves the replaced tables alone', async () => {
  const db = await filled(line(3))
  const { engine, tree, fileGc } = Database.componentsOf(db)
  await db.flush()
  // It holds the tables, as a scan on a slow read thread does.
  const slow = native.openScan(engine, 1, 0, null, null, -1, 0)
  await db.put(keyOf(1), { v: [9, 9] })
  await db.compact()
  expect(tree.obsolete.size).toBeGreaterThan(0)
  await db.close()
  native.release(slow)
  // Each scan calls this at its end, and a rejection would end the process.
  await expect(fileGc.collect()).resolves.toBeUndefined()
})

test('a snapshot keeps its vectors, and an expired entry has none', async () => {
  const db = await filled(line(2))
  await db.put('brief', { v: [0, 2] }, { ttl: 3_600_000 })
  using snapshot = db.snapshot()
  await db.put(keyOf(0), { v: [0, 3] })
  await db.touch('brief', { ttl: 1 })
  await vi.waitUntil(async () => !(await db.has('brief')), { interval: 2, timeout: 60_000 })
  expect(shown(await db.query({ nearest: origin }))).toEqual(['k00001 1', 'k00000 9'])
  expect(shown(await db.query({ nearest: origin, snapshot }))).toEqual(['k00000 0', 'k00001 1', 'brief 4'])
})

describe.each<Query<string, Note>>([{}, { where: { tag: 0 } }])('a transaction with %j', (conditions) => {
  const query = { ...conditions, nearest: origin, limit: 3 }

  test('sees its own writes', async () => {
    const db = await filled(line(9))
    await db.transaction(async (tx) => {
      tx.del(keyOf(0))
      tx.put(keyOf(1), { v: [9, 9], tags: [0] })
      tx.put(keyOf(2), { v: [2, 0], tags: [0] })
      tx.put('new', { v: [0, 1], tags: [0] })
      expect(shown(await tx.query(query))).toEqual(['new 1', 'k00002 4', 'k00003 9'])
    })
  })

  test.each([
    ['new', { v: [0, 0], tags: [0] }, 2],
    [keyOf(8), { v: [0, 0], tags: [0] }, 2],
    [keyOf(9), { v: [0, 0], tags: [0] }, 2],
    ['other', { tags: [1] }, 1]
  ])('beside a put of %s as %j has %i attempts', async (key, note, expected) => {
    const db = await filled([...line(9), { tags: [0] }])
    let attempts = 0
    await db.transaction(async (tx) => {
      await tx.query(query)
      if (attempts++ === 0) await db.put(key, note)
      tx.put('result', {})
    })
    expect(attempts).toBe(expected)
  })
})

test('attached threads, read-only databases and sharing processes scan their own views', async () => {
  const owner = await filled(line(3))
  const sharing = (await pair()).db.space<string, Note>('notes', { valueEncoding: 'json' })
  await sharing.index('v', 'v', plane).ready
  for (const [i, note] of line(3).entries()) await sharing.put(keyOf(i), note)
  for (const db of [await opened({ attach: true }, owner.path), await opened({ readOnly: true }, owner.path), sharing])
    expect(shown(await db.query({ nearest: origin, limit: 2 }))).toEqual(['k00000 0', 'k00001 1'])
})
