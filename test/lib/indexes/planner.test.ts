// Random queries on both readers of the planner give what testing every document gives.
import { describe, expect, test, vi } from 'vitest'
import native from '#native'
import { unsliced } from '../../../lib/base/slices.ts'
import { atOnce, CacheMiss, type Steps } from '../../../lib/base/source.ts'
import { Workspace } from '../../../lib/engine/write/workspace/workspace.ts'
import { LocalReader } from '../../../lib/indexes/local/reader.ts'
import { Index } from '../../../lib/indexes/local/secondary-index.ts'
import { Definition } from '../../../lib/indexes/model/definition.ts'
import type { IndexSource } from '../../../lib/indexes/model/document.ts'
import type { StoredIndex } from '../../../lib/indexes/model/stored-index.ts'
import { Condition, type PlannedQuery, type Predicate, type QueryResult } from '../../../lib/indexes/query/query.ts'
import { type QueryReader, type ResultLimits, readerOn } from '../../../lib/indexes/query/reader.ts'
import { runQuery } from '../../../lib/indexes/query/run.ts'
import { type CompiledField, compiledOf } from '../../../lib/indexes/schema/attributes.ts'
import type { Schema } from '../../../lib/indexes/schema/schema.ts'
import { Derivation } from '../../../lib/indexes/write/derive.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { failureOf, openMemory } from '../support/databases.ts'

const names = ['a', 'b', 'n'] as const
type Name = (typeof names)[number]
type Fields = Record<Name, number[]>
type Model = Map<string, Fields>

const distinct = { a: 3, b: 40, n: 200 }
const documents = 400
const queries = campaign('planner', { short: 60, long: 5_000 })
const { below, oneOf } = drawsOf(randomOf(seedOf('planner')))
const keyOf = (i: number): string => `d:${String(i).padStart(3, '0')}`
const some = <Item>(length: number, make: () => Item): Item[] => Array.from({ length }, make)

const schema: Schema = {
  on: 'json',
  prefixes: ['d:'],
  fields: names.map((name) => ({ type: 'NUMERIC', identifier: `$.${name}`, name, flags: [] }))
}
const compiled = compiledOf(schema)
const attributeOf = (name: Name) => (compiled.fields.get(name) as CompiledField).attribute
const allOf = (index: StoredIndex) => Condition.ofTerm(index, compiled.all, compiled.termOfAll)

function drawFields(): Fields {
  const draw = (name: Name) => some(oneOf([0, 1, 1, 1, 1, 1, 1, 3]), () => below(distinct[name]))
  return { a: draw('a'), b: draw('b'), n: draw('n') }
}

/** A predicate with its meaning. `required` has the conditions that every match meets. */
interface Tree {
  readonly where: Predicate
  readonly required: readonly { name: Name; accepts(value: number): boolean }[]
  holds(fields: Fields, key: string): boolean
}

function drawCondition(index: StoredIndex): Tree {
  const name = oneOf(names)
  const [x, y] = [below(distinct[name]), below(distinct[name])]
  const [range, accepts] = oneOf<[object, (value: number) => boolean]>([
    [{ eq: x }, (value) => value === x],
    [{ eq: y }, (value) => value === y],
    [{ in: [x, y] }, (value) => value === x || value === y],
    [{ gte: x }, (value) => value >= x],
    [{ gt: x, lte: y }, (value) => value > x && value <= y]
  ])
  const where = new Condition(index, range, attributeOf(name))
  return { where, required: [{ name, accepts }], holds: (fields) => fields[name].some(accepts) }
}

function drawTree(index: StoredIndex, depth: number): Tree {
  const kind = depth === 0 ? 'condition' : oneOf(['condition', 'and', 'and', 'and', 'or', 'or', 'not', 'not', 'test'])
  if (kind === 'condition') return drawCondition(index)
  if (kind === 'test')
    return { where: { test: ({ key }) => !key.endsWith('3') }, required: [], holds: (_, key) => !key.endsWith('3') }
  if (kind === 'not') {
    const { where, holds } = drawTree(index, depth - 1)
    return { where: { not: where }, required: [], holds: (...args) => !holds(...args) }
  }
  const trees = some(oneOf([0, 1, 2, 2, 2, 3]), () => drawTree(index, depth - 1))
  const parts = trees.map(({ where }) => where)
  return {
    where: kind === 'and' ? { and: parts } : { or: parts },
    required: kind === 'and' || trees.length === 1 ? trees.flatMap(({ required }) => required) : [],
    holds: (...args) => trees[kind === 'and' ? 'every' : 'some'](({ holds }) => holds(...args))
  }
}

/** A query, and the keys of all its matches. */
function drawQuery(index: StoredIndex, model: Model): [PlannedQuery, string[]] {
  const { where, required, holds } = drawTree(index, below(4))
  const [by, reverse, includesMissing] = [oneOf([...names, undefined, undefined]), below(2) === 0, below(2) === 0]
  const eachTerm = !includesMissing && below(3) === 0
  const keys = below(5) === 0 ? { start: keyOf(below(200)), end: keyOf(below(500)) } : undefined
  const acceptsKey = below(4) === 0 ? (key: string) => !key.endsWith('7') : undefined
  const accepts = required.find(({ name }) => name === by)?.accepts ?? (() => true)
  const sign = reverse ? -1 : 1
  const rows = [...model].flatMap(([key, fields]) => {
    if (!holds(fields, key) || acceptsKey?.(key) === false || (keys && (key < keys.start || key >= keys.end))) return []
    const values = [...new Set(by === undefined ? [0] : fields[by].filter(accepts))].sort((a, b) => sign * (a - b))
    if (values.length === 0 && includesMissing) values.push(sign * 1e9)
    return (eachTerm ? values : values.slice(0, 1)).map((value) => ({ key, value }))
  })
  rows.sort((a, b) => sign * (a.value - b.value || (a.key < b.key ? -1 : 1)))
  const order = by && { index, attribute: attributeOf(by), includesMissing, isUnindexed: below(6) === 0 }
  const query = { where, all: allOf(index), keys, acceptsKey, order, eachTerm, reverse, wantsTotal: true }
  return [query, rows.map(({ key }) => key)]
}

const slices = {
  units: 0,
  spend: (units: number) => (slices.units += units),
  get isSliceOver(): boolean {
    return slices.units > 50
  }
}

async function drive<Result>(steps: Steps<Result>): Promise<Result> {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value
    slices.units = 0
    await (step.value instanceof CacheMiss ? step.value.fetch() : step.value)
  }
}

async function compare(index: StoredIndex, model: Model, reader: QueryReader, count = queries): Promise<void> {
  const run = (query: PlannedQuery) =>
    reader instanceof LocalReader ? reader.run(runQuery(reader, query)) : drive(runQuery(reader, query))
  const shown = ({ matches, total }: QueryResult) => [matches.map(({ document }) => document.key), total]
  for (let i = 0; i < count; i++) {
    const [query, keys] = drawQuery(index, model)
    const [offset, limit] = [oneOf([0, 0, 3, Math.max(0, keys.length - 5)]), oneOf([0, 1, 3, 10, 1000])]
    const first = await run({ ...query, offset, limit })
    expect(shown(first), `${i}: ${first.explanation.reason}`).toEqual([keys.slice(offset, offset + limit), keys.length])
    const last = first.matches.at(-1)
    if (last === undefined) continue
    const rest = keys.slice(offset + limit)
    const next = await run({ ...query, limit, after: { term: last.rank.slice(0, -last.key.length), key: last.key } })
    expect(shown(next), `${i}, continued: ${next.explanation.reason}`).toEqual([rest.slice(0, limit), rest.length])
  }
}

async function filled(fieldsOf: (i: number) => Fields = drawFields) {
  const fs = native.memoryFileSystem()
  const db = await openMemory(fs, { blockCacheBytes: 0 })
  const live = db.scope.indexed.declare(Definition.of('schema', { schema }))
  await live.ready
  const model: Model = new Map(Array.from({ length: documents }, (_, i) => [keyOf(i), fieldsOf(i)]))
  await Promise.all([...model].map(([key, fields]) => db.put(key, JSON.stringify(fields))))
  await Promise.all([db.put('other', '{"a":1}'), db.put('d:text', 'no JSON'), db.hash('d:hash').set('a', '1')])
  const snapshot = db.snapshot()
  const at: IndexSource = live.store.sourceOf(live.space.id, false, snapshot)
  const index: StoredIndex = { record: live.record, definition: live.definition, isComplete: true, isOrphanFree: true }
  return { fs, db, live, index, model, at, [Symbol.asyncDispose]: () => db.close() }
}

function change(model: Model, write: (key: string, value: string | undefined) => void): void {
  for (const key of new Set(some(60, () => keyOf(below(documents + 50))))) {
    if (below(3) === 0) model.delete(key)
    else model.set(key, drawFields())
    write(key, JSON.stringify(model.get(key)))
  }
}

describe('the reader of the library', () => {
  test('on a snapshot', async () => {
    await using all = await filled()
    await compare(all.live, all.model, await LocalReader.open(all.db.scope, [all.live], {}))
  })

  test('in a transaction with writes', async () => {
    await using all = await filled()
    await all.db.transaction(async (tx) => {
      change(all.model, (key, value) => (value === undefined ? tx.del(key) : tx.put(key, value)))
      const { scope } = tx.index(new Index(all.db.scope, all.live))
      await compare(all.live, all.model, await LocalReader.open(scope, [all.live], {}), queries / 3)
    })
  })
})

describe('the reader of a source', () => {
  test('when every read needs the disk', async () => {
    await using all = await filled()
    await all.db.flush()
    native.memoryCold(all.fs, true)
    await compare(all.index, all.model, readerOn(all.at, slices), queries / 10)
  })

  test('on a workspace with writes', async () => {
    await using all = await filled()
    const { index, model, at } = all
    const source = new Workspace(at.source)
    const derivation = new Derivation([index], at, { ...at, source }, source)
    change(model, (key, value) => {
      if (value === undefined) source.del(at.documents, Buffer.from(key))
      else source.put(at.documents, Buffer.from(key), Buffer.from(value))
      atOnce(derivation.keyInSteps(Buffer.from(key), unsliced))
    })
    await compare(index, model, readerOn({ ...at, source }, slices))
  })

  test.each(['isOrphanFree', 'isComplete'])('without %s', async (lacking) => {
    await using all = await filled()
    const { index, model, at } = all
    const source = new Workspace(at.source)
    if (lacking === 'isComplete') source.deleteRange(at.entriesOf(index.record.id), {})
    // These documents lose terms, and keep their index entries.
    for (const [key, fields] of [...model].filter(() => below(3) === 0)) {
      fields[oneOf(names)].pop()
      source.put(at.documents, Buffer.from(key), Buffer.from(JSON.stringify(fields)))
    }
    await compare({ ...index, [lacking]: false }, model, readerOn({ ...at, source }, slices), queries / 3)
  })

  const regular = (i: number): Fields => ({ a: [i % 2], b: [i % 5], n: [-i] })

  test('reads only the documents of the page if index entries give the total', async () => {
    await using all = await filled(regular)
    const { index, at } = all
    const on = (name: Name, range: object) => new Condition(index, range, attributeOf(name))
    const [a, b] = [on('a', { eq: 0 }), on('b', { eq: 0 })]
    const order = { index, attribute: attributeOf('n'), includesMissing: true }
    const cases: [PlannedQuery, total: number, reads: number][] = [
      [{ order }, 400, 10],
      [{ where: on('n', { gt: -300 }), order }, 300, 10],
      [{ where: a }, 200, 10],
      [{ where: { and: [a, b] } }, 40, 10],
      [{ where: { or: [a, b] } }, 240, 10],
      [{ where: { not: a } }, 200, 20],
      [{ where: { and: [b, { not: a }] } }, 40, 20],
      [{ acceptsKey: (key) => key.endsWith('1') }, 40, 10]
    ]
    for (const [query, ...expected] of cases) {
      const reader = readerOn(at, slices)
      const read = vi.spyOn(reader, 'document')
      const { total } = await drive(runQuery(reader, { ...query, all: allOf(index), limit: 10, wantsTotal: true }))
      expect([total, read.mock.calls.length]).toEqual(expected)
    }
  })

  test.each([false, true])('limits the matches in memory; sorted: %s', async (isUnindexed) => {
    await using all = await filled((i) => ({ ...regular(i), padding: 'x'.repeat(10_000) }))
    const { index, at } = all
    const base = { all: allOf(index), order: { index, attribute: attributeOf('n'), isUnindexed } }
    const run = (query: PlannedQuery, limits?: ResultLimits) =>
      drive(runQuery(readerOn(at, slices, limits), { ...base, ...query }))
    const few = { matchesMax: 50, bytesMax: 1e9 }
    const small = { matchesMax: 1000, bytesMax: 2e6 }
    expect((await run({ limit: 50 }, few)).matches).toHaveLength(50)
    expect((await failureOf(() => run({ limit: 51 }, few))).code).toBe('VARVE_TOO_LARGE')
    expect((await failureOf(() => run({}, small))).code).toBe('VARVE_TOO_LARGE')
    expect((await run({ offset: 250, limit: 1 }, small)).matches[0]?.document.json()).toMatchObject({ n: [-149] })
    for (const [bytesMax, length] of [
      [1, 1],
      [35_000, 3]
    ])
      expect(await run({ bytesMax, wantsTotal: true })).toMatchObject({ matches: { length }, isCut: true, total: 400 })
  })
})
