// Times the calls of a program, and counts those that fail.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'

export class Calls {
  totalMs = 0
  closeMs = 0
  waitMs = 0
  failed = 0
  #probe

  /** @param {import('./probe.mjs').Probe} probe */
  constructor(probe) {
    this.#probe = probe
  }

  /**
   * Adds the time of some work to the total.
   *
   * @template T
   * @param {() => Promise<T>} work
   */
  async timed(work) {
    const startMs = performance.now()
    const result = await work()
    this.totalMs += performance.now() - startMs
    return result
  }

  /**
   * Runs the work, and repeats an unrelated call meanwhile. A wait counts from when the call was due, so it includes the
   * time for which the event loop was blocked. The probe watches the turns of the event loop during the work.
   *
   * @param {() => Promise<unknown>} call
   * @param {() => Promise<unknown>} work
   */
  async beside(call, work, pauseMs = 20) {
    this.#probe.watchTurns(true)
    // The present turn has loaded the program, and is not watched. The work begins in a later one.
    await nextTurn()
    await nextTurn()
    let isWorking = true
    const repeat = async () => {
      while (isWorking) {
        const dueMs = performance.now() + pauseMs
        await sleep(pauseMs)
        await call().catch(() => this.failed++)
        this.waitMs = Math.max(this.waitMs, performance.now() - dueMs)
      }
    }
    const repeating = repeat()
    try {
      await this.timed(work)
    } finally {
      isWorking = false
      await repeating
      this.#probe.watchTurns(false)
    }
  }

  /**
   * Starts requests at a fixed rate, whether or not the earlier ones have ended.
   *
   * @param {{ perSecond: number, seconds: number }} load
   * @param {(index: number) => Promise<unknown>} request
   */
  async arriving({ perSecond, seconds }, request) {
    const [startMs, requests] = [performance.now(), []]
    for (let i = 0; i < perSecond * seconds; i++) {
      await sleep(Math.max(0, startMs + (1000 * i) / perSecond - performance.now()))
      requests.push(request(i).catch(() => this.failed++))
    }
    await Promise.all(requests)
  }

  /** @param {() => Promise<unknown>} close */
  async closing(close) {
    const startMs = performance.now()
    await this.timed(close)
    this.closeMs = Math.max(this.closeMs, performance.now() - startMs)
  }

  /** @param {Pick<Calls, 'totalMs' | 'closeMs' | 'waitMs' | 'failed'>} other the figures of another process */
  add({ totalMs, closeMs, waitMs, failed }) {
    this.totalMs += totalMs
    this.closeMs = Math.max(this.closeMs, closeMs)
    this.waitMs = Math.max(this.waitMs, waitMs)
    this.failed += failed
  }
}
