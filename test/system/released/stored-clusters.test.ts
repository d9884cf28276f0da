// A stopped cluster of each release starts whole in this version, on other ports, and raises its cluster version to
// the oldest that this version serves. test/fixtures/members.mjs says what it holds.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { lastRelease, releaseOf, releases } from '../../../scripts/support/releases.mjs'
import { oldestServedVersion } from '../../../server/base/peers/served-version.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { ClusterProcesses } from '../cluster/support/nodes.ts'
import { built } from './support/builds.ts'
import { EmbeddedCluster, type Member } from './support/embedded-cluster.ts'
import { type Exchange, repeatAt, repliesAt, storedNames, unpackStored, versionIn } from './support/stored.ts'

const password = 'secret'
const patiently = { timeout: 60_000, interval: 100 }

type Cluster = Pick<EmbeddedCluster, 'nodes'>

const asAdmin = ({ port }: Member) => ({ port, password })
const versionsOf = ({ nodes }: Cluster): number[] => nodes.map(({ directory }) => versionIn(directory))

/** The release that has founded the cluster of an archive. */
const founderOf = (name: string) => releaseOf(name.split('-')[1] as string)

/** Each user may read the keys of its copy, and nothing else. */
async function expectUsers({ port }: Member): Promise<void> {
  const refused = expect.stringContaining('no permissions')
  for (const prefix of ['in_tables_', 'in_log_']) {
    const replies = () =>
      repliesAt({ port, user: `${prefix}user`, password }, `GET ${prefix}b`, 'GET step', `DEL ${prefix}b`)
    await expect.poll(replies, patiently).toEqual(['expires', refused, refused])
  }
}

async function expectWhole(cluster: Cluster, replies: readonly Exchange[]): Promise<void> {
  for (const node of cluster.nodes) {
    await expect.poll(() => repeatAt(asAdmin(node), replies), patiently).toEqual(replies)
    await expectUsers(node)
  }
}

/** The key is in a database that the archive does not use, so the recorded replies still hold. */
async function expectWritable(cluster: Cluster, value: string): Promise<void> {
  const write = () => repliesAt(asAdmin(cluster.nodes[0] as Member), 'SELECT 5', `SET new ${value}`)
  await expect.poll(write, patiently).toEqual(['OK', 'OK'])
  await expectWritten(cluster, value)
}

async function expectWritten(cluster: Cluster, value: string): Promise<void> {
  for (const node of cluster.nodes)
    await expect.poll(() => repliesAt(asAdmin(node), 'SELECT 5', 'GET new'), patiently).toEqual(['OK', value])
}

/** A cluster below version 5 has not maintained the index, which still had `old` for the key. */
async function expectRaised(cluster: Cluster, name: string): Promise<void> {
  const version = Math.max(oldestServedVersion, founderOf(name).clusterVersion)
  await expect.poll(() => versionsOf(cluster), patiently).toEqual(Array(3).fill(version))
  for (const node of cluster.nodes) {
    const write = () => repliesAt(asAdmin(node), 'SELECT 5', 'HSET hash field value', 'HGET hash field')
    await expect.poll(write, patiently).toEqual(['OK', expect.stringMatching(/^[01]$/), 'value'])
    if (founderOf(name).clusterVersion < 4) continue
    const counts = () => repliesAt(asAdmin(node), 'VARVE.COUNT WHERE mail = old', 'VARVE.COUNT WHERE mail = new')
    await expect.poll(counts, patiently).toEqual(['0', '1'])
    const verify = () => repliesAt(asAdmin(node), 'VARVE.INDEX VERIFY mail')
    await expect.poll(verify, patiently).toEqual([expect.stringMatching(/^ok,1,entries,\d+,missing,0,extra,0/)])
    const duplicate = () => repliesAt(asAdmin(node), 'SET bob {"mail":"new"}')
    await expect.poll(duplicate, patiently).toEqual([expect.stringContaining("unique index 'mail'")])
  }
}

async function command(cluster: ClusterProcesses, ...words: string[]) {
  const login = ['--port', String((await cluster.leader()).port), '--user', 'default']
  return await varve(['cluster', ...words, ...login], { env: { VARVE_PASSWORD: password } })
}

async function restartAll(cluster: ClusterProcesses, program?: string): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => cluster.kill(node)))
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node, program)))
}

function unpack(name: string): { directoryOf: (id: number) => string; replies: Exchange[] } {
  const { directory, replies } = unpackStored(name)
  const directoryOf = (id: number): string => join(directory, `data${id}`)
  expect([1, 2, 3].map(directoryOf).map(versionIn)).toEqual(Array(3).fill(founderOf(name).clusterVersion))
  return { directoryOf, replies }
}

async function startStored(name: string): Promise<{ cluster: ClusterProcesses; replies: Exchange[] }> {
  const { directoryOf, replies } = unpack(name)
  return { cluster: await ClusterProcesses.start({ directoryOf, login: { username: 'default', password } }), replies }
}

test('each release has a stored cluster', () => {
  expect(storedNames('cluster')).toEqual(expect.arrayContaining(releases.map(({ version }) => `cluster-${version}`)))
})

test.each(storedNames('cluster'))('%s is whole on every member, takes writes, and is raised', async (name) => {
  const { directoryOf, replies } = unpack(name)
  await using cluster = await EmbeddedCluster.start(directoryOf)
  await expectWhole(cluster, replies)
  await expectWritable(cluster, 'first')
  await expectRaised(cluster, name)
})

test.each(storedNames('cluster'))(
  '%s stays whole as processes that are killed, and when it is finalized',
  { tags: 'long' },
  async (name) => {
    const started = await startStored(name)
    await using cluster = started.cluster
    await expectWhole(cluster, started.replies)
    await expectWritable(cluster, 'first')
    await expectRaised(cluster, name)

    await restartAll(cluster)
    await expectWritten(cluster, 'first')
    await expectWhole(cluster, started.replies)

    await expect.poll(() => command(cluster, 'upgrade', 'finalize'), patiently).toMatchObject({ code: 0 })
    await expect.poll(() => versionsOf(cluster), patiently).toEqual(Array(3).fill(newestClusterVersion))
    await expectWritable(cluster, 'second')
    await expectWhole(cluster, started.replies)
    const verified = async () => (await command(cluster, 'verify')).stdout
    await expect.poll(verified, patiently).toContain('all 3 members hold the same data')
  }
)

test('a raised cluster goes back to the last release', { tags: 'long' }, async () => {
  const name = 'cluster-0.3.0'
  const { program: released } = await built(lastRelease.version)
  const started = await startStored(name)
  await using cluster = started.cluster
  await expectWritable(cluster, 'first')
  await expectRaised(cluster, name)

  await restartAll(cluster, released)
  await expectWritten(cluster, 'first')
  await expectWhole(cluster, started.replies)
  await expectRaised(cluster, name)
})
