// Stopped shards of earlier releases start whole in this version, on other ports and with a new etcd.
import { once } from 'node:events'
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { oldestServedVersion } from '../../../server/base/peers/served-version.ts'
import { skipUnless } from '../../support/skip.ts'
import { needsEtcd, ShardProcesses } from '../shards/support/shards.ts'
import { type Exchange, repeatAt, repliesAt, storedNames, unpackStored, versionIn } from './support/stored.ts'

const patiently = { timeout: 60_000, interval: 100 }
const names = ['a', 'b'] as const
/** A key of each shard that the archive has. */
const keys = { a: '{b}late_a', b: '{a}late_a' }

/** The ports for clients, members and cluster clients that the stored maps have. */
const storedPorts = [31_010, 31_011, 31_012, 31_020, 31_021, 31_022]

/**
 * The shards and the command line dial these ports until the map has the new ones. The test listens there, so that they
 * reach no other program. It waits for a run of another checkout that does the same.
 */
async function occupyStoredPorts(): Promise<void> {
  for (const port of storedPorts) {
    const server = createServer((socket) => socket.destroy())
    onTestFinished(() => void server.close())
    await vi.waitFor(() => once(server.listen(port, '127.0.0.1'), 'listening'), { timeout: 300_000, interval: 100 })
  }
}

/** An upgrade keeps the directory. A shard that finds itself in a copy, and on other ports, would wait for `claim`. */
function markAsOriginal(directory: string): void {
  const path = join(directory, 'shard.inode')
  if (existsSync(path)) writeFileSync(path, String(statSync(path, { bigint: true }).ino))
}

test.runIf(skipUnless(...needsEtcd)).each(storedNames('shards'))(
  '%s are whole, find each other, restart, and move their slots',
  async (archive) => {
    await occupyStoredPorts()
    const { directory, replies } = unpackStored<Record<'a' | 'b', Exchange[]>>(archive)
    for (const name of names) markAsOriginal(join(directory, name))
    await using shards = await ShardProcesses.start({
      groups: { a: 1, b: 1 },
      optionsOf: (name) => ({ directoryOf: () => join(directory, name) })
    })
    const expectAt = (name: string, exchanges: readonly Exchange[]) =>
      expect.poll(() => repeatAt(shards.node(name), exchanges), patiently).toEqual(exchanges)
    for (const name of names) {
      const [group, node] = [shards.group(name), shards.node(name)]
      await expectAt(name, replies[name])
      expect(await repliesAt(node, `PEXPIREAT ${keys[name]} 4000000000000`)).toEqual(['1'])
      await expect.poll(() => versionIn(node.directory), patiently).toBe(oldestServedVersion)
      await group.kill(node)
      await group.restart(node)
      await expectAt(name, replies[name])
    }

    await expect.poll(() => shards.run(['status', '--check']), patiently).toContain('etcd: available')
    await shards.run(['remove', 'b'])
    const expiries = names.map((name) => ({ args: ['PEXPIRETIME', keys[name]], reply: '4000000000000' }))
    await expectAt('a', [...[...replies.a, ...replies.b].filter(({ args }) => args[0] !== 'KEYS'), ...expiries])
  }
)
