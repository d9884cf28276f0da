// How requests over HTTP deal with shards that refuse them or stay silent.
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect, test, vi } from 'vitest'
import { ReplyError, type ReplyValue } from '../../../../server/base/protocol/resp-replies.ts'
import type { ShardMember } from '../../../../server/base/topology/shards/map.ts'
import { Ownership } from '../../../../server/base/topology/shards/ownership.ts'
import { suspensionAdvice } from '../../../../server/base/topology/shards/suspension.ts'
import { commands as table } from '../../../../server/core/commands/table.ts'
import type { Ask } from '../../../../server/http/rest/runner.ts'
import { type Borrower, MemberPool } from '../../../../server/http/rest/shards/member-pool.ts'
import { ShardRouter } from '../../../../server/http/rest/shards/router.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { commands, shareOf } from './support.ts'

const wordsOf = (...lines: string[]) => commands(...lines).map((words) => words.map((word) => Buffer.from(word)))
const borrower = (): Borrower => ({
  credentials: undefined,
  share: shareOf(2 ** 20),
  signal: new AbortController().signal
})

/** Each attempt gets the next of these lists of replies, and takes six seconds. */
function routerWith(...replies: ReplyValue[][]) {
  const sent: string[][] = []
  const ask: Ask = async (asked) => replies[sent.push(asked.map((words) => words.join(' '))) - 1] ?? []
  const server = { commands: table, monotonicMs: () => 6_000 * sent.length } as never
  const [map, pool] = [{ shards: [], ranges: [] } as never, new MemberPool(() => undefined)]
  return { sent, router: new ShardRouter(server, map, { ask, takesWrites: true }, pool, borrower()) }
}

const moved = new ReplyError('MOVED 15495 127.0.0.1:1')
const notRun = { code: 'TRYAGAIN', message: expect.stringContaining('has not run') }

test('reads that have overtaken a refused write are repeated with it', async () => {
  const { router, sent } = routerWith([0, moved, 0, 7], [1, 1])
  expect(await router.pipeline(wordsOf('EXISTS a', 'INCR a', 'STRLEN a', 'STRLEN b'))).toEqual([0, 1, 1, 7])
  expect(sent[1]).toEqual(['INCR a', 'STRLEN a'])
})

test.each(['INCR a', 'EVAL x 1 a', 'EVAL_RO x 1 a', 'SPUBLISH a x'])(
  '%s is not repeated or overtaken',
  async (line) => {
    const { router } = routerWith([moved, 1])
    expect(await router.pipeline(wordsOf('DEL a', line))).toMatchObject([notRun, 1])
  }
)

test('no command goes to a displaced member, or runs here in its place', async () => {
  const used: string[] = []
  const pool = { use: async ({ id }: ShardMember) => used.push(id) } as never
  const shards = { ownId: 'a', isDisplaced: (id: string) => id !== 'b2' }
  const server = { cluster: { shards }, monotonicMs: () => performance.now() * 1e6 } as never
  const shardOf = (id: string) => ({ id, leaderId: `${id}1`, members: [{ id: `${id}1` }, { id: `${id}2` }] })
  const map = { shards: ['b', 'c'].map(shardOf), ranges: [] } as never
  const router = new ShardRouter(server, map, { ask: async () => [0], takesWrites: true }, pool, borrower())
  await router.askShard('b', [Buffer.from('DBSIZE')])
  expect(await router.askShard('c', [Buffer.from('DBSIZE')])).toMatchObject({ code: 'CLUSTERDOWN' })
  expect(used).toEqual(['b2'])
})

test('a command waits for an election', async () => {
  const { router } = routerWith([new ReplyError('CLUSTERDOWN the leader is not known')], [1])
  expect(await router.pipeline(wordsOf('INCR a'))).toEqual([1])
})

test.each([
  ['INCR a', 'OUTCOME_UNKNOWN the leader gave no reply'],
  ['INCR a', 'TIMEOUT Slots are being handed over to another shard. Send the request again.'],
  ['INCR a', 'ERR the leader is not known'],
  // A script can write, and then return an error with any code.
  ['EVAL x 1 a', 'CLUSTERDOWN the leader of the team has left'],
  ['FCALL f 1 a', 'TRYAGAIN the shard at the top is full'],
  ['EVAL x 1 a', 'TRYAGAIN Slots are being handed over to the players'],
  ['EVAL x 1 a', 'MOVED to another leader']
])('%s is not repeated after %s', async (line, text) => {
  const { router, sent } = routerWith([new ReplyError(text)], [1])
  expect(await router.pipeline(wordsOf(line))).toEqual([new ReplyError(text)])
  expect(sent).toHaveLength(1)
})

test.each([
  ['INCR a', 'CLUSTERDOWN in other words'],
  ['INCR a', 'TRYAGAIN in other words'],
  ['EVAL x 1 a', 'CLUSTERDOWN the leader is not known'],
  ['EVAL x 1 a', 'MOVED 15495 127.0.0.1:1']
])('%s is repeated after %s', async (line, text) => {
  const { router } = routerWith([new ReplyError(text)], [1])
  expect(await router.pipeline(wordsOf(line))).toEqual([1])
})

test.each([
  ...(['removed', 'replaced', 'copy'] as const).map((cause) =>
    suspensionAdvice(cause, { map: { shards: [] }, shardId: 'a' } as never)
  ),
  new Ownership('no JSON').refusal
])('a refusal that needs an operator is passed on at once: %s', async (text) => {
  const error = new ReplyError(`CLUSTERDOWN ${text}`)
  expect(await routerWith([error], [1]).router.pipeline(wordsOf('INCR a'))).toEqual([error])
  expect(await routerWith([error], [1]).router.askShard('a', [Buffer.from('DBSIZE')])).toEqual(error)
})

test('a transaction is repeated by the code of its refusal, but not for an error among its replies', async () => {
  const error = new ReplyError('CLUSTERDOWN in other words')
  const { router } = routerWith(['OK'], ['QUEUED', error], ['OK'], ['QUEUED', [error]])
  expect(await router.transaction(wordsOf('EVAL x 1 a'))).toEqual([error])
})

test('the retries end without a redirection', async () => {
  const { router } = routerWith([moved], [moved], [moved])
  expect(await router.transaction(wordsOf('INCR a'))).toMatchObject(notRun)
})

test('a command waits as long as its member answers probes', async () => {
  const listener = createServer().listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const pool = new MemberPool(() => undefined)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  atEnd(() => {
    pool.close()
    listener.close()
    vi.useRealTimers()
  })
  const nextPing = async (): Promise<Socket> => {
    const [socket] = await once(listener, 'connection')
    await once(socket, 'data')
    return socket
  }
  const member = { host: '127.0.0.1', port: (listener.address() as AddressInfo).port } as ShardMember
  const replies = pool.use(member, borrower(), (ask) => ask(wordsOf('BLPOP a 0')))
  const blocked = await nextPing()
  blocked.write('+PONG\r\n')
  await once(blocked, 'data')
  expect(vi.getTimerCount()).toBe(1)
  vi.advanceTimersToNextTimer()
  const answered = await nextPing()
  answered.write('-NOAUTH Authentication required.\r\n')
  await once(answered, 'close')
  vi.advanceTimersToNextTimer()
  await nextPing()
  expect(blocked.readableEnded).toBe(false)
  vi.advanceTimersToNextTimer()
  expect(await replies).toMatchObject([{ code: 'OUTCOME_UNKNOWN' }])
})
