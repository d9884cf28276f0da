// CatchUps: follows how far each member is (topology/position.ts), and keeps the log that the others need.
//
// 1. Every member keeps the log for every other one, because it may be the next leader. It keeps all of it for a member
//    of which it knows nothing. The storage limits the size (lib/member/log-limits.ts).
// 2. A member that receives a snapshot, or that is behind and advances, has a *reservation*, to which a higher limit applies.
//    The reservation ends when the member has caught up, has made no progress for `resumableMs`, or the limit is exceeded.
// 3. Nothing is kept for a member whose next entry has left the log, until it receives a snapshot.
import type { Member } from '../../../../lib/internal/member.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import type { CatchUp, CatchUpObstacle } from '../../../base/topology/catch-up.ts'
import type { MemberStates } from '../../../base/topology/member-states.ts'
import type { Position, ReportedSnapshot } from '../../../base/topology/position.ts'
import { membersOf } from '../../raft/membership.ts'
import { type LogIndex, type NodeId, none, type Status } from '../../raft/types.ts'
import { resumableMs } from '../../snapshots/context.ts'

export interface CatchUpsContext {
  readonly member: Member
  readonly states: MemberStates
  readonly status: () => Status
  readonly nowMs: () => number
  readonly send: (to: NodeId, message: Buffer) => void
  /** Called on the leader and on the member itself. */
  readonly onObstacle: (id: NodeId, catchUp: CatchUp) => void
}

interface Peer {
  /** The last entry that the member is known to have. */
  has?: LogIndex
  reservation?: { readonly from: LogIndex; readonly untilMs: number } | undefined
  /** The index of the snapshot that the leader had ordered in the last round, if it had flushed again since. */
  overtaken?: LogIndex | undefined
  /** For how many rounds it has received more slowly than the cluster writes. */
  slowRounds: number
  /** Its progress in the last round, in entries and bytes of tables. It is only compared. */
  mark?: string
  obstacle?: CatchUpObstacle | undefined
}

/** A round takes a second. */
const roundTicks = 40
/** The rate is the mean of this many rounds. */
const rateRounds = 5
/** A member is behind if it lacks what was applied this many rounds ago. */
const behindRounds = 3
/** More than `rateRounds`, so that a pause of the transfer is no obstacle. */
const slowRoundsMax = 7
/** After a restart, the log may be that of a reservation. It is kept for this many rounds with a leader, in which the reports arrive. */
const startRounds = 5
/** The number of applied entries that a follower always keeps, for the readers of its log if it becomes leader. */
const followerEntries = 10_000

export class CatchUps {
  readonly #context: CatchUpsContext
  /** Includes this member. */
  readonly #peers = new Map<NodeId, Peer>()
  #samples: { readonly atMs: number; readonly bytes: number }[] = []
  /** The commit index at each of the last rounds. */
  #commits: LogIndex[] = []
  #bytes = 0
  #snapshot: ReportedSnapshot | undefined
  #spooled: LogIndex = 0
  #ticks = 0
  #startRoundsLeft: number
  #wasReserved = false

  constructor(context: CatchUpsContext) {
    const { log, flushed } = context.member
    this.#context = context
    this.#startRoundsLeft = log.firstIndex <= flushed.index ? startRounds : 0
    this.updateRetention()
  }

  /** This member has applied entries of this size. */
  noteApplied(bytes: number): void {
    this.#bytes += bytes
  }

  /** This member begins to receive a snapshot; undefined: the transfer has ended. */
  noteSnapshot(snapshot: ReportedSnapshot | undefined): void {
    this.#snapshot = snapshot
    if (snapshot === undefined) return
    this.#samples = []
    this.#report(this.#context.status())
  }

  /** This member has received further bytes of its snapshot. */
  noteReceived(bytes: number): void {
    const snapshot = this.#snapshot
    if (snapshot === undefined) return
    this.#bytes += bytes
    this.#snapshot = { ...snapshot, receivedBytes: Math.min(snapshot.bytes, snapshot.receivedBytes + bytes) }
  }

  /** This member has fetched the entries up to this one; undefined: it does not fetch. */
  noteSpooled(last: LogIndex | undefined): void {
    this.#spooled = last ?? 0
  }

  receive(from: NodeId, report: Position): void {
    const { states } = this.#context
    const peer = this.#peer(from)
    const isNew =
      report.snapshot !== undefined && report.snapshot.index !== states.last(from, 'position')?.snapshot?.index
    states.note(from, 'position', report)
    if (report.snapshot !== undefined) this.#reserve(peer, Math.max(report.snapshot.index, report.spooled) + 1)
    else if (report.spooled > 0) this.#reserve(peer, report.spooled + 1)
    if (isNew) this.updateRetention()
  }

  tick(): void {
    if (this.#ticks++ % roundTicks !== 0) return
    const { member } = this.#context
    const status = this.#context.status()
    const members = membersOf(status.membership)
    if (status.leader !== none && this.#startRoundsLeft > 0) this.#startRoundsLeft--
    this.#commits = [...this.#commits.slice(-behindRounds), this.#leaderReport(status)?.applied ?? status.commit]
    this.#report(status)
    for (const id of this.#peers.keys())
      if (!members.includes(id) && this.#freshReport(id) === undefined) this.#peers.delete(id)
    for (const id of new Set([...members, status.id])) this.#follow(id, status)
    const isReserved = this.updateRetention()
    // Otherwise only a flush shortens the log, and none follows while puts are refused.
    if ((this.#wasReserved && !isReserved) || member.isShortOfSpace) member.reclaim()
    this.#wasReserved = isReserved
  }

  /** Undefined unless the member reports, and is behind. */
  of(id: NodeId): CatchUp | undefined {
    const peer = this.#peers.get(id)
    const report = this.#freshReport(id)
    if (peer === undefined || report === undefined) return undefined
    const { snapshot, applied, spooled, bytesPerSecond } = report
    if (snapshot === undefined && !this.#isBehind(applied)) return undefined
    const leader = this.#leaderReport(this.#context.status())
    const isLost = snapshot !== undefined && Math.max(snapshot.index, spooled) + 1 < (leader?.firstIndex ?? 0)
    const msFor = (bytes: number) => (bytesPerSecond > 0 ? Math.round((1_000 * bytes) / bytesPerSecond) : undefined)
    return {
      snapshot: snapshot && {
        source: String(snapshot.source),
        bytes: snapshot.bytes,
        receivedBytes: snapshot.receivedBytes,
        remainingMs: msFor(snapshot.bytes - snapshot.receivedBytes)
      },
      receiveBytesPerSecond: bytesPerSecond,
      writeBytesPerSecond: leader?.bytesPerSecond ?? 0,
      obstacle: peer.slowRounds >= slowRoundsMax ? 'rate' : isLost ? 'log' : undefined
    }
  }

  /** Returns whether the log is kept for a reservation. */
  updateRetention(): boolean {
    const { member, states } = this.#context
    const { id: ownId, role, membership, progress } = this.#context.status()
    const floor = this.#floor
    const others = membersOf(membership).filter((id) => id !== ownId)
    const needed = others.map((id) => {
      const { match = 0, pendingSnapshot = 0 } = progress.find((peer) => peer.id === id) ?? {}
      const has = Math.max(match, pendingSnapshot) || this.#peers.get(id)?.has
      return has === undefined ? floor : has + 1
    })
    const relayed = others
      .filter((id) => (states.ageMs(id, 'position') ?? 0) < resumableMs)
      .flatMap((id) => states.last(id, 'position')?.heldFrom ?? [])
    const firstOf = (indexes: readonly LogIndex[]): LogIndex => Math.min(...indexes.filter((index) => index >= floor))
    const heldFrom = this.#startRoundsLeft > 0 ? floor : firstOf([...this.#reservations(ownId), ...relayed])
    const own = member.applied.index - (role === 'leader' ? 0 : followerEntries)
    member.keepFrom(Math.min(firstOf(needed), Math.max(floor, own)), heldFrom)
    return heldFrom !== Number.POSITIVE_INFINITY
  }

  /** No earlier entry can be kept. */
  get #floor(): LogIndex {
    const { log, keptEntriesMax } = this.#context.member
    return Math.max(log.firstIndex, log.lastIndex - keptEntriesMax)
  }

  #peer(id: NodeId): Peer {
    const peer = this.#peers.get(id) ?? { slowRounds: 0 }
    this.#peers.set(id, peer)
    return peer
  }

  #freshReport(id: NodeId): Position | undefined {
    return this.#context.states.of(id, 'position')
  }

  #leaderReport({ leader }: Status): Position | undefined {
    return this.#freshReport(leader)
  }

  #isBehind(has: LogIndex): boolean {
    return this.#commits.length > behindRounds && has < (this.#commits[0] ?? 0)
  }

  #reserve(peer: Peer, from: LogIndex): void {
    if (from >= this.#floor) peer.reservation = { from, untilMs: this.#context.nowMs() + resumableMs }
  }

  // Only the leader knows of a snapshot for a member that does not report, and not at which entry it ends. The member
  // may refuse it again and again, so only an attempt that outlasts a flush and a round extends the reservation.
  #reserveForSilent(peer: Peer, pending: LogIndex): void {
    const { member, nowMs } = this.#context
    const { reservation, overtaken } = peer
    peer.overtaken = pending < member.flushed.index ? pending : undefined
    if (reservation === undefined) this.#reserve(peer, this.#floor)
    else if (pending === overtaken) this.#reserve(peer, Math.max(this.#floor, reservation.from))
    else if (reservation.untilMs <= nowMs()) this.#reserve(peer, Math.max(this.#floor, pending + 1))
  }

  #reservations(ownId: NodeId): LogIndex[] {
    const nowMs = this.#context.nowMs()
    const floor = this.#floor
    return [...this.#peers].flatMap(([id, { reservation }]) =>
      id !== ownId && reservation !== undefined && reservation.untilMs > nowMs && reservation.from >= floor
        ? reservation.from
        : []
    )
  }

  #report({ id: ownId, membership }: Status): void {
    const { member, nowMs, send } = this.#context
    const sample = { atMs: nowMs(), bytes: this.#bytes }
    this.#samples = [...this.#samples.slice(-rateRounds), sample]
    const [first = sample] = this.#samples
    const reservations = this.#reservations(ownId)
    const report: Position = {
      applied: member.applied.index,
      firstIndex: member.log.firstIndex,
      bytesPerSecond: Math.round((1_000 * (sample.bytes - first.bytes)) / Math.max(1, sample.atMs - first.atMs)),
      heldFrom: reservations.length > 0 ? Math.min(...reservations) : undefined,
      spooled: this.#spooled,
      snapshot: this.#snapshot
    }
    this.receive(ownId, report)
    const message = encodePeerMessage('position', report)
    // The membership of a member that is far behind may lack some of those that report to it.
    for (const id of new Set([...membersOf(membership), ...this.#peers.keys()])) if (id !== ownId) send(id, message)
  }

  #follow(id: NodeId, status: Status): void {
    const peer = this.#peer(id)
    const progress = status.progress.find((one) => one.id === id)
    const report = this.#context.states.last(id, 'position')
    const has = report?.applied ?? (progress?.match || undefined)
    const snapshot = this.#freshReport(id)?.snapshot
    const mark = `${has} ${snapshot?.receivedBytes}`
    const hasAdvanced = mark !== peer.mark
    peer.mark = mark
    if (report === undefined && progress?.state === 'snapshot') this.#reserveForSilent(peer, progress.pendingSnapshot)
    if (has === undefined) return
    peer.has = has
    if (snapshot === undefined && has + 1 >= this.#floor) {
      // On a small disk, the writes of `behindRounds` may exceed the limit for an absent member.
      const needsReservation =
        this.#isBehind(has) || (peer.reservation !== undefined && has < (this.#commits.at(-2) ?? 0))
      if (!needsReservation) peer.reservation = undefined
      else if (hasAdvanced) this.#reserve(peer, has + 1)
    }
    this.#judge(id, peer, hasAdvanced, status)
  }

  #judge(id: NodeId, peer: Peer, hasAdvanced: boolean, status: Status): void {
    const rates = this.of(id)
    if (rates === undefined || rates.receiveBytesPerSecond > rates.writeBytesPerSecond) peer.slowRounds = 0
    else if (hasAdvanced && rates.writeBytesPerSecond > 0) peer.slowRounds++
    const catchUp = this.of(id)
    const isNew = catchUp?.obstacle !== undefined && catchUp.obstacle !== peer.obstacle
    const isConcerned = status.role === 'leader' || id === status.id
    if (isNew && isConcerned) this.#context.onObstacle(id, catchUp)
    peer.obstacle = isConcerned ? catchUp?.obstacle : undefined
  }
}
