// The archive of a cluster of real processes: through kills of the leader, and through the changes of a cluster's identity.
import { createHash } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { archiveSpans, open, restore, verifyBackup } from '../../../lib/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { archiveKeys, encryptionKey } from '../../server/support/archive.ts'
import { callOnce } from '../../server/support/decoding-client.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { seaweed, startSeaweed } from '../../support/buckets/seaweed.ts'
import type { S3Server } from '../../support/buckets/servers.ts'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { scratch, temporaryDirectory } from '../../support/directory.ts'
import { randomOf } from '../../support/random.mjs'
import { connect } from '../operations/support/operated.ts'
import { patiently } from '../operations/support/prometheus.ts'
import { ClusterProcesses, type Node } from './support/nodes.ts'

const urlOf = (s3: S3Server): string => archiveKeys(s3).url
const accessTo = (s3: S3Server) => ({ ...s3.options, encryptionKey })
const yamlOf = (s3: S3Server, more = {}): string => `archive: ${JSON.stringify({ ...archiveKeys(s3), ...more })}\n`
const digestOf = (entries: ReadonlyMap<string, string>): string =>
  createHash('sha256')
    .update([...entries].sort().join())
    .digest('hex')

async function callLeader(cluster: ClusterProcesses, ...words: [string, ...string[]]): Promise<string> {
  return callOnce(await cluster.leader(), ...words)
}

const answers = (cluster: ClusterProcesses, ...words: [string, ...string[]]) =>
  expect.poll(() => callLeader(cluster, ...words), patiently)
const uploaded = (cluster: ClusterProcesses) =>
  answers(cluster, 'INFO').toMatch(/archive_state:ok\s+archive_lag_ms:0\s+archive_sequence:[1-9]/)

async function entriesAt(s3: S3Server, target: { time?: number } = {}): Promise<Map<string, string>> {
  using directory = temporaryDirectory()
  await restore(urlOf(s3), directory.path, { ...accessTo(s3), ...target })
  await using db = await open(directory.path, { readOnly: true })
  const entries = new Map<string, string>()
  for await (const [key, value] of db.iterator()) entries.set(key, value)
  return entries
}

async function lose(cluster: ClusterProcesses, nodes: readonly Node[]): Promise<void> {
  await Promise.all(nodes.map((node) => cluster.kill(node)))
  for (const { directory } of nodes) rmSync(directory, { recursive: true })
}

/** Sets the entries one after the other. If the followers stall, the leader closes the connection. */
async function setEach(cluster: ClusterProcesses, count: number, entryAt: (i: number) => string[]): Promise<void> {
  for (let i = 0; i < count; i++) {
    try {
      await using wire = await connect(await cluster.leader())
      for (; i < count; i++) await wire.call('SET', ...entryAt(i))
    } catch (error) {
      expect(String(error)).toMatch(/closed the connection|ECONNRESET|EPIPE|leader|READONLY/)
      await answers(cluster, 'SET', ...entryAt(i)).toBe('OK')
    }
  }
}

/** Sends numbered batches one after the other, each until it is acknowledged, and records the digest after each. */
function writeBatches({ nodes }: ClusterProcesses) {
  const batches: { digest: string; sentMs: number; answeredMs: number }[] = []
  const model = new Map<string, string>()
  let isStopped = false
  let turn = 0
  const send = async (words: string[]): Promise<number> => {
    await using wire = await connect(nodes[turn % nodes.length] as Node)
    // An attempt whose outcome is unknown may be executed after later batches, and must then change nothing.
    const script =
      "if tonumber(redis.call('GET', 'last') or -1) < tonumber(ARGV[2]) then redis.call('MSET', unpack(ARGV)) end"
    await wire.call('EVAL', script, '0', ...words)
    return Date.now()
  }
  const write = async (): Promise<void> => {
    for (let n = 0; !isStopped; n++) {
      const keys = ['last', `once${n}`, ...[1, 2, 3, 4, 5].map((i) => `key${(7 * n + 31 * i) % 200}`)]
      for (const key of keys) model.set(key, String(n))
      const batch = { digest: digestOf(model), sentMs: Date.now(), answeredMs: Number.POSITIVE_INFINITY }
      batches.push(batch)
      while (!isStopped && !Number.isFinite(batch.answeredMs)) {
        await send(keys.flatMap((key) => [key, String(n)])).then(
          (atMs) => Object.assign(batch, { answeredMs: atMs }),
          () => turn++
        )
        await sleep(isLong ? 5 : 25)
      }
    }
  }
  const ended = write()
  const stop = (): Promise<void> => {
    isStopped = true
    return ended
  }
  return { batches, [Symbol.asyncDispose]: stop }
}

test.runIf(seaweed.isThere())(
  'every moment can be restored through kills of the leader, and the last one after the loss of all members',
  async () => {
    const name = 'archive of a cluster'
    const { kills, moments } = campaign(name, { short: { kills: 1, moments: 5 }, long: { kills: 20, moments: 100 } })
    const random = randomOf(seedOf(name))
    await using s3 = await startSeaweed()
    await using cluster = await ClusterProcesses.start({ yaml: yamlOf(s3, { base_every: '5s' }) })
    await using writer = writeBatches(cluster)
    const { batches } = writer
    const write = () =>
      expect.poll(() => batches.length, patiently).toBeGreaterThan(batches.length + 10 + random() * (isLong ? 200 : 30))
    const uploadedSoFar = () =>
      expect.poll(async () => Number((await entriesAt(s3)).get('last')), patiently).toBeGreaterThan(batches.length)
    await uploadedSoFar()
    const firstMs = Date.now()
    for (let i = 0; i < kills; i++) {
      await write()
      const leader = await cluster.leader()
      await cluster.kill(leader)
      await cluster.restart(leader)
    }
    const lastMs = Date.now()
    const uploadedCount = batches.length
    await uploadedSoFar()
    await write()
    await lose(cluster, cluster.nodes)
    await writer[Symbol.asyncDispose]()

    const batchAt = async (target = {}): Promise<number> => {
      const entries = await entriesAt(s3, target)
      const n = Number(entries.get('last'))
      expect(digestOf(entries)).toBe(batches[n]?.digest)
      return n
    }
    for (let i = 0; i < moments; i++) {
      const time = Math.floor(firstMs + random() * (lastMs - firstMs))
      const n = await batchAt({ time })
      // Log time comes from rounded readings of several clocks, so a batch can be stamped just before it was sent.
      expect(batches[n - 1]?.sentMs).toBeLessThanOrEqual(time)
      expect(batches[n + 1]?.answeredMs).toBeGreaterThanOrEqual(time)
    }
    expect(await archiveSpans(urlOf(s3), accessTo(s3))).toHaveLength(1)
    expect((await verifyBackup(urlOf(s3), accessTo(s3))).ok).toBe(true)
    const last = await batchAt()
    // `npm run bench -- archive --only=cluster` checks how much of the later writes is lost.
    expect(last).toBeGreaterThan(uploadedCount)
    report(name, { kills, moments, batches: batches.length })

    // The first node was killed in an earlier attempt to restore.
    const { directory } = cluster.nodes[0] as Node
    mkdirSync(directory)
    for (const left of ['RESTORE.tmp', '000007.sst']) writeFileSync(join(directory, left), '')
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
    await answers(cluster, 'GET', 'last').toBe(String(last))
    await answers(cluster, 'SET', 'last', 'rebuilt').toBe('OK')
    await uploaded(cluster)
    expect((await entriesAt(s3)).get('last')).toBe('rebuilt')
  }
)

test('the archive follows a server that becomes a cluster, loses a member, is recovered and stops', {
  tags: 'long'
}, async () => {
  await using s3 = await startMockS3()
  const path = scratch()
  const db = await open(join(path, '2'), { archive: { url: urlOf(s3), ...accessTo(s3) } })
  await db.put('alone', '1')
  await db.close()
  await using cluster = await ClusterProcesses.start({ yaml: yamlOf(s3), directoryOf: (id) => join(path, String(id)) })
  await uploaded(cluster)
  const first = cluster.nodes[0] as Node
  await lose(cluster, [first])
  await cluster.restart(first)
  expect(first.said).not.toContain('archive-restoring')
  await answers(cluster, 'SET', 'cluster', '1').toBe('OK')
  await uploaded(cluster)
  for (const { port } of cluster.nodes) {
    const base = () => run(['backup', '--archive', '--host', '127.0.0.1', '--port', String(port)])
    await expect.poll(base, patiently).toMatchObject({ code: 0 })
  }

  const survivor = await cluster.leader()
  await Promise.all(cluster.nodes.map((node) => cluster.kill(node)))
  expect(await run(['cluster', 'recover', survivor.directory])).toMatchObject({ code: 0 })
  await cluster.restart(survivor)
  await uploaded(cluster)
  await answers(cluster, 'SET', 'recovered', '1').toBe('OK')
  expect(await cluster.end(survivor, 'SIGTERM')).toBe(0)
  expect([...(await entriesAt(s3)).keys()]).toEqual(['alone', 'cluster', 'recovered'])
  expect((await archiveSpans(urlOf(s3), accessTo(s3))).map(({ series }) => series)).toEqual([1, 2, 3])
})

test('each leader of a replaced cluster refuses writes, until the cluster takes the archive over', async () => {
  await using s3 = await startMockS3()
  await using cluster = await ClusterProcesses.start({ yaml: yamlOf(s3) })
  const replyTo = (...words: [string, ...string[]]) =>
    expect.poll(() => callLeader(cluster, ...words).catch(String), patiently)
  const changeLeader = async (): Promise<void> => {
    const leader = await cluster.leader()
    await cluster.kill(leader)
    await cluster.restart(leader)
  }
  await answers(cluster, 'SET', 'a', '1').toBe('OK')
  await uploaded(cluster)
  await using next = await open(scratch(), { archive: { url: urlOf(s3), ...accessTo(s3), restoreIfMissing: true } })
  await next.flushArchive()
  await replyTo('SET', 'a', '1').toMatch(/MISCONF.*has taken over/)
  await changeLeader()
  await answers(cluster, 'INFO').toContain('archive_state:conflict')
  await replyTo('DEL', 'a').toContain('MISCONF')
  await answers(cluster, 'GET', 'a').toBe('1')

  const takeOver = () =>
    run(['backup', '--take-over-archive', '--host', '127.0.0.1', '--port', String(cluster.nodes[0]?.port)])
  await expect.poll(takeOver, patiently).toMatchObject({ code: 0 })
  await expect(next.flushArchive()).rejects.toThrow('has taken over')
  await changeLeader()
  await answers(cluster, 'SET', 'b', '1').toBe('OK')
  await uploaded(cluster)
  expect([...(await entriesAt(s3)).keys()]).toEqual(['a', 'b'])
})

test('a follower keeps the flushed log that the bucket lacks, and uploads it when it leads', async () => {
  await using s3 = await startMockS3()
  await using cluster = await ClusterProcesses.start({ yaml: yamlOf(s3) })
  await answers(cluster, 'SET', 'last', 'before').toBe('OK')
  await uploaded(cluster)
  s3.fault = 'down'
  const leader = await cluster.leader()
  // A follower keeps 10 000 records for its peers anyway.
  await setEach(cluster, 150, (i) => [`large${i % 3}`, 'x'.repeat(2 ** 20)])
  await setEach(cluster, 12_000, (i) => ['last', String(i)])
  for (const { port } of cluster.nodes)
    expect((await run(['backup', '--host', '127.0.0.1', '--port', String(port)])).code).toBe(0)
  await lose(cluster, [leader])
  await answers(cluster, 'INFO').toMatch(/archive_state:failing\s+archive_lag_ms:\d{4}/)
  s3.fault = undefined
  await uploaded(cluster)
  expect(await archiveSpans(urlOf(s3), accessTo(s3))).toHaveLength(1)
  expect((await entriesAt(s3)).get('last')).toBe('11999')
})
