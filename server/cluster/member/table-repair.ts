// TableRepair: replaces the tables of a member if one of them is damaged. Until then the member stores entries and
// votes, but it neither leads nor answers reads: reads wait.
//
//   damage ─▶ pause applying ─▶ ask the leader ─▶ its snapshot arrives ─▶ replace the tables, keep the log ─▶ go on
//
// Applying is paused because the tables can only be replaced by ones that are at least as new as the applied state. The
// log stays, because the member has acknowledged its entries.
//
// A member whose disk fails to read a table can still answer for all other keys. So it withdraws only for as long as an
// intact member serves, and returns with its own tables if the error ends.

import { type Backoff, backoffMs } from '../../../lib/internal/base.ts'
import type { IncomingSnapshot, Member } from '../../../lib/internal/member.ts'
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import { deadlines, msOf } from '../../base/topology/deadlines.ts'
import { StoreError } from '../../core/store/store.ts'
import { WaitingList } from '../../core/store/waiting-list.ts'
import { type LogIndex, type NodeId, none } from '../raft/types.ts'
import { memberListOf } from './membership/member-list.ts'

export interface TableRepairContext {
  readonly member: Member
  readonly nowMs: () => number
  /** The leader if it is another member, else 0. */
  readonly otherLeader: () => NodeId
  /** Asks a member for tables that contain every entry up to `index`. The request may be lost. */
  readonly request: (from: NodeId, index: LogIndex) => void
  /** Resolves to whether another voter is up to date and has no damage. */
  readonly hasIntactVoter: () => Promise<boolean>
  /** Called when the member withdraws, and without an error when it returns. `isReplaced`: it has other tables. */
  readonly onChange: (damage: Error | undefined, isReplaced: boolean) => void
}

interface Waiting {
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

/**
 * A request is repeated if no snapshot has begun to arrive after this time, which doubles with each attempt: the leader
 * may need long to prepare its tables.
 */
const backoff: Backoff = { firstMs: 5_000, mostMs: 80_000 }

/** How often the member looks for an intact voter, and after how many failures it returns. They outlast an election. */
const search = { pauseMs: 1_000, failuresMax: 5 } as const

export class TableRepair {
  readonly #context: TableRepairContext
  readonly #waiting = new WaitingList<Waiting>()
  #isReported = false
  #requestedMs = Number.NEGATIVE_INFINITY
  #requestsInRow = 1
  /** The leader that was asked last. A new one is asked at once. */
  #asked: NodeId = none
  #isReceiving = false
  /** Ends the pause of applying; undefined if there is none. */
  #resume: (() => void) | undefined
  #closed: Error | undefined
  #isReplacing = false
  #searchAtMs = Number.NEGATIVE_INFINITY
  #failedSearches = 0

  constructor(context: TableRepairContext) {
    this.#context = context
  }

  get isDamaged(): boolean {
    return this.#context.member.damage !== undefined
  }

  /** Resolves once no table is damaged, and returns undefined if none is. Rejects if that takes long. */
  whenWhole(): Promise<void> | undefined {
    if (!this.isDamaged) return undefined
    if (this.#closed !== undefined) return Promise.reject(this.#closed)
    return new Promise((resolve, reject) => {
      this.#waiting.add({ resolve, reject }, this.#context.nowMs())
    })
  }

  tick(): void {
    const { member, nowMs, otherLeader, onChange } = this.#context
    if (!member.isUnreadable) member.isReplaceable = false
    else if (nowMs() >= this.#searchAtMs) void this.#search()
    const { damage } = member
    if (damage === undefined) {
      if (!this.#isReplacing && (this.#isReported || this.#waiting.count > 0)) this.#repaired(false)
      return
    }
    if (!this.#isReported) {
      this.#isReported = true
      onChange(damage, false)
    }
    const now = nowMs()
    this.#waiting.rejectLate(now, msOf(deadlines.repair), () => new StoreError('NO_LEADER', noLeaderTexts.unrepaired))
    const isNewLeader = otherLeader() !== this.#asked
    const isDue = now - this.#requestedMs >= backoffMs(this.#requestsInRow, backoff)
    if (!this.#isReceiving && (isNewLeader || isDue)) this.#request(now)
  }

  async #search(): Promise<void> {
    const { member, nowMs, hasIntactVoter } = this.#context
    this.#searchAtMs = Number.POSITIVE_INFINITY
    const isFound = await hasIntactVoter()
    this.#searchAtMs = nowMs() + search.pauseMs
    this.#failedSearches = isFound || this.#isReceiving ? 0 : this.#failedSearches + 1
    if (isFound || this.#failedSearches >= search.failuresMax) member.isReplaceable = isFound
  }

  #request(now: number): void {
    const { member, otherLeader, request } = this.#context
    // Entries are applied between two requests, so that the log does not grow if nothing answers.
    this.#endPause()
    const isRepeated = otherLeader() === this.#asked && Number.isFinite(this.#requestedMs)
    this.#requestsInRow = isRepeated ? this.#requestsInRow + 1 : 1
    this.#asked = otherLeader()
    if (this.#asked === none) return
    this.#requestedMs = now
    const asked = async () => {
      const resume = await member.pauseApplying()
      const leader = otherLeader()
      if (this.#closed !== undefined || leader === none || this.#requestedMs !== now) {
        resume()
        return
      }
      this.#resume = resume
      request(leader, member.applied.index)
    }
    // The member is closing or has failed.
    asked().catch(() => undefined)
  }

  /** A snapshot has begun to arrive (true), or its transfer has ended (false). */
  receiving(isReceiving: boolean): void {
    this.#isReceiving = isReceiving
    // After a failed transfer the next tick asks again.
    if (!isReceiving) this.#requestedMs = Number.NEGATIVE_INFINITY
  }

  /** Replaces the tables. Returns false if the snapshot was not sent for that, or if the log does not reach it. */
  async take(incoming: IncomingSnapshot): Promise<boolean> {
    const resume = this.#resume
    this.#resume = undefined
    if (resume === undefined) return false
    const { member } = this.#context
    const { index, term } = incoming.flushed
    try {
      if (index < member.applied.index || member.log.term(index) !== term) return false
      // A membership entry must not be skipped. It is applied before the next request.
      if (memberListOf(incoming.flushed.membership).index > member.applied.index) return false
      this.#isReplacing = true
      await member.replaceTables(incoming)
    } finally {
      this.#isReplacing = false
      resume()
    }
    this.#repaired(true)
    return true
  }

  #repaired(isReplaced: boolean): void {
    this.#endPause()
    this.#requestedMs = Number.NEGATIVE_INFINITY
    if (this.#isReported) this.#context.onChange(undefined, isReplaced)
    this.#isReported = false
    for (const { resolve } of this.#waiting.take()) resolve()
  }

  #endPause(): void {
    this.#resume?.()
    this.#resume = undefined
  }

  /** Rejects the waiting reads. */
  close(error: Error): void {
    this.#closed ??= error
    this.#endPause()
    this.#waiting.rejectAll(error)
  }
}

/** Whether a read has failed because of a damaged file. */
export const isDamage = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && error.code === 'VARVE_CORRUPTION'
