// A clock for a server or a directory's console, whose seconds pass only when the test says so.
import { type ServerClock, systemClock } from '../../../../server/net/clock.ts'

export class Ticks implements ServerClock {
  #nowMs = Date.now()
  readonly #calls = new Set<() => void>()

  readonly monotonicMs = systemClock.monotonicMs
  readonly after = systemClock.after
  readonly dateMs = (): number => this.#nowMs

  everySecond(call: () => void): () => void {
    this.#calls.add(call)
    return () => void this.#calls.delete(call)
  }

  /** Changes the time without a tick, like a stopped process or a clock that is set. */
  jump(ms: number): void {
    this.#nowMs += ms
  }

  pass(seconds: number): void {
    for (let i = 0; i < seconds; i++) {
      this.jump(1_000)
      for (const call of this.#calls) call()
    }
  }
}
