// Handover: a transfer of leadership in which no write fails.
//
//   hold new writes ─▶ answer the accepted ones ─▶ transfer ─▶ the held writes are referred to the new leader
//
// If the transfer fails, this member executes the held writes itself.
import { type Deadline, deadlines, msOf } from '../../../base/topology/deadlines.ts'
import { type NodeId, none } from '../../raft/types.ts'
import type { Driver } from '../driver.ts'
import type { Leadership } from '../leadership.ts'
import { tickMs } from '../timing.ts'
import type { LeaderWrites } from './writes.ts'

export class Handover {
  readonly #driver: Driver
  readonly #leadership: Leadership
  readonly #writes: LeaderWrites
  readonly #syncTicks: () => number
  /** The transfer that waits for the accepted writes. */
  #planned: { readonly to: NodeId } | undefined
  #ticks = 0

  /** `syncTicks`: how long the syncs take that a commit waits for. All limits grow with it. */
  constructor(driver: Driver, leadership: Leadership, writes: LeaderWrites, syncTicks: () => number) {
    this.#syncTicks = syncTicks
    this.#driver = driver
    this.#leadership = leadership
    this.#writes = writes
  }

  begin(to: NodeId): void {
    if (!this.#leadership.isLeader) return
    if (!this.#leadership.isHolding) this.#ticks = 0
    const planned = { to }
    this.#planned = planned
    this.#leadership.hold(true)
    void this.#writes.idle().then(() => {
      if (this.#planned === planned) this.#transfer(to)
    })
  }

  tick(): void {
    if (!this.#leadership.isHolding) return
    this.#ticks++
    const syncTicks = this.#syncTicks()
    const hasPassed = (deadline: Deadline): boolean => this.#ticks * tickMs >= msOf(deadline, syncTicks * tickMs)
    // The core would give up the transfer after an election timeout, which has no time for slow syncs.
    if (this.#ticks < deadlines.handover.syncs * syncTicks) this.#driver.postpone()
    // A transfer to the leader itself cancels the one in progress.
    if (hasPassed(deadlines.handover)) this.#transfer(this.#leadership.leader)
    if (this.#planned !== undefined && hasPassed(deadlines.acceptedWrites)) this.#transfer(this.#planned.to)
    if (this.#planned === undefined && this.#driver.status.transferee === none) this.#leadership.hold(false)
  }

  #transfer(to: NodeId): void {
    this.#planned = undefined
    if (this.#leadership.isHolding) this.#driver.transferLeader(to)
  }
}
