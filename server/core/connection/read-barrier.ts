// ReadBarrier: serves connections whose store needs a read barrier (a round trip to other members) before it can read.
// All connections that wait for the same barrier are served in one turn once it has completed, so that their keys are
// looked up in one call and their replies are sent together.

import { type Servable, turn } from '../../base/net/turn.ts'

/** How a read barrier ended: an error has to be reported for every read. */
export type BarrierOutcome = 'passed' | { readonly error: unknown }

export interface BarrierWaiter extends Servable {
  /** Called before the waiter is served again. Does not throw. */
  barrierCompleted(outcome: BarrierOutcome): void
}

class ReadBarrier {
  /** The barrier that new waiters may still join. */
  #current: Promise<unknown> | undefined
  #waiters: BarrierWaiter[] = []

  /** Serves the waiter again once `barrier`, a promise from `Reads.barrier`, has settled. */
  wait(waiter: BarrierWaiter, barrier: Promise<unknown>): void {
    if (barrier !== this.#current) this.#begin(barrier)
    this.#waiters.push(waiter)
  }

  #begin(barrier: Promise<unknown>): void {
    const waiters: BarrierWaiter[] = []
    this.#current = barrier
    this.#waiters = waiters
    barrier.then(
      () => this.#complete(waiters, 'passed'),
      (error: unknown) => this.#complete(waiters, { error })
    )
  }

  #complete(waiters: readonly BarrierWaiter[], outcome: BarrierOutcome): void {
    // A settled barrier accepts no more waiters, and its waiters are released.
    if (waiters === this.#waiters) {
      this.#current = undefined
      this.#waiters = []
    }
    turn.serveTogether(() => {
      for (const waiter of waiters) {
        waiter.barrierCompleted(outcome)
        turn.serve(waiter)
      }
    })
  }
}

/** One instance per thread, because turns belong to the event loop of their thread. */
export const readBarrier = new ReadBarrier()
