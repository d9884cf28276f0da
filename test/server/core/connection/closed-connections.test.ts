import { expect, test } from 'vitest'
import { ClosedConnections, type Scan } from '../../../../server/core/services/closed-connections.ts'
import { phases } from '../../../../server/core/services/key-claims.ts'
import type { Statistics } from '../../../../server/core/services/statistics/statistics.ts'

function* scanOf(key: string): Scan {
  yield 0
  return new Map([[key, 1]])
}

const needs = { keys: ['key'], phase: phases.placed, writes: true }

test('each of thousands of closed connections is woken once, when all before it have their place', async () => {
  const all = new ClosedConnections({}, {} as Statistics)
  const closed = Array.from({ length: 10_000 }, () => all.add(scanOf('key')))
  const order: number[] = []
  let waits = 0
  const served = closed.toReversed().map(async (one) => {
    for (let delay = all.delay(needs, one.number - 1); delay !== undefined; delay = all.delay(needs, one.number - 1)) {
      waits++
      await delay
    }
    order.push(one.number)
    one.reach(phases.placed, 1)
  })
  await Promise.all(served)
  expect(order).toEqual(closed.map(({ number }) => number))
  expect(waits).toBe(closed.length - 1)
  const read = all.delay({ ...needs, phase: phases.visible }, Infinity)
  expect(read).toBeDefined()
  for (const one of closed.toReversed()) all.remove(one)
  await read
  expect(all.isEmpty).toBe(true)
})
