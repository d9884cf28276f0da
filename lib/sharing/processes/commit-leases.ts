// Turns: lets one process at a time commit alone. Without that, a busy owner would win every conflict, because its own
// commits arrive first. A turn is limited in time, so a process that stops delays the others only once.

import { timers } from '../../base/timers.ts'

const turnMsMax = 500

export class Turns {
  #last: Promise<void> = Promise.resolve()
  #present: { readonly holder: object; readonly ended: Promise<void>; readonly end: () => void } | undefined

  /** Resolves when the turn begins. */
  take(holder: { readonly isGone: boolean }): Promise<void> {
    // The commits that have waited for the last turn are written first.
    const begun = this.#last.then(() => new Promise<void>((resolve) => timers.nextTurn(resolve)))
    const ended: Promise<void> = begun.then(async () => {
      if (holder.isGone) return
      const timer = timers.after(turnMsMax, () => this.end(holder), true)
      await new Promise<void>((end) => (this.#present = { holder, ended, end }))
      timers.cancel(timer)
      this.#present = undefined
    })
    this.#last = ended
    return begun
  }

  end(holder: object): void {
    if (this.#present?.holder === holder) this.#present.end()
  }

  /** Resolves when the present turn of another process has ended; undefined if there is none. */
  wait(committer: object): Promise<void> | undefined {
    return this.#present?.holder === committer ? undefined : this.#present?.ended
  }
}
