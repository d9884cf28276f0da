// What a member that does not lead replies to writes: redirects in the form that the client supports.
import { describe, expect, test } from 'vitest'
import { nodeIdOf } from '../../../../server/base/topology/node-id.ts'
import { slotOf } from '../../../../server/base/topology/slots.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { expectReply } from '../../support/ask.ts'
import { respOf } from '../../support/raw-client.ts'

/** The reply of a member that does not lead to a write of a plain Redis client. */
const readonlyOf = (place: string) =>
  `-READONLY You can't write against a read only replica. The leader is ${place}.\r\n`

describe('a write on a follower', () => {
  test('line protocol: NOT_LEADER names the leader', async () => {
    const { connect, follower, leader, place } = await startCluster()
    const client = await connect(follower)
    const replies = `-NOT_LEADER ${place(leader)}\n-NOT_LEADER ${place(leader)}\n-NOT_FOUND\n`
    expect(await client.exchange('PUT a 1\nDELETE a\nGET a\n', replies)).toBe(replies)
  })

  test('RESP: every kind of write gets READONLY, in a transaction too', async () => {
    const { connect, follower, leader, place } = await startCluster()
    const client = await connect(follower)
    const said = readonlyOf(place(leader))
    for (const words of ['SET a 1', 'SET a 1 EX 10', 'INCR a', 'DEL a', 'MSET a 1 b 2', 'FLUSHALL', 'CAS a 1 2']) {
      await expectReply(client, words.split(' '), said)
    }
    await expectReply(client, ['MULTI'], '+OK\r\n')
    await expectReply(client, ['SET', 'a', '1'], '+QUEUED\r\n')
    await expectReply(client, ['EXEC'], said)
    await expectReply(client, ['GET', 'a'], '$-1\r\n')
  })

  test.each(['READONLY', 'READWRITE', 'ASKING', 'CLUSTER MYID', 'CLUSTER KEYSLOT a'])(
    'RESP: MOVED for clients that have used %s',
    async (request) => {
      const { connect, follower, leader, place } = await startCluster()
      const client = await connect(follower)
      await expectReply(client, request.split(' '), firstReplyTo(request, follower))
      // Consecutive SETs are handled as one run, but each reply names the slot of its own key.
      const keys = ['a', 'b', '{a}c', 'foo']
      const moved = keys.map((key) => `-MOVED ${slotOf(Buffer.from(key))} ${place(leader)}\r\n`).join('')
      expect(await client.exchange(Buffer.concat(keys.map((key) => respOf('SET', key, '1'))).toString(), moved)).toBe(
        moved
      )
      await expectReply(client, ['INCR', 'foo'], `-MOVED 12182 ${place(leader)}\r\n`)
      await expectReply(client, ['RESET'], '+RESET\r\n')
      await expectReply(client, ['INCR', 'foo'], readonlyOf(place(leader)))
    }
  )

  function firstReplyTo(request: string, id: number): string {
    if (request === 'CLUSTER MYID') return `$40\r\n${nodeIdOf(`${id}`)}\r\n`
    return request.startsWith('CLUSTER') ? `:${slotOf(Buffer.from('a'))}\r\n` : '+OK\r\n'
  }

  test('RESP: REDIRECT for clients that support it, until RESET', async () => {
    const { group, connect, leader, other, place } = await startCluster()
    const client = await connect(leader)
    await expectReply(client, ['CLIENT', 'CAPA', 'redirect', 'other'], '+OK\r\n')
    await expectReply(client, ['SET', 'a', '1'], '+OK\r\n')
    await lead(group, other)
    await expectReply(client, ['SET', 'a', '1'], `-REDIRECT ${place(other)}\r\n`)
    await expectReply(client, ['GET', 'a'], '$1\r\n1\r\n')
    await expectReply(client, ['RESET'], '+RESET\r\n')
    client.send(respOf('SET', 'a', '1'))
    expect(await client.rest()).toBe('')
  })

  describe('just after a change of leader', () => {
    test('closes RESP connections that support no redirect, and sends them READONLY only later', async () => {
      const { clock, group, connect, follower, other, place } = await startCluster()
      await lead(group, other)
      const early = await connect(follower)
      early.send(Buffer.concat([respOf('PING'), respOf('SET', 'a', '1'), respOf('PING')]))
      expect(await early.rest()).toBe('+PONG\r\n')
      clock.pass(2)
      await expectReply(await connect(follower), ['SET', 'a', '1'], readonlyOf(place(other)))
    })

    test('redirects connections that support it', async () => {
      const { group, connect, follower, other, place } = await startCluster()
      await lead(group, other)
      const [line, cluster] = [await connect(follower), await connect(follower)]
      await expectReply(cluster, ['READONLY'], '+OK\r\n')
      await expectReply(cluster, ['SET', 'foo', '1'], `-MOVED 12182 ${place(other)}\r\n`)
      expect(await line.exchange('PUT a 1\n', `-NOT_LEADER ${place(other)}\n`)).toBe(`-NOT_LEADER ${place(other)}\n`)
    })
  })
})
