// What a member needs from its owner: the server (node.ts), the simulator or a test.
import type { Member } from '../../../lib/internal/member.ts'
import type { CatchUp } from '../../base/topology/catch-up.ts'
import type {
  InstallSnapshot,
  LogIndex,
  NodeId,
  RaftConfig,
  PeerMessage as RaftMessage,
  SoftState
} from '../raft/types.ts'
import type { Peers } from './membership/peers.ts'
import type { OnClock } from './time/clock-watch.ts'

export interface ClusterMemberOptions {
  /** The open database of the member. It is closed with the store. */
  readonly member: Member
  /** The settings of the core that depend on the node: seeds, and times in ticks. */
  readonly config: Omit<RaftConfig, 'id' | 'applied'>
  readonly send: (messages: readonly RaftMessage[]) => void
  /** Resolves once the peer has installed the snapshot, and rejects if it has not. */
  readonly sendSnapshot: (message: InstallSnapshot) => Promise<void>
  /** The peer passes the message to its `peerDispatcher`, unless it is lost. */
  readonly sendPeerMessage: (to: NodeId, message: Buffer) => void
  /** Without it the members are fixed, and an old copy of the directory is not recognized. */
  readonly peers?: Peers
  readonly onClock?: OnClock
  readonly addressOf: (id: NodeId) => string | undefined
  /** Measures the free space of the disk. Without it, every record is taken to fit until the disk is full. */
  readonly freeBytes?: () => number
  /** The largest log for an absent member. By default it follows the free space. */
  readonly logBytesMax?: number | undefined
  /** A member does not catch up. */
  readonly onObstacle?: (id: NodeId, catchUp: CatchUp) => void
  readonly nowMs: () => number
  /** The interval between two ticks, in milliseconds. Lease reads rely on it. */
  readonly tickMs?: number
  /** Calls back at the end of this turn of the event loop, when all its messages have been received. */
  readonly atEnd: (call: () => void) => void
  /** Nothing is written or applied after this call: the node must stop. */
  readonly onFailure: (error: Error) => void
  /** This leader hands over, because its syncs take `syncMs` and those of the other member are much shorter. */
  readonly onSlowHandover?: (to: NodeId, syncMs: number) => void
  /** This leader steps down, because its entries do not reach the others. */
  readonly onStalled?: () => void
  /** The bytes that have arrived on the connection for a member's entries. Without it, no leader steps down for this one. */
  readonly receivedBytes?: (from: NodeId) => number
  readonly onRole?: (state: SoftState) => void
  /** Asks the leader for tables that contain every entry up to `index`. `takeTables` gets them. */
  readonly requestTables?: (leader: NodeId, index: LogIndex) => void
  /** With an empty log, the member refuses the first entries of the cluster, and asks for a snapshot instead. */
  readonly beginsWithSnapshot?: boolean | undefined
  /** @see TableRepairContext. Without it, a member does not withdraw for a table that its disk fails to read. */
  readonly hasIntactVoter?: () => Promise<boolean>
  /** @see TableRepairContext.onChange */
  readonly onDamage?: (damage: Error | undefined, isReplaced: boolean) => void
}
