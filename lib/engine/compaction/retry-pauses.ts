// RetryPauses: the pauses between attempts of failed background work. All of them can be cut short.

import { timers } from '../../base/timers.ts'

export class RetryPauses {
  readonly #cuts = new Set<() => void>()

  /** Resolves to true after `ms`, or to false as soon as the pause is cut short. */
  wait(ms: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (isOver: boolean): void => {
        timers.cancel(timer)
        this.#cuts.delete(cut)
        resolve(isOver)
      }
      const cut = (): void => end(false)
      const timer = timers.after(ms, () => end(true))
      this.#cuts.add(cut)
    })
  }

  /** Cuts all pauses short. */
  cut(): void {
    for (const cut of this.#cuts) cut()
  }
}
