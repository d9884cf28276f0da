// Handover: a transfer of leadership in which no write fails.
//
//   hold new writes ─▶ answer the accepted ones ─▶ transfer ─▶ the held writes are referred to the new leader
//
// If the transfer fails, this member executes the held writes itself.
import { type NodeId, none } from '../../raft/types.ts'
import type { Driver } from '../driver.ts'
import type { Leadership } from '../leadership.ts'
import type { LeaderWrites } from './writes.ts'

/** The transfer begins after this time even if accepted writes are not answered, for example with a failing disk. */
const waitTicksMax = 30
/** The transfer is cancelled before held writes time out, however long the election timeout is. */
const holdTicksMax = 60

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
    // The accepted writes need up to two syncs. So does the successor, for the last entries and for its term.
    if (this.#ticks < 5 * syncTicks) this.#driver.postpone()
    // A transfer to the leader itself cancels the one in progress.
    if (this.#ticks >= holdTicksMax + 5 * syncTicks) this.#transfer(this.#leadership.leader)
    if (this.#planned !== undefined && this.#ticks >= waitTicksMax + 2 * syncTicks) this.#transfer(this.#planned.to)
    if (this.#planned === undefined && this.#driver.status.transferee === none) this.#leadership.hold(false)
  }

  #transfer(to: NodeId): void {
    this.#planned = undefined
    if (this.#leadership.isHolding) this.#driver.transferLeader(to)
  }
}
