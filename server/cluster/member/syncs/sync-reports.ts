// SyncReports: the times of the syncs of all members. Each member reports its own in peer messages of the kind `syncs`.
// The reports only lengthen waits and choose a successor, so a wrong or missing one cannot affect Raft's safety.

import { type Fields, isCount } from '../../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import type { DiskState } from '../../../base/topology/view.ts'
import { membersOf } from '../../raft/membership.ts'
import { majorityMs } from '../../raft/quorum.ts'
import type { Membership, NodeId } from '../../raft/types.ts'
import type { SyncFigures, SyncTimes } from './sync-times.ts'

export interface SyncReportsContext {
  readonly id: NodeId
  readonly times: SyncTimes
  readonly heartbeatTicks: number
  readonly membership: () => Membership
  /** False while this member would refuse the leadership or pass it on. */
  readonly mayLead: () => boolean
  readonly receivedBytes: () => number | undefined
  readonly send: (to: NodeId, message: Buffer) => void
}

export interface SyncReport extends SyncFigures {
  readonly mayLead: boolean
  /** A count of the bytes from its leader (stalled-leader.ts). Missing while it writes to its log. */
  readonly receivedBytes?: number | undefined
}

/** Shorter syncs fit into the ordinary timeouts. */
export const noticeableMs = 50
/** A disk counts as slow from this time on, and until all of its last syncs take less than half of it. */
const slowMs = 250
/** A single sync makes a disk count as slow once it has run for this long. */
const hangingMs = 1_000
/** A sync that took longer was an outage, and timeouts do not grow any further with it. */
const expectedMsMax = 10_000
/** A member with noticeable syncs reports with each heartbeat, and any other after this many. */
const quietHeartbeats = 5
/** After this many heartbeats a report is void. */
const silentHeartbeats = 20

/** The time that the next sync may take. */
export const worstMsOf = ({ longestMs, pendingMs }: SyncFigures): number =>
  Math.max(Math.min(longestMs, expectedMsMax), pendingMs)

/** The time that a vote may take. A disk that is quick again after a single long sync must not delay an election. */
const voteMsOf = (figures: SyncFigures): number =>
  Math.max(figures.usualMs ?? 0, figures.latestMs) < noticeableMs ? figures.pendingMs : worstMsOf(figures)

export class SyncReports {
  readonly #context: SyncReportsContext
  readonly #reports = new Map<NodeId, SyncReport & { readonly at: number }>()
  readonly #slow = new Set<NodeId>()
  #ticks = 0
  #quorumSyncMs = 0
  #voteMs = 0

  constructor(context: SyncReportsContext) {
    this.#context = context
  }

  /**
   * The time within which a majority has finished each of its last syncs. It is 0 if that is not noticeable or no
   * majority reports. Running syncs do not count, so calls fail as early as ever if the disks hang.
   */
  get quorumSyncMs(): number {
    return this.#quorumSyncMs
  }

  /** `quorumSyncMs` for a leader, which also waits for its own syncs. */
  get leaderSyncMs(): number {
    const ownMs = Math.min(this.of(this.#context.id)?.usualMs ?? 0, expectedMsMax)
    return Math.max(this.#quorumSyncMs, ownMs >= noticeableMs ? ownMs : 0)
  }

  /** The time that a majority may need to store a vote. It grows with the running syncs. */
  get voteMs(): number {
    return this.#voteMs
  }

  /** The latest report of a member, which may be this one. */
  of(id: NodeId): SyncReport | undefined {
    return this.#reports.get(id)
  }

  diskOf(id: NodeId): DiskState | undefined {
    const report = this.#reports.get(id)
    const isSlow = this.#slow.has(id)
    if (report === undefined || (report.usualMs === undefined && !isSlow)) return undefined
    const syncMs = Math.max(report.usualMs ?? 0, report.pendingMs)
    return { syncMs: isSlow && syncMs < slowMs / 2 ? report.longestMs : syncMs, isSlow }
  }

  receive(from: NodeId, { usualMs, longestMs, latestMs, pendingMs, mayLead, receivedBytes }: Fields): void {
    if (!isDuration(longestMs) || !isDuration(latestMs) || !isDuration(pendingMs)) return
    if (usualMs !== undefined && !isDuration(usualMs)) return
    const figures = { usualMs, longestMs, latestMs, pendingMs, mayLead: mayLead === true }
    this.#note(from, isCount(receivedBytes) ? { ...figures, receivedBytes } : figures)
  }

  /** The process of a peer has ended. */
  lost(peer: NodeId): void {
    this.#reports.delete(peer)
    this.#slow.delete(peer)
  }

  tick(): void {
    const { id: ownId, times, heartbeatTicks, mayLead, send } = this.#context
    const membership = this.#context.membership()
    this.#ticks++
    times.tick()
    const own = { ...times.figures, mayLead: mayLead() }
    this.#note(ownId, own)
    for (const [id, { at }] of this.#reports) if (this.#ticks - at > silentHeartbeats * heartbeatTicks) this.lost(id)
    const finishedMs = this.#ofMajority(membership, ({ longestMs }) => Math.min(longestMs, expectedMsMax))
    this.#quorumSyncMs = finishedMs !== undefined && finishedMs >= noticeableMs ? finishedMs : 0
    this.#voteMs = this.#ofMajority(membership, voteMsOf) ?? 0
    if (this.#ticks % (heartbeatTicks * (worstMsOf(own) >= noticeableMs ? 1 : quietHeartbeats)) !== 0) return
    const message = encodePeerMessage('syncs', { ...own, receivedBytes: this.#context.receivedBytes() })
    for (const id of membersOf(membership)) if (id !== ownId) send(id, message)
  }

  #note(id: NodeId, report: SyncReport): void {
    const { usualMs = 0, pendingMs } = report
    this.#reports.set(id, { ...report, at: this.#ticks })
    if (usualMs >= slowMs || pendingMs >= hangingMs) this.#slow.add(id)
    else if (worstMsOf(report) < slowMs / 2) this.#slow.delete(id)
  }

  /** The time of the slowest member of the quickest majority; undefined if no majority reports. */
  #ofMajority(membership: Membership, msOf: (report: SyncReport) => number): number | undefined {
    return majorityMs(membership, (id) => {
      const report = this.#reports.get(id)
      return report && msOf(report)
    })
  }
}

const isDuration = (value: unknown): value is number => Number.isFinite(value) && (value as number) >= 0
