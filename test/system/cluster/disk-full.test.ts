// Another program takes all free space on the disks of members. No member may stop, no acknowledged write may be lost,
// and the cluster must heal once there is room.
import { randomBytes } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { expect, test } from 'vitest'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { filling, removals } from '../../server/support/removals.ts'
import { campaign } from '../../support/campaign.ts'
import { skipUnless } from '../../support/skip.ts'
import { fileSystemsNeed, hasFileSystems, Mounts } from '../support/file-systems.ts'
import { ClusterProcesses, type Node, withoutElections } from './support/nodes.ts'

const cases = campaign('full disks in a cluster', { short: ['the leader'], long: ['a follower', 'the leader', 'all'] })
const diskMiB = 48
const patiently = { timeout: 90_000 }
// Every tenth value is longer than a segment of the log.
const textOf = (i: number): string => `${i}`.padEnd(i % 10 === 0 ? 2 << 20 : 100_000, 'v')
const ballastOf = ({ directory }: Node): string => join(directory, '..', 'ballast')

/** Returns the reply or the error of the leader as text. Repeats the request if the leader changes. */
async function ask(cluster: ClusterProcesses, command: string, ...args: string[]): Promise<string> {
  for (; ; await sleep(20)) {
    for (const { child, said } of cluster.nodes) expect(child.exitCode, said).toBeNull()
    const redis = new Redis((await cluster.leader()).port, '127.0.0.1', { retryStrategy: () => null })
    redis.on('error', () => {})
    try {
      return String(await redis.call(command, ...args))
    } catch (error) {
      if (String(error).includes('MISCONF')) return 'MISCONF'
    } finally {
      redis.disconnect()
    }
  }
}

test.runIf(skipUnless('disk full on a disk of its own', hasFileSystems, fileSystemsNeed)).each(cases)(
  'a cluster outlasts a full disk on %s',
  async (which) => {
    using mounts = new Mounts()
    await using cluster = await ClusterProcesses.start({
      directoryOf: (id) => join(mounts.mount(`disk${id}`, '-t', 'tmpfs', '-o', `size=${diskMiB}m`, 'tmpfs'), 'data')
    })
    const put = (i: number): Promise<string> => ask(cluster, 'SET', `key ${i}`, textOf(i))
    expect(await ask(cluster, 'SET', 'old', '1')).toBe('OK')
    const leader = await cluster.leader()
    const one = which === 'the leader' ? leader : (cluster.nodes[leader.id % 3] as Node)
    const full = which === 'all' ? cluster.nodes : [one]
    for (const node of full) expect(() => writeFileSync(ballastOf(node), Buffer.alloc(diskMiB << 20))).toThrow('ENOSPC')

    if (which === 'all') expect(await put(0)).toBe('MISCONF')
    else for (let i = 0; i < 15; i++) await expect.poll(() => put(i), patiently).toBe('OK')
    await expect.poll(() => ask(cluster, 'DEL', 'old'), patiently).toMatch(/^[01]$/)
    expect(await ask(cluster, 'EXISTS', 'old')).toBe('0')

    for (const node of full) rmSync(ballastOf(node))
    for (let i = which === 'all' ? 0 : 15; i < 20; i++) await expect.poll(() => put(i), patiently).toBe('OK')
    for (let i = 0; i < 20; i++) expect((await ask(cluster, 'GET', `key ${i}`)) === textOf(i)).toBe(true)
    await expect
      .poll(async () => (await varve(['cluster', 'verify', '--port', String(leader.port)])).stdout, patiently)
      .toContain('all 3 members hold the same data')
  }
)

test.runIf(skipUnless('disk full on a disk of its own', hasFileSystems, fileSystemsNeed))(
  'collections that have filled all disks can be emptied, and their space comes back',
  { tags: 'long' },
  async () => {
    using mounts = new Mounts()
    // An election would make `ask` repeat a push or a pop that has been executed.
    await using cluster = await ClusterProcesses.start({
      ...withoutElections,
      directoryOf: (id) => join(mounts.mount(`disk${id}`, '-t', 'tmpfs', '-o', `size=${diskMiB}m`, 'tmpfs'), 'data')
    })
    const call = (request: readonly string[]) => ask(cluster, ...(request as [string, ...string[]]))
    for (const request of filling) await call(request)
    const push = () => call(['RPUSH', 'bulk', randomBytes(1 << 19).toString('base64')])
    while ((await push()) !== 'MISCONF');
    for (const [request, reply] of removals) expect(await call(request), request[0]).toBe(reply)
    await expect.poll(() => call(['DEL', 'bulk']), patiently).toMatch(/^[01]$/)
    for (let i = 1; i <= 10; i++) await expect.poll(push, patiently).not.toBe('MISCONF')
    expect(await call(['LLEN', 'list'])).toBe('99')
  }
)
