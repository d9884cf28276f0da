// The random data of the benchmarks.
import { expect, test } from 'vitest'
import { makeRandom } from '../../bench/support/data.mjs'

test.each([20_000, 65_536])('%i draws among as many keys reach the share that a uniform choice does', (count) => {
  const random = makeRandom()
  const reached = new Set(Array.from({ length: count }, () => random(count)))
  expect(reached.size / count).toBeCloseTo(1 - 1 / Math.E, 1)
})
