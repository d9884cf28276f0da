// The environment of a client with a fake clock and fixed random numbers.
import { type Environment, realEnvironment } from '../../../server/client/environment.ts'

interface Timer {
  readonly atMs: number
  readonly call: () => void
}

export class FakeEnvironment implements Environment {
  /** The delays of all timers that were set, in order. */
  readonly waits: number[] = []
  chance = 0.5
  #nowMs = 0
  #timers: Timer[] = []
  #wakers: (() => void)[] = []
  readonly dial = realEnvironment.dial

  readonly monotonicMs = (): number => this.#nowMs
  readonly dateMs = this.monotonicMs

  random(): number {
    return this.chance
  }

  after(ms: number, call: () => void): () => void {
    const timer = { atMs: this.#nowMs + ms, call }
    this.#timers.push(timer)
    this.waits.push(ms)
    for (const wake of this.#wakers.splice(0)) wake()
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer)
    }
  }

  /** Advances the clock and calls the timers that are due, in order. */
  advance(ms: number): void {
    const endMs = this.#nowMs + ms
    for (;;) {
      const due = this.#timers.filter(({ atMs }) => atMs <= endMs).sort((a, b) => a.atMs - b.atMs)[0]
      if (due === undefined) break
      this.#timers = this.#timers.filter((other) => other !== due)
      this.#nowMs = Math.max(this.#nowMs, due.atMs)
      due.call()
    }
    this.#nowMs = endMs
  }

  get pending(): number {
    return this.#timers.length
  }

  /** Resolves when a timer is set that is due in `ms` milliseconds. */
  async waited(ms: number): Promise<void> {
    while (!this.#timers.some(({ atMs }) => atMs - this.#nowMs === ms)) {
      await new Promise<void>((resolve) => this.#wakers.push(resolve))
    }
  }
}
