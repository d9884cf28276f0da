// Lanes are separate connections, so that long messages do not delay urgent ones. Each node dials its peers for the
// messages that it sends, and receives theirs over the connections that they have dialled.
//
//   control    heartbeats, votes, acknowledgements, reads: short messages that are useless when they arrive late
//   log        appends, forwarded proposals and peer messages (server/peers/messages.ts), which may all be long.
//              Appends without entries use this lane too: one that overtook the entries before it would be rejected.
//   snapshot   one snapshot in chunks, and its result; one connection for each snapshot
//   bootstrap  the statements of nodes before a cluster exists; one connection for each exchange
//   shard      calls between the members of a sharded cluster, with their answers (shards/lane.ts)
import type { PeerMessage as RaftMessage } from '../raft/types.ts'

export const lanes = ['control', 'log', 'snapshot', 'bootstrap', 'shard'] as const
export type Lane = (typeof lanes)[number]

/** Whether only the members of this node's own group may use the lane. */
export const isForMembers = (lane: Lane): boolean => lane !== 'bootstrap' && lane !== 'shard'

/** The lanes that are kept open to every peer. */
export const steadyLanes = ['control', 'log'] as const
export type SteadyLane = (typeof steadyLanes)[number]

/** The lane of the peer messages. */
export const peerMessageLane: SteadyLane = 'log'

export function laneOf(kind: RaftMessage['kind']): SteadyLane | 'snapshot' {
  switch (kind) {
    case 'append':
    case 'propose':
      return 'log'
    case 'snapshot':
      return 'snapshot'
    default:
      return 'control'
  }
}
