// Tests sliced executions that end with many writes: they are stored in slices, and atomically.

import { describe, expect, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { Batch } from '../../../../lib/bytes/batch.ts'
import { subBatchOperationsMax } from '../../../../lib/bytes/sub-batches.ts'
import type { Write } from '../../../../lib/engine/write/workspace/write-set.ts'
import { Writer } from '../../../../lib/engine/write/writer.ts'
import { open } from '../../../../lib/index.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { type Store, systemDatabase } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { partOf, table } from './support/commands.ts'

const count = 9_000

async function on(store: Store) {
  const { address } = await served({ store, commands: table })
  return { stores: [store], connect: () => connectTo(address) }
}

const alone = async () => on(await databaseStore())

async function withSharedHandle() {
  const db = await open(scratch())
  atEnd(() => db.close())
  const store = DatabaseStore.sharing(db)
  atEnd(() => store.close())
  return { db, ...(await on(store)) }
}

async function inCluster() {
  const cluster = await ServedMembers.start(
    seedOf('long commits'),
    { version: newestClusterVersion },
    { commands: table }
  )
  return { cluster, stores: [1, 2, 3].map((id): Store => cluster.members.store(id)), connect: () => cluster.connect(1) }
}

/** Calls back in each turn of the event loop until the work has ended. */
async function eachTurn<Result>(work: Promise<Result>, call: () => void): Promise<Result> {
  let isOver = false
  const ended = work.finally(() => (isOver = true))
  for (; !isOver; call()) await new Promise(setImmediate)
  return ended
}

/** Whether the first part, the last part and the key exist; undefined if the read would have to wait. */
function stateOf(store: Store): string | undefined {
  try {
    const source = store.reads.latest()
    const parts = [0, count - 1].map((i) => source.get(systemDatabase, partOf(`k:${i}`), false))
    return [...parts, source.get(3, Buffer.from('k'), false)].map((entry) => Number(entry !== undefined)).join('')
  } catch {
    return undefined
  }
}

describe.each([
  ['a single server', alone],
  ['a database with a shared handle', withSharedHandle],
  ['a cluster', inCluster]
])('%s', (_, start) => {
  test('the writes are encoded and applied in slices, and become visible together', async () => {
    const { stores, connect } = await start()
    const ask = await connect()
    await ask('SELECT 3')
    using puts = vi.spyOn(Batch.prototype, 'put')
    const states = new Set<string | undefined>()
    let putsMax = 0
    const done = ask(`BULK k ${count} v`).then(async (reply) => {
      for (const store of stores) await store.reads.barrier()
      return reply
    })
    const reply = await eachTurn(done, () => {
      putsMax = Math.max(putsMax, puts.mock.calls.length)
      puts.mockClear()
      for (const store of stores) states.add(stateOf(store))
    })
    states.delete(undefined)
    expect([reply, [...states].sort(), await ask('GET k')]).toEqual(['+OK', ['000', '111'], `$4 ${count}`])
    expect(putsMax).toBeLessThan(count / 3)
    expect([await ask(`BULK k ${count}`), stateOf(stores[0] as Store)]).toEqual(['+OK', '001'])
  })

  test('many members of a collection are logged as runs, which the same transaction can read', async () => {
    const ask = await (await start()).connect()
    const fields = Array.from({ length: 3_000 }, (_, i) => `f${i % 2_900}`)
    using runs = vi.spyOn(Batch.prototype, 'addEncoded')
    expect(await ask('HSET h', ...fields.flatMap((field, i) => [field, i]))).toBe(':2900')
    await ask('MULTI')
    await ask('HDEL h', ...fields.slice(1_000))
    await ask('HSET h', ...fields.slice(2_000, 2_900).flatMap((field) => [field, 'again']))
    for (const line of ['HMGET h f0 f999 f1999 f2899', 'COPY h copy']) await ask(line)
    expect(await ask('EXEC')).toBe('*4 :2000 :900 *4 $-1 $3 999 $-1 $5 again :1')
    expect(runs.mock.calls.length).toBeGreaterThanOrEqual(4)
    const expected = [...fields.slice(100, 1_000), ...fields.slice(2_000, 2_900)].sort().join()
    for (const key of ['h', 'copy']) expect((await ask('HKEYS', key)).match(/f\d+/g)?.sort().join()).toBe(expected)
  })

  test('observers, watches and listeners get every key of a long MSET, in slices', async () => {
    const { stores, connect } = await start()
    const [ask, watcher] = [await connect(), await connect()]
    await watcher(`WATCH k${count - 1}`)
    const seen = [...stores, 'observer'].map((): number[] => [])
    for (const [i, store] of stores.entries()) store.changes.listen(({ length }) => seen[i]?.push(length))
    stores[0]?.writeObservers.add({ written: (writes) => seen.at(-1)?.push((writes as Write[]).length) })
    expect(await ask('MSET', ...Array.from({ length: count }, (_, i) => [`k${i}`, i]).flat())).toBe('+OK')
    for (const store of stores) await store.reads.barrier()
    for (const lengths of seen) {
      expect(lengths.reduce((sum, length) => sum + length)).toBe(count)
      expect(Math.max(...lengths)).toBeLessThanOrEqual(subBatchOperationsMax)
    }
    await ask(`DEL k${count - 1}`)
    for (const line of ['MULTI', 'SET other 1']) await watcher(line)
    expect(await watcher('EXEC')).toBe('*-1')
  })

  test('more than a batch holds is refused, and nothing is written', async () => {
    const ask = await (await start()).connect()
    expect(await ask('BULK k 1100', 'v'.repeat(2 ** 20))).toMatch(/^-TOO_LARGE .*at most .* 1 GiB.*Nothing was written/)
    expect([await ask('EXISTS k'), await ask('SET k v')]).toEqual([':0', '+OK'])
  })
})

test('a request begins again if the program changes what it has read while its writes are encoded', async () => {
  const { db, stores, connect } = await withSharedHandle()
  const { databases } = stores[0] as DatabaseStore
  const encode = databases.encodeInSlices.bind(databases)
  vi.spyOn(databases, 'encodeInSlices').mockImplementationOnce((...args) =>
    db.put('k7', 'own').then(() => encode(...args))
  )
  const ask = await connect()
  expect(await ask('MSETNX', ...Array.from({ length: count }, (_, i) => [`k${i}`, i]).flat())).toBe(':0')
  expect(await ask('MGET k7 k8')).toBe('*2 $3 own $-1')
})

test('a member applies a long entry in parts, and a flush meanwhile waits for the last one', async () => {
  const { cluster, connect } = await inCluster()
  const node = cluster.members.node(2)
  const ask = await connect()
  const { occupy } = Writer.prototype
  let flushed: Promise<unknown> | undefined
  using applies = vi.spyOn(Writer.prototype, 'occupy').mockImplementation(function (this: Writer, work) {
    const applied = occupy.call(this, work)
    flushed = Promise.all([flushed, ...cluster.members.nodes.map(({ member }) => member?.flush())])
    return applied
  })
  await ask('SELECT 3')
  expect(await ask(`BULK k ${count} v`)).toBe('+OK')
  await cluster.pass(1)
  await flushed
  expect(applies).toHaveBeenCalledTimes(3)
  const tables = node.member?.pin()
  const entries = tables?.version.levels.flat().map((one) => one.entries)
  tables?.unpin()
  expect(entries?.filter((some) => some > 100)).toEqual([expect.toSatisfy((some: number) => some > count)])
  expect([stateOf(cluster.members.store(2)), cluster.members.failures]).toEqual(['111', []])
})
