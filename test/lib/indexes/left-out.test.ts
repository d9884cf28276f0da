// An index warns of the entries that it leaves out, and of conditions that can never match.
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { openAs } from '../support/modes.ts'
import { collectWarnings } from '../support/warnings.ts'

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
