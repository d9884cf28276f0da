// ShardsView: the sharded cluster as one member sees it. The members of unsharded clusters have it too, without a map.
import type { MessagePlace } from '../../peers/message-ids.ts'
import type { ClusterPorts } from '../cluster-ports.ts'
import type { Assessment } from '../health/assessment.ts'
import type { ShardCalls } from './calls.ts'
import type { ShardFigures } from './figures.ts'
import type { KnownHealth } from './health.ts'
import type { ShardMap } from './map.ts'
import type { MoveControl } from './moves.ts'
import type { Joined, ShardControl } from './status.ts'

export interface Claim {
  /** Allows deleting the keys of outdated slots. */
  readonly acceptsLoss: boolean
  readonly isDryRun: boolean
}

/**
 * The changes of the record need the leader, can be repeated, and resolve once the record is applied. They reject
 * with a ShardRefusal or a StoreError.
 */
export interface ShardLinks {
  /** A removed shard keeps its id and the map, in whose `removedIds` it is. */
  readonly ownId: string | undefined
  /** The live map; undefined if the cluster is not sharded. Each change replaces the object. */
  readonly map: ShardMap | undefined
  readonly calls: ShardCalls
  /** Why this member must not act for its shard (shards/links/guard.ts). */
  readonly muted: string | undefined
  /** Calls the listener after each change of the map, until the returned function is called. */
  onChange(listener: () => void): () => void
  /**
   * Merges a map of the same cluster, and ignores any other. A leader records it, and tells all shards of additions and
   * removals.
   */
  learn(map: ShardMap): void
  /** False if the leader of this group has not reached the leader of that shard for several seconds. */
  isReachable(shardId: string): boolean
  /** Undefined if the group is no shard. What it says of other shards is a few seconds old. */
  health(): KnownHealth | undefined
  /** That of the members of this group; undefined until its server listens. */
  assess(): Assessment | undefined
  /** Makes this group the first shard of a new cluster, with all slots. */
  found(name: string, isDryRun?: boolean): Promise<void>
  /** Makes this empty group a shard without slots. The others accept it once one of their leaders has learnt its map. */
  join(name: string, map: ShardMap, isDryRun?: boolean): Promise<void>
  /**
   * A shard without slots records its removal. The only shard of a cluster becomes an unsharded cluster, with its keys.
   */
  leave(): Promise<void>
  /** Makes a suspended copy the shard, or accepts the outdated disks of a shard. */
  claim(request: Claim): Promise<Joined>
  /** Makes a suspended group a shard of a new cluster, together with the copies that get the same name. */
  fork(name: string, isDryRun?: boolean): Promise<Joined>
}

export interface ShardsView extends ShardLinks {
  readonly moves: MoveControl
  readonly control: ShardControl
  /** Undefined if the group is no shard. */
  figures(): ShardFigures | undefined
  /** Whether another server answers at the address of this member of any shard. Clients must not be sent there. */
  isDisplaced(memberId: string): boolean
  /** Answers a member that checks which shard has this address. */
  belongsTo(mapId: string, shardId: string): boolean
}

/** What the links need of the server that has the clients. */
export interface ShardClients {
  readonly ports: Pick<ClusterPorts, 'of'>
  readonly assess?: () => Assessment
  /** The published messages, counted once for each member. */
  readonly counts: { relayed: number; dropped: number }
  /** Above this many bytes that a member has not confirmed, messages for its subscribers are dropped. */
  queuedBytesMax(): number
  /** Hands a message from another shard to the subscribers of this member. */
  deliver(channel: Buffer, message: Buffer, place: MessagePlace): void
  /** The messages of that member up to this number have arrived or are lost. */
  passed?(member: string, number: number): void
  /** Such a message was lost. */
  onLoss(): void
}

/** The shards as a server uses them. */
export interface ServedShards extends ShardsView {
  start(clients: ShardClients): void
  /** Sends a message to all members of the other shards. */
  publish(channel: Buffer, message: Buffer, place?: MessagePlace): void
}
