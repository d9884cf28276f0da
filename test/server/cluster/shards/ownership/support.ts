// One shard of three members in memory, whose record the test writes. The tag {a} stays, and the tag {b} moves.

import type { Move } from '../../../../../server/base/topology/shards/moves.ts'
import type { ShardRecord } from '../../../../../server/base/topology/shards/record.ts'
import type { ServerOptions } from '../../../../../server/start/server.ts'
import type { Ask } from '../../../support/ask.ts'
import { requestOf } from '../../../support/raw-client.ts'
import type { MembersOptions } from '../../support/members.ts'
import { waitingCluster } from '../../support/waits.ts'

export const moved = '-MOVED 3300 there:7000'
export const crossSlot = "-CROSSSLOT Keys in request don't hash to the same slot"

export type Stage = Move['step'] | 'owned' | 'gone' | 'back'

export function recordAt(stage: Stage): ShardRecord {
  const isGone = ['cleaning', 'gone', 'receiving'].includes(stage)
  const ranges = [
    { first: 0, last: 8_191, shardId: isGone ? 'there' : 'here', epoch: isGone ? 2 : stage === 'back' ? 3 : 1 },
    { first: 8_192, last: 16_383, shardId: 'here', epoch: 1 }
  ]
  const shards = ['here', 'there'].map((id) => {
    const leader = { id, name: id, host: id, port: 6379, clusterPort: 7000, tls: false, peer: [], isOnline: true }
    const members = [{ ...leader, id: 'follower', host: 'follower' }, leader]
    return { id, name: id, members, leaderId: id, stamp: [0, 0, 0] as const }
  })
  const way =
    stage === 'receiving'
      ? { sourceId: 'there', targetId: 'here', epoch: 3 }
      : { sourceId: 'here', targetId: 'there', epoch: 2 }
  const order = { ...way, id: 'move', slots: [[0, 8_191]], bytesPerSecond: 1, startedAt: 0 } as const
  return {
    formatVersion: 1,
    shardId: 'here',
    owned: ranges.filter(({ shardId }) => shardId === 'here'),
    move: stage === 'owned' || stage === 'gone' || stage === 'back' ? undefined : { ...order, step: stage },
    ended: [],
    map: { id: 'lakes', shards, removedIds: [], ranges }
  }
}

/** It is not sharded until `enter` is called, which resolves when all members have applied the record. */
export async function oneShard(options: MembersOptions = {}, server?: Partial<ServerOptions>) {
  const started = await waitingCluster(options, server)
  const { members } = started
  const leader = members.store(1)
  const propose = (stage: Stage) => leader.shard.change(() => recordAt(stage))
  const enter = async (stage: Stage): Promise<void> => {
    await propose(stage)
    await Promise.all([2, 3].map((id) => members.store(id).refresh()))
  }
  const stored = async (key: string) => (await leader.getMany([Buffer.from(key)]))[0]?.toString()
  return { ...started, leader, propose, enter, stored }
}

/** Sends the requests at once. */
export async function together({ peer }: Ask, ...lines: readonly string[]): Promise<string[]> {
  const replies = await peer.ask(lines.map((line) => requestOf(...line.split(' '))))
  return replies.map((reply) => reply.slice(0, -2).replaceAll('\r\n', ' '))
}
