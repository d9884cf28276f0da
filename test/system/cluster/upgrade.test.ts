// Upgrades a cluster of the first release (commit 817610f) under load, takes it back, upgrades it again and finalizes.
// RELEASED_VARVE names a checkout of that commit in which `npm run build` has run.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { skipUnless } from '../../support/skip.ts'
import { program } from '../../support/varve.ts'
import { ClusterProcesses, type Node } from './support/nodes.ts'
import { expectAll, writeKeys } from './support/written-keys.ts'

const checkout = process.env['RELEASED_VARVE']
const released = join(checkout ?? '', 'dist', 'server', 'cli.js')

test.runIf(skipUnless('rolling upgrade', checkout !== undefined, 'needs RELEASED_VARVE'))(
  'a rolling upgrade loses no write, and can be taken back until it is finalized',
  async () => {
    await using cluster = await ClusterProcesses.start({ program: released })
    const [first, second, third] = cluster.nodes as [Node, Node, Node]
    const keys: string[] = []
    const ending = new AbortController()
    const writing = writeKeys(cluster.nodes, keys, ending.signal)
    const finalize = () => varve(['cluster', 'upgrade', 'finalize', '--port', String(first.port)])
    const online = async () =>
      (await varve(['cluster', 'status', '--port', String((await cluster.leader()).port)])).stdout.match(/ online/g)
        ?.length
    const roll = async (to: string, nodes = cluster.nodes): Promise<void> => {
      for (const node of nodes) {
        expect(await cluster.end(node, 'SIGTERM')).toBe(0)
        await cluster.restart(node, to)
        await expect.poll(online, { timeout: 60_000 }).toBe(3)
        await expect.poll(() => keys.length, { timeout: 60_000 }).toBeGreaterThan(keys.length + 200)
      }
    }
    try {
      await roll(program)
      await roll(released)
      await roll(program, [first, second])
      expect(await finalize()).toMatchObject({ code: 1, stderr: expect.stringContaining('3 runs an older varve') })
      await roll(program, [third])
      expect(await finalize()).toMatchObject({ code: 0, stdout: 'the cluster has version 6\n' })
      await roll(program, [first])
      await expect(roll(released, [third])).rejects.toThrow(/is of version 6|has format 2/)
      await cluster.restart(third)
    } finally {
      ending.abort()
      await writing
    }
    for (const node of cluster.nodes) await expectAll(node, keys)
    console.log(`rolling upgrade: all ${keys.length} acknowledged writes are on all members`)
  }
)
