// What the parts that send and receive snapshots need of their node.

import type { Clock } from '../../../lib/internal/base.ts'
import type { IncomingSnapshot, LogEntry, Member } from '../../../lib/internal/member.ts'
import type { PeerCalls } from '../../base/peers/calls.ts'
import type { ReportedSnapshot } from '../../base/topology/position.ts'
import type { Append, InstallSnapshot, LogIndex, NodeId, Status } from '../raft/types.ts'
import type { StagingFiles } from './files.ts'

/** How an offered snapshot fits on the disk of the receiver. */
export interface Fit {
  readonly snapshotBytes: number
  /** The part of it that the receiver has. */
  readonly heldBytes: number
  /** The space that it lacks beside the old tables. It is not positive if the snapshot fits. */
  readonly missingBytes: number
  /** Only for a full member: the space that it would lack to work, with the snapshot in place of its tables. */
  readonly excessBytes?: number
}

/** The methods are described in ClusterMember. */
export interface SnapshotStore {
  readonly raftStatus: Status
  readonly isDamaged: boolean
  readonly isInstalling: boolean
  receiving(isReceiving: boolean): void
  takeTables(incoming: IncomingSnapshot): Promise<boolean>
  install(message: InstallSnapshot): Promise<void>
  /** @see LogTime */
  readonly time: { ask(id: NodeId): void; readonly roundTrips: { isFarther(id: NodeId, other: NodeId): boolean } }
  readonly catchUps: {
    noteSnapshot(snapshot: ReportedSnapshot | undefined): void
    noteReceived(bytes: number): void
    noteSpooled(last: LogIndex | undefined): void
  }
  readonly fullFollower: {
    /** Adds what a full member needs to the plain fit of an offer. */
    fitOf(offer: ReadonlyMap<string, number>, plain: Fit): Promise<Fit>
    noteInstalled(): void
  }
  receiveLogged(append: Omit<Append, 'entries'>, entries: readonly LogEntry[]): void
}

export type SnapshotEvent =
  | { readonly kind: 'receiving'; readonly source: NodeId; readonly bytes: number; readonly heldBytes: number }
  | { readonly kind: 'received'; readonly index: LogIndex }
  | { readonly kind: 'failed'; readonly reason: string }
  | { readonly kind: 'outpaced'; readonly receiver: NodeId; readonly reason: string }

export interface SnapshotContext {
  readonly member: Member
  readonly directory: string
  /** Replaces the real file system. */
  readonly files?: StagingFiles
  readonly store: SnapshotStore
  readonly calls: PeerCalls
  readonly clock: Clock
  /** The limit for all snapshots that this member sends, together. */
  readonly bytesPerSecond: number
  readonly counts: { sentBytes: number; receivedBytes: number }
  /** Resolves once the peer has accepted the snapshot. */
  readonly send: (message: InstallSnapshot, bytes: AsyncIterable<Uint8Array>) => Promise<void>
  /**
   * Judges each offered snapshot, and resolves with an explanation for the log if there is no room for it. It may make
   * room for the next offer.
   */
  readonly room?: { consider(fit: Fit): Promise<string | undefined> } | undefined
  /** Reports the snapshots that this member receives, and those that it sends too slowly to end. */
  readonly onEvent: (event: SnapshotEvent) => void
}

/** The number of snapshots that a leader directs, and that a member sends, at the same time. */
export const transfersMax = 2
/** For how long the tables and the log of an interrupted snapshot are kept. */
export const resumableMs = 300_000

/** A new log takes two segments, each of a 32nd of the free space or 64 MiB. */
export const logBytesFor = (freeBytes: number): number => Math.min(128 << 20, freeBytes / 16)
