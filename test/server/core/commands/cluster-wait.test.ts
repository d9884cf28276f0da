// WAIT, which counts the members that have the writes of the leader.
import { expect, test } from 'vitest'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { expectReply } from '../../support/ask.ts'
import { respOf } from '../../support/raw-client.ts'
import { turns } from '../../support/turns.ts'

test("WAIT returns the number of other members that have the leader's log, as soon as there are enough", async () => {
  const { connect, leader } = await startCluster()
  const client = await connect(leader)
  await expectReply(client, ['SET', 'a', '1'], '+OK\r\n')
  // One other member has the write, or it would not have been acknowledged. The last member may get it later.
  expect(Number((await client.exchange(respOf('WAIT', '1', '0').toString(), ':1\r\n')).slice(1, 2))).toBeGreaterThan(0)
  await expectReply(client, ['WAIT', '2', '0'], ':2\r\n')
  await expectReply(client, ['WAIT', '0', '0'], ':2\r\n')
})

test('WAIT returns the number so far when its timeout has passed, and not before', async () => {
  const { clock, group, connect, leader, other } = await startCluster()
  const client = await connect(leader)
  group.members.isolate(other)
  await expectReply(client, ['SET', 'a', '2'], '+OK\r\n')
  client.send(respOf('WAIT', '2', '2000'))
  await turns(50)
  const before = client.socket.bytesRead
  await turns(200)
  expect(client.socket.bytesRead).toBe(before)
  clock.pass(2)
  expect(await client.exchange('', ':1\r\n')).toBe(':1\r\n')
})

test('WAIT in a transaction returns at once', async () => {
  const { group, connect, leader, other } = await startCluster()
  const client = await connect(leader)
  group.members.isolate(other)
  await expectReply(client, ['MULTI'], '+OK\r\n')
  await expectReply(client, ['SET', 'a', '3'], '+QUEUED\r\n')
  await expectReply(client, ['WAIT', '2', '0'], '+QUEUED\r\n')
  client.send(respOf('EXEC'))
  expect((await client.bytes(13)).toString()).toMatch(/^\*2\r\n\+OK\r\n:[012]\r\n$/)
})

test('a follower refuses WAIT', async () => {
  const { connect, follower } = await startCluster()
  const client = await connect(follower)
  client.send(respOf('WAIT', '1', '0'))
  expect((await client.bytes(5)).toString()).toBe('-ERR ')
})

test('a client that disconnects during a WAIT without a timeout does not keep the server from stopping', async () => {
  const { group, connect, leader, other } = await startCluster()
  const client = await connect(leader)
  group.members.isolate(other)
  client.send(respOf('WAIT', '2', '0'))
  await turns(20)
  client[Symbol.dispose]()
  // Stopping waits for the requests in progress.
  await expect(group.server(leader).stop(0)).resolves.toBeUndefined()
})
