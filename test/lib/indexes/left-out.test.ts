// An index warns of the entries that it leaves out, and of conditions that can never match.
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { verify } from '../../../lib/index.ts'
import { openAs } from '../support/modes.ts'
import { collectWarnings } from '../support/warnings.ts'

const vector = { dimensions: 2, metric: 'l2' } as const

test.each(['before', 'after'])(
  'a vector index that is declared %s the puts warns once for each cause',
  async (when) => {
    const { db } = await openAs('the owner')
    const warnings = collectWarnings()
    if (when === 'before') await db.index('v', 'v', { vector }).ready
    const values = {
      a: [1, 2],
      b: new Float32Array(2),
      c: new Float32Array(2),
      d: [1],
      e: [1, 2, 3],
      f: 'text',
      g: null
    }
    for (const [key, v] of Object.entries({ ...values, h: undefined })) await db.put(key, { v })
    await db.index('v', 'v', { vector }).ready
    await db.del('b')
    await setImmediate()
    expect(warnings).toEqual([
      expect.stringMatching(/'v' leaves out the entry 'b'.*Float32Array\. Store Array\.from/),
      expect.stringMatching(/'d', because its field 'v' has 1 dimensions, but needs 2/),
      expect.stringMatching(/'f'.*is not an array of numbers/)
    ])
    expect(await db.index('v').verify()).toEqual({ ok: true, entries: 7, missing: 0, extra: 0, leftOut: 4 })
    expect(await db.count({ where: { v: { missing: true } } })).toBe(6)
    await db.close()
    expect(await verify(db.path)).toMatchObject({ ok: true, indexes: [{ ok: true, leftOut: 4 }] })
  }
)

test('an object and text in place of a number are causes, but an absent field is none', async () => {
  const { db } = await openAs('the owner')
  const warnings = collectWarnings()
  db.withIndexes({ place: ['a.b', 'c'], price: { on: 'price', hashes: true, numeric: true } })
  await db.load(Object.entries({ 1: {}, 2: { a: null }, 3: { a: 'b' }, 4: { a: { b: [] }, c: 1 }, 5: { c: 1 }, 6: 7 }))
  await db.put('text', 'no JSON', { valueEncoding: 'utf8' })
  await db.hash('other').set('name', 'tea')
  await setImmediate()
  expect(warnings).toEqual([])
  await db.put('object', { a: { b: new Set([1]) }, c: 1 })
  await db.hash('tea').set('price', 'dear')
  await setImmediate()
  expect(warnings).toEqual([
    expect.stringMatching(/'object'.*'a.b' is an object/),
    expect.stringMatching(/'tea'.*'price' is no decimal number/)
  ])
  for (const name of ['place', 'price']) expect(await db.index(name).verify()).toMatchObject({ ok: true, leftOut: 1 })
})

test('a condition on null finds nothing, and warns once for each index', async () => {
  const { db } = await openAs('the owner')
  const warnings = collectWarnings()
  db.withIndexes({ a: 'x', b: ['x', 'y'], c: 'x', d: 'x', e: () => [[1, null]] })
  await db.put('k', { x: null, y: 1 })
  expect(await db.count({ where: { e: [1, null], a: { gte: null } } })).toBe(0)
  expect(warnings).toEqual([])
  for (const where of [{ a: null }, { a: null }, { b: [null, 1] }, { c: { in: [1, null] } }])
    expect(await db.query({ where })).toEqual([])
  expect(await db.index('d').get(null)).toBeUndefined()
  expect(warnings.map((text) => /\{ (\w): \{ missing: true/.exec(text)?.[1])).toEqual(['a', 'b', 'c', 'd'])
})
