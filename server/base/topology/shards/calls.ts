// Requests from a member of one shard to the leader of another, or of its own.
import type { Fields } from '../../../../lib/internal/base.ts'

export interface ShardMessage {
  readonly fields: Fields
  readonly bytes?: Uint8Array | undefined
  /** Queries have a connection of their own, so that their results delay no move. */
  readonly isOfQuery?: boolean
  /** The receiver calls other shards before it answers, so the time limit follows the slowest one. */
  readonly involvesAll?: boolean
}

export interface ShardCalls {
  /** How long a shard has lately needed for a sync (ClusterView.quorumSyncMs). The time limits of its calls grow with it. */
  syncMsOf?(shardId: string): number
  /** Makes one attempt, with a time limit. If it rejects, the request may have been executed, or may be executed later. */
  call(shardId: string, name: string, request: ShardMessage): Promise<ShardMessage>
  /** The handler runs on the member that takes itself for the leader. The caller receives the message of its error. */
  handle(name: string, handler: (request: ShardMessage, fromShardId: string) => Promise<ShardMessage>): void
}
