// Tests `varve cluster` with three servers in this process.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { version } from '../../../server/base/config/version.ts'
import { Users } from '../../../server/core/auth/users.ts'
import { Leader } from '../../../server/tooling/connection/leader.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { scratch } from '../../support/directory.ts'
import { ids, type ServedMembers } from '../cluster/support/served-members.ts'
import { lead, startCluster } from '../cluster/support/steered-cluster.ts'
import { run as varve } from './support/in-process.ts'
import { startServer } from './support/local-server.ts'

const env = { XDG_CONFIG_HOME: scratch() }

const runAt = (group: ServedMembers, id: number, ...args: string[]) =>
  varve([...args, '--port', String(group.port(id))], { env })

test('status prints how far each follower is behind, if the leader is asked', async () => {
  const { group } = await startCluster()
  const { code, stdout, stderr } = await runAt(group, 1, 'cluster', 'status')
  expect([code, stderr]).toEqual([0, ''])
  const [title, asked, ...members] = stdout.trimEnd().split('\n')
  expect(title).toMatch(/^varve: node1 leads in term \d+$/)
  expect(asked).toMatch(/^asked node1: committed \d+, applied \d+$/)
  const [first, second, third] = group.ports
  expect(members.slice(0, 3).map((line) => line.replaceAll(/ +/g, ' '))).toEqual([
    `node1 127.0.0.1:${first} leader online varve ${version()}`,
    `node2 127.0.0.1:${second} follower online varve ${version()} lag 0`,
    `node3 127.0.0.1:${third} follower online varve ${version()} lag 0`
  ])
})

test('status --json works on a follower', async () => {
  const { group } = await startCluster()
  const { code, stdout } = await runAt(group, 3, 'cluster', 'status', '--json')
  const status = JSON.parse(stdout)
  expect([code, status]).toEqual([
    0,
    {
      cluster: 'varve',
      clusterId: expect.stringMatching(/^[0-9a-f]{32}$/),
      member: 'node3',
      role: 'follower',
      leader: 'node1',
      lastLeader: 'node1',
      term: group.view(1).term,
      lastIndex: expect.any(Number),
      commitIndex: expect.any(Number),
      appliedIndex: expect.any(Number),
      version: newestClusterVersion,
      recoveries: [],
      tokens: [],
      health: expect.objectContaining({ failuresTolerated: 1 }),
      members: ids.map((id) => ({
        name: `node${id}`,
        id: `${id}`,
        host: '127.0.0.1',
        port: group.port(id),
        tls: false,
        role: id === 1 ? 'leader' : 'follower',
        online: true,
        lag: null,
        release: version(),
        version: id === 3 ? newestClusterVersion : undefined
      }))
    }
  ])
})

test('transfer moves leadership to a named or any other member, and refuses impossible targets', async () => {
  const { group } = await startCluster()
  expect(await runAt(group, 1, 'cluster', 'transfer', 'node3')).toEqual({
    code: 0,
    stdout: 'node3 leads\n',
    stderr: ''
  })
  await group.members.quiet()
  expect(group.members.leader?.id).toBe(3)
  const twice = await runAt(group, 3, 'cluster', 'transfer', 'node3')
  expect([twice.code, twice.stderr]).toEqual([1, expect.stringContaining('node3 leads already')])
  const nobody = await runAt(group, 3, 'cluster', 'transfer', 'node9')
  expect([nobody.code, nobody.stderr]).toEqual([
    1,
    expect.stringContaining('there is no member node9, there are node1')
  ])
  const any = await runAt(group, 1, 'cluster', 'transfer', '--json')
  await group.members.quiet()
  expect([any.code, JSON.parse(any.stdout)]).toEqual([0, { ok: true, leader: `node${group.members.leader?.id}` }])
  expect(group.members.leader?.id).not.toBe(3)
})

test('status names the last leader while there is none', async () => {
  const { group } = await startCluster()
  await group.members.loseLeader()
  const { code, stdout } = await runAt(group, 1, 'cluster', 'status')
  expect([code, stdout]).toEqual([0, expect.stringMatching(/^varve: no leader, last led by node1 in term \d+\n/)])
})

test('a write to a follower is rejected with the address of the leader', async () => {
  const { group } = await startCluster()
  const { code, stderr } = await runAt(group, 2, 'set', 'a', '1')
  const said = `can't write against a read only replica. The leader is 127.0.0.1:${group.port(1)}`
  expect([code, stderr]).toEqual([1, expect.stringContaining(said)])
})

test.each([true, false, 'auto'] as const)(
  'a former leader takes changes of users, functions and indexes (forwarding: %s)',
  async (forwardsWrites) => {
    const { group } = await startCluster(async (_, store) => ({
      forwardsWrites,
      users: await Users.open({ records: store.records })
    }))
    await lead(group, 2)
    const library = join(scratch(), 'one.lua')
    writeFileSync(library, "#!lua name=one\nredis.register_function('one', function() return 1 end)")
    const expectDone = async (args: string[], input = '', login = {}): Promise<void> => {
      const { code, stderr } = await varve([...args, '--port', String(group.port(1))], {
        env: { ...env, ...login },
        input
      })
      expect(code, `${args.join(' ')}: ${stderr}`).toBe(0)
      await group.members.quiet()
    }
    const asRoot = (line: string, input = '') =>
      expectDone([...line.split(' '), '--user', 'root'], input, { VARVE_PASSWORD: 'secret' })
    await expectDone(['function', 'load', library])
    await expectDone(['function', 'delete', 'one'])
    await expectDone(['index', 'create', 'byAge', 'age', '--no-wait'])
    await expectDone(['index', 'drop', 'byAge'])
    await expectDone(['user', 'add', 'root', '--role', 'admin'], 'secret\n')
    await asRoot('import - --users', 'user ann on >password ~* +@read\n')
    await asRoot('user del ann')
  }
)

test('a follower that forwards writes takes changes of functions and indexes without a connection to the leader', async () => {
  const { group } = await startCluster(async () => ({ forwardsWrites: 'auto' as const }))
  using search = vi.spyOn(Leader, 'at')
  const library = join(scratch(), 'one.lua')
  writeFileSync(library, "#!lua name=one\nredis.register_function('one', function() return 1 end)")
  expect(await runAt(group, 2, 'function', 'load', library)).toMatchObject({ code: 0 })
  expect(await runAt(group, 2, 'index', 'create', 'byAge', 'age', '--no-wait')).toMatchObject({ code: 0 })
  expect(search).not.toHaveBeenCalled()
})

test('transfer needs no further permission at the leader, and names the leader elsewhere', async () => {
  const { group } = await startCluster(async (_, store) => ({ users: await Users.open({ records: store.records }) }))
  const runAs = async (line: string, input = '', id = 1) => {
    const login = line.includes('--user ') ? { VARVE_PASSWORD: 'secret' } : {}
    const ended = await varve([...line.split(' '), '--port', String(group.port(id))], {
      env: { ...env, ...login },
      input
    })
    await group.members.quiet()
    return ended
  }
  await runAs('user add root --role admin', 'secret\n')
  await runAs('import - --users --user root', 'user mover on >secret +varve.cluster|transfer\n')
  const transferAt = (id: number) => runAs('cluster transfer node3 --user mover', '', id)
  expect(await transferAt(2)).toMatchObject({ code: 1, stderr: expect.stringContaining('node1 is the leader') })
  expect(await transferAt(1)).toMatchObject({ code: 0, stdout: 'node3 leads\n' })
})

test("a change ends with the follower's refusal if the leader cannot be reached, as through a tunnel", async () => {
  const { group } = await startCluster()
  let limit = new AbortController()
  using _timeout = vi.spyOn(AbortSignal, 'timeout').mockImplementation(() => {
    limit = new AbortController()
    return limit.signal
  })
  const connect = Wire.connect.bind(Wire)
  using _ = vi.spyOn(Wire, 'connect').mockImplementation((target, signal) => {
    if (target.port === group.port(2)) return connect(target, signal)
    // The packets to the other members are dropped, until the last time limit has passed.
    setImmediate(() => limit.abort(new DOMException('The time is over.', 'TimeoutError')))
    return new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal.reason)))
  })
  for (const command of ['cluster transfer', 'function delete one']) {
    const ended = await runAt(group, 2, ...command.split(' '))
    expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining(`127.0.0.1:${group.port(1)}`) })
  }
})

test('status on a server without a cluster fails', async () => {
  await using alone = await startServer()
  const { code, stderr } = await varve(['cluster', 'status', '--port', String(alone.port)], { env })
  expect([code, stderr]).toEqual([1, expect.stringContaining('this server runs alone')])
})

test('varve status answers on a member without a leader', async () => {
  const { group, leader } = await startCluster()
  const port = String(group.port(leader))
  await group.members.loseLeader()
  const { code, stdout } = await varve(['status', '-p', port], { env })
  expect([code, stdout]).toEqual([0, expect.stringMatching(/\nLast Leader: .*\nUptime: /s)])
  expect(stdout).toContain('\nHealth: no leader\n')
})
