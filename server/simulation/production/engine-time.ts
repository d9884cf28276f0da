// EngineTime: replaces the monotonic clock and the timers of the engine by those of a scheduler, until `end` is called.
// The timers of JavaScript stay real, so that servers and clients on sockets can take part in a test.
import { type Cancel, timerMsMax } from '../../../lib/internal/base.ts'
import { timers } from '../../../lib/internal/store.ts'
import { Scheduler } from '../scheduler.ts'

export interface EngineTimeOptions {
  readonly scheduler?: Scheduler
  /** The first value of the engine's clock. */
  readonly startMs?: number
  /** Each reading advances the engine's clock by this much, so that long work still yields to the event loop. */
  readonly msPerReading?: number
  /** Called after each timer. */
  readonly onTimer?: () => void
}

export class EngineTime {
  readonly #scheduler: Scheduler
  readonly #onTimer: (() => void) | undefined
  readonly #replaced = { monotonicMs: timers.monotonicMs, after: timers.after }
  /** The callbacks stay here, because the scheduler keeps a cancelled timer until it is due, and a callback may hold a database. */
  readonly #pending = new Map<{ readonly atMs: number }, () => void>()

  constructor({ scheduler = new Scheduler(), startMs = 0, msPerReading = 0, onTimer }: EngineTimeOptions = {}) {
    this.#scheduler = scheduler
    this.#onTimer = onTimer
    let readings = 0
    const monotonicMs = (): number => startMs + scheduler.nowMs + ++readings * msPerReading
    Object.assign(timers, { monotonicMs, after: this.after })
  }

  get nowMs(): number {
    return this.#scheduler.nowMs
  }

  /** The number of timers that have neither fired nor been cancelled. */
  get timerCount(): number {
    return this.#pending.size
  }

  readonly after = (ms: number, call: () => void): Cancel => {
    const delayMs = Math.min(Math.max(1, Math.ceil(ms)), timerMsMax)
    const timer = { atMs: this.nowMs + delayMs }
    this.#pending.set(timer, call)
    this.#scheduler.after(delayMs, () => {
      const due = this.#pending.get(timer)
      if (due === undefined) return
      this.#pending.delete(timer)
      due()
      this.#onTimer?.()
    })
    return () => void this.#pending.delete(timer)
  }

  /** Advances the clock and fires the timers that become due. */
  pass(ms: number): void {
    const endMs = this.nowMs + ms
    this.#scheduler.after(ms, () => {})
    while (this.#scheduler.nextMs <= endMs) this.#scheduler.step()
  }

  /** Advances the clock to the next timer. Returns false if none is due by `lastMs`. */
  passToNextTimer(lastMs = Number.MAX_VALUE): boolean {
    let nextMs = Number.POSITIVE_INFINITY
    for (const { atMs } of this.#pending.keys()) nextMs = Math.min(nextMs, atMs)
    if (nextMs > lastMs) return false
    this.pass(nextMs - this.nowMs)
    return true
  }

  end(): void {
    Object.assign(timers, this.#replaced)
  }
}
