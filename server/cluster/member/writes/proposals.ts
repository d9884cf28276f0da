// Proposals: the calls that wait until their entry is applied. If leadership is lost before that, the outcome of a call
// is unknown.

import { assert } from '../../../../lib/internal/base.ts'
import { StoreError } from '../../../core/store/store.ts'
import type { Entry, LogIndex } from '../../raft/types.ts'

interface Waiting {
  readonly index: LogIndex
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class Proposals {
  #waiting: Waiting[] = []

  /** Resolves once the entry at `index` is applied. This member must have proposed it. */
  wait(index: LogIndex): Promise<void> {
    assert(index >= (this.#waiting.at(-1)?.index ?? 0), 'calls wait in the order of their entries')
    return new Promise((resolve, reject) => this.#waiting.push({ index, resolve, reject }))
  }

  /**
   * Resolves the calls up to the last of these entries. While a member leads, no other node can replace its entries, so
   * the index alone identifies them.
   */
  applied(entries: readonly Entry[]): void {
    const last = entries.at(-1)?.index ?? 0
    let told = 0
    for (const { index, resolve } of this.#waiting) {
      if (index > last) break
      resolve()
      told++
    }
    if (told > 0) this.#waiting.splice(0, told)
  }

  /** Leadership is lost: the entries of the waiting calls may or may not be committed. */
  leadershipLost(): void {
    const lost = this.#waiting
    this.#waiting = []
    for (const { reject } of lost) {
      reject(new StoreError('OUTCOME_UNKNOWN', 'The leader was lost before the write was committed.'))
    }
  }
}
