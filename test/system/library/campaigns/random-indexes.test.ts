// Indexes under random writes and crashes, and random queries, compared with full scans.
import { expect, test } from 'vitest'
import native from '#native'
import { type Database, type Index, open, VarveError } from '../../../../lib/index.ts'
import { openMemory } from '../../../lib/support/databases.ts'
import { campaign, isLong, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { type Draws, fields, keyOf, model, queryOf, type Row, rowOf } from '../../support/random-queries.ts'

const seed = seedOf('indexes')
const remainder = (value: string): number => Number(value) % 97

/** Makes one write of a random kind. A refusal by a unique index is an expected outcome. */
async function write(db: Database, keys: number, { below, oneOf }: Draws): Promise<void> {
  const at = below(keys)
  const [key, near, value] = [keyOf(at), keyOf(at + 1), String(below(2 * keys))]
  const range = { gte: key, lt: keyOf(at + (below(60) === 0 ? 600 : 3)) }
  const writes: (() => Promise<unknown>)[] = [
    () => db.put(key, value),
    () => db.put(key, value, { ttl: 1 + below(300) }),
    () => db.del(key),
    () => db.increment(key),
    () => db.touch(key, { ttl: 1 + below(300) }),
    () => db.persist(key),
    () => db.putIf(key, value, { absent: true }),
    () =>
      db.batch([
        { type: 'put', key, value },
        { type: 'deleteRange', range },
        { type: 'put', key: near, value }
      ]),
    () =>
      db.transaction(async (tx) => {
        tx.put(near, (await tx.get(key)) ?? value)
        tx.del(key)
      }),
    () =>
      db.transaction(async (tx) => {
        const [found] = await tx.query({ where: { remainder: at % 97 }, range: { gte: key }, limit: 1 })
        if (found !== undefined) tx.put(found[0], value)
      })
  ]
  await oneOf(writes)().catch(unlessDuplicate)
}

function unlessDuplicate(error: unknown): void {
  if (!(error instanceof VarveError && error.code === 'VARVE_DUPLICATE_KEY')) throw error
}

async function fill(db: Database, keys: number): Promise<void> {
  for (let from = 0; from < keys; from += 1000) {
    await db.batch(
      Array.from({ length: 1000 }, (_, i) => ({ type: 'put' as const, key: keyOf(from + i), value: String(from + i) }))
    )
  }
}

async function expectAsScanned(db: Database, index: Index, indexKeyOf: (value: string) => number): Promise<void> {
  const scanned = (await db.iterator().all()).sort(([, a], [, b]) => indexKeyOf(a) - indexKeyOf(b))
  let at = 0
  for await (const entry of index.iterator()) {
    if (String(entry) !== String(scanned[at])) expect(entry).toEqual(scanned[at])
    at++
  }
  expect(at).toBe(scanned.length)
  expect(await index.verify()).toEqual({ ok: true, entries: at, missing: 0, extra: 0 })
}

const builtKeys = isLong ? 1_200_000 : 10_000
test(`an index that is built over ${builtKeys} entries during writes equals a full scan`, async () => {
  const draws = drawsOf(randomOf(seed))
  let nowMs = 1000
  await using db = await open(scratch(), { clock: () => nowMs })
  await fill(db, builtKeys)
  // The progress of the build starts the writes, so that they overlap with all of it on any machine.
  const writes: Promise<void>[] = []
  const onProgress = (done: number): void => {
    for (; writes.length < done / 16; nowMs++) writes.push(write(db, builtKeys, draws))
  }
  const index = db.index('remainder', remainder, { onProgress })
  await index.ready
  await Promise.all(writes)
  expect(await db.count()).toBeGreaterThan(isLong ? 1_000_000 : builtKeys / 4)
  await expectAsScanned(db, index, remainder)
})

test('indexes equal a full scan after each power cut', async () => {
  const draws = drawsOf(randomOf(seed))
  const fs = native.memoryFileSystem()
  let nowMs = 1000
  for (let life = 0; life < (isLong ? 200 : 4); life++) {
    const db = await openMemory(fs, { clock: () => nowMs, memtableBytes: 64 << 10 })
    if (life === 0) await fill(db, 2000)
    db.index('remainder', remainder)
    // Some lives write while the unique index is built again. The index by field is declared only once.
    const number = db.index('number', Number, { unique: true, version: life >> 1 })
    await Promise.all(Array.from({ length: 40 }, () => write(db, 2000, draws)))
    await expectAsScanned(db, number, Number)
    await expectAsScanned(db, db.index('remainder', remainder), remainder)
    const mirror = db.space<string, { value: number }>('mirror', { valueEncoding: 'json' })
    if (life === 0) await mirror.index('value', 'value', { unique: true }).ready.then(() => db.flush())
    const values = (await mirror.values().all()).map(({ value }) => value).sort((a, b) => a - b)
    expect((await mirror.query({ orderBy: 'value' })).map(([, { value }]) => value)).toEqual([...new Set(values)])
    for (let i = 0; i < 30; i++)
      await mirror
        .put(keyOf(draws.below(40)), { value: draws.below(60) }, { ttl: 1 + draws.below(900) })
        .catch(unlessDuplicate)
    for (let round = 0; round < 100; round++, nowMs += 3)
      await Promise.all([1, 2, 3, 4].map(() => write(db, 2000, draws)))
    native.memoryCrash(fs, 1 + draws.below(2 ** 31))
    await db.close().catch(() => undefined)
  }
})

/** Like `write`, on hashes with the fields `n` and `id`. Some become large, and some are replaced by other types. */
async function writeHash(db: Database, { below, oneOf }: Draws): Promise<void> {
  const at = below(oneOf([12, hashKeys]))
  const [key, field, value, ttl] = [keyOf(at), oneOf(['n', 'id', 'other']), String(below(2 * hashKeys)), 1 + below(90)]
  const hash = db.hash(key)
  const many = (length: number) => Array.from({ length }, (_, i): [string, string] => [`f${i}`, value.repeat(70)])
  const writes: (() => Promise<unknown>)[] = [
    () => hash.set(field, value),
    () => hash.set(field, value, { ttl }),
    () => hash.setMany([[field, value], ...many(below(40) === 0 ? 5000 : 150)], oneOf([{}, { ttl }])),
    () => hash.increment(field),
    () => hash.touch(field, { ttl }),
    () => hash.persist(field),
    () => hash.delete(field),
    () => oneOf([() => db.touch(key, { ttl }), () => db.persist(key)])(),
    () => oneOf<() => Promise<unknown>>([() => hash.clear(), () => db.del(key), () => db.list(key).push(value)])(),
    () => db.put(key, `{"${field}":${value}}`, { ttl }),
    () => db.deleteRange({ gte: key, lt: keyOf(at + (below(40) === 0 ? 300 : 2)) }),
    () =>
      db.transaction(async (tx) => {
        await tx.hash(keyOf(at + 1)).set(field, (await tx.hash(key).get(field)) ?? value)
        await tx.hash(key).delete(field)
      })
  ]
  await oneOf(writes)().catch((error) => error.code === 'VARVE_WRONG_TYPE' || unlessDuplicate(error))
}

/** The keys that have a number in the field, with these numbers and in their order. It uses no code of indexes. */
async function scanField(db: Database, field: string): Promise<[string, number][]> {
  const found: [string, number][] = []
  for (const key of await db.keys({ collections: true }).all()) {
    const value = await db.get(key).then(
      (text) => JSON.parse(text as string)[field],
      () =>
        db
          .hash(key)
          .get(field)
          .catch(() => undefined)
    )
    if (value !== undefined) found.push([key, Number(value)])
  }
  return found.sort(([, a], [, b]) => a - b)
}

const hashKeys = 500
test('indexes of hashes equal a full scan during builds and after each power cut', async () => {
  const draws = drawsOf(randomOf(seed))
  const fs = native.memoryFileSystem()
  let nowMs = 1000
  const expectScanned = async (db: Database): Promise<void> => {
    const ids = new Map(await scanField(db, 'id'))
    const numbers = await scanField(db, 'n')
    const idOf = (key: string): number => ids.get(key) ?? -1
    const both = numbers.toSorted(([a, n], [b, m]) => n - m || idOf(a) - idOf(b))
    const scans: Record<string, [string, number][]> = { id: [...ids], n: numbers, both }
    for (const name of db.indexes()) {
      const found = await db.query({ where: { [name]: {} }, orderBy: name })
      expect(found.map(([key]) => key)).toEqual(scans[name]?.map(([key]) => key))
      expect(await db.index(name).verify()).toMatchObject({ ok: true, missing: 0, extra: 0 })
      if (name === 'id') expect(new Set(ids.values()).size).toBe(ids.size)
    }
  }
  for (let life = 0; life < (isLong ? 200 : 4); life++) {
    const db = await openMemory(fs, { clock: () => nowMs, memtableBytes: 256 << 10 })
    await expectScanned(db)
    await Promise.allSettled(Array.from({ length: hashKeys }, (_, i) => db.hash(keyOf(i)).set('n', String(i % 7))))
    for (let round = 0; round < 100; round++, nowMs += 3) {
      // The power cut may interrupt the last of these builds.
      const options = { hashes: true, numeric: true, version: nowMs }
      if (round % 49 === 0) db.index('id', 'id', { ...options, unique: true })
      if (round % 33 === 0) db.index('n', 'n', { ...options, nulls: life % 2 === 1 })
      if (round === 10) db.index('both', ['n', 'id'], { ...options, unique: life % 2 === 0, nulls: life % 4 > 1 })
      await Promise.all([1, 2, 3, 4].map(() => writeHash(db, draws)))
      if (round % 33 === 31) await expectScanned(db)
    }
    native.memoryCrash(fs, 1 + draws.below(2 ** 31))
    await db.close().catch(() => undefined)
  }
})

async function withRows(draws: Draws, count: number): Promise<{ db: Database<string, Row[1]>; rows: Row[] }> {
  const db = await open<string, Row[1]>(scratch(), { valueEncoding: 'json', durability: 'os' })
  const rows = Array.from({ length: count }, (_, i) => rowOf(draws, i, count))
  await db.batch(rows.map(([key, value]) => ({ type: 'put', key, value })))
  await Promise.all(fields.map((field, i) => db.index(field, i % 2 === 0 ? field : (value) => value[field]).ready))
  return { db, rows }
}

const queries = campaign('index queries', { short: 300, long: 1000 })
test(`${queries} queries are right and read at most twice the entries of the best plan`, async () => {
  const draws = drawsOf(randomOf(seed))
  const { db, rows } = await withRows(draws, isLong ? 5000 : 600)
  await using _ = db
  const plans = new Set<string>()
  for (let i = 0; i < queries; i++) {
    const query = queryOf(draws, rows)
    const { result, costs } = model(rows, query)
    const { entriesRead, indexes, sorts } = await db.explain(query)
    expect(JSON.stringify(await db.query(query)), JSON.stringify(query)).toBe(JSON.stringify(result))
    expect(entriesRead, JSON.stringify(query)).toBeLessThanOrEqual(2 * Math.min(...costs))
    expect(entriesRead).toBeGreaterThanOrEqual(result.length)
    plans.add(`${Math.min(indexes.length, 2)} ${sorts ? 'sorted' : 'in order'}`)
  }
  expect([...plans].sort()).toEqual(['0 in order', '0 sorted', '1 in order', '1 sorted', '2 in order'])
})

test('pages and counts add up to the result of their query', async () => {
  const draws = drawsOf(randomOf(seed))
  const { db, rows } = await withRows(draws, 100)
  await using _ = db
  for (let i = 0; i < (isLong ? 3000 : 150); i++) {
    const query = { ...queryOf(draws, rows), limit: 1 + draws.below(20) }
    const { result } = model(rows, { ...query, limit: Number.POSITIVE_INFINITY })
    const pages = [await db.page(query)]
    for (let { cursor } = pages[0] ?? {}; cursor !== undefined; cursor = pages.at(-1)?.cursor)
      pages.push(await db.page({ ...query, cursor }))
    const found = [pages.flatMap(({ entries }) => entries), pages.length, await db.count(query)]
    const expected = [result, Math.max(1, Math.ceil(result.length / query.limit)), result.length]
    expect(JSON.stringify(found), JSON.stringify(query)).toBe(JSON.stringify(expected))
  }
})

test('a transaction sees its own writes, and conflicts with every write that changes what it has read', async () => {
  const draws = drawsOf(randomOf(seed))
  const { below, oneOf } = draws
  const { db, rows: first } = await withRows(draws, 100)
  await using _ = db
  const outcomes = new Set<string>()
  for (let i = 0; i < (isLong ? 5000 : 100); i++) {
    const query = queryOf(draws, first)
    const field = oneOf(fields)
    const range = { gte: below(10), lt: below(30), reverse: query.reverse, limit: query.limit }
    const own = [0, 1, 2].map(() => rowOf(draws, below(110), 100))
    const deleted = { gte: keyOf(below(110)), lte: keyOf(below(110)) }
    const answerOf = async (reads: Pick<typeof db, 'query' | 'index'>): Promise<string> =>
      JSON.stringify([await reads.query(query), await reads.index(field).iterator(range).all()])
    let seen = ''
    const work = db.transaction(
      async (tx) => {
        tx.deleteRange(deleted)
        for (const [key, value] of own) tx.put(key, value)
        seen = await answerOf(tx as never)
        await db.put(...rowOf(draws, below(110), 100))
      },
      { retries: 0 }
    )
    const outcome = await work.then(
      () => 'committed',
      (error) => error.code
    )
    outcomes.add(outcome)
    if (outcome !== 'committed') continue
    expect(seen, JSON.stringify([query, field, range])).toBe(await answerOf(db))
    const lost = first.filter(([key]) => key >= deleted.gte && key <= deleted.lte)
    await db.batch(lost.map(([key, value]) => ({ type: 'put', key, value })))
  }
  expect([...outcomes].sort()).toEqual(['VARVE_CONFLICT', 'committed'])
})

test('a lookup finds the first entry of its key in any memtable or table', async () => {
  const { below } = drawsOf(randomOf(seedOf('indexes')))
  await using db = await openMemory(native.memoryFileSystem())
  const index = db.index('term', (value) => value[0])
  await index.ready
  for (let step = 0; step < 600; step++) {
    const [key, term] = [`k${below(20)}`, `${below(10)}`]
    await (below(5) === 0 ? db.del(key) : db.put(key, `${below(10)} ${key}`))
    if (below(200) === 0) await db.clear()
    if (below(15) === 0) await db.flush()
    expect(await index.get(term)).toBe((await db.values().all()).find((value) => value[0] === term))
  }
})
