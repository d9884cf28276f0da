// The names of spaces stay sorted while spaces come and go, without work that grows with their number.
import { expect, test, vi } from 'vitest'
import { SortedKeys } from '../../../../../lib/base/sorted-keys.ts'
import { compareNames } from '../../../../../lib/engine/write/spaces/name-order.ts'
import { open } from '../../../../../lib/index.ts'
import { scratch } from '../../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../../support/random.mjs'

test('SortedKeys holds what a Set holds, in the order of the bytes', () => {
  const { below } = drawsOf(randomOf(11))
  const model = new Set<string>()
  const names = new SortedKeys(compareNames)
  expect(names.all()).toEqual([])
  for (let i = 0; i < 40_000; i++) {
    const name = `${['a', 'é', '\uffee', '😀'][below(4)]}${below(5000)}`
    // Few names are removed at first, and most of them at the end.
    if (below(40_000) < i) {
      model.delete(name)
      names.delete(name)
    } else {
      model.add(name)
      names.add(name)
    }
    if (i % 4000 !== 0) continue
    const sorted = Array.from(model, (one) => Buffer.from(one)).sort(Buffer.compare)
    expect([names.size, names.all()]).toEqual([model.size, sorted.map(String)])
  }
  for (const name of model) names.delete(name)
  expect([names.size, names.all()]).toEqual([0, []])
})

test('adding or removing a name compares it with few others, and listing them with none', () => {
  const names = new SortedKeys(compareNames)
  for (let i = 0; i < 50_000; i++) names.add(`s${i}`)
  const read = vi.spyOn(String.prototype, 'charCodeAt')
  names.add('s12345x')
  names.delete('s777')
  const added = read.mock.calls.length
  names.all()
  const listed = read.mock.calls.length - added
  read.mockRestore()
  expect(added).toBeGreaterThan(0)
  expect(added).toBeLessThan(1000)
  expect(listed).toBe(0)
})

test('the array that spaces() returns belongs to the caller', async () => {
  await using db = await open(scratch())
  for (const name of ['b', 'a']) await db.space(name).put('k', 'v')
  db.spaces().reverse()
  expect(db.spaces()).toEqual(['a', 'b'])
})

test('describe names the first hundred of many spaces, and counts all', async () => {
  await using db = await open(scratch())
  await Promise.all(Array.from({ length: 2000 }, (_, i) => db.space(`s${i}`).put('k', 'v')))
  const [line = ''] = db.describe().match(/^spaces: .*$/m) ?? []
  expect(line.startsWith('spaces: 2000: 2 "s0", 3 "s1", ')).toBe(true)
  expect(line.endsWith('101 "s99", …')).toBe(true)
  expect(db.stats().spaces).toBe(2000)
})
