// The removal of dead collections keeps up with the writes. No timer of the pass fires in these tests.
import { expect, test } from 'vitest'
import { OrphanPace } from '../../../lib/collections/structures/orphan-pace.ts'
import { OrphanPass } from '../../../lib/collections/structures/orphans.ts'
import { allOwners } from '../../../lib/collections/structures/subkeys.ts'
import type { Space } from '../../../lib/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { keysFrom } from '../support/caches.ts'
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

test.each([
  [50, 16],
  [100, 8]
])('processes that each replace %i collections leave few dead ones after %i runs', async (count, runs) => {
  const machine = new Machine(1)
  atEnd(() => machine.release())
  for (let run = 0; run < runs; run++) {
    const db = await machine.run(machine.open({}))
    const keys = keysFrom(run * count, (run + 1) * count)
    await machine.run(Promise.all(keys.map((key) => db.hash(key).set('body', 'x'.repeat(12_000)))))
    await machine.run(Promise.all(keysFrom(run * count - 200, (run + 1) * count - 200).map((key) => db.del(key))))
    if (run === runs - 1) expect(await machine.run(db.systemBytes.count(allOwners))).toBeLessThan(500)
    await machine.run(db.close())
  }
})

test('each process begins its first pass elsewhere, and a whole pass follows it', async () => {
  const starts = new Set<number | undefined>()
  for (let dataBytes = 1; dataBytes <= 20; dataBytes++) {
    const positions: (Uint8Array | undefined)[] = []
    const pass = new OrphanPass({
      mayRun: () => true,
      writtenBytes: () => MiB,
      size: () => ({ dataBytes, hasCache: false }),
      after: () => () => {},
      logPosition: () => 1,
      nowMs: () => 0,
      decide: async (from) => {
        positions.push(from)
        return { next: undefined, owners: 1, orphans: 1, expiresAt: Number.POSITIVE_INFINITY }
      }
    })
    await pass.pace.keepUp()
    expect(positions).toEqual([expect.any(Uint8Array), undefined])
    starts.add((positions[0]?.[1] as number) >> 5)
  }
  expect(starts.size).toBe(8)
})

/** A pace whose pass has `steps` steps of 64 owners, in a database of 64 MiB. */
function paced(orphans: number, hasCache = true, steps = 100) {
  const state = { writtenBytes: 0, steps: 0, mayRun: true, before: (): unknown => undefined, timeOut: () => {} }
  const host = {
    mayRun: () => state.mayRun,
    writtenBytes: () => state.writtenBytes,
    size: () => ({ dataBytes: 64 * MiB, hasCache }),
    after: (_: number, call: () => void) => {
      state.timeOut = call
      return () => {}
    }
  }
  const step = async (): Promise<boolean> => {
    await state.before()
    const at = state.steps++ % steps
    const next = at === steps - 1 ? undefined : Buffer.of(allOwners.gte[0] as number, 2.56 * (at + 1))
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
  ['a cache with few orphans', 700, 850, paced(1)],
  ['a cache without orphans', 55, 70, paced(0)],
  ['a database with many orphans', 350, 450, paced(8, false)],
  ['a database with few orphans', 55, 70, paced(1, false)],
  ['a database with few collections', 3, 6, paced(0, false, 1)]
])('in %s, 64 MiB of writes cause %i to %i steps', async (_, least, most, { state, write }) => {
  for (let i = 0; i < 64; i++) await Promise.all([write(MiB), new Promise(setImmediate)])
  expect(state.steps).toBeGreaterThan(least)
  expect(state.steps).toBeLessThan(most)
})

test('writers wait for a slow step only beyond the slack, for a limited time, and not while it may not run', async () => {
  const { state, write } = paced(1, true, 1)
  await write(8 * MiB)
  state.before = () => new Promise(() => {})
  expect(write(2 * MiB)).toBeUndefined()
  const wait = write(4 * MiB)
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
