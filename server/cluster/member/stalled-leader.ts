// StalledLeader: ends the leadership of a member whose entries do not reach the others, although its heartbeats do. That
// happens if its network drops large packets. It cannot hand over, because no other member has its log.
//
// 1. A voter is *stalled* while it lacks entries, stores none, and reports that it receives hardly any bytes. A slow link
//    keeps delivering bytes, and a voter that waits for its disk reports none.
// 2. The leader steps down if the stalled voters are a majority, so that they can elect one of them.
// 3. If it leads again soon and stalls again, its successor has fared no better. It then waits twice as long.

import { jointIndex } from '../raft/quorum.ts'
import { type LogIndex, type NodeId, none, type ProgressStatus } from '../raft/types.ts'
import type { Driver } from './driver.ts'
import type { Leadership } from './leadership.ts'
import type { SyncReports } from './syncs/sync-reports.ts'

export interface StalledLeaderContext {
  readonly driver: Driver
  readonly leadership: Leadership
  readonly reports: SyncReports
  readonly electionTicks: number
  readonly onStepDown: () => void
}

/** What a voter has done since its last progress. */
interface Stall {
  readonly match: LogIndex
  ticks: number
  bytes: number
  /** The count in its last report. */
  reportedBytes: number | undefined
}

/** All times are in election timeouts. */
const stalledTimeouts = 6
/** The former leader has the longest log, so it has to stay out of the next election. */
const abstainingTimeouts = 6
const forgottenTimeouts = 1_200
const doublingsMax = 5
/** The small messages that still pass amount to less. */
const progressBytes = 8 * 2 ** 10

export class StalledLeader {
  readonly #context: StalledLeaderContext
  readonly #stalls = new Map<NodeId, Stall>()
  #doublings = 0
  #ticksSinceStepDown = 0
  #abstainingTicks = 0

  constructor(context: StalledLeaderContext) {
    this.#context = context
  }

  tick(): void {
    const { driver, leadership, reports, electionTicks, onStepDown } = this.#context
    if (++this.#ticksSinceStepDown > forgottenTimeouts * electionTicks) this.#doublings = 0
    if (this.#abstainingTicks > 0) this.#abstain()
    const status = leadership.isLeader ? driver.status : undefined
    if (status === undefined || status.commit === status.lastIndex) {
      this.#stalls.clear()
      return
    }
    for (const peer of status.progress) if (peer.id !== status.id) this.#follow(peer, status.lastIndex)
    const ticksMax = stalledTimeouts * electionTicks * 2 ** this.#doublings
    const isStalled = (id: NodeId): boolean => {
      const { ticks = 0, bytes = 0 } = this.#stalls.get(id) ?? {}
      return ticks >= ticksMax && bytes < progressBytes && reports.of(id) !== undefined
    }
    if (jointIndex(status.membership, (id) => Number(isStalled(id))) === 0) return
    this.#doublings = Math.min(this.#doublings + 1, doublingsMax)
    this.#ticksSinceStepDown = 0
    onStepDown()
    driver.stepDown()
    this.#abstainingTicks = abstainingTimeouts * electionTicks
  }

  // A longer election timeout would end with the term, and so with a split vote of the others.
  #abstain(): void {
    const { driver } = this.#context
    this.#abstainingTicks = driver.status.leader === none ? this.#abstainingTicks - 1 : 0
    if (this.#abstainingTicks > 0) driver.postpone()
  }

  #follow({ id, match, state }: ProgressStatus, lastIndex: LogIndex): void {
    const report = this.#context.reports.of(id)
    const { receivedBytes } = report ?? {}
    const stall = this.#stalls.get(id)
    // A report may be missing for a while, because it travels behind the long requests of that voter's clients.
    const isExcused = report !== undefined && (receivedBytes === undefined || !report.mayLead)
    if (match >= lastIndex || state === 'snapshot' || isExcused) this.#stalls.delete(id)
    else if (stall?.match !== match || stall.bytes >= progressBytes || stall.reportedBytes === undefined)
      this.#stalls.set(id, { match, ticks: 0, bytes: 0, reportedBytes: receivedBytes })
    else {
      stall.ticks++
      if (receivedBytes === undefined) return
      // Each connection counts from 0.
      const before = stall.reportedBytes
      stall.bytes += receivedBytes < before ? receivedBytes : receivedBytes - before
      stall.reportedBytes = receivedBytes
    }
  }
}
