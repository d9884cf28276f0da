// This release beside 0.8.0: a running cluster whose version is below 7, and the refusals of `finalize`.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { Leader } from '../../../server/tooling/connection/leader.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { planCluster } from '../../server/cluster/support/stored-versions.ts'
import { clusterScratch } from '../../server/support/stalls.ts'
import { ClusterProcesses, type Node } from '../cluster/support/nodes.ts'
import { built } from '../released/support/builds.ts'
import { ask, hashesOf, lead, say } from '../released/support/members.ts'
import { serveAlone } from '../released/support/served-samples.ts'

const patiently = { timeout: 120_000, interval: 100 }
const advice =
  /ended with 1:[\s\S]*has version 4, and .* an earlier release.* on 0.8.0 .*"varve cluster upgrade finalize"/

const command = ({ port }: Node, ...words: string[]) => varve(['cluster', ...words, '--port', String(port)])
const stateAt = async (node: Node) => JSON.parse((await command(node, 'status', '--json')).stdout)
const onlineAt = async (node: Node): Promise<number> =>
  (await stateAt(node)).members.filter(({ online }: { online: boolean }) => online).length

/** Three members of 0.8.0 at cluster version 4. They have written past an index that the first one had before. */
async function startUnfinalized() {
  const { program: released } = await built('0.8.0')
  const root = clusterScratch()
  const directoryOf = (id: number): string => join(root, `data${id}`)
  const alone = await serveAlone(released, directoryOf(1))
  for (const line of ['SET a {"n":1}', 'VARVE.INDEX CREATE n']) await ask(alone as unknown as Node, ...line.split(' '))
  await alone.end('SIGTERM')
  await planCluster(
    4,
    [1, 2, 3].map((id) => ({ directory: directoryOf(id), peerPort: id })),
    true
  )
  const cluster = await ClusterProcesses.start({ program: released, directoryOf })
  const nodes = cluster.nodes as [Node, Node, Node]
  for (const line of ['SET a {"n":2}', 'SET b {"n":2}']) expect(await say(nodes[0], line)).toBe('OK')
  for (const node of nodes) expect(await say(node, 'GET b')).toBe('{"n":2}')
  return { cluster, nodes, released }
}

test('beside a running cluster, a member and a new node end without a change, until it is finalized', async () => {
  const { cluster, nodes, released } = await startUnfinalized()
  await using _ = cluster
  const [first, , third] = nodes
  await lead(cluster, first)
  await cluster.end(third, 'SIGTERM')
  const before = hashesOf(third)
  await expect(cluster.restart(third)).rejects.toThrow(advice)
  expect(hashesOf(third)).toEqual(before)
  await expect(cluster.add(4, await say(await cluster.leader(), 'VARVE.CLUSTER ADD 4'))).rejects.toThrow(advice)
  expect((await stateAt(first)).members).toHaveLength(3)
  await cluster.restart(third, released)
  expect(await say(third, 'GET b')).toBe('{"n":2}')

  // The member is down while the cluster is finalized, so its directory keeps version 4.
  await cluster.end(third, 'SIGTERM')
  await expect
    .poll(() => command(first, 'upgrade', 'finalize', '--force'), patiently)
    .toMatchObject({ code: 0, stdout: 'the cluster has version 7\n' })
  await cluster.restart(third)
  expect(await say(third, 'VARVE.COUNT WHERE n = 2')).toBe('2')
  expect(third.process.output).not.toContain('upgrade finalize')
})

test('a member that has started alone ends when the others return on 0.8.0, and has taken no entry', async () => {
  const { cluster, nodes, released } = await startUnfinalized()
  await using _ = cluster
  const [first, second, third] = nodes
  for (const node of [third, second, first]) await cluster.kill(node)
  const ended = expect(cluster.restart(third)).rejects.toThrow(advice)
  await expect.poll(() => third.process.output, patiently).toContain('a member of the cluster')
  await Promise.all([first, second].map((node) => cluster.restart(node, released)))
  expect(await say(first, 'SET c written-later')).toBe('OK')
  await ended
  const holds = ({ directory }: Node): boolean =>
    Object.keys(hashesOf({ directory })).some((name) => readFileSync(join(directory, name)).includes('written-later'))
  expect([holds(first), holds(third)]).toEqual([true, false])
  await cluster.restart(third, released)
  expect([await say(third, 'GET c'), (await stateAt(third)).version]).toEqual(['written-later', 4])
})

test('an upgraded majority raises the version and builds the index again, and a member of 0.8.0 follows', async () => {
  const { cluster, nodes } = await startUnfinalized()
  await using _ = cluster
  const [first, second, third] = nodes
  await Promise.all([first, second].map((node) => cluster.end(node, 'SIGKILL')))
  const serving = cluster.restart(first)
  await expect.poll(() => first.process.output, patiently).toMatch(/has version 4, so node \W+3\W+ cannot take part/)
  await Promise.all([serving, cluster.restart(second)])
  for (const node of nodes) {
    await expect.poll(async () => (await stateAt(node)).version, patiently).toBe(7)
    expect([await say(node, 'VARVE.COUNT WHERE n = 2'), await say(node, 'VARVE.COUNT WHERE n = 1')]).toEqual(['2', '0'])
  }
  expect(await say(third, 'RPUSH list a')).toBe('1')
  await expect.poll(() => ask(first, 'VARVE.INDEX', 'VERIFY', 'n'), patiently).toContain('ok,1,entries,2,missing,0')
})

test('finalize refuses while a member runs 0.8.0, leads with it, has gone back to it, or is down', async () => {
  const { program: released } = await built('0.8.0')
  await using cluster = await ClusterProcesses.start({ program: released })
  const [first, second, third] = cluster.nodes as [Node, Node, Node]
  const restart = async (node: Node, program?: string): Promise<void> => {
    await cluster.end(node, 'SIGTERM')
    await cluster.restart(node, program)
    for (const asked of cluster.nodes) await expect.poll(() => onlineAt(asked), patiently).toBe(3)
  }
  const expectRefusal = async (text: string, ...flags: string[]): Promise<void> => {
    await expect
      .poll(() => command(first, 'upgrade', 'finalize', ...flags), patiently)
      .toMatchObject({ code: 1, stderr: expect.stringContaining(text) })
    expect((await stateAt(first)).version).toBe(7)
  }
  await expectRefusal('runs an older varve')
  for (const node of [first, second]) await restart(node)
  for (const leader of [third, first]) {
    await lead(cluster, leader)
    await expectRefusal('Member 3 runs an older varve', '--force')
  }
  // The leadership passes to 0.8.0 after the command has asked for the state.
  const calling = vi.spyOn(Leader.prototype, 'call').mockImplementation(async function (
    this: Leader,
    ...words: string[]
  ) {
    calling.mockRestore()
    await lead(cluster, third)
    return this.call(...words)
  })
  await lead(cluster, first)
  expect(await command(first, 'upgrade', 'finalize', '--force')).toMatchObject({ code: 1, stdout: '' })
  calling.mockRestore()
  await restart(third)
  await restart(third, released)
  await expectRefusal('Member 3 runs an older varve', '--force')
  await restart(third)
  await cluster.end(third, 'SIGTERM')
  await expectRefusal('Member 3 is offline')
  await cluster.restart(third)
  await expect
    .poll(() => command(first, 'upgrade', 'finalize'), patiently)
    .toMatchObject({ code: 0, stdout: `the cluster has version ${newestClusterVersion}\n` })
})

test('a member of 0.8.0 that returns after a forced finalize is refused with the advice to upgrade it', async () => {
  const { program: released } = await built('0.8.0')
  await using cluster = await ClusterProcesses.start({ program: released })
  const [first, second, third] = cluster.nodes as [Node, Node, Node]
  for (const node of cluster.nodes) await cluster.kill(node)
  await Promise.all([first, second].map((node) => cluster.restart(node)))
  await expect.poll(() => command(first, 'upgrade', 'finalize', '--force'), patiently).toMatchObject({ code: 0 })
  expect(await say(first, 'SET a later')).toBe('OK')
  const returning = cluster.restart(third, released).catch(() => undefined)
  for (const node of [first, third])
    await expect.poll(() => node.process.output, patiently).toMatch(/Upgrade varve on node \W+3\W/)
  expect(await onlineAt(first)).toBe(2)
  await cluster.kill(third)
  await returning
  await cluster.restart(third)
  expect(await say(third, 'GET a')).toBe('later')
})
