// Indexes by field tell apart the integers that round to the same 64-bit float.

import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { open, repair, restore } from '../../../lib/index.ts'
import { randomOf } from '../../server/support/random.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'

const id = 1234567890123456789n
const asText = { valueEncoding: 'utf8' } as const

async function opened(path = scratch()) {
  const db = await open<string, unknown>(path, { valueEncoding: 'json' })
  onTestFinished(() => db.close())
  return db
}

const compare = (a: readonly bigint[], b: readonly bigint[]): number =>
  a.map((one, i) => (b[i] === undefined ? 1 : Math.sign(Number(one - b[i])))).find(Boolean) ?? a.length - b.length

test('random ranges, orders, pages and counts agree with a model', async () => {
  const random = randomOf(seedOf('long integers'))
  const bases = [id, -id, 2n ** 53n, -(2n ** 53n), 10n ** 22n, id + 300n, 0n]
  const integer = (): bigint => random.pick(bases) + BigInt(random.below(5) - 2)
  const db = await opened()
  const model = new Map<string, { a: bigint[]; b: bigint }>()
  for (let i = 0; i < 60; i++) {
    const [a, b] = [[...new Set([integer(), integer()])], integer()]
    model.set(`k${i}`, { a, b })
    await db.put(`k${i}`, `{"a":[${a}],"b":${b}}`, asText)
  }
  await Promise.all([db.index('a', 'a').ready, db.index('ab', ['a', 'b']).ready])
  for (let i = campaign('long integers', { short: 40, long: 3_000 }); i > 0; i--) {
    const [name, reverse, first] = [random.pick(['a', 'ab']), random.below(2) === 0, integer()]
    const bound = (): bigint[] => (name === 'a' ? [integer()] : [random.pick([first, first, integer()]), integer()])
    const [x, y] = [bound(), bound()]
    const [p, q] = name === 'a' ? [x[0], y[0]] : [x, y]
    const [range, holds] = random.pick<[object, (key: bigint[]) => boolean]>([
      [{}, () => true],
      [{ eq: p }, (key) => compare(key, x) === 0],
      [{ in: [p, q] }, (key) => compare(key, x) === 0 || compare(key, y) === 0],
      [{ gt: p }, (key) => compare(key, x) > 0],
      [{ lte: p }, (key) => compare(key, x) <= 0],
      [{ gte: p, lt: q }, (key) => compare(key, x) >= 0 && compare(key, y) < 0],
      [{ prefix: name === 'a' ? first : [first] }, (key) => key[0] === first]
    ])
    const entries = [...model]
      .flatMap(([key, { a, b }]) => a.map((one) => ({ key, columns: name === 'a' ? [one] : [one, b] })))
      .filter(({ columns }) => holds(columns))
      .sort((one, other) => compare(one.columns, other.columns) || (one.key < other.key ? -1 : 1))
      .map(({ key }) => key)
    if (reverse) entries.reverse()
    const [where, keys] = [{ [name]: range }, [...new Set(entries)]]
    const paged: string[] = []
    let cursor: string | undefined
    do {
      const page = await db.page({ where, orderBy: name, reverse, cursor, limit: 7 })
      paged.push(...page.entries.map(([key]) => key))
      cursor = page.cursor
    } while (cursor !== undefined)
    const index = db.index(name)
    const iterated = await index.iterator({ ...range, reverse }).all()
    expect(
      [paged, iterated.map(([key]) => key), (await db.query({ where })).map(([key]) => key), await index.count(range)],
      `${name} ${Object.entries(range).join(' ')}`
    ).toEqual([keys, entries, keys.toSorted(), keys.length])
  }
})

test('a number finds what JSON has written for it, and hashes keep their digits', async () => {
  const db = await opened()
  const index = db.index('n', 'n', { hashes: true, numeric: true })
  await db.put('a', `{"n":${id}}`, asText)
  await db.put('b', { n: Number(id) })
  await db.put('c', { n: 1.5e300 })
  await db.hash('d').set('n', String(id + 1n))
  const keysOf = async (n: number | bigint) => (await db.query({ where: { n } })).map(([key]) => key).join()
  expect(await Promise.all([id, Number(id), 1.5e300, id + 1n].map(keysOf))).toEqual(['a', 'b', 'c', 'd'])
  expect([await index.get(id, asText), await index.get(id + 2n)]).toEqual([`{"n":${id}}`, undefined])
  await db.del('b')
  expect(await index.get(Number(id))).toBeUndefined()
})

test.each(['before', 'after'])('a unique index that is declared %s its first neighbours holds them', async (when) => {
  const path = scratch()
  let db = await opened(path)
  const put = (key: string, n: bigint) => db.put(key, `{"n":${n}}`, asText)
  const putAll = (values: Record<string, bigint>) =>
    db.batch(Object.entries(values).map(([key, n]) => ({ type: 'put', key, value: `{"n":${n}}`, ...asText })))
  const duplicate = { code: 'VARVE_DUPLICATE_KEY' }
  if (when === 'after') await putAll({ a: id, b: id + 1n })
  await db.index('n', 'n', { unique: true }).ready
  await put('a', id)
  await expect(put('c', id)).rejects.toThrow(`cannot both have the key ${id}n`)
  await putAll({ b: id + 1n, c: id + 2n })
  await db.close()
  db = await opened(path)
  await expect(put('d', id + 1n)).rejects.toMatchObject(duplicate)
  await expect(put('a', id + 2n)).rejects.toMatchObject(duplicate)
  await expect(putAll({ d: id + 3n, e: id + 4n, f: id + 3n })).rejects.toMatchObject(duplicate)
  await expect(putAll({ a: id + 5n, d: id + 5n })).rejects.toMatchObject(duplicate)
  await putAll({ a: id + 1n, b: id })
  expect(await db.index('n').verify()).toEqual({ ok: true, entries: 3, missing: 0, extra: 0 })
  await db.dropIndex('n')
  await put('d', id + 1n)
  await expect(db.index('n', 'n', { unique: true }).ready).rejects.toThrow(`'a' and 'd' have the key ${id + 1n}n.`)
})

test('a unique index holds all neighbours of 64 bits, and refuses more', async () => {
  const db = await opened()
  const first = 10n ** 30n
  const textOf = (i: number): string => `{"n":${first + BigInt(i)}}`
  await db.batch(Array.from({ length: 2_048 }, (_, i) => ({ type: 'put', key: `k${i}`, value: textOf(i), ...asText })))
  await db.index('n', 'n', { unique: true }).ready
  await db.put('last', textOf(2_048), asText)
  await expect(db.put('more', textOf(2_049), asText)).rejects.toThrow(/at most 2049 integers.*as strings/)
  await expect(db.put('more', textOf(2_048), asText)).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
  await db.put('last', textOf(2_049), asText)
})

test.each([['a'], [['a', 'b']]])('random writes to a unique index on %j agree with a model', async (fields) => {
  const random = randomOf(seedOf(`neighbours ${fields}`))
  const integer = (): bigint => random.pick([id, id, -id, 7n]) + BigInt(random.below(5))
  const db = await opened()
  const index = db.index('n', fields, { unique: true })
  const keyOf = (n: bigint) => (fields === 'a' ? n : [n, 'x'])
  let model = new Map<string, bigint[]>()
  for (let round = campaign('neighbours', { short: 120, long: 5_000 }); round > 0; round--) {
    const next = new Map(model)
    const batch = Array.from({ length: 1 + random.below(3) }, () => {
      const key = random.pick(['', '\0', 'a', 'b', 'c', 'd'])
      const kept = random.below(4) === 0 ? next.get(key) : undefined
      const integers = kept ?? [...new Set(Array.from({ length: random.below(3) }, integer))]
      next.set(key, integers)
      if (integers.length === 0) return { type: 'del' as const, key }
      const expiry = random.below(3) === 0 ? { ttl: 3_600_000 + round } : {}
      return { type: 'put' as const, key, value: `{"a":[${integers}],"b":"x"}`, ...asText, ...expiry }
    })
    const all = [...next.values()].flat()
    const isUnique = new Set(all).size === all.length
    expect(await db.batch(batch).catch((error) => error.code)).toBe(isUnique ? undefined : 'VARVE_DUPLICATE_KEY')
    if (isUnique) model = next
    const entries = [...model].flatMap(([key, integers]) => integers.map((n) => ({ key, n })))
    const reverse = round % 2 === 0
    entries.sort((x, y) => (x.n < y.n === reverse ? 1 : -1))
    const keys = entries.map(({ key }) => key)
    expect((await index.iterator({ reverse }).all()).map(([key]) => key)).toEqual(keys)
    const asked = integer()
    const found = await db.query({ where: { n: { eq: keyOf(asked) } } })
    expect(found.map(([key]) => key)).toEqual(entries.filter(({ n }) => n === asked).map(({ key }) => key))
    const paged: string[] = []
    let cursor: string | undefined
    do {
      const page = await db.page({ orderBy: 'n', reverse, cursor, limit: 2 })
      paged.push(...page.entries.map(([key]) => key))
      cursor = page.cursor
    } while (cursor !== undefined)
    expect(paged).toEqual([...new Set(keys)])
    expect(await index.verify()).toMatchObject({ ok: true, missing: 0, extra: 0 })
  }
  expect(index.live.store.entryNow(0, `index:${index.live.record.id}`)?.value.toString()).toContain('"neighbours":true')
})

test('a neighbour needs room for its key in the key of its index entry', async () => {
  const db = await opened()
  const long = 'k'.repeat(65_530)
  await db.index('n', 'n', { unique: true }).ready
  await Promise.all([db.put('a', `{"n":${id}}`, asText), db.put('b', `{"n":${id + 1n}}`, asText)])
  await expect(db.put(long, `{"n":${id + 2n}}`, asText)).rejects.toThrow(/limited to 65534 bytes together/)
  await db.put(long, `{"n":${-id}}`, asText)
  expect(await db.index('n').verify()).toMatchObject({ ok: true, entries: 3 })
})

test('a sweep removes neighbours, and their keys may return meanwhile', async () => {
  const db = await opened()
  const index = db.index('n', 'n', { unique: true })
  const put = (i: number) => ({ type: 'put' as const, key: `k${i}`, value: `{"n":${id + BigInt(i * 100)}}`, ...asText })
  await db.batch(Array.from({ length: 400 }, (_, i) => put(i)))
  await Promise.all([db.clear({ gte: 'k' }), db.batch([put(5), put(4), put(3), put(2)])])
  expect(await index.verify()).toEqual({ ok: true, entries: 4, missing: 0, extra: 0 })
})

test('a neighbour that is written during the build is stored once', async () => {
  const db = await opened()
  const put = (key: string, n: bigint) => ({ type: 'put' as const, key, value: `{"n":${n}}`, ...asText })
  await db.batch([put('a', 1n), put('z', 2n)])
  // A server's program is not held back by the build.
  Database.componentsOf(db).skipsUnbuiltIndexes = true
  const index = db.index('n', 'n', { unique: true })
  await Promise.all([db.batch([put('b', id), put('c', id + 1n)]), db.del('b'), index.ready])
  expect(await index.verify()).toEqual({ ok: true, entries: 3, missing: 0, extra: 0 })
})

test('copies, archives and repairs keep the format of neighbours', async () => {
  const [path, backups, url] = [scratch(), scratch(), pathToFileURL(scratch()).href]
  {
    await using db = await open<string, unknown>(path, { valueEncoding: 'json', archive: { url } })
    await db.index('n', 'n', { unique: true, hashes: true, numeric: true }).ready
    await db.hash('a').set('n', String(id))
    await db.flushArchive()
    await db.hash('b').set('n', String(id + 1n))
    await db.flushArchive()
    await db.backup(backups)
  }
  const restored = [scratch(), scratch()] as const
  await Promise.all([restore(backups, restored[0]), restore(url, restored[1])])
  for (const name of readdirSync(path)) if (name.startsWith('MANIFEST')) rmSync(join(path, name))
  await repair(path)
  for (const directory of [...restored, path]) {
    await using db = await open(directory, { readOnly: true, valueEncoding: 'json' })
    expect(db.dataFormat).toBe(5)
    if (directory !== path) expect(await db.index('n').count({ gte: id })).toBe(2)
  }
})

test('a synchronous read sees the first neighbour', async () => {
  const path = scratch()
  const db = await opened(path)
  await db.index('n', 'n', { unique: true }).ready
  await db.put('a', `{"n":${id}}`, asText)
  const written = db.put('b', `{"n":${id + 1n}}`, asText)
  expect(db.getSync('b', asText)).toBe(`{"n":${id + 1n}}`)
  await written
  await db.close()
  const again = await opened(path)
  expect(await again.index('n').count({ gte: id })).toBe(2)
})
