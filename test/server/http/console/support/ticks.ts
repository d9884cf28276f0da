// A clock for a server or a directory's console, whose seconds pass only when the test says so.
import { type ServerClock, systemClock } from '../../../../../server/base/net/clock.ts'

export class Ticks implements ServerClock {
  #nowMs = Date.now()
  #passedMs = 0
  readonly #calls = new Set<() => void>()

  readonly monotonicMs = (): number => this.#passedMs
  readonly after = systemClock.after
  readonly dateMs = (): number => this.#nowMs

  everySecond(call: () => void): () => void {
    this.#calls.add(call)
    return () => void this.#calls.delete(call)
  }

  /** Changes the time without a tick, like a stopped process or a clock that is set back. */
  jump(ms: number): void {
    this.#nowMs += ms
    this.#passedMs += Math.max(0, ms)
  }

  pass(seconds: number): void {
    for (let i = 0; i < seconds; i++) {
      this.jump(1_000)
      for (const call of this.#calls) call()
    }
  }
}
