// WriteLock: keeps other clients from writing while a sliced execution reads and writes over many turns of the event
// loop. Reads go on.
//
// A lock is used once. Its owner creates it and passes it with each of its decisions. The DecisionQueue treats it as
// held from the first of these on, and hands every write without it to `after`, until the owner calls `release`.
export class WriteLock {
  #waiting: (() => void)[] | undefined = []

  get isReleased(): boolean {
    return this.#waiting === undefined
  }

  /**
   * Delays a call until `release`, which makes the calls synchronously and in their order, so that no new write
   * overtakes them. REQUIRES: the lock is not released.
   */
  after<Result>(call: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve) => {
      // The inner promise turns an exception into a rejection of this call alone.
      this.#waiting?.push(() => resolve(new Promise((begun) => begun(call()))))
    })
  }

  release(): void {
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    for (const call of waiting) call()
  }
}
