// Channels are separate connections between two members, so that long messages do not delay urgent ones. Each node
// dials its peers for the messages that it sends, and receives theirs over the connections that they have dialled.
//
//   control    heartbeats, votes, acknowledgements, reads: short messages that are useless when they arrive late
//   log        appends, forwarded proposals and peer messages (server/base/peers/messages.ts), which may all be long.
//              Appends without entries use this channel too: one that overtook the entries before it would be rejected.
//   snapshot   one snapshot in chunks, and its result; one connection for each snapshot
//   bootstrap  the statements of nodes before a cluster exists; one connection for each exchange
//   shard      calls between the members of a sharded cluster, with their answers (shards/shard-channel.ts)
import type { PeerMessage as RaftMessage } from '../raft/types.ts'

export const channels = ['control', 'log', 'snapshot', 'bootstrap', 'shard'] as const
export type Channel = (typeof channels)[number]

/** Whether only the members of this node's own group may use the channel. */
export const isForMembers = (channel: Channel): boolean => channel !== 'bootstrap' && channel !== 'shard'

/** The channels that are kept open to every peer. */
export const steadyChannels = ['control', 'log'] as const
export type SteadyChannel = (typeof steadyChannels)[number]

export const peerMessageChannel: SteadyChannel = 'log'

export function channelOf(kind: RaftMessage['kind']): SteadyChannel | 'snapshot' {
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
