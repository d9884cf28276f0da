// The way from a full disk, or from above maxmemory, to a healthy server, with nothing but the calls of BullMQ.
import { join } from 'node:path'
import * as bullmq6 from 'bullmq'
import * as bullmq5 from 'bullmq5'
import { expect, test } from 'vitest'
import { serve } from '../../../server/start/index.ts'
import { connectTo } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'
import { noiseBytes } from '../../support/layouts.ts'
import { skipUnless } from '../../support/skip.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'
import { fileSystemsNeed, hasFileSystems, Mounts } from '../support/file-systems.ts'

const versions = { 5: bullmq5 as unknown as typeof bullmq6, 6: bullmq6 }
const host = '127.0.0.1'
const hourMs = 3_600_000
const patiently = { timeout: 120_000, interval: 50 }
const onDisks = test.runIf(skipUnless('disk full on a disk of its own', hasFileSystems, fileSystemsNeed))
const diskOf = (mounts: Mounts, id: number): string =>
  join(mounts.mount(`disk${id}`, '-t', 'tmpfs', '-o', 'size=48m', 'tmpfs'), 'data')

/** A leader with a full disk hands over, and stops a script that is still running half a second later. */
async function despiteHandover<Result>(call: () => Promise<Result>): Promise<Result> {
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (!String(error).endsWith('lost the leadership. Nothing was written.')) throw error
    }
  }
}

/** Does all that a worker does with a job. */
async function workOnce(worker: bullmq6.Worker): Promise<string> {
  const job = (await worker.getNextJob('token')) as bullmq6.Job
  expect(await job.extendLock('token', hourMs)).toBe(1)
  await job.updateProgress(50)
  await job.log('half done')
  await job.moveToCompleted('done', 'token', false)
  return job.id as string
}

/** Adds jobs until one is refused, and then empties the queue. */
async function wayOut(
  version: 5 | 6,
  port: number,
  refusal: string,
  beforeCleaning?: () => Promise<void>
): Promise<void> {
  const connection = { host, port, connectTimeout: hourMs }
  const queue = new versions[version].Queue('jobs', { connection })
  const worker = new versions[version].Worker('jobs', null, { connection, lockDuration: hourMs })
  let count = 0
  const add = (): Promise<string> =>
    despiteHandover(() => queue.add('job', noiseBytes(count++, 75_000).toString('base64'))).then(() => 'added', String)
  try {
    let outcome = await add()
    while (outcome === 'added') outcome = await add()
    expect(outcome).toContain(refusal)
    // A compaction can take the room in the reserve for a moment.
    await expect.poll(() => workOnce(worker), patiently).toBeDefined()
    await beforeCleaning?.()
    expect(await despiteHandover(() => queue.remove(String(count - 1)))).toBe(1)
    for (const cleaned of [1, 0])
      expect(await despiteHandover(() => queue.clean(0, 100, 'completed'))).toHaveLength(cleaned)
    expect(await despiteHandover(() => queue.clean(0, 2, 'wait'))).toHaveLength(2)
    await despiteHandover(() => queue.pause())
    await despiteHandover(() => queue.obliterate({ force: true }))
    expect(await despiteHandover(() => queue.count())).toBe(0)
    for (let i = 0; i < 20; i++) await expect.poll(add, patiently).toBe('added')
  } finally {
    await Promise.all([worker.close(), queue.close()])
  }
}

/** Runs a script that removes little and adds much, until it is refused. */
async function useUpReserve(port: number): Promise<void> {
  const ask = await connectTo({ port })
  const script = "redis.call('rpoplpush', KEYS[1], KEYS[1]) return redis.call('rpush', KEYS[2], ARGV[1])"
  let reply = ':0'
  for (let i = 0; reply.startsWith(':'); i++)
    reply = await ask('EVAL', script, 2, 'bull:jobs:wait', 'bull:jobs:9:logs', noiseBytes(i, 50_000).toString('base64'))
  expect(reply).toMatch(/^-MISCONF/)
}

onDisks('a server with a full disk', async () => {
  using mounts = new Mounts()
  await using server = await serve({ path: diskOf(mounts, 1), port: 0 })
  const port = server.port as number
  await wayOut(5, port, 'MISCONF', () => useUpReserve(port))
})

onDisks('a cluster with full disks', async () => {
  using mounts = new Mounts()
  await using cluster = await ClusterProcesses.start({ ...withoutElections, directoryOf: (id) => diskOf(mounts, id) })
  const { port } = await cluster.leader()
  await wayOut(6, port, 'MISCONF', () => useUpReserve(port))
})

test('a server above maxmemory', async () => {
  await using server = await serve({ path: scratch(), port: 0, config: { storage: { max_size: '4MiB' } } })
  await wayOut(6, server.port as number, 'OOM')
})

test('a cluster above maxmemory, through a follower', { tags: 'long' }, async () => {
  await using cluster = await ClusterProcesses.start(withoutElections)
  for (const { port } of cluster.nodes) await (await connectTo({ port }))('CONFIG SET maxmemory 4mb')
  await wayOut(5, cluster.nodes[(await cluster.leader()).id % 3]?.port as number, 'OOM')
})
