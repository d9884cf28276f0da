// The queue of the client's updates. indexes/cases.ts has the contract of `update`.
import { expect, test, vi } from 'vitest'
import { Updates } from '../../../server/client/updates.ts'
import { databaseStore, served } from '../support/served.ts'
import { connected } from './indexes/connected.ts'

test('the updates of a client spoil no attempt of each other, and close waits for them', async () => {
  const { port } = (await served({ store: await databaseStore() })).address
  const [client, other] = [await connected({ port }), await connected({ port })]
  const change = vi.fn((person?: { born?: number }) => ({ born: (person?.born ?? 0) + 1 }))
  const results = Promise.all(Array.from({ length: 64 }, () => client.update('k', change)))
  await client.close()
  expect((await results).map(({ born }) => born)).toEqual(Array.from({ length: 64 }, (_, i) => i + 1))
  expect([change.mock.calls.length, await other.get('k')]).toEqual([64, { born: 64 }])
})

test('the time limit begins again with each success, and an abort ends the wait', async () => {
  let nowMs = 0
  const updates = new Updates(() => nowMs)
  const aborter = new AbortController()
  const run = (ms: number, signal?: AbortSignal) =>
    updates
      .run('k', { timeoutMs: 100, signal }, async (leftMs) => {
        await undefined
        nowMs += Math.min(ms, leftMs)
        if (ms > leftMs) throw new Error('late')
        return 'done'
      })
      .catch((error) => error.code ?? error.message)
  const outcomes = Promise.all([run(60), run(60, aborter.signal), run(60), run(60), run(200), run(1)])
  aborter.abort()
  expect(await outcomes).toEqual(['done', 'ABORTED', 'done', 'done', 'late', 'TIMEOUT'])
  await updates.ended()
  expect(updates.ended()).toBeUndefined()
})
