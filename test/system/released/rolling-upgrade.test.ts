// Upgrades a cluster of each release under load, takes it back, upgrades it again and finalizes. Members of both
// versions lead, and send each other snapshots.
import { rmSync } from 'node:fs'
import { expect, test } from 'vitest'
import { type Release, releases } from '../../../scripts/support/releases.mjs'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { clusterScratch } from '../../server/support/stalls.ts'
import { program } from '../../support/varve.ts'
import { ClusterProcesses, type Node, withoutElections } from '../cluster/support/nodes.ts'
import { expectAll, writeKeys } from '../cluster/support/written-keys.ts'
import { built, tierOf } from './support/builds.ts'
import { lead } from './support/members.ts'
import { ServedSamples } from './support/served-samples.ts'

const newestVersion = 6
const finalized = { code: 0, stdout: `the cluster has version ${newestVersion}\n` }
const tooEarly = { code: 1, stderr: expect.stringContaining('2 runs an older varve') }

async function upgrade(release: Release): Promise<void> {
  const { program: released } = await built(release.version)
  // The cluster grows from a directory, whose entries are in no log. So a member without data needs a snapshot.
  const directories = [clusterScratch(), clusterScratch(), clusterScratch()]
  const samples = await ServedSamples.start(release, directories[0] as string)
  const directoryOf = (id: number) => directories[id - 1] as string
  // 0.1.0 has no key for the election timeout, and a member of it that has lost its data cannot return.
  const isFirst = release.version === '0.1.0'
  const timing = isFirst ? {} : withoutElections
  await using cluster = await ClusterProcesses.start({ ...timing, program: released, directoryOf })
  const [first, second, third] = cluster.nodes as [Node, Node, Node]
  const [keys, ending] = [[] as string[], new AbortController()]
  const writing = writeKeys(cluster.nodes, keys, ending.signal)

  const command = async (...words: string[]) =>
    varve(['cluster', ...words, '--port', String((await cluster.leader()).port)])
  const restart = async (node: Node, to: string, { losesData = false } = {}): Promise<void> => {
    expect(await cluster.end(node, 'SIGTERM')).toBe(0)
    if (losesData) rmSync(node.directory, { recursive: true })
    await cluster.restart(node, to)
    await expect.poll(async () => (await command('status')).stdout.match(/(leader|follower) +online/g)?.length).toBe(3)
    await expect.poll(() => keys.length).toBeGreaterThan(keys.length + 200)
  }
  const writeUnder = async (leader: Node): Promise<void> => {
    await lead(cluster, leader)
    await samples.write(leader)
    for (const node of cluster.nodes) await expect.poll(() => samples.read(node)).toEqual(samples.expected)
  }
  const losesData = !isFirst
  const isRaised = release.clusterVersion < newestVersion

  try {
    await restart(first, program)
    for (const leader of [second, first]) await writeUnder(leader)
    await restart(third, released, { losesData })
    await lead(cluster, second)
    await restart(third, program, { losesData })
    expect(await command('upgrade', 'finalize')).toMatchObject(isRaised ? tooEarly : finalized)
    await restart(second, program)
    await writeUnder(first)

    for (const node of cluster.nodes) await restart(node, released)
    await writeUnder(first)

    for (const node of cluster.nodes) await restart(node, program)
    expect(await command('upgrade', 'finalize')).toMatchObject(finalized)
    await writeUnder(second)
    await restart(first, program)
    if (isRaised) {
      await expect(restart(third, released)).rejects.toThrow(new RegExp(`is of version ${newestVersion}|has format`))
      await cluster.restart(third)
    } else await restart(third, released)
  } finally {
    ending.abort()
    await writing
  }
  await cluster.applied()
  for (const node of cluster.nodes) {
    await expectAll(node, keys)
    expect(await samples.read(node)).toEqual(samples.expected)
  }
  await expect.poll(async () => (await command('verify')).stdout).toContain('all 3 members hold the same data')
  console.log(`rolling upgrade from ${release.version}: all ${keys.length} acknowledged writes are on all members`)
}

for (const release of releases) {
  const name = `a rolling upgrade from ${release.version} loses no write, and can be taken back until it is finalized`
  test(name, tierOf(release), () => upgrade(release))
}
