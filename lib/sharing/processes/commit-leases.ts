// CommitLeases: gives one process at a time the exclusive right to commit. Without that, a busy owner would win every
// conflict, because its own commits arrive first. A lease is limited in time, so a process that stops delays the others
// only once. If plain writes cause the conflicts, a lease stops these too.

import { timers } from '../../base/timers.ts'
import { holdMs as holdLimits } from '../../engine/write/transactions/contest.ts'

const leaseMsMax = 500

interface Lease {
  readonly holder: object
  readonly stopsWrites: boolean
  readonly ended: Promise<void>
  readonly end: () => void
}

export class CommitLeases {
  #last: Promise<void> = Promise.resolve()
  #present: Lease | undefined

  /** Resolves when the lease begins. With `holdMs` it stops all writes, and lasts that long. */
  take(holder: { readonly isGone: boolean }, holdMs?: number): Promise<void> {
    // The commits that have waited for the last lease are written first.
    const begun = this.#last.then(() => new Promise<void>((resolve) => timers.nextTurn(resolve)))
    const ended: Promise<void> = begun.then(async () => {
      if (holder.isGone) return
      const cancelTimer = timers.after(Math.min(holdMs ?? leaseMsMax, holdLimits.most), () => this.end(holder), true)
      await new Promise<void>((end) => (this.#present = { holder, stopsWrites: holdMs !== undefined, ended, end }))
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

  /** `wait` for a plain write. */
  waitToWrite(writer: object): Promise<void> | undefined {
    return this.#present?.stopsWrites === true ? this.wait(writer) : undefined
  }
}
