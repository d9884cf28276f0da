// PeerServices: the work that members do for each other outside of the log, over the transport of a node: snapshots,
// digests and drains.
import { fieldsOf } from '../../../lib/internal/base.ts'
import type { Member } from '../../../lib/internal/member.ts'
import { PeerCalls } from '../../base/peers/calls.ts'
import { type ClusterView, othersOf } from '../../base/topology/view.ts'
import type { SnapshotContext } from '../snapshots/context.ts'
import { defaultSnapshotBytesPerSecond, Snapshots } from '../snapshots/snapshots.ts'
import type { Transport } from '../transport/transport.ts'
import { Drains } from './drains.ts'
import type { ClusterMember } from './member.ts'
import { checkUpToDate, SnapshotRoom, type SnapshotRoomContext } from './snapshot-room.ts'
import { Verifier, type VerifierContext } from './verification/verifier.ts'

export interface PeerServiceOptions extends Pick<SnapshotContext, 'directory' | 'clock'> {
  /** The limit for the snapshots that this node sends. */
  readonly snapshotBytesPerSecond?: number | undefined
  /** Without it, a member never makes room for a snapshot. */
  readonly disk?: Pick<SnapshotRoomContext, 'metadata' | 'freeBytes'>
  /** @see SnapshotRoomContext */
  readonly wasNotAdmitted?: boolean
  readonly onSnapshot?: SnapshotContext['onEvent']
}

export interface PeerServicesContext extends Pick<VerifierContext, 'members' | 'newId'> {
  readonly member: Member
  readonly store: ClusterMember
  readonly transport: Transport
  readonly view: ClusterView
}

export class PeerServices {
  readonly snapshots: Snapshots
  readonly snapshotCounts = { sentBytes: 0, receivedBytes: 0 }
  readonly verifier: Verifier
  readonly drains: Drains
  readonly room: SnapshotRoom | undefined
  readonly #calls: PeerCalls
  readonly #view: ClusterView

  constructor({ member, store, transport, view, members, newId }: PeerServicesContext, options: PeerServiceOptions) {
    const { directory, clock, snapshotBytesPerSecond = defaultSnapshotBytesPerSecond, onSnapshot = () => {} } = options
    const calls = new PeerCalls({
      ownId: member.identity.memberId,
      newId,
      dispatcher: store.peerDispatcher,
      send: (to, message) => transport.sendPeerMessage(to, message),
      isConnected: (id) => transport.isConnected(id),
      after: (ms, call) => clock.after(ms, call)
    })
    this.#calls = calls
    this.#view = view
    const { disk, wasNotAdmitted = false } = options
    this.room = disk && new SnapshotRoom({ ...disk, member, store, view, calls, clock, directory, wasNotAdmitted })
    this.snapshots = new Snapshots({
      room: this.room,
      member,
      directory,
      store,
      calls,
      clock,
      bytesPerSecond: snapshotBytesPerSecond,
      counts: this.snapshotCounts,
      send: (message, bytes) => transport.sendSnapshot(message, bytes),
      onEvent: onSnapshot
    })
    store.peerDispatcher.on('tables', fieldsOf, (from, request) => this.snapshots.sendTables(from, request))
    this.drains = new Drains({ view, store, calls, clock, incarnation: newId() })
    this.verifier = new Verifier({
      member,
      calls,
      members,
      newId,
      nowMs: () => clock.monotonicMs(),
      commitMarker: (key) => store.records.del(key),
      atMarker: (key, call) => store.atMarker(key, call)
    })
  }

  /** @see TableRepairContext */
  hasIntactVoter(): Promise<boolean> {
    const voters = othersOf(this.#view).filter(({ role }) => role !== 'learner')
    return Promise.any(voters.map((voter) => checkUpToDate(this.#calls, voter.id))).then(
      () => true,
      () => false
    )
  }

  close(): void {
    this.snapshots.close()
    this.verifier.close()
    this.drains.close()
    this.room?.close()
    this.#calls.close()
  }
}
