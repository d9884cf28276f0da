// ClusterView: the state of the cluster as one member sees it. A store that is a member provides it as `store.cluster`.
// All reports on the cluster (CLUSTER, SENTINEL, redirects, INFO, metrics) are made from it.
//
// 1. Once a leader has been known, `lastLeaderId` always names a member, also during elections and after restarts, so
//    clients always get an address.
// 2. `epoch` grows with every change of `lastLeaderId` and is the same on all members for the same leadership: it is
//    the term of that leadership.
// 3. Listeners are called in the same turn of the event loop as the change, before any later answer of the store.

import type { LookupTrouble } from '../../../lib/internal/names.ts'
import type { PeerDispatcher } from '../peers/dispatcher.ts'
import type { CatchUp } from './catch-up.ts'
import type { MemberStates } from './member-states.ts'
import type { MembershipControl, OpenInvitation, Recovery } from './membership.ts'
import type { Shortage } from './shortage.ts'
import type { Verification } from './verification.ts'

export type MemberRole = 'leader' | 'follower' | 'learner'

export interface ClusterMember {
  /** An id that is never used again. */
  readonly id: string
  /** The readable name from the configuration. */
  readonly name: string
  /** The address that the member advertises to clients. */
  readonly host: string
  readonly port: number
  /** Whether clients need TLS there. */
  readonly tls: boolean
  /** The addresses for other members, as host:port. */
  readonly peer?: readonly string[]
  /** The role as this member knows it. During an election no member is `leader`. */
  readonly role: MemberRole
  /** Why a learner does not vote. One that is `joining` votes once it has caught up. */
  readonly standing?: 'joining' | 'replica' | 'leaving' | undefined
  /** The highest cluster version that the member supports, if it is known. */
  readonly version?: number | undefined
  /** The version of its package, if it has told it. Releases up to 0.8.0 do not. */
  readonly release?: string | undefined
}

/** The connection to another member and its progress, as this member sees them. */
export interface PeerProgress {
  readonly id: string
  readonly isConnected: boolean
  /**
   * The last index of the log that the peer is known to have; undefined on followers, because only the leader tracks
   * it.
   */
  readonly matchIndex: number | undefined
  /** Set while this member's lookups of the peer's name are slow or fail. */
  readonly lookup?: LookupTrouble | undefined
  /** Set while the peer runs a release that this member refuses. It says what to do. */
  readonly versionFault?: string | undefined
}

/** How long the syncs of a member's log take. */
export interface DiskState {
  /** The median of the last syncs, or the age of the running one if that is more. If neither shows why the disk is slow, the longest. */
  readonly syncMs: number
  /** Syncs take a quarter of a second or more, or one hangs. */
  readonly isSlow: boolean
}

/** Messages between the servers of the members, outside of the Raft log. Each arrives at most once. */
export interface PeerMessages extends Pick<PeerDispatcher<string>, 'on'> {
  /**
   * Returns false if the message was not sent: there is no connection, or the queued messages of its kind would exceed
   * `shareBytesMax`, by default 64 MiB. One long message does not count.
   */
  send(to: string, message: Uint8Array, shareBytesMax?: number): boolean
  /** Whether so many bytes are on their way to or from the member that the messages behind them may be late. */
  isTransferring(id: string): boolean
}

/** The time by which entries expire. */
export interface ClusterTime {
  /** Milliseconds since 1970 by the clocks of the majority. */
  clientMs(): number
  /** How far log time is ahead of them. */
  readonly leadMs: number
  /** How far the clock of each member is ahead of them, by its id, as far as that is known. */
  readonly offsets: ReadonlyMap<number, number>
}

/**
 * Lets one member at a time stop. `drain` and `cancel` need the leader, and reject like the calls of MembershipControl.
 */
export interface DrainControl {
  /** The drained member, by the entries that are applied here. */
  readonly member: ClusterMember | undefined
  /** Why this member should not stop; undefined if it can. */
  obstacle(): Promise<string | undefined>
  drain(name: string): Promise<void>
  cancel(name: string): Promise<void>
}

export interface ClusterView {
  readonly drains?: DrainControl
  readonly time?: ClusterTime
  readonly verification?: Verification
  readonly snapshotCounts?: { readonly sentBytes: number; readonly receivedBytes: number }
  /** What the members have reported about themselves. */
  readonly states?: MemberStates | undefined
  /** Undefined unless the member is connected and behind. */
  catchUpOf?(id: string): CatchUp | undefined
  /** Left out: the members cannot exchange messages. */
  readonly peerMessages?: PeerMessages
  /** Left out: the members cannot be changed. */
  readonly membership?: MembershipControl | undefined
  /** The cluster version, which decides the kinds of records and files that members may write. */
  readonly version?: number
  /** Whether a member encrypts its files, as far as that is known. */
  isEncrypted?(id: string): boolean | undefined
  /** Undefined if the member has not synced for a minute, is offline, or runs a version that does not report it. */
  diskOf?(id: string): DiskState | undefined
  /** How long the disks of a majority have lately needed for a sync. Timeouts that wait for a commit grow with it. */
  readonly quorumSyncMs?: number
  /** How long a message takes to the nearest majority and back; 0 if that is unknown. */
  readonly quorumRoundTripMs?: number
  /** Undefined unless a member is known to lack the disk space for a snapshot that it needs. */
  shortageOf?(id: string): Shortage | undefined
  readonly recoveries?: readonly Recovery[]
  readonly invitations?: readonly OpenInvitation[]
  /** A call of `transferLeadership` is in progress. */
  readonly isHandingOver?: boolean
  readonly clusterId: string
  readonly ownId: string
  /** All members including this one, in a stable order. */
  readonly members: readonly ClusterMember[]
  /** The ids of the voters. During a change of members there are two sets, and each needs a majority. */
  readonly voterSets?: readonly (readonly string[])[]
  readonly lastLeaderId: string | undefined
  readonly term: number
  readonly epoch: number
  readonly lastIndex: number
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly peers: readonly PeerProgress[]
  /** The damage of a table for which this member waits for tables of the leader. Missing if there is none. */
  readonly damage?: string | undefined
  /** What is wrong with the certificates of this member. Missing without TLS between the members. */
  readonly certificateFault?: (() => string | undefined) | undefined
  /** Why this member could not connect to the others after a restart. */
  readonly restartObstacle?: (() => string | undefined) | undefined
  /** How often this member has replaced its tables because of damage. */
  readonly repairs?: number
  /**
   * Calls the listener whenever the leader, a role or the set of members changes, until the returned function is
   * called.
   */
  onChange(listener: () => void): () => void
  /**
   * Transfers the leadership to a member, by default to the one with the most complete log. Resolves with its id once
   * it leads.
   */
  transferLeadership(to?: string): Promise<string>
}

type RolesView = Pick<ClusterView, 'members' | 'ownId' | 'lastLeaderId'>

export const memberOf = (
  { members }: Pick<ClusterView, 'members'>,
  id: string | undefined
): ClusterMember | undefined => members.find((member) => member.id === id)

export const leaderOf = ({ members }: Pick<ClusterView, 'members'>): ClusterMember | undefined =>
  members.find(({ role }) => role === 'leader')

/** The current leader, or the last known one during an election. */
export const lastLeaderOf = (view: RolesView): ClusterMember | undefined =>
  leaderOf(view) ?? memberOf(view, view.lastLeaderId)

export function ownOf(view: RolesView): ClusterMember {
  const own = memberOf(view, view.ownId)
  if (own === undefined) throw new Error(`member ${view.ownId} is not of its cluster`)
  return own
}

export const leads = (view: RolesView): boolean => ownOf(view).role === 'leader'

export const othersOf = ({ members, ownId }: RolesView): readonly ClusterMember[] =>
  members.filter(({ id }) => id !== ownId)

/** The address of a member in the form that redirects use. */
export const endpointOf = ({ host, port }: Pick<ClusterMember, 'host' | 'port'>): string => `${host}:${port}`

/** The number of log records that a peer lacks; undefined on followers, because only the leader knows. */
export function lagOf({ lastIndex }: Pick<ClusterView, 'lastIndex'>, peer: PeerProgress): number | undefined {
  return peer.matchIndex === undefined ? undefined : Math.max(0, lastIndex - peer.matchIndex)
}
