// Work that pauses within a document has the results of work that does not.
import { expect, onTestFinished, test, vi } from 'vitest'
import { renewingCounter, unsliced } from '../../../lib/base/slices.ts'
import { atOnce } from '../../../lib/base/source.ts'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import type { Attribute } from '../../../lib/indexes/model/attribute.ts'
import { ValueDocument } from '../../../lib/indexes/model/document.ts'
import { parseLongJson } from '../../../lib/indexes/model/long-json.ts'
import { CompiledField } from '../../../lib/indexes/schema/attributes.ts'
import { piecesOf } from '../../../lib/indexes/schema/pieces.ts'
import type { SchemaField } from '../../../lib/indexes/schema/schema.ts'
import { tagsIn } from '../../../lib/indexes/schema/values.ts'
import { wordsIn } from '../../../lib/indexes/schema/words.ts'
import { stepCounter } from '../../../lib/indexes/write/slices.ts'
import { sweepEntries } from '../../../lib/indexes/write/sweep.ts'
import { SweptTerms } from '../../../lib/indexes/write/swept-terms.ts'
import { seedOf } from '../../support/campaign.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { scratch } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'

const { below } = drawsOf(randomOf(seedOf('long documents')))
const oneOf = (items: readonly string[]): string => items[below(items.length)] as string
const many = (countMax: number, one: () => string): string[] => Array.from({ length: below(countMax + 1) }, one)

function jsonText(depth: number): string {
  const kind = below(depth === 0 ? 1 : 3)
  if (kind === 0) return oneOf(['1', '-0.5e3', 'null', '"a,]"', '"\\"},"', '"é\\\\"', ' true '])
  if (kind === 1) return `[${many(4, () => jsonText(depth - 1))}]`
  return ` {${many(4, () => `${oneOf(['"a"', '"b" ', '"7"', '""', '"__proto__"', '"\\u0061"'])}:${jsonText(depth - 1)}`)}}`
}

test('JSON in parts is what JSON.parse makes of it, or is refused like it', () => {
  const outcomeOf = (parse: () => unknown): string => {
    try {
      return JSON.stringify(parse())
    } catch (error) {
      return (error as Error).name
    }
  }
  for (let round = 0; round < 1_500; round++) {
    const valid = jsonText(4)
    const at = below(valid.length + 1)
    const text = round % 2 === 0 ? valid : valid.slice(0, at) + oneOf(['', ...',[]{}"1 :']) + valid.slice(at + below(2))
    const inParts = outcomeOf(() => atOnce(parseLongJson(Buffer.from(text), unsliced, below(20))))
    expect(inParts, text).toBe(outcomeOf(() => JSON.parse(text)))
  }
})

const common = { identifier: '$.f', name: 'f', flags: ['INDEXEMPTY'] } as const
const textField: SchemaField = { ...common, type: 'TEXT', weight: 1 }
const tagField: SchemaField = { ...common, type: 'TAG', separator: ',' }

test('the pieces of values have their words and tags', () => {
  const characters = [...'aAΣ ,,\\"<=`;。é😀\n_', '\u0338', '\u0301']
  for (let round = 0; round < 600; round++) {
    const values = many(3, () => many(30, () => oneOf(characters)).join(''))
    const partsOf = (field: SchemaField) => [...piecesOf(field, values, 1 + below(8))].flatMap((piece) => piece.values)
    expect((partsOf(textField) as string[]).flatMap(wordsIn), values.join('|')).toEqual(values.flatMap(wordsIn))
    expect(tagsIn(tagField, partsOf(tagField)), values.join('|')).toEqual(tagsIn(tagField, values))
  }
})

test.each<[string, SchemaField, unknown]>([
  ['a long text', textField, 'again and again '.repeat(10_000)],
  ['many tags', tagField, Array.from({ length: 8_000 }, (_, i) => `t${i}`)],
  ['many numbers', { ...common, type: 'NUMERIC' }, Array.from({ length: 8_000 }, (_, i) => i)],
  ['a recursive path', { ...tagField, identifier: '$..*..a' }, JSON.parse(`${'{"a":'.repeat(100)}1${'}'.repeat(100)}`)]
])('the terms of %s are computed in slices', (_, field, f) => {
  const { attribute } = new CompiledField(field, 0, 'json', new Set())
  const document = new ValueDocument('k', Buffer.from(JSON.stringify({ f })))
  const steps = attribute.sliced?.termsOf(document, renewingCounter())
  let [step, pauses] = [steps?.next(), 0]
  for (; step?.done === false; pauses++) step = steps?.next()
  expect(pauses).toBeGreaterThan(2)
  expect(Array.from(step?.value as Iterable<string>)).toEqual([...attribute.termsOf(document)])
})

test.each([0, 1, 1_000])('a build that pauses within a document is right if it is written %i times', async (writes) => {
  const db = await open<string, unknown>(scratch(), { valueEncoding: 'json' })
  onTestFinished(() => db.close())
  const documentOf = (first: number) => ({ tags: Array.from({ length: 1_500 }, (_, i) => first + i) })
  await db.put('a', documentOf(0))
  const index = db.index('tags', 'tags')
  let isBuilt = false
  const built = index.ready.then(() => {
    isBuilt = true
  })
  const { live } = index
  while (!isBuilt && live.store.pageNow({ space: live.record.id, span: { start: '', end: undefined } }, 1).length === 0)
    await new Promise(setImmediate)
  let written = 0
  for (; written < writes && !isBuilt; await new Promise(setImmediate)) await db.put('a', documentOf(-7 * ++written))
  await built
  expect(written).toBeLessThan(1_000)
  expect(await index.verify()).toEqual({ ok: true, entries: 1, missing: 0, extra: 0 })
})

const tagsFrom = (first: number, length = 4_000) => ({ tags: Array.from({ length }, (_, i) => first + i) })

async function indexed(options = {}) {
  const db = await open<string, unknown>(scratch(), { valueEncoding: 'json' })
  onTestFinished(() => db.close())
  const index = db.index('tags', 'tags', options)
  await index.ready
  return { db, index, live: index.live }
}

/** Makes each slice end its turn, on any machine. */
const pausing = (db: Database<string, unknown>) =>
  vi.spyOn(Database.componentsOf(db).turn, 'spend').mockImplementation(() => new Promise((end) => setImmediate(end)))

test.each([false, true])('a write pauses within a document, and keeps its place; forced: %s', async (isForced) => {
  const { db, index } = await indexed({ unique: true })
  const { writer } = Database.componentsOf(db)
  const spend = pausing(db)
  const writes = [db.put('a', tagsFrom(0)), db.put('b', tagsFrom(3_999)), db.put('c', tagsFrom(-1, 1))]
  const outcomes = Promise.all(writes.map((write) => write.catch((error) => error.code)))
  for (let i = 0; i < 3; i++) await new Promise(setImmediate)
  expect(writer.counts.operations).toBeLessThan(100)
  if (isForced) expect(db.getSync('c')).toEqual({ tags: [-1] })
  expect(await outcomes).toEqual([undefined, 'VARVE_DUPLICATE_KEY', undefined])
  spend.mockRestore()
  expect(await index.verify()).toEqual({ ok: true, entries: 2, missing: 0, extra: 0 })
})

test.each([
  [100, false],
  [400, true]
])('a batch of %i short documents pauses between them: %s', async (length, pauses) => {
  const { db, index } = await indexed()
  const spend = pausing(db)
  const written = db.batch(Array.from({ length }, (_, i) => ({ type: 'put', key: `k${i}`, value: tagsFrom(i, 30) })))
  expect(spend.mock.calls.length > 0).toBe(pauses)
  await written
  spend.mockRestore()
  expect(await index.verify()).toEqual({ ok: true, entries: length, missing: 0, extra: 0 })
})

type Indexed = Awaited<ReturnType<typeof indexed>>
const meanwhile: Record<string, (at: Indexed) => Promise<unknown>> = {
  'a read': async ({ db }) => expect(await db.get('a')).toEqual(tagsFrom(0)),
  'a snapshot': async ({ db }) => {
    using snapshot = db.snapshot()
    await db.del('a')
    expect(await db.get('a', { snapshot })).toEqual(tagsFrom(0))
    await db.put('a', tagsFrom(0))
  },
  'a transaction': async ({ db }) => expect(await db.transaction((tx) => tx.get('a'))).toEqual(tagsFrom(0)),
  'a new index': async ({ db }) => expect(await db.index('other', 'tags').count({ gte: 3_999 })).toBe(1),
  'a dropped index': ({ db }) => db.dropIndex('tags'),
  close: ({ db }) => db.close()
}

test.each(sampleInCi(Object.entries(meanwhile), 3))('%s follows a write that has paused', async (_, call) => {
  const at = await indexed()
  await at.db.put('a', tagsFrom(2_000))
  const spend = pausing(at.db)
  const written = at.db.put('a', tagsFrom(0))
  await new Promise(setImmediate)
  expect(spend.mock.calls.length).toBeGreaterThan(0)
  spend.mockRestore()
  await Promise.all([call(at), written])
  await at.db.close()
  await using db = await open<string, unknown>(at.db.path, { valueEncoding: 'json' })
  expect(await db.get('a')).toEqual(tagsFrom(0))
  expect(await db.index('tags', 'tags').verify()).toEqual({ ok: true, entries: 1, missing: 0, extra: 0 })
})

test.each([0, 1, 100])(
  'a sweep pauses within a document that is written %i times, and keeps its terms',
  async (writes) => {
    const { db, live } = await indexed()
    await db.put('a', tagsFrom(0, 16_000))
    const sliced = vi.spyOn(
      (live.definition.attributes[0] as Attribute).sliced as NonNullable<Attribute['sliced']>,
      'termsOf'
    )
    const [terms, sink] = [new SweptTerms(), { put: vi.fn(), del: vi.fn(), deleteRange: vi.fn() }]
    let [pauses, computations] = [0, 0]
    for (let start: string | undefined = ''; start !== undefined;) {
      sliced.mockClear()
      const next: string | undefined = sweepEntries(
        live,
        live.store.sourceOf(live.space.id, true),
        sink,
        { start, terms },
        stepCounter()
      )
      computations += sliced.mock.calls.length
      if (next?.endsWith('a') === true && pauses++ < writes) await db.put('a', { ...tagsFrom(0, 16_000), pauses })
      start = next
    }
    expect([computations, sink.del.mock.calls]).toEqual([1 + Math.min(writes, 2), []])
    expect(pauses).toBeGreaterThanOrEqual(2)
  }
)

test('a long document in a deleted range needs no sweep of the whole index', async () => {
  const { db, index, live } = await indexed()
  await db.batch(Array.from({ length: 300 }, (_, i) => ({ type: 'put', key: `k${i}`, value: tagsFrom(i, 1) })))
  await db.put('k', { ...tagsFrom(0, 10), text: 'x'.repeat(70_000) })
  const addWholeIndex = vi.spyOn(live.orphanGc, 'addWholeIndex')
  await db.clear({ gte: 'k' })
  expect(await index.verify()).toEqual({ ok: true, entries: 0, missing: 0, extra: 0 })
  expect(addWholeIndex).not.toHaveBeenCalled()
})
