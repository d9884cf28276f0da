// VirtualTime: replaces the timers, the event loop turns and the monotonic clock of the process by those of the
// scheduler while a simulation lasts. The engine takes them from lib/base/timers.ts, the server from the JavaScript
// globals. So no part of a simulation depends on real time, and between two events all promises are settled.
//
// The replacements affect the whole process, so only one simulation is possible at a time.

import type { Cancel } from '../../../lib/internal/base.ts'
import { timers } from '../../../lib/internal/store.ts'
import type { Scheduler } from '../scheduler.ts'
import { EngineTime } from './engine-time.ts'

/** The methods of a timer that the server calls. */
class VirtualTimer {
  readonly cancel: Cancel

  constructor(cancel: Cancel) {
    this.cancel = cancel
  }

  unref(): this {
    return this
  }

  ref(): this {
    return this
  }

  hasRef(): boolean {
    return false
  }
}

type Call = (...values: never[]) => void

const turnOfTheLoop = globalThis.setImmediate
const realTurn = (): Promise<void> => new Promise((resolve) => turnOfTheLoop(resolve))
const replaced = ['setTimeout', 'clearTimeout', 'setImmediate', 'clearImmediate'] as const

let isRunning = false

export class VirtualTime {
  readonly #engineTime: EngineTime
  /** Callbacks for the next turn of the event loop. */
  readonly #turns: (() => void)[] = []
  readonly #real = new Map<string, unknown>()
  readonly #realNextTurn = timers.nextTurn
  readonly #ownNow = Object.getOwnPropertyDescriptor(performance, 'now')

  /** Installs virtual time until `end` is called. `onTimer` is called after each timer. */
  constructor(scheduler: Scheduler, onTimer: () => void) {
    if (isRunning) throw new Error('Another simulation of production code runs in this process.')
    isRunning = true
    this.#engineTime = new EngineTime({ scheduler, onTimer })
    for (const name of replaced) this.#real.set(name, globalThis[name])
    const cancel = (timer: unknown): void => {
      if (timer instanceof VirtualTimer) timer.cancel()
    }
    Object.assign(globalThis, {
      setTimeout: (call: Call, ms = 1, ...values: never[]) =>
        new VirtualTimer(this.#engineTime.after(ms, () => call(...values))),
      setImmediate: (call: Call, ...values: never[]) => {
        let isCancelled = false
        this.#turns.push(() => {
          if (!isCancelled) call(...values)
        })
        return new VirtualTimer(() => {
          isCancelled = true
        })
      },
      clearTimeout: cancel,
      clearImmediate: cancel
    })
    performance.now = () => scheduler.nowMs
    timers.nextTurn = (call) => void this.#turns.push(call)
  }

  /** Runs all pending callbacks and promises without virtual time passing. */
  async runPending(): Promise<void> {
    await realTurn()
    for (let call = this.#turns.shift(); call !== undefined; call = this.#turns.shift()) {
      call()
      await realTurn()
    }
  }

  end(): void {
    for (const [name, value] of this.#real) Object.assign(globalThis, { [name]: value })
    this.#engineTime.end()
    timers.nextTurn = this.#realNextTurn
    if (this.#ownNow === undefined) Reflect.deleteProperty(performance, 'now')
    else Object.defineProperty(performance, 'now', this.#ownNow)
    isRunning = false
  }
}
