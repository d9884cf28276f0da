// LongHolds: emits `stall` when a call has waited long for a transaction, and `recovered` when no such wait is left.

import { VarveError } from '../../../base/errors.ts'
import type { Emit } from '../../../base/events.ts'
import { timers } from '../../../base/timers.ts'

const longMs = 200

/** @internal */
export class LongHolds {
  readonly #emit: Emit
  readonly #timed = new WeakSet<Promise<void>>()
  #count = 0

  constructor(emit: Emit) {
    this.#emit = emit
  }

  /** Notes that a call waits until `ended` resolves. */
  noteWait(ended: Promise<void>): void {
    if (this.#timed.has(ended)) return
    this.#timed.add(ended)
    void ended.then(timers.after(longMs, () => this.#report(ended)))
  }

  #report(ended: Promise<void>): void {
    void ended.then(() => {
      if (--this.#count === 0) this.#emit('recovered', { reason: 'transaction' })
    })
    if (++this.#count > 1) return
    const message = `Writes have waited for ${longMs} ms for a transaction with repeated conflicts. Do slow work before the transaction, and do not let its function wait for code that writes.`
    this.#emit('stall', { reason: 'transaction', error: new VarveError('VARVE_CONFLICT', message) })
  }
}
