// Random queries give what a scan of all entries gives: with missing fields, broken and long strings, long integers, pages in
// both directions, and in transactions beside other writes.
import { expect, test } from 'vitest'
import { type Database, open } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { scratchInMemory } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'

type Entry = { title?: string | string[] | null; n?: number | null }
type Model = Map<string, Entry>
type Where = Record<string, object>
type Query = { where: Where; orderBy?: string; reverse: boolean; filter?: (entry: Entry) => boolean }

const { below, oneOf } = drawsOf(randomOf(seedOf('index model')))
const rounds = campaign('index model', { short: 120, long: 3_000 })
const x = (length: number): string => 'x'.repeat(length)
/** The stored order of these differs from that of their text, as the manual says. */
const long = [
  `${x(70_000)}a`,
  `${x(70_000)}b`,
  `${x(40_000)}\ud83c`,
  x(65_400),
  'é'.repeat(40_000),
  `${x(1_023)}🎉${x(70_000)}`
]
const short = [
  '',
  'a',
  'a\0',
  'ab',
  'a🎉',
  'a\ud83c',
  'a\ud83d',
  'a\udf89z',
  'a\ufffd',
  'a\uffff',
  'b',
  x(1_024),
  x(1_500)
]
const lookalike = 'a\ufffd\u{10f83c}'
const someTitle = (): string => oneOf(below(4) === 0 ? [...long, lookalike] : short)
const numbers = [1, 2, 3, 2 ** 60]
/** With the longer key, a title of 65 400 bytes has no room. */
const someKey = (): string => `${oneOf(['k', 'k', 'l'.repeat(300)])}${below(20)}`

function someEntry(): Entry {
  const title = oneOf([undefined, null, [], [someTitle(), someTitle()], ...Array.from({ length: 4 }, someTitle)])
  const n = oneOf([undefined, null, ...numbers])
  return { ...(title !== undefined && { title }), ...(n !== undefined && { n }) }
}

type Key = (string | number | null)[]
const titlesOf = ({ title }: Entry): string[] => [title ?? []].flat()
const keysIn: Record<string, (entry: Entry) => Key[]> = {
  title: (entry) => titlesOf(entry).map((title) => [title]),
  computed: (entry) => titlesOf(entry).map((title) => [title]),
  n: ({ n }) => (typeof n === 'number' ? [[n]] : []),
  both: (entry) => (typeof entry.n === 'number' ? titlesOf(entry).map((title) => [entry.n as number, title]) : [])
}

/** The keys by which an entry is sorted, and which a range of `both` can match. Only an index by field has nulls. */
function withNulls(name: string, entry: Entry): Key[] {
  const titles = titlesOf(entry).length > 0 ? titlesOf(entry) : [null]
  if (name === 'both') return titles.map((title) => [entry.n ?? null, title])
  if (name === 'computed') return titlesOf(entry).map((title) => [title])
  return name === 'n' ? [[entry.n ?? null]] : titles.map((title) => [title])
}

const sortable = new Map<string, Buffer>()
/** Strings sort by code points, and a lone surrogate comes just behind U+FFFD. */
function bytesOf(text: string): Buffer {
  const parts = () =>
    text
      .split(/(\p{Surrogate})/u)
      .map((part, i) => (i % 2 ? Buffer.from(`efbfbdff${part.charCodeAt(0).toString(16)}`, 'hex') : Buffer.from(part)))
  if (!sortable.has(text)) sortable.set(text, Buffer.concat(parts()))
  return sortable.get(text) as Buffer
}

function compare(a: Key, b: Key): number {
  for (const [i, one] of a.entries()) {
    if (one === null || b[i] === null) {
      if (one !== b[i]) return one === null ? -1 : 1
      continue
    }
    const order = typeof one === 'string' ? bytesOf(one).compare(bytesOf(b[i] as string)) : one - (b[i] as number)
    if (order !== 0) return order
  }
  return 0
}

/** A condition, and the test of an index key; undefined for `missing`. */
function someCondition(name: string): [object, ((key: Key) => boolean) | undefined] {
  const draw = (): Key =>
    name === 'n' ? [oneOf(numbers)] : [...(name === 'both' ? [oneOf(numbers)] : []), someTitle()]
  const given = (key: Key) => (name === 'both' ? key : key[0])
  const [a, b] = [draw(), draw()]
  const prefix = (a.at(-1) as string).slice?.(0, oneOf([1, 2, 1_024, 1_200, 70_000]))
  // Each element of a prefix that is an array has to match a whole element.
  const begins = (key: Key) =>
    name === 'both'
      ? compare([a[0] as number, prefix], key) === 0
      : key[0] !== null && bytesOf(key[0] as string).indexOf(bytesOf(prefix)) === 0
  const isComparable = (key: Key, bound: Key) => key[0] !== null && (key[1] !== null || key[0] !== bound[0])
  const kind = oneOf(['missing', 'eq', 'eq', 'in', 'gt', 'range', name === 'n' ? 'eq' : 'prefix'])
  const isOrdered = !a.includes(lookalike) && !b.includes(lookalike)
  if (kind === 'missing') return [{ missing: true }, undefined]
  if (kind === 'in') return [{ in: [a, b].map(given) }, (key) => compare(key, a) === 0 || compare(key, b) === 0]
  if (kind === 'eq' || !isOrdered) return [{ eq: given(a) }, (key) => compare(key, a) === 0]
  if (kind === 'gt') return [{ gt: given(a) }, (key) => compare(key, a) > 0]
  if (kind === 'prefix') return [{ prefix: given([...a.slice(0, -1), prefix]) }, begins]
  return [
    { gte: given(a), lte: given(b) },
    (key) => compare(key, a) >= 0 && compare(key, b) <= 0 && isComparable(key, b)
  ]
}

/** A query, and a function that gives its matches. Their order is undefined if it depends on shortened strings. */
function someQuery(): [Query, (model: Model) => { keys: string[]; isOrdered: boolean }] {
  const names = Object.keys(keysIn)
  const conditions = new Map(
    Array.from({ length: below(3) }, () => oneOf(names)).map((name) => [name, someCondition(name)])
  )
  const orderBy = oneOf([
    undefined,
    undefined,
    ...names.filter((name) => !conditions.has(name) || conditions.get(name)?.[1])
  ])
  const [reverse, filter] = [below(2) === 0, below(4) === 0 ? (entry: Entry) => entry.n !== 2 : undefined]
  const where = Object.fromEntries([...conditions].map(([name, [condition]]) => [name, condition]))
  const accepted = (name: string, entry: Entry) =>
    withNulls(name, entry).filter(conditions.get(name)?.[1] ?? (() => true))
  const sign = reverse ? -1 : 1
  const matchesIn = (model: Model) => {
    let isOrdered = true
    const rows = [...model].flatMap(([key, entry]) => {
      const holds = [...conditions].every(([name, [, test]]) =>
        test ? accepted(name, entry).length > 0 : keysIn[name]?.(entry).length === 0
      )
      const ranks = orderBy === undefined ? [[]] : accepted(orderBy, entry).sort((a, b) => sign * compare(a, b))
      if (!holds || ranks.length === 0 || filter?.(entry) === false) return []
      if (ranks.flat().some((part) => [...long, lookalike].includes(part as string))) isOrdered = false
      return [{ key, rank: ranks[0] as Key }]
    })
    rows.sort((a, b) => sign * (compare(a.rank, b.rank) || (a.key < b.key ? -1 : 1)))
    return { keys: rows.map(({ key }) => key), isOrdered }
  }
  return [{ where, reverse, ...(orderBy && { orderBy }), ...(filter && { filter }) }, matchesIn]
}

async function change(db: Database<string, Entry>, model: Model): Promise<void> {
  const key = someKey()
  if (below(5) === 0) model.delete(key)
  else model.set(key, someEntry())
  await (model.has(key) ? db.put(key, model.get(key) as Entry) : db.del(key))
}

async function filled(checkedEntriesMax = 10_000) {
  const db = await open<string, Entry>(scratchInMemory(), { valueEncoding: 'json', limits: { checkedEntriesMax } })
  const model: Model = new Map()
  db.withIndexes({ title: 'title', n: 'n' })
  for (let i = 0; i < 60; i++) await change(db, model)
  db.withIndexes({ both: ['n', 'title'], computed: titlesOf })
  await Promise.all(db.indexes().map((name) => db.index(name).ready))
  return { db, model, [Symbol.asyncDispose]: () => db.close() }
}

const keysOf = (entries: readonly (readonly unknown[])[]) => entries.map(([key]) => key as string)
const shown = (query: Query): string => JSON.stringify(query).replace(/(.)\1{9,}/g, (run) => `${run[0]}*${run.length}`)

test('queries, counts and pages in both directions agree with a scan', async () => {
  await using all = await filled()
  const { db, model } = all
  for (let round = 0; round < rounds; round++) {
    await change(db, model)
    const [query, matchesIn] = someQuery()
    const { keys, isOrdered } = matchesIn(model)
    const found = keysOf(await db.query(query))
    expect(isOrdered ? found : found.toSorted(), shown(query)).toEqual(isOrdered ? keys : keys.toSorted())
    expect(await db.count(query), shown(query)).toBe(keys.length)
    const limit = 3 + below(8)
    let page = await db.page({ ...query, limit })
    const pages = [keysOf(page.entries)]
    while (page.cursor !== undefined) {
      page = await db.page({ ...query, limit, cursor: page.cursor })
      pages.push(keysOf(page.entries))
    }
    expect(pages.flat(), shown(query)).toEqual(found)
    for (let later = pages.pop(); pages.length > 0; later = pages.pop()) {
      page = await db.page({ ...query, limit, cursor: page.previous as string })
      expect(keysOf(page.entries), shown(query)).toEqual(pages.at(-1))
      expect(keysOf(await db.query({ ...query, limit, cursor: page.cursor as string })), shown(query)).toEqual(later)
    }
    expect(page, shown(query)).not.toHaveProperty('previous')
  }
  for (const name of db.indexes()) expect(await db.index(name).verify()).toMatchObject({ ok: true, extra: 0 })
})

// With a limit of 3, nearly every query examines more entries than the transaction can remember.
test.each(sampleInCi([3, 10_000], 2))(
  'a transaction commits only if its result is unchanged, with a limit of %i entries',
  async (max) => {
    await using all = await filled(max)
    const { db, model } = all
    let conflicts = 0
    for (let round = 0; round < 2 * rounds; round++) {
      const [query] = someQuery()
      const isCount = below(4) === 0
      const read = (from: Pick<typeof db, 'count' | 'query'>) =>
        isCount ? from.count(query) : from.query({ ...query, limit: 2 })
      let attempts = 0
      const result = await db.transaction(async (tx) => {
        const seen = await read(tx)
        if (++attempts === 1) await change(db, model)
        tx.space(db.space('log')).put('done', {})
        return seen
      })
      expect(result, shown(query)).toEqual(await read(db))
      conflicts += attempts - 1
    }
    expect(conflicts).toBeGreaterThan(0)
    expect(conflicts).toBeLessThan(2 * rounds)
  }
)
