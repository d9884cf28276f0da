// The inputs and outputs of the Raft core, as plain data. The messages are in messages.ts.
//
// Invariants:
// - Node ids are integers from 1 on; 0 (`none`) stands for no node. Terms and indexes are integers, and 0 comes before
//   the first one.
// - Data is immutable once it was passed in either direction: entries and messages are shared, not copied.

import type {
  Entry,
  HardState,
  LogIndex,
  Membership,
  MembershipChange,
  NodeId,
  Payload,
  Snapshot,
  Term
} from './basics.ts'
import type { Message, PeerMessage, StorageAppend, StorageApply } from './messages.ts'

export * from './basics.ts'
export type * from './messages.ts'

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader'

export interface SoftState {
  readonly leader: NodeId
  readonly role: Role
}

/** The answer to `readIndex`: once `index` is applied, the state machine is at least as recent as the request. */
export interface ReadState {
  readonly id: number
  readonly index: LogIndex
}

/**
 * The work that the caller must do. Taking a Ready means accepting it: all its work must be done, in the order of the
 * Readys.
 */
export interface Ready {
  /** Present only if it has changed. */
  readonly softState: SoftState | undefined
  readonly reads: readonly ReadState[]
  /** Messages to send at once, because none of them depends on a write. */
  readonly messages: readonly PeerMessage[]
  readonly append: StorageAppend | undefined
  readonly apply: StorageApply | undefined
}

/** The node's access to its own durable log and state. It returns what was written through `StorageAppend`. */
export interface LogStorage {
  /**
   * The membership is the one after the last applied entry. The term of the hard state is at least the term of the last
   * entry, even if the storage begins with a snapshot: otherwise a second leader could be elected in a term that
   * already has entries.
   */
  initialState(): { readonly hardState: HardState | undefined; readonly membership: Membership }
  /** The first entry in the log, or the index after the last snapshot if the log is empty. */
  firstIndex(): LogIndex
  /** The last entry in the log, or the index of the last snapshot if the log is empty. */
  lastIndex(): LogIndex
  /** Defined from `firstIndex() - 1` to `lastIndex()`, undefined outside that range. */
  term(index: LogIndex): Term | undefined
  /**
   * Returns the entries from `first` up to but not including `end` that fit into `bytesMax` (see `entryBytes`), at
   * least one. Returns undefined if `first` was truncated, and no entries if they cannot be read at the moment. The
   * node then asks again later.
   */
  entries(first: LogIndex, end: LogIndex, bytesMax: number): readonly Entry[] | undefined
  /** The newest snapshot that can be sent. While it is undefined, the leader asks again later. */
  snapshot(): Snapshot | undefined
}

export interface RaftConfig {
  readonly id: NodeId
  /** A follower that hears from no leader campaigns after this many ticks, or up to twice as many. */
  readonly electionTicks: number
  /** The lowest `electionTicks` that any node of the group may have. A lease is shorter. Default: `electionTicks`. */
  readonly electionTicksMin?: number
  readonly heartbeatTicks: number
  /**
   * The seed of the random election timeouts. It must differ between the nodes of a group, and between the incarnations
   * of a node.
   */
  readonly electionSeed: number
  /**
   * The first id of a read; later ones count up from it. Ids must not repeat those of an earlier incarnation of this
   * node, which a random start below 2^52 ensures.
   */
  readonly readIdStart?: number
  /**
   * The last entry that is already applied. Entries up to it are not handed out again. Default: the last entry that the
   * snapshot covers.
   */
  readonly applied?: LogIndex
  /** The maximum size of the entries in one `append`, in bytes. */
  readonly messageBytesMax: number
  /**
   * The maximum size of the entries that are handed to the state machine and not acknowledged, in bytes. Default:
   * `messageBytesMax`.
   */
  readonly applyingBytesMax?: number
  /**
   * The maximum payload size of the leader's uncommitted entries, in bytes. Beyond it, proposals are dropped. Default:
   * no limit.
   */
  readonly uncommittedBytesMax?: number
  readonly inflightMessagesMax: number
  /** Default: no limit. */
  readonly inflightBytesMax?: number
  /** A probe with more bytes than this is repeated without its entries, which may still be on their way. Default: no limit. */
  readonly repeatedBytesMax?: number
  /** The rate at which a peer makes up for entries that it has missed (catch-up.ts). Default: no limit. */
  readonly catchUpBytesPerTick?: number
  /**
   * A leader that hears from no quorum for an election timeout steps down, and voters that hear from a leader do not
   * vote.
   */
  readonly checkQuorum: boolean
  readonly preVote: boolean
  /**
   * `lease` answers reads from the leader's lease while it is valid, and otherwise like `safe`. It needs `checkQuorum`.
   */
  readonly reads: 'safe' | 'lease'
  /** A leader that was removed or became a learner steps down. */
  readonly stepDownOnRemoval: boolean
  readonly forwardProposals: boolean
  /** Whether a membership change is checked against the membership when it is proposed. */
  readonly validateMembership: boolean
  /**
   * Whether committed entries are handed to the state machine before this node's own write of them is acknowledged.
   * This suits callers that write, apply and acknowledge each Ready before they take the next one.
   */
  readonly applyUnstable: boolean
}

export type DropReason =
  /** No leader is known. */
  | 'noLeader'
  /** Another node leads, and `forwardProposals` is off. */
  | 'notForwarded'
  /** This leader was removed from the membership. */
  | 'removed'
  /** A leadership transfer is in progress. */
  | 'transferring'
  /** The limit `uncommittedBytesMax` is reached. */
  | 'uncommittedBytes'

export type MembershipRefusal =
  /** An earlier membership change may not be applied yet. */
  | 'pending'
  /** The membership is joint and must be left first. */
  | 'joint'
  /** The membership is not joint, so it cannot be left. */
  | 'notJoint'
  /** The change cannot be made, for example because no voters would remain. */
  | 'impossible'

export type ProposeResult =
  | { readonly status: 'appended'; readonly term: Term; readonly firstIndex: LogIndex; readonly lastIndex: LogIndex }
  | { readonly status: 'forwarded'; readonly to: NodeId }
  | { readonly status: 'dropped'; readonly reason: DropReason }
  /** A membership change that was refused. An empty entry takes its place at `index`. */
  | { readonly status: 'refused'; readonly reason: MembershipRefusal; readonly term: Term; readonly index: LogIndex }

/** Why a message had no effect: its sender is not a member, or the proposals that it forwarded were dropped. */
export type StepFault = { readonly kind: 'unknownPeer' } | { readonly kind: 'dropped'; readonly reason: DropReason }

export type ProgressState = 'probe' | 'replicate' | 'snapshot'

/** The leader's view of a peer. */
export interface ProgressStatus {
  readonly id: NodeId
  readonly state: ProgressState
  readonly match: LogIndex
  readonly next: LogIndex
  readonly isLearner: boolean
  readonly isPaused: boolean
  readonly isActive: boolean
  /** 0 if there is none. */
  readonly pendingSnapshot: LogIndex
  readonly inflight: number
  readonly isInflightFull: boolean
}

export interface Status extends HardState, SoftState {
  readonly id: NodeId
  readonly applied: LogIndex
  readonly lastIndex: LogIndex
  readonly transferee: NodeId
  readonly membership: Membership
  /** In ascending order of ids; empty unless this node leads. */
  readonly progress: readonly ProgressStatus[]
}

/**
 * One node of a Raft group as a deterministic state machine without clock, randomness and I/O. The same calls on the
 * same state give the same results.
 */
export interface RaftNode {
  tick(): void
  /**
   * Reports time that passed without ticks. It does not count towards any timeout, but it does count towards the
   * leader's lease. With lease reads, call this before passing on the reads and messages that arrived in the meantime.
   */
  addMissedTicks(ticks: number): void
  /** Handles a message from a peer or from the node's own storage. */
  step(message: Message): StepFault | undefined
  propose(payloads: readonly Payload[]): ProposeResult
  proposeMembership(change: MembershipChange): ProposeResult
  /**
   * Applies the change of a membership entry and returns the new membership. It is not called for a change that the
   * caller rejects.
   */
  applyMembership(change: MembershipChange): Membership
  hasReady(): boolean
  ready(): Ready
  /**
   * Requests a read and returns its id, or undefined if no leader is known. The answer comes with a Ready, or may never
   * come: then request the read again, which gives a new id.
   */
  readIndex(): number | undefined
  /**
   * Starts a campaign at once, or does nothing. Learners do not campaign, and with lease reads neither does a node that
   * hears from a leader.
   */
  campaign(): void
  /** Transfers leadership to a peer. A follower asks its leader to do so. */
  transferLeader(to: NodeId): void
  /** Makes a follower forget its leader, so that it may vote for another candidate. */
  forgetLeader(): void
  /** Reports that the last message to a peer was lost. */
  reportUnreachable(id: NodeId): void
  /**
   * Reports whether a snapshot has arrived at a peer. The caller must do this for every `snapshot` message: until then,
   * or until the peer acknowledges the snapshot, the peer gets no appends.
   */
  reportSnapshot(id: NodeId, arrived: boolean): void
  status(): Status
  /** Overrides the random election timeout until the next change of role or term. */
  setElectionTimeout(ticks: number): void
}
