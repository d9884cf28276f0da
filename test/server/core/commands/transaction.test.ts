// Tests MULTI and EXEC over network connections with a real database: all writes are one batch, or there are none.

import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { Server } from '../../../../server/start/server.ts'
import { scratch } from '../../../support/directory.ts'
import { askLines, peerAt } from '../../support/ask.ts'
import { type RawClient, requestOf } from '../../support/raw-client.ts'
import { served } from '../../support/served.ts'

let store: DatabaseStore
let server: Server

beforeAll(async () => {
  store = await DatabaseStore.open(scratch())
  server = await Server.listen({ store, port: 0 })
})

afterAll(async () => {
  await server.stop()
  await store.close()
})

test('a watch keeps no memory but that of its key', async () => {
  const peer = await peerAt(server.address)
  using begin = vi.spyOn(store.watches, 'begin')
  await peer.ask([requestOf('WATCH', 'key'), requestOf('UNWATCH')], 2)
  expect(begin.mock.calls.map(([, key]) => key.buffer.byteLength)).toEqual([3])
})

test('a transaction is one record of the log', async () => {
  const peer = await peerAt(server.address)
  const before = store.status().commitIndex
  expect(await askLines(peer, 'MULTI', 'SET a 1', 'INCR a', 'MSET b 2 c 3', 'DEL c x', 'GET a', 'EXEC')).toEqual([
    '+OK',
    ...Array(5).fill('+QUEUED'),
    '*5 +OK :2 +OK :1 $1 2'
  ])
  expect(store.status().commitIndex).toBe(before + 1)
})

test('a transaction that only reads writes nothing', async () => {
  const peer = await peerAt(server.address)
  await askLines(peer, 'SET a 1')
  const before = store.status().commitIndex
  const replies = await askLines(peer, 'WATCH a', 'MULTI', 'GET a', 'TTL a', 'SET a 2 NX', 'PING', 'EXEC')
  expect(replies.at(-1)).toBe('*4 $1 1 :-1 $-1 +PONG')
  expect(store.status().commitIndex).toBe(before)
})

test('no other write comes between the writes of a transaction', async () => {
  const some = await Promise.all(Array.from({ length: 8 }, () => peerAt(server.address)))
  await askLines(some[0] as RawClient, 'MSET left 0 right 0')
  const rounds = 50
  const transfer = ['MULTI', 'INCR left', 'INCR right', 'MGET left right', 'EXEC']
  const replies = await Promise.all(some.map((peer) => askLines(peer, ...Array(rounds).fill(transfer).flat())))
  const seen = replies.flat().filter((reply) => reply.startsWith('*3'))
  expect(seen).toHaveLength(rounds * some.length)
  const numbers = seen.map((reply) => /^\*3 :(\d+) :(\d+) \*2 \$\d+ (\d+) \$\d+ (\d+)$/.exec(reply)?.slice(1))
  for (const [first, ...others] of numbers as string[][]) for (const other of others) expect(other).toBe(first)
  expect(new Set(numbers.map((four) => four?.[0])).size).toBe(rounds * some.length)
})

test.each([
  ['is written', 'SET w 2'],
  ['is written with the same value', 'SET w 1'],
  ['is removed', 'DEL w'],
  ['is to expire', 'EXPIRE w 100'],
  ['is removed with all', 'FLUSHALL'],
  ['is in a range that is removed', 'DELRANGE w x']
])('EXEC does nothing when a watched key %s', async (_what, write) => {
  const [peer, other] = [await peerAt(server.address), await peerAt(server.address)]
  await askLines(peer, 'SET w 1', 'DEL absent', 'WATCH w absent')
  await askLines(other, write)
  expect(await askLines(peer, 'MULTI', 'SET done 1', 'EXEC', 'EXISTS done')).toEqual(['+OK', '+QUEUED', '*-1', ':0'])
  expect((await askLines(peer, 'MULTI', 'SET done 1', 'EXEC', 'DEL done')).slice(2)).toEqual(['*1 +OK', ':1'])
})

test('EXEC succeeds if watched keys were only read or left unchanged', async () => {
  const [peer, other] = [await peerAt(server.address), await peerAt(server.address)]
  await askLines(peer, 'SET w 1', 'DEL absent', 'WATCH w absent')
  await askLines(other, 'GET w', 'SETNX w 2', 'DEL absent', 'PERSIST w', 'SET v 1')
  expect((await askLines(peer, 'MULTI', 'INCR w', 'EXEC')).at(-1)).toBe('*1 :2')
})

test('only one of several transactions that watch the same key succeeds', async () => {
  const some = await Promise.all(Array.from({ length: 8 }, () => peerAt(server.address)))
  await askLines(some[0] as RawClient, 'SET w 0')
  await Promise.all(some.map((peer) => askLines(peer, 'WATCH w')))
  const replies = await Promise.all(some.map((peer) => askLines(peer, 'MULTI', 'INCR w', 'EXEC')))
  expect(replies.map((each) => each.at(-1)).sort()).toEqual(['*-1', '*-1', '*-1', '*-1', '*-1', '*-1', '*-1', '*1 :1'])
})

test('a refused request, or one that has to run by itself, aborts the transaction', async () => {
  const peer = await peerAt(server.address)
  const aborted = '-EXECABORT Transaction discarded because of previous errors.'
  expect((await askLines(peer, 'MULTI', 'SET a', 'SET b 1', 'EXEC', 'EXISTS b')).slice(3)).toEqual([aborted, ':0'])
  expect((await askLines(peer, 'MULTI', 'SAVE', 'SET b 1', 'EXEC', 'EXISTS b')).slice(1)).toEqual([
    '-ERR Command not allowed inside a transaction: send SAVE by itself',
    '+QUEUED',
    aborted,
    ':0'
  ])
  expect(await askLines(peer, 'MULTI', 'SET b 1', 'DISCARD', 'EXISTS b', 'EXEC')).toEqual([
    '+OK',
    '+QUEUED',
    '+OK',
    ':0',
    '-ERR EXEC without MULTI'
  ])
})

test('a failed request does not affect the others', async () => {
  const peer = await peerAt(server.address)
  expect((await askLines(peer, 'SET a x', 'MULTI', 'SET b 1', 'INCR a', 'INCR b', 'EXEC')).at(-1)).toBe(
    '*3 +OK -ERR value is not an integer or out of range :2'
  )
})

test('replies about the connection keep their position in the transaction', async () => {
  const peer = await peerAt(server.address)
  const replies = await askLines(peer, 'MULTI', 'SET a 1', 'CLIENT SETNAME me', 'CLIENT GETNAME', 'GET a', 'EXEC')
  expect(replies.at(-1)).toBe('*4 +OK +OK $2 me $1 1')
})

test('the size of a transaction is limited', async () => {
  const peer = await peerAt((await served({ limits: { requestBytesMax: 2 ** 25 } })).address)
  const piece = Buffer.alloc(16 * 2 ** 20)
  const requests = [requestOf('MULTI'), ...Array(5).fill(requestOf('SET', 'large', piece)), requestOf('EXEC')]
  const replies = await peer.ask(requests)
  expect(replies.slice(3)).toEqual([
    '+QUEUED\r\n',
    '-TOO_LARGE the transaction is too large; divide it, or raise limits.request (client-query-buffer-limit)\r\n',
    '+QUEUED\r\n',
    '-EXECABORT Transaction discarded because of previous errors.\r\n'
  ])
  expect(await askLines(peer, 'EXISTS large')).toEqual([':0'])
})
