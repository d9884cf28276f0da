// Users with the SHA-256 of a password, beside 0.4.0.
import { createHash } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { serving } from '../../../scripts/support/servers.mjs'
import { connectTo } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'
import { program, spawnServer } from '../../support/varve.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'
import { built } from '../released/support/builds.ts'

const { program: released } = await built('0.4.0')
const digest = createHash('sha256').update('pw').digest('hex')
const root = ['ACL SETUSER root on >root ~* &* +@all', 'AUTH root root']
const user = (name: string): string => `ACL SETUSER ${name} on #${digest} ~* +@write`
const patiently = { timeout: 60_000 }

/** The first word of each reply. */
async function codesAt({ port }: { readonly port: number }, ...lines: string[]): Promise<string> {
  const ask = await connectTo({ port })
  const codes: string[] = []
  for (const line of lines) codes.push((await ask(line)).split(' ')[0] as string)
  return codes.join(' ')
}

describe('0.4.0', () => {
  test('lets in only the users that have logged in before, with the same rights, and keeps the other hashes', async () => {
    const directory = scratch()
    const codesOf = async (path: string, ...lines: string[]): Promise<string> => {
      await using server = await serving(spawnServer(['--port', '0', '--data-dir', directory], { program: path }))
      return await codesAt(server, ...lines)
    }
    const first = [...root, user('ann'), user('bob'), 'AUTH ann pw', 'AUTH root root', 'ACL SETUSER root on']
    expect(await codesOf(program, ...first)).toBe(first.map(() => '+OK').join(' '))
    const bob = ['AUTH bob pw', `AUTH bob ${digest}`, 'AUTH root root', 'ACL SETUSER bob ~b']
    expect(await codesOf(released, 'AUTH ann pw', 'SET a 1', 'GET a', ...bob)).toBe(
      '+OK +OK -NOPERM -WRONGPASS -WRONGPASS +OK +OK'
    )
    expect(await codesOf(program, 'AUTH bob pw')).toBe('+OK')
  })

  test('in a cluster, a hash waits until the upgrade is finalized', async () => {
    await using cluster = await ClusterProcesses.start({ ...withoutElections, program: released })
    const old = await cluster.leader()
    const followers = cluster.nodes.filter((node) => node !== old)
    for (const node of followers) {
      await cluster.end(node, 'SIGTERM')
      await cluster.restart(node, program)
    }
    const { port } = followers[0] as typeof old
    await expect.poll(() => codesAt(old, `FAILOVER TO 127.0.0.1 ${port}`), patiently).toBe('+OK')
    await expect.poll(async () => (await cluster.leader()).port, patiently).toBe(port)
    const ask = await connectTo({ port })
    for (const line of root) expect(await ask(line)).toBe('+OK')
    expect(await ask(user('ann'))).toMatch(/needs cluster version 6/)
    await cluster.end(old, 'SIGTERM')
    await cluster.restart(old, program)
    expect(await ask(user('ann'))).toMatch(/needs cluster version 6/)
    await expect.poll(() => ask('VARVE.CLUSTER FINALIZE'), patiently).not.toMatch(/^-/)
    await expect.poll(() => ask(user('ann')), patiently).toBe('+OK')
    for (const node of cluster.nodes)
      await expect.poll(() => codesAt(node, 'AUTH ann pw', 'SET a 1', 'GET a'), patiently).toBe('+OK +OK -NOPERM')
  })
})
