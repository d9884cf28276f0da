// Admission: guarantees that a transaction succeeds even if others keep changing the entries that it reads.
// Transactions normally run concurrently. After too many conflicts a transaction runs exclusively: no other transaction
// starts or commits until it has ended.
//
// Exclusive access is limited in time, because the function of the transaction may itself wait for another transaction,
// which cannot start meanwhile. After the time limit the transaction continues concurrently with others, and still
// retries until it succeeds.

import { timers } from '../../../base/timers.ts'

const exclusiveMsMax = 1000

export class Admission {
  #last: Promise<void> | undefined

  /** Resolves when no transaction runs exclusively. Returns undefined if there is none at the call. */
  wait(): Promise<void> | undefined {
    return this.#last === undefined ? undefined : this.#whileExclusive()
  }

  async #whileExclusive(): Promise<void> {
    while (this.#last !== undefined) await this.#last
  }

  /** Runs `work` exclusively, after the exclusive transactions that were requested before. */
  async exclusively<Result>(work: () => Promise<Result>): Promise<Result> {
    const before = this.#last
    let resolve: () => void = () => {}
    const mine = new Promise<void>((accept) => {
      resolve = accept
    })
    this.#last = mine
    const leave = (): void => {
      if (this.#last === mine) this.#last = undefined
      resolve()
    }
    await before
    const cancelTimer = timers.after(exclusiveMsMax, leave, true)
    try {
      return await work()
    } finally {
      cancelTimer()
      leave()
    }
  }
}
