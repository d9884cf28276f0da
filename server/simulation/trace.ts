// Trace: a running hash of all events with their times and arguments. Two simulations with the same hash executed the
// same events.
import { fold, hashText } from './random.ts'
import type { Scheduler } from './scheduler.ts'

/** Receives one line per event: time, name and arguments. */
export type TraceListener = (line: string) => void

export class Trace {
  readonly #scheduler: Scheduler
  readonly #listener: TraceListener | undefined
  readonly #codes = new Map<string, number>()
  #high = 0x243f6a88
  #low = 0x85a308d3

  constructor(scheduler: Scheduler, listener?: TraceListener) {
    this.#scheduler = scheduler
    this.#listener = listener
  }

  note(what: string, a = 0, b = 0, c = 0, d = 0): void {
    let code = this.#codes.get(what)
    if (code === undefined) {
      code = hashText(what)
      this.#codes.set(what, code)
    }
    this.#low = fold(fold(this.#low, code), this.#scheduler.nowMs)
    this.#high = fold(fold(fold(fold(this.#high ^ this.#low, a), b), c), d)
    this.#listener?.(`${this.#scheduler.nowMs} ms  ${what} ${a} ${b} ${c} ${d}`)
  }

  /** 16 hexadecimal digits. */
  hash(): string {
    return [this.#high, this.#low].map((part) => (part >>> 0).toString(16).padStart(8, '0')).join('')
  }
}
