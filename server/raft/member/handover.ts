// Handover: a transfer of leadership in which no write fails.
//
//   hold new writes ─▶ answer the accepted ones ─▶ transfer ─▶ the held writes are referred to the new leader
//
// If the transfer fails, this member executes the held writes itself.
import { type NodeId, none } from '../core/types.ts'
import type { Driver } from './driver.ts'
import type { Leadership } from './leadership.ts'
import type { LeaderWrites } from './writes.ts'

export class Handover {
  readonly #driver: Driver
  readonly #leadership: Leadership
  readonly #writes: LeaderWrites
  /** The transfer that waits for the accepted writes. */
  #planned: { readonly to: NodeId; ticks: number } | undefined

  constructor(driver: Driver, leadership: Leadership, writes: LeaderWrites) {
    this.#driver = driver
    this.#leadership = leadership
    this.#writes = writes
  }

  begin(to: NodeId): void {
    if (!this.#leadership.isLeader) return
    const planned = { to, ticks: 0 }
    this.#planned = planned
    this.#leadership.hold(true)
    void this.#writes.idle().then(() => {
      if (this.#planned === planned) this.#transfer(to)
    })
  }

  tick(): void {
    const planned = this.#planned
    if (planned === undefined) {
      if (this.#leadership.isHolding && this.#driver.status.transferee === none) this.#leadership.hold(false)
    } else if (++planned.ticks >= waitTicksMax) this.#transfer(planned.to)
  }

  #transfer(to: NodeId): void {
    this.#planned = undefined
    if (this.#leadership.isHolding) this.#driver.transferLeader(to)
  }
}

/** The transfer begins after this time even if accepted writes are not answered, for example with a failing disk. */
const waitTicksMax = 30
