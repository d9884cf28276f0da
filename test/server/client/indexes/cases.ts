// The contract of indexes and queries, which the library and varve/client both fulfil. Each case begins with an empty
// database whose values are JSON.
import { expect } from 'vitest'
import type { Client } from '../../../../server/client/index.ts'

export type Person = Partial<{
  email: string
  born: number
  tags: string[]
  address: { city: string }
  seen: Date
  any: unknown
  vector: number[]
}>
export type Subject = Pick<
  Client<string, Person>,
  | 'put'
  | 'del'
  | 'get'
  | 'ttl'
  | 'update'
  | 'batch'
  | 'clear'
  | 'hash'
  | 'index'
  | 'indexes'
  | 'withIndexes'
  | 'dropIndex'
  | 'query'
  | 'page'
  | 'count'
  | 'explain'
>
type Query = Parameters<Subject['explain']>[0]

const people = {
  ada: { email: 'ada@x', born: 1815, tags: ['maths'], address: { city: 'London' } },
  alan: { email: 'alan@x', born: 1912, tags: ['maths', 'logic'], address: { city: 'London' } },
  grace: { email: 'grace@y', born: 1906, tags: ['maths', 'compilers'], address: { city: 'New York' } },
  kurt: { email: 'kurt@z', born: 1906, tags: ['logic'] },
  nobody: {}
}

const putAll = (db: Subject, entries: [string, Person][]) => Promise.all(entries.map((entry) => db.put(...entry)))
const keysOf = (entries: readonly (readonly unknown[])[]): string => entries.map(([key]) => key).join(' ')
const found = async (db: Subject, query: Query): Promise<string> => keysOf(await db.query(query))

async function withPeople(db: Subject): Promise<void> {
  db.withIndexes({ email: 'email', born: 'born', tags: 'tags', place: ['address.city', 'born'] })
  await putAll(db, Object.entries(people))
}

/** Without the library's prefix. */
export async function codeOf(call: () => unknown): Promise<string> {
  try {
    await call()
    return 'done'
  } catch (error) {
    return String((error as { code?: string }).code ?? error).replace('VARVE_', '')
  }
}

async function pagesOf(db: Subject, query: Query): Promise<string[]> {
  const pages: string[] = []
  let cursor: string | undefined
  do {
    const page = await db.page({ ...query, cursor })
    pages.push(keysOf(page.entries))
    cursor = page.cursor
  } while (cursor !== undefined)
  return pages
}

const results: [Query, string][] = [
  [{}, 'ada alan grace kurt nobody'],
  [{ where: { born: 1906 } }, 'grace kurt'],
  [{ where: { born: '1906' } }, ''],
  [{ where: { born: {} } }, 'ada alan grace kurt'],
  [{ where: { born: { gt: 1815, lte: 1906 } }, reverse: true }, 'kurt grace'],
  [{ where: { born: { gte: Number.NEGATIVE_INFINITY, lt: Number.POSITIVE_INFINITY }, tags: 'logic' } }, 'alan kurt'],
  [{ where: { tags: { in: ['logic', 'maths'] } }, orderBy: 'born' }, 'ada grace kurt alan'],
  [{ where: { tags: { in: [] } } }, ''],
  [{ where: { email: { prefix: 'a' } } }, 'ada alan'],
  [{ where: { place: ['London', 1912] } }, 'alan'],
  [{ where: { place: { prefix: ['London'] } }, orderBy: 'place', reverse: true }, 'alan ada'],
  [{ where: { tags: {} }, orderBy: 'tags' }, 'grace alan kurt ada'],
  [{ orderBy: 'tags', range: { gte: 'b' } }, 'nobody grace kurt'],
  [{ orderBy: 'born', range: { gt: 'ada', lte: 'grace' } }, 'grace alan'],
  [{ orderBy: 'born', range: {} }, 'nobody ada grace kurt alan'],
  [{ orderBy: 'born', range: { gt: undefined } as object }, 'nobody ada grace kurt alan'],
  [{ range: { prefix: 'al' } }, 'alan'],
  [{ range: { lt: '' } }, ''],
  [{ orderBy: 'born', filter: (person, key) => key !== 'ada' && person.address !== undefined }, 'grace alan']
]

const badQueries = [
  null,
  { wher: {} },
  { where: 1 },
  { where: { unknown: 1 } },
  { where: { born: undefined } },
  { where: { born: Number.NaN } },
  { where: { born: new Date(Number.NaN) } },
  { where: { born: new Set([1]) } },
  { where: { born: { above: 1 } } },
  { where: { born: { in: 1 } } },
  { where: { tags: ['a', 'b'] } },
  { where: { place: 'London' } },
  { where: { place: { prefix: 'London' } } },
  { where: { born: { prefix: [1815] } } },
  { orderBy: 'unknown', limit: 0 },
  { range: { from: 'a' } },
  { filter: true },
  { limit: 1.5 },
  { cursor: 'nonsense' },
  { cursor: 1 }
] as unknown as Query[]

export const cases: Record<string, (db: Subject) => Promise<void>> = {
  async 'queries, counts and pages select the same entries'(db) {
    await withPeople(db)
    expect(await db.query({ where: { email: 'ada@x' } })).toEqual([['ada', people.ada]])
    for (const [query, keys] of results) {
      const all = keys.split(' ').filter(Boolean)
      const answers = await Promise.all([
        found(db, query),
        found(db, { ...query, limit: 1 }),
        found(db, { ...query, limit: 0 }),
        db.count({ ...query, where: query.where ?? {} }),
        db.explain(query).then((plan) => plan.results),
        pagesOf(db, { ...query, limit: 1 })
      ])
      expect(answers, JSON.stringify(query)).toEqual([keys, all[0] ?? '', '', all.length, all.length, keys.split(' ')])
    }
    expect(await db.count({ where: { tags: 'maths' }, prefix: 'a' })).toBe(2)
  },

  async 'a cursor has the same text everywhere, and belongs to its order'(db) {
    await withPeople(db)
    const { cursor } = await db.page({ where: { email: {} }, orderBy: 'email', limit: 2 })
    expect(cursor).toBe(Buffer.from(JSON.stringify(['+email', '@alan@x\0', 'alan'])).toString('base64url'))
    await db.del('alan')
    expect(await found(db, { orderBy: 'email', cursor })).toBe('grace kurt')
    expect(await codeOf(() => db.page({ orderBy: 'born', cursor }))).toBe('INVALID_ARGUMENT')
  },

  async 'an index has lookups, counts and iterators'(db) {
    await withPeople(db)
    const tags = db.index('tags')
    expect([await tags.get('logic'), await tags.get('art')]).toEqual([people.alan, undefined])
    expect([await tags.count(), await tags.count({ eq: 'maths' })]).toEqual([4, 3])
    expect(keysOf(await tags.iterator().all())).toBe('grace alan kurt ada alan grace')
    const iterator = tags.iterator({ gte: 'logic', reverse: true, limit: 4 })
    const [first, next] = await Promise.all([iterator.next(), iterator.nextv(2)])
    expect([first, keysOf(next)]).toEqual([['grace', people.grace], 'alan ada'])
    const rest: string[] = []
    for await (const [key] of iterator) rest.push(key)
    expect([rest, await codeOf(() => iterator.next())]).toEqual([['kurt'], 'CLOSED'])
    expect(await tags.verify()).toEqual({ ok: true, entries: 5, missing: 0, extra: 0 })
  },

  async 'calls need not wait for a declaration, nor a query for a write'(db) {
    const before = db.put('ada', people.ada)
    db.index('born', 'born')
    const [, , keys] = await Promise.all([before, db.put('alan', people.alan), found(db, { orderBy: 'born' })])
    expect(keys).toBe('ada alan')
  },

  async 'an index is replaced and dropped'(db) {
    await putAll(db, Object.entries(people))
    const first = db.index('by', 'born')
    await db.index('by', 'born').ready
    expect(await first.get(1815)).toEqual(people.ada)
    const second = db.index('by', 'email')
    expect([await second.get('ada@x'), await codeOf(() => first.get(1815))]).toEqual([people.ada, 'CLOSED'])
    expect(await db.indexes()).toEqual(['by'])
    await Promise.all([db.dropIndex('by'), db.dropIndex('by')])
    expect([await db.indexes(), await codeOf(() => second.count())]).toEqual([[], 'CLOSED'])
    expect(await codeOf(() => db.index('by').get(1))).toBe('INVALID_ARGUMENT')
  },

  async 'index keys keep their types'(db) {
    const keys = [false, true, -1.5, 0, 1e300, '', '\0', '"', '1', '[1]', 'true', 'é😀']
    const any = db.index('__proto__', 'any')
    await putAll(
      db,
      keys.map((key, i) => [`k${i}`, { any: key }])
    )
    expect((await Promise.all(keys.map((key) => any.get(key)))).map((value) => value?.any)).toEqual(keys)
    expect([await any.count({ lt: Buffer.from([0]) }), await any.count({ eq: Buffer.from('1') })]).toEqual([0, 0])
    expect(await Promise.all([false, 0, ''].map((gte) => any.count({ gte })))).toEqual([2, 2, 7])
    const seen = db.index('seen', 'seen')
    await putAll(
      db,
      [1, 2].map((day) => [`d${day}`, { seen: new Date(day * 86_400_000) }])
    )
    expect(keysOf(await seen.iterator({ gt: new Date(86_400_000), lt: new Date(8e15) }).all())).toBe('d2')
  },

  async 'a call has encodings of its own'(db) {
    const [born, key] = [db.index('born', 'born'), Buffer.from([255, 0])]
    await db.put(key, { born: 1 }, { keyEncoding: 'buffer' })
    await db.put('text', 'no JSON', { valueEncoding: 'utf8' })
    const query = { orderBy: 'born', range: { gte: key }, keyEncoding: 'buffer', valueEncoding: 'utf8' } as const
    expect(await db.query(query)).toEqual([[key, '{"born":1}']])
    expect(await born.get(1, { valueEncoding: 'buffer' })).toEqual(Buffer.from('{"born":1}'))
  },

  async 'an index covers small and large hashes'(db) {
    db.withIndexes({ born: { on: 'born', hashes: true }, plain: 'born' })
    const large = { born: 3, ...Object.fromEntries(Array.from({ length: 600 }, (_, i) => [`f${i}`, i])) }
    await db.hash<string, number>('large').setMany(Object.entries(large))
    await db.hash<string, number>('small').set('born', 1)
    await db.hash('small', { valueEncoding: 'utf8' }).set('email', 'no JSON')
    await db.put('value', { born: 2 })
    const entries = Object.entries({ small: { born: 1, email: 'no JSON' }, value: { born: 2 }, large })
    expect(await db.query({ orderBy: 'born' })).toEqual(entries)
    expect(await found(db, { orderBy: 'plain' })).toBe('value')
  },

  async 'nearest neighbours come with their distances'(db) {
    db.withIndexes({ vector: { on: 'vector', vector: { dimensions: 2, metric: 'l2' } }, born: 'born' })
    await putAll(
      db,
      [0, 1, 2, 3, 4].map((x) => [`p${x}`, { vector: [x, 0], born: x % 2 }])
    )
    const nearest = { index: 'vector', vector: new Float32Array([3, 0.5]) }
    expect(await db.query({ nearest, limit: 1 })).toEqual([['p3', { vector: [3, 0], born: 1 }, 0.25]])
    expect(await pagesOf(db, { nearest, limit: 2 })).toEqual(['p3 p2', 'p4 p1', 'p0'])
    expect(await found(db, { nearest, where: { born: 0 }, filter: (_, key) => key !== 'p2', limit: 5 })).toBe('p4 p0')
    expect(await found(db, { nearest: { ...nearest, distanceMax: 2 } })).toBe('p3 p2 p4')
    expect(await db.explain({ nearest, limit: 2 })).toMatchObject({ results: 2 })
    for (const vector of [[1], [1, Number.NaN]])
      expect(await codeOf(() => db.query({ nearest: { index: 'vector', vector } }))).toBe('INVALID_ARGUMENT')
  },

  async 'a plan reads few of many entries, and filters and iterators pass over all'(db) {
    await putAll(
      db,
      Array.from({ length: 300 }, (_, i) => [`k${i}`, { born: i, any: [i, i + 1000] }])
    )
    await Promise.all([db.index('born', 'born').ready, db.index('any', 'any').ready])
    const plan = await db.explain({ where: { born: 7 } })
    expect(plan).toMatchObject({ indexes: ['born'], sorts: false, entriesRead: 1, results: 1 })
    const filter = ({ born = 0 }: Person): boolean => born % 70 === 69
    expect(await pagesOf(db, { orderBy: 'born', filter, limit: 2 })).toEqual(['k69 k139', 'k209 k279'])
    expect((await db.page({ orderBy: 'born' })).entries).toHaveLength(100)
    const years: unknown[] = []
    for await (const [, { born }] of db.index('any').iterator()) years.push(born)
    expect(years).toEqual(Array.from({ length: 600 }, (_, i) => i % 300))
  },

  async 'a result is larger than a reply'(db) {
    db.index('born', 'born')
    const any = 'x'.repeat(1.5 * 2 ** 20)
    // With shards, the large values are all in one, whose part ends before the small ones of the other.
    const keys = ['{a}1', '{a}2', '{a}3', '{b}1', '{b}2']
    await putAll(
      db,
      keys.map((key, born) => [key, born < 3 ? { born, any } : { born }])
    )
    expect(await pagesOf(db, { orderBy: 'born', limit: 4 })).toEqual(['{a}1 {a}2 {a}3 {b}1', '{b}2'])
  },

  async 'a long value appears for each of its index keys'(db) {
    const value = { tags: ['a', 'b', 'c'], any: 'x'.repeat(300_000) }
    db.index('tags', 'tags')
    await db.put('long', value)
    expect(await db.index('tags').iterator().all()).toEqual(new Array(3).fill(['long', value]))
  },

  async 'a failed build is repeated by the next declaration'(db) {
    const tags = Array.from({ length: 101 }, (_, i) => `${i}`)
    await db.put('long', { tags })
    await expect(db.index('pairs', ['tags', 'tags']).ready).rejects.toThrow("cannot take the entry 'long'")
    await db.del('long')
    await db.index('pairs', ['tags', 'tags']).ready
    expect(await codeOf(() => db.put('long', { tags }))).toBe('TOO_LARGE')
  },

  async 'broken and long strings are found'(db) {
    const emails = { cut: 'a🎉'.slice(0, 2), long: 'x'.repeat(70_000), plain: 'a', replaced: 'a\ufffd' }
    await db.put('cut', { email: emails.cut })
    await db.index('email', 'email').ready
    for (const [key, email] of Object.entries(emails)) await db.put(key, { email })
    for (const [key, email] of Object.entries(emails)) expect(await found(db, { where: { email } })).toBe(key)
    expect(await pagesOf(db, { orderBy: 'email', limit: 3 })).toEqual(['plain replaced cut', 'long'])
    expect(await db.count({ where: { email: { prefix: 'a' } } })).toBe(3)
  },

  async 'missing selects the entries without a key'(db) {
    await withPeople(db)
    await db.hash('hash').set('born', {})
    const place = { missing: true } as const
    expect(await found(db, { where: { place } })).toBe('kurt nobody')
    expect(await found(db, { where: { place, tags: 'logic' }, orderBy: 'born' })).toBe('kurt')
    expect(await db.count({ where: { place, born: place } })).toBe(1)
    expect((await db.explain({ where: { place } })).reason).toContain("without a key in 'place'")
    const refused = [{ missing: false }, { missing: undefined }, { missing: 1 }, { missing: true, gt: 1 }]
    for (const query of [...refused.map((born) => ({ where: { born } })), { where: { place }, orderBy: 'place' }])
      expect(await codeOf(() => db.query(query as Query))).toBe('INVALID_ARGUMENT')
  },

  async 'previous leads back through the pages'(db) {
    await withPeople(db)
    db.index('vector', 'vector', { vector: { dimensions: 1, metric: 'l2' } })
    for (const key of Object.keys(people)) await db.update(key, (one) => ({ ...one, vector: [key.length] }))
    const nearest = { index: 'vector', vector: [0] }
    const filter = (_: Person, key: string) => key !== 'alan'
    for (const query of [{}, { orderBy: 'tags' }, { orderBy: 'born', reverse: true }, { nearest }, { filter }]) {
      const page = (cursor?: string) => db.page({ ...query, limit: 1, cursor })
      const pages = [await page()]
      while (pages.at(-1)?.cursor !== undefined) pages.push(await page(pages.at(-1)?.cursor))
      expect([pages.length >= 4, pages[0]?.previous]).toEqual([true, undefined])
      let back = pages.at(-1)
      for (const { entries, cursor } of pages.slice(0, -1).reverse()) {
        back = await page(back?.previous)
        expect(back).toMatchObject({ entries, cursor })
      }
      expect(back).not.toHaveProperty('previous')
      const before = pages.slice(-3, -1).flatMap(({ entries }) => entries)
      expect(await db.query({ ...query, limit: 2, cursor: pages.at(-1)?.previous })).toEqual(before)
    }
  },

  async 'a page whose entries are gone leads to its neighbours'(db) {
    await putAll(db, Object.entries(people))
    const page = (cursor?: string) => db.page({ limit: 2, cursor })
    const middle = await page((await page()).cursor)
    for (const key of ['ada', 'alan', 'nobody']) await db.del(key)
    const [before, behind] = [await page(middle.previous), await page(middle.cursor)]
    expect([before.entries, before.previous, behind.entries, behind.cursor]).toEqual([[], undefined, [], undefined])
    for (const cursor of [before.cursor, behind.previous]) expect((await page(cursor)).entries).toEqual(middle.entries)
  },

  async 'update changes an entry and its index keys, and keeps its expiry'(db) {
    await withPeople(db)
    await db.put('ada', people.ada, { ttl: 3_600_000 })
    const older = (person?: Person) => person && { ...person, born: (person.born as number) + 1 }
    await Promise.all(Array.from({ length: 64 }, () => db.update('ada', older)))
    expect(await found(db, { where: { born: 1879 } })).toBe('ada')
    expect(await db.ttl('ada')).toBeLessThanOrEqual(3_600_000)
    expect([await db.update('absent', older), await db.get('absent')]).toEqual([undefined, undefined])
    expect(await codeOf(() => db.update('ada', (async () => ({})) as never))).toBe('INVALID_ARGUMENT')
    expect(await db.update('ada', older, { ttl: Infinity })).toMatchObject({ born: 1880 })
    expect(await db.ttl('ada')).toBe(Infinity)
  },

  async 'null matches an absent field, but no object'(db) {
    await putAll(db, Object.entries(people))
    for (const nulls of [false, true]) {
      expect(await db.index('address', 'address', { nulls }).verify()).toEqual({
        ok: true,
        entries: 5,
        missing: 0,
        extra: 0
      })
      expect(await found(db, { where: { address: null } })).toBe('kurt nobody')
      expect(await db.query({ orderBy: 'address', filter: () => true })).toHaveLength(5)
    }
  },

  async 'an expired field of a hash is absent, also after its removal'(db) {
    const board = db.index('board', ['p', 'due'], { hashes: true })
    await board.ready
    await db.hash('a').set('p', 1 as never)
    await db.hash('a').set('due', 5 as never, { ttl: 1 })
    await expect.poll(() => found(db, { where: { board: [1, null] } })).toBe('a')
    await db.hash('a').set('other', 1 as never)
    expect([await board.count({ prefix: [1] }), await board.verify()]).toMatchObject([1, { ok: true }])
  },

  async 'bad arguments and signals have their codes'(db) {
    await withPeople(db)
    for (const query of badQueries)
      expect(await codeOf(() => db.query(query)), JSON.stringify(query)).toBe('INVALID_ARGUMENT')
    expect(await codeOf(() => db.page({ limit: 0 }))).toBe('INVALID_ARGUMENT')
    expect(() => db.index('a', 'b..c')).toThrow("such as 'address.city'")
    expect(() => db.index('a', 'a', { uniqe: true } as object)).toThrow("no option 'uniqe'")
    await expect(db.query({ orderBy: 'bron' })).rejects.toThrow("Did you mean 'born'?")
    await expect(db.query({ filter: () => JSON.parse('') })).rejects.toThrow(SyntaxError)
    const signal = AbortSignal.abort()
    expect(await codeOf(() => db.query({ signal }))).toBe('ABORTED')
    expect(await codeOf(() => db.index('born').iterator({ signal }).next())).toBe('ABORTED')
  }
}

/** Shards refuse these indexes. */
export const uniqueCases: typeof cases = {
  async 'a lookup of null in a unique index returns no entry that lacks the field'(db) {
    await Promise.all([db.index('token', 'token', { unique: true }).ready, db.index('team', 'team').ready])
    await db.put('ada', { born: 1815 } as never)
    await expect(db.index('token').get(null)).rejects.toThrow("the unique index 'token' takes no null")
    expect([await db.index('team').get(null), await found(db, { where: { token: null } })]).toEqual([
      { born: 1815 },
      'ada'
    ])
  },

  async 'a unique index refuses a duplicate, also right after its declaration'(db) {
    await db.put('ada', people.ada)
    db.index('email', 'email', { unique: true })
    const codes = [codeOf(() => db.put('twin', people.ada)), codeOf(() => db.put('alan', people.alan))]
    expect([...(await Promise.all(codes)), await db.get('twin')]).toEqual(['DUPLICATE_KEY', 'done', undefined])
    await expect(db.put('twin', people.ada)).rejects.toMatchObject({ index: 'email' })
    await db.batch([
      { type: 'put', key: 'ada', value: people.alan },
      { type: 'put', key: 'alan', value: people.ada }
    ])
    expect(await found(db, { orderBy: 'email' })).toBe('alan ada')
  },

  async 'earlier duplicates are reported until they are gone'(db) {
    await putAll(db, Object.entries(people))
    const born = db.index('born', 'born', { unique: true })
    await expect(born.ready).rejects.toThrow("'grace' and 'kurt' have the key 1906")
    expect(await codeOf(() => born.ready)).toBe('DUPLICATE_KEY')
    await expect(born.ready).rejects.toMatchObject({ index: 'born' })
    expect(await born.verify()).toMatchObject({ ok: false, duplicates: [{ indexKey: 1906, keys: ['grace', 'kurt'] }] })
    await db.del('kurt')
    await db.index('born', 'born', { unique: true }).ready
  }
}
