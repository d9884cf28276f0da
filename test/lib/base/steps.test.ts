import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { atOnce, CacheMiss, type Steps } from '../../../lib/base/source.ts'
import { runSteps } from '../../../lib/base/steps.ts'
import { finish } from '../../../lib/collections/calls/running.ts'
import type { LocalStore } from '../../../lib/collections/calls/store.ts'
import { Database } from '../../../lib/database/database.ts'
import { Turn } from '../../../lib/engine/read/turn.ts'
import { readInSlices } from '../../../lib/indexes/local/steps.ts'
import { IndexStore } from '../../../lib/indexes/local/store.ts'
import { awaited } from '../../../lib/indexes/query/reader.ts'
import { openAs } from '../support/modes.ts'

const callers: Record<string, (steps: Steps<unknown>) => Promise<unknown>> = {
  'a call of a collection': (steps) => finish({ workspace: { heapBytes: 0 } } as LocalStore, new Turn(), steps),
  'a long read of an index': async (steps) => {
    const { db } = await openAs('the owner')
    return readInSlices(new IndexStore(Database.componentsOf(db)), 1, db.snapshot(), () => steps)
  }
}

test.each(Object.entries(callers))('%s waits for a promise that a step yields', async (_, run) => {
  function* steps(): Steps<string> {
    return yield* awaited(setImmediate().then(() => setImmediate('result')))
  }
  expect(await run(steps())).toBe('result')
})

test('the next step follows the fetch, the pause and `resume`', async () => {
  const events: string[] = []
  const [fetched, paused] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  function* steps(): Steps<number> {
    yield new CacheMiss(() => fetched.promise)
    events.push('second')
    yield
    return events.push('third')
  }
  const done = runSteps(
    steps(),
    () => paused.promise,
    () => events.push('resume')
  )
  fetched.resolve()
  await setImmediate()
  expect(events).toEqual([])
  paused.resolve()
  expect(await done).toBe(4)
  expect(events).toEqual(['resume', 'second', 'resume', 'third'])
})

test('a rejection, or an error of `resume`, ends the work', async () => {
  const fail = (): never => {
    throw new Error('failed')
  }
  function* steps(miss?: CacheMiss): Steps<void> {
    yield miss
    expect.unreachable()
  }
  await expect(runSteps(steps(new CacheMiss(async () => fail())), setImmediate)).rejects.toThrow('failed')
  await expect(runSteps(steps(), setImmediate, fail)).rejects.toThrow('failed')
})

test('`atOnce` does not skip a promise', () => {
  expect(() => atOnce(awaited(Promise.resolve(1)))).toThrow('must not wait for a promise')
})
