// Tests that an element is not lost when its client leaves and its slot moves at the same time.
import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../../server/server.ts'
import type { ShardCalls } from '../../../../server/topology/shards/calls.ts'
import { oneShard, recordAt } from './support.ts'

test.each(['owned', 'cleaning'] as const)(
  'a put-back waits at the fence, and runs once if the slot is then %s',
  async (stage) => {
    const handlers: Parameters<ShardCalls['handle']>[1][] = []
    const called: string[] = []
    const calls: ShardCalls = {
      handle: (_, handler) => void handlers.push(handler),
      // The leader of the same group stands in for the new owner. It refuses the first call, and its second answer is lost.
      call: async (shardId, _, message) => {
        const count = called.push(shardId)
        if (count === 2) await enter('back')
        const answer = await handlers[0]?.(message, 'here')
        if (answer === undefined || count === 2) throw new Error('The answer is lost.')
        return answer
      }
    }
    const shards = {
      calls,
      map: recordAt('gone').map,
      start() {},
      onChange: () => () => {}
    } as unknown as ServerOptions['shards']
    const { cluster, enter, ask, wait } = await oneShard({}, { shards })
    await enter('copying')
    const { client } = await wait(2, 'BLPOP {b} 0')
    const late: (() => void)[] = []
    cluster.intercepts = ({ kind, deliver }) => kind === 'waits' && late.push(deliver) > 0
    client.peer[Symbol.dispose]()
    await ask(1, 'RPUSH {b} 1 2')
    expect(await ask(1, 'LLEN {b}')).toBe(':1')
    await enter('fenced')
    cluster.intercepts = () => false
    for (const deliver of late) deliver()
    await cluster.pass(3)
    await enter(stage)
    await cluster.pass(2)
    expect(await ask(1, 'LRANGE {b} 0 -1')).toBe('*2 $1 1 $1 2')
    expect(called).toEqual(stage === 'owned' ? [] : ['there', 'there', 'there'])
  }
)
