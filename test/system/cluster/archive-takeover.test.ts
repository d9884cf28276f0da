// Which new cluster may write to an archive that has data.
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { archiveSpans, open } from '../../../lib/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { archiveKeys, archiveVariables, encryptionKey } from '../../server/support/archive.ts'
import { callOnce } from '../../server/support/decoding-client.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { spawnServer } from '../../support/varve.ts'
import { patiently } from '../operations/support/prometheus.ts'
import { ClusterProcesses } from './support/nodes.ts'

const stateOf = (cluster: ClusterProcesses) =>
  expect.poll(async () => /archive_state:(\w+)/.exec(await callOnce(await cluster.leader(), 'INFO'))?.[1], patiently)

async function place() {
  const [s3, path] = [await startMockS3(), scratch()]
  atEnd(s3.close)
  const directoryOf = (id: number) => join(path, String(id))
  const yaml = `archive: ${JSON.stringify({ ...archiveKeys(s3), restore_if_missing: false })}\n`
  return { s3, directoryOf, start: () => ClusterProcesses.start({ yaml, directoryOf }) }
}

test('an empty member joins, but a wholly new cluster is refused on each node', async () => {
  const { start } = await place()
  await using cluster = await start()
  await expect.poll(async () => callOnce(await cluster.leader(), 'SET', 'a', '1'), patiently).toBe('OK')
  await expect.poll(async () => callOnce(await cluster.leader(), 'INFO'), patiently).toMatch(/archive_sequence:[1-9]/)
  const first = await cluster.leader()
  await cluster.kill(first)
  rmSync(first.directory, { recursive: true })
  await cluster.restart(first)

  await Promise.all(cluster.nodes.map((node) => cluster.kill(node)))
  for (const node of cluster.nodes) {
    rmSync(node.directory, { recursive: true })
    node.process = spawnServer(['-f', node.configFile])
  }
  const codes = await Promise.all(cluster.nodes.map(async ({ child }) => (await once(child, 'close'))[0]))
  expect(codes).not.toContain(0)
  for (const { said } of cluster.nodes) expect(said).toContain('archive.restore_if_missing')
})

test('a server that was never written to becomes a cluster with its archive', async () => {
  const { s3, directoryOf, start } = await place()
  await using db = await open(directoryOf(2), { archive: { url: archiveKeys(s3).url, ...s3.options, encryptionKey } })
  await db.flushArchive()
  await db.close()
  await using cluster = await start()
  await stateOf(cluster).toBe('ok')
})

test.each([
  ['the newest moment', [], 'conflict', 1],
  ['the empty beginning', ['--sequence', '0'], 'conflict', 1],
  ['the newest moment', ['--take-over-archive'], 'ok', 2]
])('a cluster from %s with %o has the state %s, under each leader', async (_, flags, state, count) => {
  const { s3, directoryOf, start } = await place()
  const [{ url }, access] = [archiveKeys(s3), { ...s3.options, encryptionKey }]
  await using db = await open(scratch(), { archive: { url, ...access } })
  await db.put('a', '1')
  await db.close()
  expect(
    await run(['restore', url, directoryOf(2), ...flags], { env: { ...s3.env, ...archiveVariables(s3) } })
  ).toMatchObject({ code: 0 })
  // An outage stops no cluster from beginning, not even an empty one.
  s3.fault = 'down'
  await using cluster = await start()
  s3.fault = undefined
  await stateOf(cluster).toBe(state)
  await cluster.applied()
  const leader = await cluster.leader()
  await cluster.kill(leader)
  await stateOf(cluster).toBe(state)
  expect(await archiveSpans(url, access)).toHaveLength(count)
})
