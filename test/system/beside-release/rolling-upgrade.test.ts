// Upgrades a cluster of the last release under load, takes it back, upgrades it again and finalizes. Members of both
// versions lead, and send each other snapshots, each of which is interrupted once.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { Relay } from '../../../scripts/support/relay.mjs'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { version } from '../../../server/base/config/version.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { clusterScratch } from '../../server/support/stalls.ts'
import { program } from '../../support/varve.ts'
import { ClusterProcesses, type Node, withoutElections } from '../cluster/support/nodes.ts'
import { expectAll, writeKeys } from '../cluster/support/written-keys.ts'
import { built } from '../released/support/builds.ts'
import { lead } from '../released/support/members.ts'
import { ServedSamples, serveAlone } from '../released/support/served-samples.ts'

const finalized = { code: 0, stdout: `the cluster has version ${newestClusterVersion}\n` }
const [own, earlier] = [version(), lastRelease.version]
/** Whether `finalize` raises the cluster version, after which no member can go back. */
const isRaised = newestClusterVersion > lastRelease.clusterVersion
const tooEarly = { code: 1, stderr: expect.stringContaining('2 runs an older varve') }

/** A receiver writes the bytes of a table in parts of 2 MiB, so it has stored some of them after this many. */
const interruptedBytes = 3 << 20

/** Writes twice the bytes after which a snapshot is interrupted. They cannot be compressed. */
async function writeBulk(released: string, directory: string): Promise<void> {
  const server = await serveAlone(released, directory)
  await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  const outputLength = 64 << 10
  for (let at = 0; at < 2 * interruptedBytes; at += outputLength)
    await wire.call('SET', `bulk:${at}`, createHash('shake128', { outputLength }).update(String(at)).digest())
  await server.end('SIGTERM')
}

/** Cuts the connections to a member that has stored a part of its snapshot, which then has to continue from there. */
async function interrupt(relay: Relay, node: Node): Promise<void> {
  await relay.holdAfter(interruptedBytes)
  const incoming = join(node.directory, 'incoming')
  const stored = () =>
    (existsSync(incoming) ? readdirSync(incoming) : []).reduce(
      (sum, name) => sum + statSync(join(incoming, name)).size,
      0
    )
  await expect.poll(stored).toBeGreaterThan(interruptedBytes / 3)
  relay.cut()
  const resumedAt = () => Number([...node.process.output.matchAll(/heldBytes\W+(\d+)/g)][1]?.[1])
  await expect.poll(resumedAt).toBeGreaterThan(interruptedBytes / 3)
}

test('a rolling upgrade from the last release loses no write, and can be taken back until it is finalized', async () => {
  const { program: released } = await built(lastRelease.version)
  // The cluster grows from a directory, whose entries are in no log. So a member without data needs a snapshot.
  const directories = [clusterScratch(), clusterScratch(), clusterScratch()]
  await writeBulk(released, directories[0] as string)
  const samples = await ServedSamples.start(lastRelease, directories[0] as string)
  const directoryOf = (id: number) => directories[id - 1] as string
  using toThird = new Relay()
  const relay = async (port: number, id: number) => (id === 3 ? toThird.listen(port) : port)
  await using cluster = await ClusterProcesses.start({ ...withoutElections, relay, program: released, directoryOf })
  const [first, second, third] = cluster.nodes as [Node, Node, Node]
  const [keys, ending] = [[] as string[], new AbortController()]
  const writing = writeKeys(cluster.nodes, keys, ending.signal)

  const command = async (...words: string[]) =>
    varve(['cluster', ...words, '--port', String((await cluster.leader()).port)])
  const expectSameData = () =>
    expect.poll(async () => (await command('verify')).stdout).toContain('all 3 members hold the same data')
  const restart = async (node: Node, to: string, { losesData = false } = {}): Promise<void> => {
    expect(await cluster.end(node, 'SIGTERM')).toBe(0)
    if (losesData) rmSync(node.directory, { recursive: true })
    await Promise.all([cluster.restart(node, to), losesData && interrupt(toThird, node)])
    await expect.poll(async () => (await command('status')).stdout.match(/(leader|follower) +online/g)?.length).toBe(3)
    await expect.poll(() => keys.length).toBeGreaterThan(keys.length + 200)
    if (losesData) await expectSameData()
  }
  const writeUnder = async (leader: Node): Promise<void> => {
    await lead(cluster, leader)
    await samples.write(leader)
    for (const node of cluster.nodes) await expect.poll(() => samples.read(node)).toEqual(samples.expected)
  }
  const expectReleases = async (asked: Node, shown: readonly string[]): Promise<void> => {
    const status = async (...flags: string[]) =>
      (await varve(['cluster', 'status', '--port', String(asked.port), ...flags])).stdout
    const texts = async () => [...(await status()).matchAll(/online +(\S+(?: \S+)*)/g)].map(([, text]) => text)
    await expect.poll(texts).toEqual(shown.map((release) => `varve ${release}`))
    const { members } = JSON.parse(await status('--json')) as { members: { release?: string }[] }
    expect(members.map(({ release }) => release)).toEqual(shown)
  }
  const expectNoWayBack = async (node: Node): Promise<void> => {
    await expect(restart(node, released)).rejects.toThrow(
      new RegExp(`is of version ${newestClusterVersion}|has format`)
    )
    const kept = join(clusterScratch(), 'data')
    renameSync(node.directory, kept)
    await expect(cluster.restart(node, released)).rejects.toThrow('Upgrade varve on that node')
    // The cluster has not replaced the member, which returns with its directory.
    rmSync(node.directory, { recursive: true })
    renameSync(kept, node.directory)
    await cluster.restart(node)
  }

  try {
    // A follower sends a snapshot by order of the leader. Here both are old, and the receiver is new.
    await lead(cluster, first)
    await restart(third, program, { losesData: true })
    await restart(first, program)
    for (const leader of [second, first]) await writeUnder(leader)
    await expectReleases(third, [own, earlier, own])
    await expectReleases(second, [own, earlier, own])
    // The leader and the follower that sends have different versions.
    await restart(third, released, { losesData: true })
    await expectReleases(first, [own, earlier, earlier])
    await lead(cluster, second)
    await restart(third, program, { losesData: true })
    expect(await command('upgrade', 'finalize')).toMatchObject(tooEarly)
    await restart(second, program)
    await writeUnder(first)
    // Both are new, and the receiver is old. With it, the cluster begins to go back.
    await restart(third, released, { losesData: true })
    for (const node of [first, second]) await restart(node, released)
    await writeUnder(first)

    for (const node of cluster.nodes) await restart(node, program)
    expect(await command('upgrade', 'finalize')).toMatchObject(finalized)
    await writeUnder(second)
    await restart(first, program)
    await (isRaised ? expectNoWayBack(third) : restart(third, released))
  } finally {
    ending.abort()
    await writing
  }
  await cluster.applied()
  for (const node of cluster.nodes) {
    await expectAll(node, keys)
    expect(await samples.read(node)).toEqual(samples.expected)
  }
  await expectSameData()
  console.log(`rolling upgrade: all ${keys.length} acknowledged writes are on all members`)
})
