// KeyMap behaves like a Map, also when its keys are distributed over many small Maps.
import { expect, test } from 'vitest'
import { KeyMap, partitionOf } from '../../../../../lib/engine/write/transactions/key-map.ts'
import { drawsOf, randomOf } from '../../../../support/random.mjs'

test('holds what a Map holds, below and above the size from which it is spread', () => {
  const { below } = drawsOf(randomOf(7))
  const model = new Map<string, number>()
  const map = new KeyMap<number>()
  for (const keys of [1_000, 200_000]) {
    for (let i = 0; i < 2 * keys; i++) {
      const key = `user:${below(keys)}`
      if (below(5) === 0) {
        model.delete(key)
        map.delete(key)
      } else {
        model.set(key, i)
        map.set(key, i)
      }
      if (i % 97 === 0) expect([map.get(key), map.has(key)]).toEqual([model.get(key), model.has(key)])
    }
    expect(map.size).toBe(model.size)
    expect(new Map(map.entries())).toEqual(model)
    expect([...map.keys()].sort()).toEqual([...model.keys()].sort())
  }
})

test('the partitions have different sizes, so that they do not all grow at the same time', () => {
  const sizes = new Array<number>(64).fill(0)
  for (let i = 0; i < 400_000; i++) {
    const partition = partitionOf(`user:${i}`)
    sizes[partition] = (sizes[partition] ?? 0) + 1
  }
  const [first = 0, middle = 0, last = 0] = [0, 28, 56].map((from) =>
    sizes.slice(from, from + 8).reduce((sum, size) => sum + size, 0)
  )
  expect(middle / first).toBeGreaterThan(1.2)
  expect(last / middle).toBeGreaterThan(1.2)
  expect(last / first).toBeLessThan(2.2)
})
