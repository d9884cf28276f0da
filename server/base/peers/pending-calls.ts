// PendingCalls: the requests to other members that wait for their answers, by request id. A call ends once, so an
// answer that is late, repeated or has an unknown id is ignored. `Request` is what the owner keeps about each call.
import type { Cancel, Clock } from '../../../lib/internal/base.ts'

interface Call<Answer, Request> {
  readonly request: Request
  readonly resolve: (answer: Answer) => void
  readonly reject: (error: Error) => void
  readonly cancelTimer: Cancel | undefined
}

export interface Timeout {
  readonly ms: number
  /** It runs if the call is still pending after `ms`, and has to end the call. */
  readonly onTimeout: () => void
}

export class PendingCalls<Answer, Request = undefined> {
  readonly #clock: Pick<Clock, 'after'>
  /** The ids of answers come from other members, and are not checked. */
  readonly #calls = new Map<unknown, Call<Answer, Request>>()

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock
  }

  get size(): number {
    return this.#calls.size
  }

  add(id: number | string, request: Request, timeout?: Timeout): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const cancelTimer = timeout && this.#clock.after(timeout.ms, timeout.onTimeout)
      this.#calls.set(id, { request, resolve, reject, cancelTimer })
    })
  }

  get(id: unknown): Request | undefined {
    return this.#calls.get(id)?.request
  }

  /** Yields the oldest call first. Calls may end during the iteration. */
  *[Symbol.iterator](): Generator<[id: unknown, request: Request]> {
    for (const [id, { request }] of this.#calls) yield [id, request]
  }

  resolve(id: unknown, answer: Answer): void {
    this.#take(id)?.resolve(answer)
  }

  reject(id: unknown, error: Error): void {
    this.#take(id)?.reject(error)
  }

  #take(id: unknown): Call<Answer, Request> | undefined {
    const call = this.#calls.get(id)
    this.#calls.delete(id)
    call?.cancelTimer?.()
    return call
  }
}
