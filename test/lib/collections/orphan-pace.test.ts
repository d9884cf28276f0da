// The removal of dead collections keeps up with the writes. No timer of the pass fires in these tests.
import { expect, test } from 'vitest'
import { OrphanPace } from '../../../lib/collections/structures/orphan-pace.ts'
import { allOwners } from '../../../lib/collections/structures/sub-entries.ts'
import type { Space } from '../../../lib/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { Machine, useMachineTime } from '../support/machine.ts'

useMachineTime()

const MiB = 2 ** 20

test.each<[string, (space: Space, key: string) => Promise<unknown>]>([
  ['deleted', (space, key) => space.del(key)],
  ['overwritten', (space, key) => space.put(key, '')],
  ['expired', (space, key) => space.touch(key, { ttl: 1 })]
])('few %s collections keep their elements while others are written', async (_, end) => {
  const machine = new Machine(1)
  atEnd(() => machine.release())
  let nowMs = 1e12
  const db = await machine.run(machine.open({ clock: () => nowMs }))
  for (let i = 0; i < 60; i++, nowMs++)
    await machine.run(Promise.all([db.hash(`${i}`).set('body', 'x'.repeat(100_000)), end(db, `${i - 5}`)]))
  expect(await machine.run(db.systemBytes.count(allOwners))).toBeLessThan(20)
  expect(await machine.run(db.hash('55').size())).toBe(1)
  await machine.run(db.close())
})

/** A pace whose pass has 100 steps of 64 owners, in a cache of 64 MiB. */
function paced(orphans: number) {
  const state = { writtenBytes: 0, steps: 0, mayRun: true, before: (): unknown => undefined, timeOut: () => {} }
  const host = {
    mayRun: () => state.mayRun,
    writtenBytes: () => state.writtenBytes,
    size: () => ({ dataBytes: 64 * MiB, hasCache: true }),
    after: (_: number, call: () => void) => {
      state.timeOut = call
      return () => {}
    }
  }
  const step = async (): Promise<boolean> => {
    await state.before()
    const at = state.steps++ % 100
    const next = at === 99 ? undefined : Buffer.of(allOwners.gte[0] as number, 2.56 * (at + 1))
    pace.noteStep({ next, owners: 64, orphans }, at === 0)
    return true
  }
  const pace = new OrphanPace(host, step)
  const write = (bytes: number): Promise<void> | undefined => {
    state.writtenBytes += bytes
    return pace.keepUp()
  }
  return { state, step, write }
}

test.each([
  [1, 700, 850],
  [0, 55, 70]
])('with %i orphans in each step, 64 MiB of writes cause %i to %i steps', async (orphans, least, most) => {
  const { state, write } = paced(orphans)
  for (let i = 0; i < 64; i++) await Promise.all([write(MiB), new Promise(setImmediate)])
  expect(state.steps).toBeGreaterThan(least)
  expect(state.steps).toBeLessThan(most)
})

test('writers wait for a slow step only beyond the slack, for a limited time, and not while it may not run', async () => {
  const { state, write } = paced(1)
  state.before = () => new Promise(() => {})
  expect(write(1.5 * MiB)).toBeUndefined()
  const wait = write(MiB)
  expect(await Promise.race([wait, new Promise((resolve) => setImmediate(resolve, 'waits'))])).toBe('waits')
  state.timeOut()
  await wait
  state.mayRun = false
  expect(write(MiB)).toBeUndefined()
})

test('after a failed step, writers do not wait until one has succeeded', async () => {
  const { state, step, write } = paced(1)
  state.before = () => Promise.reject(new Error('damaged'))
  await write(10 * MiB)
  expect(write(10 * MiB)).toBeUndefined()
  state.before = () => undefined
  await step()
  const wait = write(10 * MiB)
  expect(wait).toBeInstanceOf(Promise)
  await wait
})
