// The two client ports of a member with the default settings: one forwards, the other redirects.
import { describe, expect, test } from 'vitest'
import { parseConfig } from '../../../../server/base/config/load.ts'
import { clusterPortsOf } from '../../../../server/start/listen.ts'
import { expectReply, peerAt } from '../../support/ask.ts'
import { type RawClient, respOf } from '../../support/raw-client.ts'
import { clientOf, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { ids } from '../support/served-members.ts'
import { lead, startCluster } from '../support/steered-cluster.ts'

async function start(clusterPorts = [0]) {
  const { clock, group, leader, follower, other } = await startCluster(() => ({ forwardsWrites: 'auto', clusterPorts }))
  await turns(100)
  const portOf = (id: number) => group.server(id).cluster?.ports.own as number
  const plain = (id: number) => clientOf(group.server(id))
  const clustered = async (id: number) => {
    return peerAt({ port: portOf(id) }, { allowHalfOpen: true })
  }
  const moved = `-MOVED 12182 127.0.0.1:${portOf(leader)}\r\n`
  return { clock, group, leader, follower, other, portOf, plain, clustered, moved }
}

function repliesTo(client: RawClient, ...lines: string[]): Promise<string> {
  client.send(Buffer.concat([...lines, 'QUIT'].map((line) => respOf(...line.split(' ')))))
  return client.rest()
}

describe('a follower', () => {
  test('forwards RESP writes and WAIT on server.port', async () => {
    const { plain, follower } = await start()
    expect(await repliesTo(await plain(follower), 'SET a 1', 'READONLY', 'INCR a', 'WAIT 2 0')).toBe(
      '+OK\r\n+OK\r\n:2\r\n:2\r\n+OK\r\n'
    )
  })

  test('names the leader to the line protocol and to clients that ask for redirects', async () => {
    const { plain, follower, group, leader } = await start()
    const place = `127.0.0.1:${group.port(leader)}`
    const refusal = `-NOT_LEADER ${place}\n`
    expect(await (await plain(follower)).exchange('PUT a 1\n', refusal)).toBe(refusal)
    expect(await repliesTo(await plain(follower), 'CLIENT CAPA redirect', 'SET a 1')).toContain(`-REDIRECT ${place}\r`)
  })

  test('answers MOVED on its cluster port, except to reads after READONLY', async () => {
    const { clustered, follower, moved } = await start()
    expect(
      await repliesTo(
        await clustered(follower),
        'SET foo 1',
        'GET foo',
        'READONLY',
        'GET foo',
        'SET foo 1',
        'RESET',
        'INCR foo'
      )
    ).toBe(`${moved}${moved}+OK\r\n$-1\r\n${moved}+RESET\r\n${moved}+OK\r\n`)
  })

  test.each(['SLOTS', 'SHARDS', 'NODES'])(
    'names all cluster ports in CLUSTER %s, also one that has changed',
    async (word) => {
      const { plain, follower, other, group, portOf } = await start()
      await group.kill(other)
      await group.restart(other)
      await turns(100)
      const reply = await repliesTo(await plain(follower), `CLUSTER ${word}`)
      for (const id of ids) expect(reply).toContain(`:${portOf(id)}`)
    }
  )
})

test('redis_mode is the role in which the connection uses the member', async () => {
  const { plain, clustered, leader } = await start()
  const probes = ['INFO server', 'SENTINEL MASTERS', 'INFO server', 'CLUSTER NODES', 'INFO server']
  const modes = async (client: RawClient) => (await repliesTo(client, ...probes)).match(/(?<=redis_mode:)\w+|-ERR/g)
  expect(await modes(await plain(leader))).toEqual(['standalone', 'sentinel', 'cluster'])
  expect(await modes(await clustered(leader))).toEqual(['cluster', '-ERR', 'cluster', 'cluster'])
})

test.each(['CLIENT ID', 'CLIENT SETNAME app'])(
  'a client that probes all roles after %s finds a standalone server each time',
  async (greeting) => {
    const { plain, leader } = await start()
    const client = await plain(leader)
    const probes = ['SENTINEL MASTERS', 'INFO server', 'CLUSTER NODES']
    const replies = await repliesTo(client, greeting, ...probes, ...probes, 'RESET', 'CLUSTER NODES')
    expect(replies).toContain('num-other-sentinels')
    const round = ['standalone', 'cluster support disabled']
    expect(replies.match(/(?<=redis_mode:)\w+|cluster support disabled/g)).toEqual([...round, ...round])
    expect(replies).toMatch(/\+RESET.*myself,master/s)
  }
)

test('a name from HELLO leaves a connection to a Sentinel one', async () => {
  const { plain, leader } = await start()
  const replies = await repliesTo(await plain(leader), 'HELLO 2 SETNAME app', 'SENTINEL MASTERS', 'INFO server')
  expect(replies).toContain('redis_mode:sentinel')
})

test('SENTINEL MASTER waits while the former leader forwards a write', async () => {
  const { plain, group, leader, follower, other, clock } = await start()
  await lead(group, other)
  const [writer, asking] = [await plain(leader), await plain(follower)]
  group.cutMessages.add(`${other} ${leader}`)
  writer.send(respOf('INCR', 'n'))
  await turns(100)
  const reply = repliesTo(asking, 'SENTINEL MASTER varve')
  await turns(100)
  expect(asking.socket.bytesRead).toBe(0)
  clock.pass(2)
  expect(await reply).toContain(String(group.port(other)))
})

describe('a member that drains', () => {
  test('ends a connection with the first reply after its transaction', async () => {
    const { plain, group, follower } = await start()
    const client = await plain(follower)
    await expectReply(client, ['MULTI'], '+OK\r\n')
    void group.server(follower).drain()
    await expectReply(client, ['INCR', 'n'], '+QUEUED\r\n')
    client.send(respOf('EXEC'))
    expect(await client.rest()).toBe('*1\r\n:1\r\n')
  })

  test('keeps redirecting on its cluster port for a second', async () => {
    const { clustered, group, follower, moved, clock } = await start()
    const client = await clustered(follower)
    await expectReply(client, ['PING'], '+PONG\r\n')
    const drained = group.server(follower).drain()
    for (const each of [client, client, await clustered(follower)]) await expectReply(each, ['INCR', 'foo'], moved)
    clock.pass(1)
    await drained
  })
})

describe('the choice of the cluster port', () => {
  test.each([
    ['server: { port: 9000 }', [19_000, 0]],
    ['server: { port: 60000 }', [50_000, 0]],
    ['server: { port: 12379 }', [0]],
    ['peers: [{ host: localhost, port: 19000 }]', [0]],
    ['server: { advertise: "localhost:9001" }', []],
    ['server: { host: 0.0.0.0, advertise: "localhost:9000" }', []],
    ['cluster: { writes: reject }', []],
    ['server: { host: 0.0.0.0, cluster_port: 7000 }', [7_000]]
  ])('%s, beside a member on port 22379: %j', (yaml, ports) => {
    const result = parseConfig(yaml, 'a.yaml')
    expect(result.ok && clusterPortsOf(result.config, [{ port: 22_379 }])).toEqual(ports)
  })

  test('a port that is taken is an error only if it is the last choice', async () => {
    const taken = (await served()).address.port
    const { group, leader, portOf } = await start([taken, 0])
    expect(portOf(leader)).toBeGreaterThan(0)
    await group.close()
    await expect(start([taken])).rejects.toMatchObject({ code: 'EADDRINUSE', clusterPort: taken })
  })
})
