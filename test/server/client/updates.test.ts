// The queue of the client's updates. indexes/cases.ts has the contract of `update`.
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { sleep } from '../../../lib/base/clock.ts'
import { Updates } from '../../../server/client/updates.ts'
import { databaseStore, served } from '../support/served.ts'
import { connected } from './indexes/connected.ts'

test('the updates of a client spoil no attempt of each other, and close waits for them', async () => {
  const { port } = (await served({ store: await databaseStore() })).address
  const [client, other] = [await connected({ port }), await connected({ port })]
  const change = vi.fn((person?: { born?: number }) => ({ born: (person?.born ?? 0) + 1 }))
  const results = Promise.all(Array.from({ length: 64 }, () => client.update('k', change)))
  const closed = client.close()
  for (const late of [client.get('k'), client.update('k', change)])
    await expect(late).rejects.toMatchObject({ code: 'CLOSED' })
  await closed
  expect((await results).map(({ born }) => born)).toEqual(Array.from({ length: 64 }, (_, i) => i + 1))
  expect([change.mock.calls.length, await other.get('k')]).toEqual([64, { born: 64 }])
})

test('the time limit begins again with each success, and ends a wait as an abort does', async () => {
  const scheduler = new Scheduler()
  const updates = new Updates(scheduler)
  const aborter = new AbortController()
  const outcomes: string[] = []
  const run = (ms: number, timeoutMs = 100, signal?: AbortSignal) =>
    updates
      .run('k', { timeoutMs, signal }, async (leftMs) => {
        await sleep(scheduler, Math.min(ms, leftMs))
        if (ms > leftMs) throw new Error('late')
        return 'done'
      })
      .catch((error) => error.code ?? error.message)
      .then((outcome) => outcomes.push(`${outcome} ${scheduler.monotonicMs()}`))
  const all = [run(60), run(60, 100, aborter.signal), run(1, 10), run(60), run(60), run(200, 90), run(1, 80)]
  aborter.abort()
  await scheduler.run(Promise.all([...all, updates.ended()]))
  expect(outcomes).toEqual(['ABORTED 0', 'TIMEOUT 10', 'done 60', 'done 120', 'done 180', 'TIMEOUT 260', 'late 270'])
  expect(updates.ended()).toBeUndefined()
})

/** A clock that jumps to its next timer when nothing else can go on. */
class Scheduler {
  #nowMs = 0
  readonly #timers = new Set<{ atMs: number; call: () => void }>()
  readonly monotonicMs = (): number => this.#nowMs
  readonly after = (ms: number, call: () => void) => {
    const timer = { atMs: this.#nowMs + ms, call }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  async run(work: Promise<unknown>): Promise<unknown> {
    for (await setImmediate(); this.#timers.size > 0; await setImmediate()) {
      const next = [...this.#timers].reduce((a, b) => (b.atMs < a.atMs ? b : a))
      this.#timers.delete(next)
      this.#nowMs = next.atMs
      next.call()
    }
    return work
  }
}
