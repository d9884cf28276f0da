// Tests that an element is neither lost nor doubled when its client leaves and its slot moves at the same time.
import { expect, test } from 'vitest'
import type { ShardCalls, ShardMessage } from '../../../../../server/base/topology/shards/calls.ts'
import type { ShardMap } from '../../../../../server/base/topology/shards/map.ts'
import type { ServerOptions } from '../../../../../server/start/server.ts'
import { oneShard, recordAt } from './support.ts'

interface Call {
  readonly shardId: string
  /** The leader of the same group stands in for the other shard. */
  deliver(): Promise<ShardMessage>
  answer(message: ShardMessage): void
  fail(error: Error): void
}

const list = ['BLPOP {b} 0', 'RPUSH {b} 1 2', 'LRANGE {b} 0 -1'] as const
const sortedSet = ['BZPOPMIN {b} 0', 'ZADD {b} 1 1 2 2', 'ZRANGE {b} 0 -1'] as const
const [without, whole] = ['*1 $1 2', '*2 $1 1 $1 2']
const lost = new Error('The connection is broken.')

/** The first element was popped for a client of member 2 that has gone, and its put-back waits at the fence. */
async function atFence([pop, push, read]: readonly [string, string, string] = list) {
  const handlers: Parameters<ShardCalls['handle']>[1][] = []
  const made: Call[] = []
  const calls: ShardCalls = {
    handle: (_, handler) => void handlers.push(handler),
    call: (shardId, _, message) =>
      new Promise((answer, fail) => {
        made.push({ shardId, answer, fail, deliver: () => handlers[0]?.(message, 'here') ?? Promise.reject(lost) })
      })
  }
  const shards = { calls, map: recordAt('gone').map as ShardMap | undefined, start() {}, isDisplaced: () => false }
  const shard = await oneShard({}, { shards: shards as unknown as ServerOptions['shards'] })
  const { cluster, members, enter, ask, wait } = shard
  await enter('copying')
  const { client } = await wait(2, pop)
  const late: (() => void)[] = []
  cluster.intercepts = ({ kind, deliver }) => kind === 'waits' && late.push(deliver) > 0
  client.peer[Symbol.dispose]()
  await ask(1, push)
  expect(await ask(1, read)).toBe(without)
  await enter('fenced')
  // The quota must not refuse it, here or at the new owner.
  await ask(1, 'CONFIG SET maxmemory 1')
  cluster.intercepts = () => false
  for (const deliver of late) deliver()
  const nextCall = async (shardId: string): Promise<Call> => {
    await members.until(() => made.length > 0)
    expect(made[0]?.shardId).toBe(shardId)
    return made.shift() as Call
  }
  const elements = async (): Promise<string> => {
    await cluster.pass(1.5)
    expect(made).toEqual([])
    return ask(1, read)
  }
  return { ...shard, shards, nextCall, elements }
}

const complete = async (call: Call): Promise<void> => call.answer(await call.deliver())

test('a put-back outlasts the fence of an aborted move, and keeps the stored reply of its pop until then', async () => {
  const { cluster, enter, elements, storedReplies } = await atFence(sortedSet)
  await cluster.pass(3)
  expect(await storedReplies(1)).toBe(1)
  await enter('owned')
  expect([await elements(), await storedReplies(1)]).toEqual([whole, 0])
})

test('a put-back follows its slot, and is repeated at the same shard after a lost answer', async () => {
  const { enter, shards, nextCall, elements } = await atFence()
  await enter('cleaning')
  await complete(await nextCall('there'))
  shards.map = recordAt('back').map
  await enter('back')
  const call = await nextCall('here')
  await call.deliver()
  shards.map = recordAt('gone').map
  call.fail(lost)
  await complete(await nextCall('here'))
  expect(await elements()).toBe(whole)
})

test('a late copy of a refused put-back does not run when the slot returns', async () => {
  const { enter, nextCall, elements } = await atFence()
  await enter('cleaning')
  const refused = await nextCall('there')
  await complete(refused)
  const executedElsewhere = await nextCall('there')
  executedElsewhere.answer({ fields: { isMisplaced: false } })
  await enter('back')
  await refused.deliver()
  expect(await elements()).toBe(without)
})

test('a put-back does not wait for a removed shard, and runs after the last shard is removed too', async () => {
  const { enter, leader, shards, nextCall, elements } = await atFence()
  await enter('cleaning')
  const first = await nextCall('there')
  shards.map = { ...recordAt('back').map, removedIds: ['there'] }
  first.fail(lost)
  const second = await nextCall('here')
  await leader.shard.change(() => undefined)
  shards.map = undefined
  second.fail(lost)
  expect(await elements()).toBe(whole)
})
