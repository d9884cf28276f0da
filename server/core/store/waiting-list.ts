// WaitingList: calls that wait for a leader, in their order and for a limited time.
import { StoreError } from './store.ts'

/** How long a call waits. An election usually takes less than a second. */
export const leaderWaitMs = 2_000

export class WaitingList<Call extends { readonly reject: (error: Error) => void }> {
  #waiting: { readonly call: Call; readonly untilMs: number }[] = []

  get count(): number {
    return this.#waiting.length
  }

  /** When the first call has waited for `leaderWaitMs`; undefined if no call waits. */
  get firstUntilMs(): number | undefined {
    return this.#waiting[0]?.untilMs
  }

  add(call: Call, nowMs: number): void {
    this.#waiting.push({ call, untilMs: nowMs + leaderWaitMs })
  }

  /** Removes the first call and returns it. */
  shift(): Call | undefined {
    return this.#waiting.shift()?.call
  }

  /** Rejects the calls that have waited for `leaderWaitMs` with NO_LEADER. */
  rejectLate(nowMs: number, message: string): void {
    const late = this.#waiting.filter(({ untilMs }) => untilMs <= nowMs)
    if (late.length === 0) return
    this.#waiting = this.#waiting.filter(({ untilMs }) => untilMs > nowMs)
    const error = new StoreError('NO_LEADER', message)
    for (const { call } of late) call.reject(error)
  }

  rejectAll(error: Error): void {
    for (const { call } of this.#waiting.splice(0)) call.reject(error)
  }
}
