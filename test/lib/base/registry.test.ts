import { expect, test } from 'vitest'
import { Registry } from '../../../lib/base/registry.ts'

test('a registry keeps the order of its values, also while they come and go during a loop', () => {
  const registry = new Registry<string>()
  for (const [id, value] of ['a', 'b', 'c'].entries()) registry.add(9 - id, value)
  const seen: string[] = []
  for (const value of registry.values()) {
    seen.push(value)
    registry.delete(8)
    if (value === 'a') registry.add(1, 'd')
  }
  expect(seen).toEqual(['a', 'c', 'd'])
  expect([registry.size, registry.ids()]).toEqual([3, [9, 7, 1]])
  expect([registry.has(8), registry.get(8), registry.has(7), registry.get(7)]).toEqual([false, undefined, true, 'c'])
})
