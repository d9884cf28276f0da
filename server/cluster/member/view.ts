// MemberView: the state of the cluster as this member sees it, for its server and clients (topology/view.ts).

import { type Clock, newestClusterVersion } from '../../../lib/internal/base.ts'
import type { LookupTrouble } from '../../../lib/internal/names.ts'
import { PeerDispatcher } from '../../base/peers/dispatcher.ts'
import { refusalTo } from '../../base/peers/messages.ts'
import type { CatchUp } from '../../base/topology/catch-up.ts'
import { deadlines, msOf } from '../../base/topology/deadlines.ts'
import type { MemberStates } from '../../base/topology/member-states.ts'
import type { MembershipControl, OpenInvitation, Recovery } from '../../base/topology/membership.ts'
import type { Shortage } from '../../base/topology/shortage.ts'
import type { Verification } from '../../base/topology/verification.ts'
import type {
  ClusterMember,
  ClusterTime,
  ClusterView,
  DiskState,
  DrainControl,
  MemberRole,
  PeerMessages,
  PeerProgress
} from '../../base/topology/view.ts'
import { StoreError } from '../../core/store/store.ts'
import { isVoter } from '../raft/membership.ts'
import { type NodeId, none, type Status } from '../raft/types.ts'
import type { ListedMember, MemberList } from './membership/member-list.ts'
import type { SyncReports } from './syncs/sync-reports.ts'
import type { RoundTrips } from './time/round-trips.ts'

export interface MemberViewContext {
  readonly clusterId: string
  readonly ownId: NodeId
  readonly members: () => readonly ListedMember[]
  /** The member list of the last applied entry. */
  readonly memberList?: () => MemberList
  readonly versionOf?: (id: NodeId) => number | undefined
  readonly releaseOf?: (id: NodeId) => string | undefined
  readonly versionFaultOf?: (id: NodeId) => string | undefined
  readonly isEncrypted?: (id: NodeId) => boolean | undefined
  readonly states?: MemberStates
  readonly catchUpOf?: (id: NodeId) => CatchUp | undefined
  readonly syncs?: Pick<SyncReports, 'diskOf' | 'quorumSyncMs' | 'leaderSyncMs'>
  readonly roundTrips?: Pick<RoundTrips, 'quorumMs'>
  readonly shortageOf?: (id: NodeId) => Shortage | undefined
  readonly status: () => Status
  readonly applied: () => number
  readonly isConnected: (id: NodeId) => boolean
  readonly lookupTroubleOf?: (addresses: readonly string[]) => LookupTrouble | undefined
  readonly lastLeader: () => NodeId
  readonly clock: Clock
  /** Whether clients must use TLS. */
  readonly tls: boolean
  /** @see rankSuccessors */
  readonly successors: () => readonly { readonly id: NodeId }[]
  readonly transfer: (to: NodeId) => void
  /** These two are those of `PeerMessages`. */
  readonly sendPeerMessage: (to: NodeId, message: Uint8Array, shareBytesMax?: number) => boolean
  readonly isTransferring?: (id: NodeId) => boolean
}

export class MemberView implements ClusterView {
  readonly clusterId: string
  readonly ownId: string
  readonly states: MemberStates | undefined
  readonly #context: MemberViewContext
  readonly #listeners = new Set<() => void>()
  readonly #dispatcher = new PeerDispatcher<string>()
  /** The term of the last known leader. */
  #epoch = 0
  #transfers = 0

  constructor(context: MemberViewContext) {
    this.#context = context
    this.clusterId = context.clusterId
    this.ownId = String(context.ownId)
    this.states = context.states
  }

  get members(): readonly ClusterMember[] {
    const { leader, membership } = this.#context.status()
    return this.#context.members().map(({ id, name, addresses, standing = 'joining' as const }) => {
      const [address = ''] = addresses.client
      const at = address.lastIndexOf(':')
      const role: MemberRole = id === leader ? 'leader' : isVoter(membership, id) ? 'follower' : 'learner'
      const host = address.slice(0, at).replace(/^\[|\]$/g, '')
      return {
        id: String(id),
        name,
        host,
        port: Number(address.slice(at + 1)),
        tls: this.#context.tls,
        peer: addresses.peer,
        role,
        standing: role !== 'learner' && standing === 'joining' ? undefined : standing,
        version: id === this.#context.ownId ? newestClusterVersion : this.#context.versionOf?.(id),
        release: this.#context.releaseOf?.(id)
      }
    })
  }

  isEncrypted(id: string): boolean | undefined {
    return this.#context.isEncrypted?.(Number(id))
  }

  diskOf(id: string): DiskState | undefined {
    return this.#context.syncs?.diskOf(Number(id))
  }

  get quorumSyncMs(): number {
    return this.#context.syncs?.quorumSyncMs ?? 0
  }

  get quorumRoundTripMs(): number {
    return this.#context.roundTrips?.quorumMs ?? 0
  }

  shortageOf(id: string): Shortage | undefined {
    return this.#context.shortageOf?.(Number(id))
  }

  get version(): number {
    return this.#context.memberList?.().version ?? 1
  }

  get recoveries(): readonly Recovery[] {
    return this.#context.memberList?.().recoveries ?? []
  }

  get invitations(): readonly OpenInvitation[] {
    const { invitations = [], members = [] } = this.#context.memberList?.() ?? {}
    const { time } = this
    if (time === undefined) return []
    return invitations
      .map(({ name, isReplica, expiresMs }): OpenInvitation => {
        const as = members.some((one) => one.name === name) ? 'successor' : isReplica ? 'replica' : 'voter'
        return { name, as, expiresMs: expiresMs - time.leadMs }
      })
      .filter(({ expiresMs }) => expiresMs > time.clientMs())
  }

  get voterSets(): readonly (readonly string[])[] {
    const { voters, votersOutgoing } = this.#context.status().membership
    return (votersOutgoing.length === 0 ? [voters] : [voters, votersOutgoing]).map((ids) => ids.map(String))
  }

  get lastLeaderId(): string | undefined {
    const last = this.#context.lastLeader()
    return last === none ? undefined : String(last)
  }

  get term(): number {
    return this.#context.status().term
  }

  get epoch(): number {
    const { leader, term } = this.#context.status()
    if (leader !== none) this.#epoch = term
    return this.#epoch
  }

  get lastIndex(): number {
    return this.#context.status().lastIndex
  }

  get commitIndex(): number {
    return this.#context.status().commit
  }

  get appliedIndex(): number {
    return this.#context.applied()
  }

  get peers(): readonly PeerProgress[] {
    const { progress } = this.#context.status()
    const others = this.#context.members().filter(({ id }) => id !== this.#context.ownId)
    return others.map(({ id, addresses }) => ({
      id: String(id),
      isConnected: this.#context.isConnected(id),
      versionFault: this.#context.versionFaultOf?.(id),
      lookup: this.#context.lookupTroubleOf?.(addresses.peer),
      matchIndex: progress.find((one) => one.id === id)?.match
    }))
  }

  catchUpOf(id: string): CatchUp | undefined {
    return this.#context.catchUpOf?.(Number(id))
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  damage: string | undefined
  certificateFault: (() => string | undefined) | undefined
  restartObstacle: (() => string | undefined) | undefined
  repairs = 0
  membership: MembershipControl | undefined
  drains?: DrainControl
  time?: ClusterTime
  verification?: Verification
  snapshotCounts?: { readonly sentBytes: number; readonly receivedBytes: number }

  readonly peerMessages: PeerMessages = {
    send: (to, message, shareBytesMax) => this.#context.sendPeerMessage(Number(to), message, shareBytesMax),
    isTransferring: (id) => this.#context.isTransferring?.(Number(id)) ?? false,
    on: (kind, parse, handle) => this.#dispatcher.on(kind, parse, handle)
  }

  /**
   * Handles a peer message. If no server listens, a forwarded write is refused at once, so that its sender need not
   * wait for a timeout.
   */
  peerMessageReceived(from: NodeId, message: Buffer): void {
    if (this.#dispatcher.dispatch(String(from), message)) return
    const refusal = refusalTo(message)
    if (refusal !== undefined) this.#context.sendPeerMessage(from, refusal)
  }

  /** Called when the leader, a role or the members have changed. */
  changed(): void {
    void this.epoch
    for (const listener of [...this.#listeners]) listener()
  }

  get isHandingOver(): boolean {
    return this.#transfers > 0
  }

  transferLeadership(to?: string, timeoutMs = this.#transferTimeoutMs): Promise<string> {
    if (this.#context.status().leader !== this.#context.ownId)
      return Promise.reject(new StoreError('NOT_LEADER', 'Only the leader can transfer leadership.'))
    const target = to === undefined ? this.#context.successors()[0]?.id : Number(to)
    if (target === undefined || !this.#context.members().some(({ id }) => id === target)) {
      return Promise.reject(new StoreError('NO_LEADER', 'There is no such member to transfer leadership to.'))
    }
    return this.#transferTo(target, timeoutMs)
  }

  get #transferTimeoutMs(): number {
    return Math.round(msOf(deadlines.transfer, this.#context.syncs?.leaderSyncMs))
  }

  #transferTo(target: NodeId, timeoutMs: number): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#transfers++
      const end = (act: () => void) => {
        this.#transfers--
        cancel()
        stop()
        act()
      }
      const look = () => {
        const { leader } = this.#context.status()
        if (leader !== none && leader !== this.#context.ownId) end(() => resolve(String(leader)))
      }
      const stop = this.onChange(look)
      const late = () =>
        reject(new StoreError('NO_LEADER', `The other member did not become leader within ${timeoutMs} ms.`))
      const cancel = this.#context.clock.after(timeoutMs, () => end(late))
      this.#context.transfer(target)
      look()
    })
  }
}
