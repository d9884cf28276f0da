// WaitingList: calls that wait in their order, each for a limited time.

export interface Waiting<Call> {
  readonly call: Call
  readonly sinceMs: number
}

export class WaitingList<Call extends { readonly reject: (error: Error) => void }> {
  #waiting: Waiting<Call>[] = []

  get count(): number {
    return this.#waiting.length
  }

  /** The first call first. */
  get all(): readonly Waiting<Call>[] {
    return this.#waiting
  }

  add(call: Call, nowMs: number): void {
    this.#waiting.push({ call, sinceMs: nowMs })
  }

  /** Removes the first call and returns it. */
  shift(): Call | undefined {
    return this.#waiting.shift()?.call
  }

  /** Removes the calls that pass the test, by default all, and returns them. */
  take(isTaken: (waiting: Waiting<Call>) => boolean = () => true): Call[] {
    const taken: Call[] = []
    if (this.#waiting.length === 0) return taken
    this.#waiting = this.#waiting.filter((waiting) => {
      if (!isTaken(waiting)) return true
      taken.push(waiting.call)
      return false
    })
    return taken
  }

  /** Rejects the calls that have waited for `waitMs`. They share one error, because its stack trace is costly. */
  rejectLate(nowMs: number, waitMs: number | ((call: Call) => number), errorOf: () => Error): void {
    const late = this.take(
      ({ call, sinceMs }) => sinceMs + (typeof waitMs === 'number' ? waitMs : waitMs(call)) <= nowMs
    )
    if (late.length === 0) return
    const error = errorOf()
    for (const { reject } of late) reject(error)
  }

  rejectAll(error: Error): void {
    for (const { reject } of this.take()) reject(error)
  }
}
