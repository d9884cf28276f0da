// Throttle: backpressure on the clients of a move's source (moves.ts has the overview). The fence needs a moment at
// which nearly the whole log is sent, and that never comes if clients write faster than the move sends.
//
// The *lag* is the number of logged operations that the move has not read yet. If it persists, the throttle makes it
// shrink: for every two operations that the move reads, clients may add one. While the lag is above that allowance, the
// throttle holds the store's write lock, so the writes to all slots wait. Reads go on.
import { noop } from '../../../../lib/internal/base.ts'
import { WriteLock } from '../../../core/store/write-lock.ts'
import type { MovesContext } from './context.ts'

/** Clients are not slowed down if the move catches up within this many batches. */
const freeBatches = 16
/** The lock is released after this time, even if the target does not answer. */
const holdMsMax = 100

export class Throttle {
  readonly #context: MovesContext
  /** The number of batches since the move was last at the end of the log. */
  #batches = 0
  #allowedLag = 0
  /** Set while the throttle holds the lock. */
  #release: (() => void) | undefined

  constructor(context: MovesContext) {
    this.#context = context
  }

  /** Called after a batch that has read `taken` operations of the log, and has left `lag` unread. */
  behind(taken: number, lag: number): void {
    this.#allowedLag = ++this.#batches <= freeBatches ? lag : this.#allowedLag - taken / 2
    if (lag <= this.#allowedLag) this.#release?.()
    else if (this.#release === undefined) this.#hold()
  }

  /** Lets clients write freely, because the move has caught up, failed or ended. */
  reset(): void {
    this.#batches = 0
    this.#release?.()
  }

  #hold(): void {
    const { store, clock } = this.#context
    const lock = new WriteLock()
    this.#release = () => {
      this.#release = undefined
      cancel()
      lock.release()
    }
    const cancel = clock.after(holdMsMax, this.#release)
    // This empty decision only takes the lock. All later writes wait until it is released.
    store.decide({ lock, keys: [], decide: noop }).catch(noop)
  }
}
