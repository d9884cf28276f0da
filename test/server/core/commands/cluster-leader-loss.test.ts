// What clients get while a cluster has no leader, and when a leader steps down.
import { describe, expect, test } from 'vitest'
import { ids } from '../../cluster/support/served-members.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { expectReply } from '../../support/ask.ts'
import { respOf } from '../../support/raw-client.ts'
import { turns } from '../../support/turns.ts'

describe('without a leader', () => {
  test('reads and writes wait for the next leader; followers then redirect writes to it', async () => {
    const { group, connect, leader, other, place } = await startCluster()
    await group.members.loseLeader()
    const clients = await Promise.all(ids.map(connect))
    for (const client of clients) client.send('PUT a 1\nPING\n')
    const reader = await connect(leader)
    reader.send(respOf('GET', 'a'))
    await turns(100)
    expect(clients.map((client) => client.socket.bytesRead)).toEqual([0, 0, 0])
    expect(reader.socket.bytesRead).toBe(0)
    await lead(group, other)
    for (const [i, client] of clients.entries()) {
      const said = ids[i] === other ? '+OK\n+PONG\n' : `-NOT_LEADER ${place(other)}\n+PONG\n`
      expect((await client.bytes(said.length)).toString()).toBe(said)
    }
    // The read and the write were not ordered, so both results are valid.
    expect((await reader.bytes(4)).toString()).toMatch(/^\$(-1|1)\r\n?/)
  })

  test('requests fail after two seconds without a leader, and nothing is written', async () => {
    const { clock, group, connect, follower, leader } = await startCluster()
    await group.members.loseLeader()
    const [line, resp, reader] = [await connect(follower), await connect(leader), await connect(follower)]
    line.send('PUT a 1\n')
    resp.send(respOf('SET', 'a', '1'))
    reader.send(Buffer.concat([respOf('GET', 'a'), respOf('GET', 'b')]))
    await turns(100)
    clock.pass(1)
    await turns(20)
    expect(line.socket.bytesRead + resp.socket.bytesRead).toBe(0)
    clock.pass(1)
    const down = '-CLUSTERDOWN There has been no leader for 2 s. Try again.\r\n'
    const none = '-NO_LEADER There has been no leader for 2 s. Try again.\n'
    expect((await line.bytes(none.length)).toString()).toBe(none)
    expect((await resp.bytes(down.length)).toString()).toBe(down)
    const unanswered = '-CLUSTERDOWN The leader has not answered for 2 s.\r\n'.repeat(2)
    expect((await reader.bytes(unanswered.length)).toString()).toBe(unanswered)
    await lead(group, leader)
    await expectReply(await connect(leader), ['GET', 'a'], '$-1\r\n')
  })

  test('Sentinel and Cluster clients are told the last leader, and after a while that the cluster is down', async () => {
    const { clock, group, connect, leader, follower, place } = await startCluster()
    await group.members.loseLeader()
    const [host, port] = place(leader).split(':') as [string, string]
    const address = `*2\r\n$${host.length}\r\n${host}\r\n$${port.length}\r\n${port}\r\n`
    const slots = `*1\r\n*5\r\n:0\r\n:16383\r\n*4\r\n$9\r\n${host}\r\n:${port}\r\n`
    const checkLastLeader = async () => {
      await expectReply(await connect(follower), ['SENTINEL', 'get-master-addr-by-name', 'varve'], address)
      await expectReply(await connect(follower), ['CLUSTER', 'SLOTS'], slots)
    }
    const told = async (...words: string[]) => {
      const asked = await connect(follower)
      asked.send(Buffer.concat([respOf(...words), respOf('QUIT')]))
      return asked.rest()
    }
    await checkLastLeader()
    expect(await told('SENTINEL', 'MASTER', 'varve')).toContain('\r\nmaster,failover_in_progress\r\n')
    expect(await told('CLUSTER', 'INFO')).toContain('cluster_state:ok\r\n')
    clock.pass(600)
    await checkLastLeader()
    expect(await told('SENTINEL', 'MASTER', 'varve')).toContain('\r\ns_down,o_down,master\r\n')
    expect(await told('CLUSTER', 'INFO')).toContain('cluster_state:fail\r\n')
    expect(await told('CLUSTER', 'NODES')).toMatch(/ master,fail\? - .* disconnected 0-16383\n/)
  })
})

describe('a leader that steps down', () => {
  test('closes the RESP connections that support no redirect', async () => {
    const { group, connect, leader } = await startCluster()
    const [plain, subscriber] = [await connect(leader), await connect(leader)]
    await expectReply(plain, ['SET', 'a', '1'], '+OK\r\n')
    await expectReply(subscriber, ['SUBSCRIBE', 'news'], '*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n')
    await group.members.loseLeader()
    expect(await plain.rest()).toBe('')
    expect(await subscriber.rest()).toBe('')
  })

  test('redirects the other connections to the next leader', async () => {
    const { group, connect, leader, other, place } = await startCluster()
    const [cluster, line] = [await connect(leader), await connect(leader)]
    await expectReply(cluster, ['ASKING'], '+OK\r\n')
    expect(await line.exchange('PING\n', '+PONG\n')).toBe('+PONG\n')
    await group.members.loseLeader()
    await lead(group, other)
    await expectReply(cluster, ['SET', 'foo', '1'], `-MOVED 12182 ${place(other)}\r\n`)
    expect(await line.exchange('PUT a 1\n', `-NOT_LEADER ${place(other)}\n`)).toBe(`-NOT_LEADER ${place(other)}\n`)
  })

  test('sends the address of the next leader to subscribers of +switch-master', async () => {
    const { group, connect, leader, other, place } = await startCluster()
    const listener = await connect(leader)
    await expectReply(
      listener,
      ['SUBSCRIBE', '+switch-master'],
      '*3\r\n$9\r\nsubscribe\r\n$14\r\n+switch-master\r\n:1\r\n'
    )
    await group.members.loseLeader()
    await lead(group, other)
    const words = ['varve', place(leader), place(other)].join(' ').replaceAll(':', ' ')
    const message = `*3\r\n$7\r\nmessage\r\n$14\r\n+switch-master\r\n$${words.length}\r\n${words}\r\n`
    expect((await listener.bytes(message.length)).toString()).toBe(message)
  })

  test('answers requests in progress with their result, or closes the connection', async () => {
    const { group, connect, leader } = await startCluster()
    for (let round = 0; round < 20; round++) {
      await lead(group, leader)
      const clients = await Promise.all([connect(leader), connect(leader), connect(leader)])
      const requests = ['INCR n', 'SET a 1', 'GET a'].map((words) => respOf(...words.split(' ')))
      // After this request, the server knows the protocol of each connection.
      for (const client of clients) await expectReply(client, ['PING'], '+PONG\r\n')
      for (const [i, client] of clients.entries()) client.send(requests[i] as Buffer)
      await turns(round)
      await group.members.loseLeader()
      await group.members.elect(2, 3)
      for (const client of clients) expect(await client.rest()).toMatch(/^(|:\d+\r\n|\+OK\r\n|\$1\r\n1\r\n|\$-1\r\n)$/)
    }
  })

  test('sends no RESP reply to a write with an unknown outcome, and closes the connection', async () => {
    const { group, connect, leader } = await startCluster()
    const [cluster, line] = [await connect(leader), await connect(leader)]
    await expectReply(cluster, ['READONLY'], '+OK\r\n')
    group.members.isolate(leader)
    cluster.send(Buffer.concat([respOf('PING'), respOf('INCR', 'n'), respOf('PING')]))
    line.send('PUT a 1\nPING\n')
    await turns(100)
    await group.members.loseLeader()
    expect(await cluster.rest()).toBe('+PONG\r\n')
    const said = '-TIMEOUT outcome unknown\n+PONG\n'
    expect((await line.bytes(said.length)).toString()).toBe(said)
  })
})
