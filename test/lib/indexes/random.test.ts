// Indexes under random writes and crashes, and random queries, compared with full scans.
import { expect, test } from 'vitest'
import native from '#native'
import { type Database, type Index, open, VarveError } from '../../../lib/index.ts'
import { isLong, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { openMemory, scratch } from '../support/databases.ts'

const seed = seedOf('indexes')
const keyOf = (i: number): string => String(i).padStart(7, '0')
const remainder = (value: string): number => Number(value) % 97
type Draws = ReturnType<typeof drawsOf>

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
      })
  ]
  await oneOf(writes)().catch((error) => {
    if (!(error instanceof VarveError && error.code === 'VARVE_DUPLICATE_KEY')) throw error
  })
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

const builtKeys = isLong ? 1_200_000 : 20_000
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
  for (let life = 0; life < (isLong ? 200 : 8); life++) {
    const db = await openMemory(fs, { clock: () => nowMs, memtableBytes: 64 << 10 })
    if (life === 0) await fill(db, 2000)
    await expectAsScanned(db, db.index('number', Number, { unique: true }), Number)
    await expectAsScanned(db, db.index('remainder', remainder), remainder)
    for (let round = 0; round < 100; round++, nowMs += 3)
      await Promise.all([1, 2, 3, 4].map(() => write(db, 2000, draws)))
    native.memoryCrash(fs, 1 + draws.below(2 ** 31))
    await db.close().catch(() => undefined)
  }
})

const fields = ['city', 'age', 'joined', 'tags'] as const
type Field = (typeof fields)[number]
type Row = [key: string, value: Record<Field, number[]>]
interface Asked {
  readonly where: Partial<Record<Field, number | { gte: number; lt: number }>>
  readonly range: { gte: string }
  readonly orderBy?: Field
  readonly reverse: boolean
  readonly limit: number
}

/** The result of a query, and the entries that each plan with one index or none has to read. */
function model(
  rows: readonly Row[],
  { where, range, orderBy, reverse, limit }: Asked
): { result: Row[]; costs: number[] } {
  const hits = ([, value]: Row, field: Field, wanted = where[field]): number[] =>
    value[field].filter((one) =>
      typeof wanted === 'object' ? one >= wanted.gte && one < wanted.lt : one === (wanted ?? one)
    )
  const isEquality = (field: Field | undefined): boolean => field === undefined || typeof where[field] === 'number'
  const used = fields.filter((field) => field in where || field === orderBy)
  const inRange = rows.filter(([key]) => key >= range.gte)
  const matches = new Set(inRange.filter((row) => used.every((field) => hits(row, field).length > 0)))
  const scan = (field: Field | undefined): Row[] => {
    const pairs = (isEquality(field) ? inRange : rows).flatMap((row) =>
      (field ? hits(row, field) : [0]).map((one) => ({ one, row }))
    )
    const sorted = pairs.sort((a, b) => a.one - b.one).map(({ row }) => row)
    return reverse ? sorted.reverse() : sorted
  }
  const result = [...new Set(scan(orderBy))].filter((row) => matches.has(row)).slice(0, limit)
  const costs = [undefined, ...used].map((field) => {
    const stopsEarly = result.length === limit && (field === orderBy || (isEquality(field) && isEquality(orderBy)))
    return stopsEarly ? scan(field).indexOf(result.at(-1) as Row) + 1 : scan(field).length
  })
  return { result, costs }
}

test('1000 queries are right and read at most twice the entries of the best plan', async () => {
  const { below, oneOf } = drawsOf(randomOf(seed))
  await using db = await open<string, Row[1]>(scratch(), { valueEncoding: 'json' })
  // The fields are skewed, depend on each other and on the keys, and have any number of index keys.
  const rows = Array.from({ length: isLong ? 5000 : 600 }).map((_, i, { length }): Row => {
    const city = below(1 + below(4))
    const tags = [...new Set([below(3), below(10), below(10)].slice(below(4)))]
    return [keyOf(i), { city: [city], age: [city * 10 + below(20)], joined: [Math.floor((i * 50) / length)], tags }]
  })
  await db.batch(rows.map(([key, value]) => ({ type: 'put', key, value })))
  for (const field of fields) db.index(field, (value) => value[field])
  const plans = new Set<string>()
  for (let i = 0; i < 1000; i++) {
    const conditions = fields
      .filter(() => below(2) === 0)
      .map((field) => {
        const gte = oneOf(rows)[1][field][0] ?? 99
        return [field, below(2) === 0 ? gte : { gte, lt: gte + below(30) }]
      })
    const query: Asked = {
      where: Object.fromEntries(conditions),
      range: { gte: below(4) === 0 ? oneOf(rows)[0] : '' },
      ...(below(2) === 0 ? { orderBy: oneOf(fields) } : {}),
      reverse: below(2) === 0,
      limit: oneOf([0, 1, 3, 10, 50, Number.POSITIVE_INFINITY])
    }
    const { result, costs } = model(rows, query)
    const { entriesRead, indexes, sorts } = await db.explain(query)
    expect(JSON.stringify(await db.query(query)), JSON.stringify(query)).toBe(JSON.stringify(result))
    expect(entriesRead, JSON.stringify(query)).toBeLessThanOrEqual(2 * Math.min(...costs))
    expect(entriesRead).toBeGreaterThanOrEqual(result.length)
    plans.add(`${Math.min(indexes.length, 2)} ${sorts ? 'sorted' : 'in order'}`)
  }
  expect([...plans].sort()).toEqual(['0 in order', '0 sorted', '1 in order', '1 sorted', '2 in order'])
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
