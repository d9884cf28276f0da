// Forecast: tells from the rate of the running merge that it cannot end before a deadline.

import { timers } from '../../base/timers.ts'
import { Alarm } from '../tree/alarm.ts'

export interface Progress {
  readonly job: number
  readonly entries: number
  readonly entriesRead: number
  /** An estimate of the size of the inputs. It is too low if their keys share long prefixes. */
  readonly bytes: number
  readonly bytesRead: number
}

export interface ForecastContext {
  readonly progress: () => Progress | undefined
  readonly remainingMs: () => number
  readonly onTooSlow: () => void
}

const tickMs = 100
/** A rate is measured for at least this long. */
const measuredMsMin = 400
/** A job reports its progress after at most this many entries, so it may be that much further. */
const unreportedEntries = 1024

export class Forecast {
  readonly #context: ForecastContext
  readonly #alarm = new Alarm(() => this.#check())
  #first: (Progress & { readonly ms: number }) | undefined

  constructor(context: ForecastContext) {
    this.#context = context
    this.#check()
  }

  #check(): void {
    const { progress, remainingMs, onTooSlow } = this.#context
    const now = progress()
    const ms = timers.monotonicMs()
    this.#alarm.set(tickMs)
    if (now?.job !== this.#first?.job) this.#first = now && { ...now, ms }
    if (now === undefined || this.#first === undefined || ms - this.#first.ms < measuredMsMin) return
    const entriesRead = Math.min(now.entries, now.entriesRead + unreportedEntries)
    const byEntries = (now.entries - entriesRead) / (entriesRead - this.#first.entriesRead)
    const bytesLeft = now.bytes - now.bytesRead
    const byBytes = bytesLeft > 0 ? bytesLeft / (now.bytesRead - this.#first.bytesRead) : byEntries
    // The sizes of entries may differ by key range, as with documents and their tags. So both measures have to miss the deadline.
    if (!(Math.min(byEntries, byBytes) * (ms - this.#first.ms) > remainingMs())) return
    this.#first = undefined
    onTooSlow()
  }

  end(): void {
    this.#alarm.end()
  }
}
