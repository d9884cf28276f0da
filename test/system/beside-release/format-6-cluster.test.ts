// Upgrades a cluster of 0.8.0 member by member under load, and finalizes it for indexes that store nulls.
import { expect, test } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { program } from '../../support/varve.ts'
import { ClusterProcesses, type Node } from '../cluster/support/nodes.ts'
import { expectAll, writeKeys } from '../cluster/support/written-keys.ts'
import { built } from '../released/support/builds.ts'
import { formatOf, hashesOf, lead, say } from '../released/support/members.ts'

const patiently = { timeout: 120_000, interval: 100 }

async function expectRefused(node: Node, isLeaderOld: boolean): Promise<void> {
  expect(await say(node, 'VARVE.INDEX CREATE due NULLS')).toMatch(
    isLeaderOld ? /Expected an option/ : /needs cluster version 8.*upgrade finalize/
  )
  if (isLeaderOld) return
  expect(await say(node, 'VARVE.INDEX CREATE early COLUMNS 2 p due')).toBe('OK')
  for (const name of ['old', 'early']) expect(await say(node, `VARVE.COUNT WHERE ${name} PREFIX [1]`)).toBe('2')
}

async function expectServed(nodes: readonly Node[]): Promise<void> {
  for (const line of ['VARVE.INDEX CREATE due NULLS', 'VARVE.INDEX CREATE late COLUMNS 2 p due', 'SET !2 {"p":1}'])
    expect(await say(nodes[0] as Node, line)).toBe('OK')
  for (const node of nodes) {
    for (const name of ['old', 'early', 'late'])
      expect(await say(node, `VARVE.QUERY WHERE ${name} PREFIX [1] ORDERBY due KEYS`)).toMatch(/,!0,!2,!1$/)
    expect(formatOf(node)).toBe(6)
  }
}

test('a rolling upgrade from 0.8.0 loses no write, and format 6 waits until it is finalized', async () => {
  const { program: released } = await built('0.8.0')
  await using cluster = await ClusterProcesses.start({ program: released })
  const [first, second, third] = cluster.nodes as [Node, Node, Node]
  const keys: string[] = []
  const ending = new AbortController()
  const writing = writeKeys(cluster.nodes, keys, ending.signal)
  const more = () => expect.poll(() => keys.length, patiently).toBeGreaterThan(keys.length + 200)
  const finalize = () => varve(['cluster', 'upgrade', 'finalize', '--port', String(first.port)])
  try {
    await more()
    for (const line of ['VARVE.INDEX CREATE old COLUMNS 2 p due', 'SET !0 {"p":1}', 'SET !1 {"p":1,"due":5}'])
      expect(await say(first, line)).toBe('OK')
    for (const [i, node] of cluster.nodes.entries()) {
      expect(await cluster.end(node, 'SIGTERM')).toBe(0)
      await cluster.restart(node)
      await more()
      // Under an old leader as long as there is one, and under an upgraded one.
      for (const leader of [third, first]) {
        await lead(cluster, leader)
        for (const upgraded of cluster.nodes.slice(0, i + 1))
          await expectRefused(upgraded, leader === third && node !== third)
      }
      if (node === second) expect((await finalize()).stderr).toContain('3 runs an older varve')
      expect(cluster.nodes.map(formatOf)).not.toContain(6)
    }
    // A member can still go back.
    for (const to of [released, program]) {
      expect(await cluster.end(third, 'SIGTERM')).toBe(0)
      await cluster.restart(third, to)
      await more()
    }
    await expect
      .poll(finalize, patiently)
      .toMatchObject({ code: 0, stdout: `the cluster has version ${newestClusterVersion}\n` })
    await expectServed(cluster.nodes)
    await more()

    expect(await cluster.end(third, 'SIGTERM')).toBe(0)
    const before = hashesOf(third)
    await expect(cluster.restart(third, released)).rejects.toThrow(
      new RegExp(`version ${newestClusterVersion}|format 6`)
    )
    expect(hashesOf(third)).toEqual(before)
    await cluster.restart(third)
    await more()
  } finally {
    ending.abort()
    await writing
  }
  for (const node of cluster.nodes) await expectAll(node, keys)
  expect(await say(third, 'VARVE.COUNT WHERE late = [1,null]')).toBe('2')
  const verified = () => varve(['cluster', 'verify', '--port', String(first.port)])
  await expect.poll(async () => (await verified()).stdout, patiently).toContain('all 3 members hold the same data')
  console.log(`rolling upgrade from 0.8.0: all ${keys.length} acknowledged writes are on all members`)
})
