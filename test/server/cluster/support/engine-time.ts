// EngineTime: a virtual clock that also replaces the clock and the timers of the engine, until `end` is called. The
// timers of JavaScript stay real, so that servers and clients on sockets can take part in a test.
import { type Timers, timers } from '../../../../lib/base/timers.ts'
import { Scheduler } from '../../../../server/simulation/scheduler.ts'

export class EngineTime {
  readonly #scheduler = new Scheduler()
  readonly #real = { ...timers }

  constructor() {
    const after: Timers['after'] = (ms, call) => {
      let isCancelled = false
      this.#scheduler.after(Math.max(1, Math.ceil(ms)), () => isCancelled || call())
      return () => {
        isCancelled = true
      }
    }
    Object.assign(timers, { monotonicMs: () => this.nowMs, after })
  }

  get nowMs(): number {
    return this.#scheduler.nowMs
  }

  /** Advances the clock and fires the timers that become due. */
  pass(ms: number): void {
    let isOver = false
    this.#scheduler.after(ms, () => {
      isOver = true
    })
    while (!isOver) this.#scheduler.step()
  }

  end(): void {
    Object.assign(timers, this.#real)
  }
}
