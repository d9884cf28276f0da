// RemovalWait: lets writers wait while the background removal of data is behind. Eviction and each RemovalPace have one.
// All writers share one promise, which resolves after a second at the latest. So a removal that is stuck slows a loop of
// awaited writes to one a second, but does not stop it.

import { type Clock, sleep, WakeSignal } from './clock.ts'

const delayMsMax = 1_000

export class RemovalWait {
  readonly #clock: Pick<Clock, 'after'>
  readonly #caughtUp = new WakeSignal()
  #waiting: Promise<void> | undefined

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock
  }

  get hasWriters(): boolean {
    return this.#waiting !== undefined
  }

  /** Resolves at the next `end`, or a second after the first writer began to wait. */
  join(): Promise<void> {
    this.#waiting ??= sleep(this.#clock, delayMsMax, this.#caughtUp).then(() => {
      this.#waiting = undefined
    })
    return this.#waiting
  }

  end(): void {
    this.#caughtUp.wake()
  }
}
