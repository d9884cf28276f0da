// CommitLeases: gives one process at a time the exclusive right to commit. Without that, a busy owner would win every
// conflict, because its own commits arrive first. A lease is limited in time, so a process that stops delays the others
// only once.

import { timers } from '../../base/timers.ts'

const leaseMsMax = 500

export class CommitLeases {
  #last: Promise<void> = Promise.resolve()
  #present: { readonly holder: object; readonly ended: Promise<void>; readonly end: () => void } | undefined

  /** Resolves when the lease begins. */
  take(holder: { readonly isGone: boolean }): Promise<void> {
    // The commits that have waited for the last lease are written first.
    const begun = this.#last.then(() => new Promise<void>((resolve) => timers.nextTurn(resolve)))
    const ended: Promise<void> = begun.then(async () => {
      if (holder.isGone) return
      const cancelTimer = timers.after(leaseMsMax, () => this.end(holder), true)
      await new Promise<void>((end) => (this.#present = { holder, ended, end }))
      cancelTimer()
      this.#present = undefined
    })
    this.#last = ended
    return begun
  }

  end(holder: object): void {
    if (this.#present?.holder === holder) this.#present.end()
  }

  /** Resolves when the present lease of another process has ended; undefined if there is none. */
  wait(committer: object): Promise<void> | undefined {
    return this.#present?.holder === committer ? undefined : this.#present?.ended
  }
}
