// BatchingDelay: lets the callers that share a connection to a distant cluster share its round trips too.
//
// The calls of a `Promise.all`, or of workers that have got their replies together, arrive one by one within a short time. The
// first would begin a job, and the others would wait for its round trip before they begin their own. A connection that
// shows this pattern therefore waits for the rest of the requests before it decodes the first.
//
// A *cycle* lasts from the time at which input could be decoded until that input is answered. It shows the pattern if further
// input has arrived, and all of it early. Requests that arrive at random times, or all at once, are hardly ever delayed.

import type { ServerView } from '../commands/base/caller.ts'

/** Timers are too coarse for shorter round trips. */
const roundTripMsMin = 1.5
/** The score rises by 1 for the pattern. It falls by 2 for late input, and by 1 for a delay without further input. */
const delayingScore = 5
const scoreMax = 9
/** The delay follows an earlier end of the input by this factor for each cycle. */
const decay = 0.75

type Timing = Pick<ServerView, 'monotonicMs' | 'after'>

export class BatchingDelay {
  readonly #clock: Timing
  readonly #roundTripMs: () => number
  #score = 0
  #delayMs = 0
  /** The times of the running cycle: its start, the end of its delay, and its last further input. */
  #beganMs: number | undefined
  #decodedMs = 0
  #receivedMs: number | undefined
  /** The next cycle handles input that has missed the last one, so it does not lower the score. */
  #isRestNext = false
  #end: (() => void) | undefined

  /** `roundTripMs` is the time to a majority of the members and back. */
  constructor(clock: Timing, roundTripMs: () => number) {
    this.#clock = clock
    this.#roundTripMs = roundTripMs
  }

  received(): void {
    if (this.#beganMs !== undefined) this.#receivedMs = this.#clock.monotonicMs()
  }

  /** Has to be called before input is decoded. After a promise, the call has to be repeated. */
  begin(mayDelay: boolean): Promise<undefined> | undefined {
    if (this.#beganMs !== undefined || this.#roundTripMs() < roundTripMsMin) return undefined
    this.#beganMs = this.#decodedMs = this.#clock.monotonicMs()
    this.#receivedMs = undefined
    if (!mayDelay || this.#score < delayingScore) return undefined
    return new Promise((resolve) => {
      const cancel = this.#clock.after(Math.floor(this.#delayMs) + 1, () => this.end())
      this.#end = () => {
        cancel()
        this.#end = undefined
        this.#decodedMs = this.#clock.monotonicMs()
        resolve(undefined)
      }
    })
  }

  /** Ends a running delay. */
  end(): void {
    this.#end?.()
  }

  /** The decoded input is answered. */
  answered(): void {
    if (this.#beganMs === undefined) return
    const beganMs = this.#beganMs
    const wasRest = this.#isRestNext
    this.#beganMs = undefined
    this.#isRestNext = this.#receivedMs !== undefined && this.#receivedMs >= this.#decodedMs
    if (this.#receivedMs === undefined) {
      if (this.#score >= delayingScore && !wasRest) this.#score--
      return
    }
    const spreadMs = this.#receivedMs - beganMs
    const waitedMs = this.#clock.monotonicMs() - this.#decodedMs
    const isEarly = spreadMs < Math.min(waitedMs / 2, this.#roundTripMs())
    this.#score = isEarly ? Math.min(scoreMax, this.#score + 1) : Math.max(0, this.#score - 2)
    if (isEarly) this.#delayMs = Math.max(spreadMs, decay * this.#delayMs)
  }
}
