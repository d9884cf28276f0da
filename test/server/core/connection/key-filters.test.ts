import { expect, test } from 'vitest'
import { FilterBuilder, hashesOf, KeyFilter } from '../../../../server/core/services/key-filters.ts'

const keysOf = (prefix: string, count: number): Buffer[] =>
  Array.from({ length: count }, (_, i) => Buffer.from(`${prefix}${i}`))

test('filters have all of their keys, and none of as many others', () => {
  const builder = new FilterBuilder([])
  const keys = keysOf('row:', 200_000)
  const holders = keys.map((key) => builder.add(key))
  expect(keys.filter((key, i) => holders[i]?.has(hashesOf(key)) !== true)).toEqual([])
  const filters = [...new Set(holders)]
  const others = keysOf('page:', keys.length).map(hashesOf)
  expect(others.filter((hashes) => filters.some((filter) => filter?.has(hashes)))).toEqual([])
})

test('many connections share few filters', () => {
  const filters = new Set<KeyFilter>()
  for (let connection = 0; connection < 1_000; connection++) {
    const builder = new FilterBuilder(filters)
    for (const key of keysOf(`${connection}:`, 300)) filters.add(builder.add(key) as KeyFilter)
  }
  expect(filters.size).toBeLessThan(16)
})

test('no filter is added beyond 64 MiB', () => {
  const builder = new FilterBuilder([new KeyFilter(2 ** 24 - 2 ** 14)])
  const holders = keysOf('row:', 20_000).map((key) => builder.add(key))
  expect(holders.indexOf(undefined)).toBe(0.75 * 2 ** 14)
  expect(holders.at(-1)).toBeUndefined()
})
