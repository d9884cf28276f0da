// Tests how a member reports the leader and the progress of all members: STATUS, INFO, metrics and health.
import { spawnSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { checksOf, exposeAll, type MetricSources } from '../../../../server/http/metrics/all.ts'
import { ProcessMetrics } from '../../../../server/http/metrics/process.ts'
import { hasCommand, skipUnless } from '../../../support/skip.ts'
import { ids } from '../../cluster/support/served-members.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, clientOf } from '../../support/served.ts'

async function start() {
  const { group, leader, follower } = await startCluster()
  await group.members.store(leader).write([{ type: 'put', key: Buffer.from('a'), value: Buffer.from('1') }])
  await group.members.quiet()
  const statusAt = async (id: number): Promise<Map<string, string>> => {
    const client = await clientOf(group.server(id))
    client.send('STATUS\nQUIT\n')
    const lines = (await client.rest()).split('\n').filter((line) => line.includes(': '))
    return new Map(lines.map((line) => line.split(': ') as [string, string]))
  }
  const infoAt = async (id: number, section: string): Promise<string> => {
    const client = await clientOf(group.server(id))
    client.send(Buffer.concat([respOf('INFO', section), respOf('QUIT')]))
    return client.rest()
  }
  return { group, leader, follower, statusAt, infoAt }
}

test('STATUS on the leader lists its log position, and the connection and the lag of each other member', async () => {
  const { group, leader, follower, statusAt } = await start()
  const index = String(group.view(leader).commitIndex)
  const others = ids.filter((id) => id !== leader)
  expect([...(await statusAt(leader))]).toEqual([
    ['Node ID', String(leader)],
    ['Role', 'LEADER'],
    ['Term', '1'],
    ['Commit Index', index],
    ['Active Connections', '1'],
    ['Leader', `node${leader} 127.0.0.1:${group.port(leader)}`],
    ['Applied Index', index],
    ...others.map((id) => [`Peer node${id}`, 'connected, lag 0'])
  ])
  group.members.isolate(follower)
  expect((await statusAt(leader)).get(`Peer node${follower}`)).toBe('disconnected, lag 0')
})

test('STATUS on a follower names the leader', async () => {
  const { group, leader, follower, statusAt } = await start()
  const status = await statusAt(follower)
  const place = `node${leader} 127.0.0.1:${group.port(leader)}`
  expect([status.get('Role'), status.get('Leader')]).toEqual(['FOLLOWER', place])
  expect(status.get(`Peer node${leader}`)).toBe('connected')
})

test('STATUS without a leader names the last leader', async () => {
  const { group, leader, statusAt } = await start()
  await group.members.loseLeader()
  const status = await statusAt(leader)
  const place = `node${leader} 127.0.0.1:${group.port(leader)}`
  expect([status.get('Role'), status.get('Leader'), status.get('Last Leader')]).toEqual(['FOLLOWER', undefined, place])
})

test('INFO cluster names the leader and the connections to the other members', async () => {
  const { group, leader, follower, infoAt } = await start()
  const fields = (text: string): Readonly<Record<string, string | undefined>> =>
    Object.fromEntries([...text.matchAll(/^(\w+):(.*)\r$/gm)].map(([, name, value]) => [name, value]))
  const index = String(group.view(leader).commitIndex)
  const wanted = {
    cluster_enabled: '1',
    cluster_name: 'varve',
    leader: `127.0.0.1:${group.port(leader)}`,
    leader_name: `node${leader}`,
    leader_switches: '0',
    term: '1',
    commit_index: index
  }
  expect(fields(await infoAt(leader, 'cluster'))).toMatchObject({
    ...wanted,
    member_role: 'leader',
    applied_index: index,
    peer0: expect.stringMatching(/^name=node\d,connected=1,lag=0$/)
  })
  expect(fields(await infoAt(follower, 'cluster'))).toMatchObject({
    ...wanted,
    member_role: 'follower',
    peer0: expect.stringMatching(/^name=node\d,connected=1$/)
  })
})

describe('metrics and health', () => {
  /** The sources of the metrics of each member. */
  async function startSources() {
    const started = await start()
    const process = new ProcessMetrics()
    atEnd(() => process.close())
    const sources = (id: number): MetricSources => ({
      server: started.group.server(id),
      database: started.group.members.store(id).database,
      process,
      nodeId: id,
      version: '1'
    })
    return { ...started, sources }
  }

  test('the metrics of the leader include the lag of each other member, and the relayed messages', async () => {
    const { group, leader, sources } = await startSources()
    // One message to each other member.
    const client = await clientOf(group.server(leader))
    client.send(Buffer.concat([respOf('PUBLISH', 'news', 'hello'), respOf('QUIT')]))
    expect(await client.rest()).toBe(':0\r\n+OK\r\n')
    const text = await exposeAll(sources(leader))
    const index = group.view(leader).commitIndex
    const others = ids.filter((id) => id !== leader).map((id) => `node${id}`)
    const lines = [
      'varve_cluster_role{role="leader"} 1',
      'varve_cluster_role{role="follower"} 0',
      `varve_cluster_leader{member="node${leader}"} 1`,
      `varve_cluster_leader{member="${others[0]}"} 0`,
      'varve_cluster_leader_switches_total 0',
      'varve_cluster_messages_relayed_total 2',
      'varve_cluster_messages_dropped_total 0',
      'varve_cluster_term 1',
      `varve_cluster_last_index ${index}`,
      `varve_cluster_commit_index ${index}`,
      `varve_cluster_applied_index ${index}`,
      ...others.map((name) => `varve_cluster_peer_connected{peer="${name}"} 1`),
      ...others.map((name) => `varve_cluster_peer_lag_records{peer="${name}"} 0`)
    ]
    expect(text.split('\n')).toEqual(expect.arrayContaining(lines))
  })

  test('the metrics of a follower have no lag, which only the leader knows', async () => {
    const { follower, sources } = await startSources()
    const text = await exposeAll(sources(follower))
    expect(text).toContain('varve_cluster_role{role="follower"} 1\n')
    expect(text).not.toContain('varve_cluster_peer_lag_records{')
  })

  test('a member is unhealthy while it knows no leader', async () => {
    const { group, leader, sources } = await startSources()
    expect(checksOf(sources(leader))).toMatchObject({ leader: undefined })
    await group.members.loseLeader()
    expect(checksOf(sources(leader))['leader']).toMatch(/no leader is known/)
    expect(await exposeAll(sources(leader))).toContain(`varve_cluster_leader{member="node${leader}"} 0\n`)
  })
})

test.runIf(skipUnless('promtool', hasCommand('promtool'), 'needs the Debian package prometheus'))(
  'promtool finds nothing wrong',
  async () => {
    const { group, leader } = await start()
    const process = new ProcessMetrics()
    atEnd(() => process.close())
    const { database } = group.members.store(leader)
    const text = await exposeAll({ server: group.server(leader), database, process, nodeId: 1, version: '1' })
    const { status, stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' })
    expect([status, stdout, stderr]).toEqual([0, '', ''])
  }
)
