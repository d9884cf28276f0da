import { expect, test } from 'vitest'
import { Freshness } from '../../../../server/cluster/forwarding/freshness.ts'

function member() {
  const reported: boolean[] = []
  let barrier = Promise.resolve()
  const freshness = new Freshness({ barrier: () => barrier }, (isStale) => reported.push(isStale))
  const pass = async (seconds: number, state: 'with a leader' | 'cut off'): Promise<void> => {
    barrier = state === 'with a leader' ? Promise.resolve() : new Promise(() => {})
    for (let i = 0; i < seconds; i++) {
      freshness.tick()
      await new Promise(setImmediate)
    }
  }
  return { reported, freshness, pass }
}

test('a member that starts before its peers is stale, but warns only if it is cut off later', async () => {
  const { reported, freshness, pass } = member()
  await pass(29, 'cut off')
  expect(freshness.isStale).toBe(true)
  await pass(1, 'with a leader')
  expect([freshness.isStale, reported]).toEqual([false, []])
  await pass(4, 'cut off')
  expect(reported).toEqual([true])
})

test('a member whose peers do not start warns once', async () => {
  const { reported, pass } = member()
  await pass(31, 'cut off')
  expect(reported).toEqual([true])
  await pass(30, 'cut off')
  await pass(1, 'with a leader')
  expect(reported).toEqual([true, false])
})
