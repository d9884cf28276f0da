// After a large range is deleted, a server reads only the deleted documents to remove their index entries.
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { noop } from '../../../../lib/base/empty.ts'
import { putFlags } from '../../../../lib/base/source.ts'
import { headFlags } from '../../../../lib/collections/structures/head.ts'
import { Forecast } from '../../../../lib/indexes/local/forecast.ts'
import { noteOrphans, noteSweepFrom } from '../../../../lib/indexes/model/records.ts'
import type { StoredIndex } from '../../../../lib/indexes/model/stored-index.ts'
import { SweptTerms } from '../../../../lib/indexes/write/swept-terms.ts'
import { systemDatabase } from '../../../../server/core/store/store.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { type Call, callOf, type Words } from '../../support/decoding-client.ts'
import { declaring, pipeline, settled, transaction, withProbes } from '../../support/index-probes.ts'
import { databaseStore, served } from '../../support/served.ts'

const documents = (tenant: string, count: number, from = 0): Words[] =>
  Array.from({ length: count }, (_, i) => [
    'SET',
    `${tenant}:${from + i}`,
    JSON.stringify({ mail: `${from + i}@${tenant}`, tag: i % 7 })
  ])
const deleting = (tenant: string): Words => ['DELRANGE', `${tenant}:`, `${tenant};`]

/** Returns the tenants whose documents sweeps have examined. */
function watchSweeps(): () => string[] {
  const spy = vi.spyOn(SweptTerms.prototype, 'beside')
  onTestFinished(() => spy.mockRestore())
  return () => [...new Set(spy.mock.calls.map(([, , { primary }]) => primary.split(':')[0] as string))].sort()
}

async function fill(call: Call, pass?: () => unknown): Promise<void> {
  await pipeline(call, [declaring('mail', { fields: 'mail', unique: true }), declaring('tag', { fields: 'tag' })])
  for (const tenant of ['a', 'b', 'kept']) await pipeline(call, documents(tenant, 400))
  expect(await settled(call, pass)).toBe('mail:1200 tag:1200')
}

async function single() {
  const store = await databaseStore()
  const call = await callOf((await served({ store, ...withProbes })).address.port)
  await fill(call)
  return { call, swept: () => settled(call), snapshots: () => store.database.stats().snapshots.count }
}

async function cluster() {
  const { group, clock } = await startCluster(() => withProbes)
  const call = await callOf(group.port(1))
  await fill(call, () => clock.pass(1))
  const snapshots = (): number => group.members.store(1).database.stats().snapshots.count
  return { call, swept: (at = call) => settled(at, () => clock.pass(1)), snapshots, group }
}

describe.each([
  ['a single server', single],
  ['a leader', cluster]
])('%s', (_, start) => {
  test('examines only the documents of the deleted ranges', async () => {
    const { call, swept } = await start()
    const examined = watchSweeps()
    await pipeline(call, [deleting('a'), deleting('b'), ...documents('a', 3), ['SWAPDB', 0, 1], ['SELECT', 1]])
    expect([await swept(), examined()]).toEqual(['mail:403 tag:403', ['a', 'b']])
  })

  test('also removes the index entries of documents that were written together with the delete', async () => {
    const { call, swept } = await start()
    const examined = watchSweeps()
    await pipeline(call, [...documents('a', 20, 390), deleting('a')])
    await transaction(call, [...documents('b', 20, 390), ['CHECK'], deleting('b')])
    expect([await swept(), examined()]).toEqual(['mail:400 tag:400', ['a', 'b']])
  })

  test.each([
    ['pipelines', pipeline],
    ['transactions', transaction]
  ])('keeps up with %s that follow each other at once', async (_, send) => {
    const { call, swept, snapshots } = await start()
    let most = 0
    for (let period = 0; period < 8; period++) {
      await send(call, documents(`t${period}`, 1_500))
      await call(...deleting(`t${period - 1}`))
      most = Math.max(most, snapshots())
    }
    // Each of the two indexes may have the last two ranges.
    expect(most).toBeLessThanOrEqual(4)
    expect(await swept()).toBe('mail:2700 tag:2700')
  })

  test('keeps the index entries of a delete that was rolled back', async () => {
    const { call, swept } = await start()
    const duplicate = ['COPY', 'kept:1', 'other']
    expect(await transaction(call, [deleting('a'), duplicate])).toMatch(/^-DUPLICATE/)
    await call(...deleting('b'))
    expect(await swept()).toBe('mail:800 tag:800')
  })
})

test('further ranges do not make a single server repeat its pass over the whole index', async () => {
  const store = await databaseStore()
  const call = await callOf((await served({ store, ...withProbes })).address.port)
  await fill(call)
  const { record } = store.indexes.applied().named(0, 'tag') as StoredIndex
  // The pass stands still after its first step.
  let resume: () => void = noop
  const resumed = new Promise<void>((resolve) => {
    resume = resolve
  })
  const check = vi.spyOn(Forecast.prototype, 'check').mockResolvedValueOnce().mockReturnValue(resumed)
  onTestFinished(() => check.mockRestore())
  await pipeline(call, documents('many', 3_000))
  await store.decide({ keys: [], decide: ({ workspace }) => noteOrphans(workspace, systemDatabase, record.id) })
  await expect.poll(() => check.mock.calls.length).toBe(2)
  await call(...deleting('a'))
  resume()
  expect(await settled(call)).toBe('mail:3800 tag:3800')
  expect(new Set(check.mock.contexts).size).toBe(1)
})

test('a damaged hash among the deleted keys leaves no index entry behind', async () => {
  const store = await databaseStore()
  const call = await callOf((await served({ store, ...withProbes })).address.port)
  await call(...declaring('mail', { fields: 'mail', hashes: true }))
  await pipeline(call, [...documents('a', 400), ['HSET', 'a:hash', 'mail', 'x'], ['SET', 'kept', '{"mail":"y"}']])
  const key = Buffer.from('a:hash')
  // The index does not learn of this write.
  await store.decide({
    keys: [],
    decide: ({ workspace }) => {
      const head = Buffer.from(workspace.get(0, key)?.value as Buffer)
      head.writeUInt8(head.readUInt8(1) | headFlags.expiring, 1)
      workspace.put(0, key, head, undefined, putFlags.typed)
      workspace.markIndexed()
    }
  })
  await call(...deleting('a'))
  expect(await settled(call)).toBe('mail:1')
})

test('followers hold no snapshot for a sweep, and get all its deletes', async () => {
  const { call, swept, group } = await cluster()
  await pipeline(call, [deleting('a'), ...documents('c', 3_000), deleting('b')])
  expect([2, 3].map((id) => group.members.store(id).database.stats().snapshots.count)).toEqual([0, 0])
  await swept()
  await lead(group, 2)
  const atNext = await callOf(group.port(2))
  expect(await atNext('CHECK')).toBe('mail:3400 tag:3400')
})

test('a leader removes the index entries of documents that it has only proposed', async () => {
  const { call, swept, group } = await cluster()
  const other = await callOf(group.port(1))
  const store = group.members.store(1)
  const examined = watchSweeps()
  group.members.isolate(1)
  const decided = vi.spyOn(store.indexes, 'update')
  // A distant leader decides a batch while the one before is under way.
  const written = pipeline(other, documents('a', 20, 400))
  await expect.poll(() => decided.mock.calls.length).toBe(20)
  const stopHurrying = store.hurry()
  const deleted = call(...deleting('a'))
  await expect.poll(() => [...(store.indexes.deletedRanges?.ids ?? [])]).toHaveLength(2)
  stopHurrying()
  group.members.mend()
  for (let i = 0; i < 5; i++) group.members.tick()
  await Promise.all([written, deleted])
  expect([await swept(), examined()]).toEqual(['mail:800 tag:800', ['a']])
})

test('the next leader sweeps the whole index, also if it deletes a further range first', async () => {
  const { call, swept, group } = await cluster()
  await call(...deleting('a'))
  await lead(group, 2)
  const atNext = await callOf(group.port(2))
  await atNext(...deleting('b'))
  expect(await swept(atNext)).toBe('mail:400 tag:400')
  expect([...(group.members.store(1).indexes.deletedRanges?.ids ?? [])]).toEqual([])
})

test('a further range does not make the next leader begin its pass over the whole index again', async () => {
  const { call, swept, group } = await cluster()
  await call(...deleting('a'))
  await lead(group, 2)
  const atNext = await callOf(group.port(2))
  const store = group.members.store(2)
  const { record } = store.indexes.applied().named(0, 'tag') as StoredIndex
  // The pass has found no orphan before this key, and no index entry lies behind it.
  await store.decide({
    keys: [],
    decide: ({ workspace }) => noteSweepFrom(workspace, systemDatabase, record.id, '\xff')
  })
  await atNext(...deleting('b'))
  // So the 400 orphans of the first range stay, and show that the pass has continued there.
  expect(await swept(atNext)).toMatch(/tag:\d+:WRONG\(-0\+400\)/)
})
