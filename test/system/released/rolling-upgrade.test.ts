// Upgrades a cluster of 0.2.0 (commit 07e1ac3) member by member under load, and finalizes it for collections.
// RELEASED_VARVE_0_2 names a checkout of that commit in which `npm run build` has run.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { skipUnless } from '../../support/skip.ts'
import { ClusterProcesses, type Node } from '../cluster/support/nodes.ts'
import { expectAll, writeKeys } from '../cluster/support/written-keys.ts'
import { expectCollectionsRefused, expectCollectionsServed, formatOf } from './support/collections.ts'
import { ask, hashesOf, lead } from './support/members.ts'

const checkout = process.env['RELEASED_VARVE_0_2']
const released = join(checkout ?? '', 'dist', 'server', 'cli.js')
const patiently = { timeout: 120_000, interval: 100 }

test.runIf(skipUnless('rolling upgrade', checkout !== undefined, 'needs RELEASED_VARVE_0_2'))(
  'a rolling upgrade from 0.2.0 loses no write, and collections work once it is finalized',
  async () => {
    await using cluster = await ClusterProcesses.start({ program: released })
    const [first, second, third] = cluster.nodes as [Node, Node, Node]
    const keys: string[] = []
    const ending = new AbortController()
    const writing = writeKeys(cluster.nodes, keys, ending.signal)
    const more = () => expect.poll(() => keys.length, patiently).toBeGreaterThan(keys.length + 200)
    const finalize = () => varve(['cluster', 'upgrade', 'finalize', '--port', String(first.port)])
    try {
      await more()
      expect((await varve(['shards', 'check', '--port', String(first.port)])).stderr).toContain('too old for shards')
      for (const [i, node] of cluster.nodes.entries()) {
        expect(await cluster.end(node, 'SIGTERM')).toBe(0)
        await cluster.restart(node)
        await more()
        // Under a leader of 0.2.0 as long as there is one, and under an upgraded one.
        for (const leader of [third, first]) {
          await lead(cluster, leader)
          for (const upgraded of cluster.nodes.slice(0, i + 1)) await expectCollectionsRefused(upgraded)
        }
        if (node === second) expect((await finalize()).stderr).toContain('3 runs an older varve')
        expect(cluster.nodes.map(formatOf)).not.toContain(3)
      }
      await expect.poll(finalize, patiently).toMatchObject({ code: 0, stdout: 'the cluster has version 6\n' })
      await expectCollectionsServed(cluster.nodes)
      await more()

      expect(await cluster.end(third, 'SIGTERM')).toBe(0)
      const before = hashesOf(third)
      await expect(cluster.restart(third, released)).rejects.toThrow(/version 6|format 3/)
      expect(hashesOf(third)).toEqual(before)
      await cluster.restart(third)
      await more()
    } finally {
      ending.abort()
      await writing
    }
    for (const node of cluster.nodes) await expectAll(node, keys)
    expect(await ask(third, 'LLEN', 'list')).toBe('3')
    const verified = () => varve(['cluster', 'verify', '--port', String(first.port)])
    await expect.poll(async () => (await verified()).stdout, patiently).toContain('all 3 members hold the same data')
    console.log(`rolling upgrade from 0.2.0: all ${keys.length} acknowledged writes are on all members`)
  }
)
