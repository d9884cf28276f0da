// WriteLock: keeps other clients from writing while a sliced execution reads and writes over many turns of the event
// loop. Reads go on.
//
// A lock is used once. Its owner creates it and passes it with each of its decisions. The DecisionQueue treats it as
// held from the first of these on, and hands every write without it to `after`, until the owner calls `release`.

import { assert } from '../../../lib/internal/base.ts'

interface Waiting {
  readonly isRefusable: boolean
  readonly resume: (refusal?: Error) => void
}

export class WriteLock {
  #waiting: Waiting[] | undefined = []
  #refusal: Error | undefined

  get isReleased(): boolean {
    return this.#waiting === undefined
  }

  /**
   * Delays a call until `release`, which makes the calls synchronously and in their order, so that no new write
   * overtakes them. A refusable call may be made earlier, with the error that it has to throw.
   */
  after<Result>(call: (refusal?: Error) => Promise<Result>, isRefusable: boolean): Promise<Result> {
    assert(!this.isReleased, 'a call waits for a lock that is released')
    return new Promise((resolve) => {
      // The inner promise turns an exception into a rejection of this call alone.
      const resume = (refusal?: Error): void => resolve(new Promise((begun) => begun(call(refusal))))
      if (isRefusable && this.#refusal !== undefined) resume(this.#refusal)
      else this.#waiting?.push({ isRefusable, resume })
    })
  }

  /** Fails the refusable calls, both waiting and later ones. `undefined` lets later ones wait again. */
  refuse(refusal: Error | undefined): void {
    const waiting = this.#waiting
    this.#refusal = refusal
    if (refusal === undefined || waiting === undefined) return
    this.#waiting = waiting.filter(({ isRefusable }) => !isRefusable)
    for (const { isRefusable, resume } of waiting) if (isRefusable) resume(refusal)
  }

  release(): void {
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    for (const { resume } of waiting) resume()
  }
}
