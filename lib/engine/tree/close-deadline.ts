// CloseDeadline: how long `close` waits for work that no acknowledged write depends on.
//
// Background work always has a deadline. A *timeout* exists only if a caller of `close` gives one. It takes the place of
// the default deadline, and also ends the waits that have none, such as that for the build of a unique index.

import { type Cancel, sleep, WakeSignal } from '../../base/clock.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'

export class CloseDeadline {
  /** Is woken when the deadline or the timeout has passed or has moved. */
  readonly changes = new WakeSignal()
  #state: 'open' | 'closing' | 'closed' = 'open'
  #beganMs = 0
  #endMs = Number.POSITIVE_INFINITY
  #timeoutEndMs: number | undefined
  #follower: CloseDeadline | undefined
  #cancelTimer: Cancel | undefined

  get hasPassed(): boolean {
    return this.remainingMs() === 0
  }

  get hasTimedOut(): boolean {
    return this.#timeoutEndMs !== undefined && timers.monotonicMs() >= this.#timeoutEndMs
  }

  /** What is left of the first `share` of the time. It is infinite while the database is open. */
  remainingMs(share = 1): number {
    if (this.#state === 'open') return Number.POSITIVE_INFINITY
    return Math.max(0, (this.#endMs - this.#beganMs) * share - (timers.monotonicMs() - this.#beganMs))
  }

  /** Sets the timeout. Once the database is closing, that can only shorten the wait. */
  limit(timeoutMs: number): void {
    this.#timeoutEndMs = Math.min(this.#timeoutEndMs ?? Number.POSITIVE_INFINITY, timers.monotonicMs() + timeoutMs)
    this.#endMs = Math.min(this.#endMs, this.#timeoutEndMs)
    this.#follower?.limit(timeoutMs)
    this.#update()
  }

  /** Gives the present timeout and all later ones to a database that closes as a part of this one. */
  passTo(follower: CloseDeadline): void {
    this.#follower = follower
    if (this.#timeoutEndMs !== undefined) follower.limit(this.#timeoutEndMs - timers.monotonicMs())
  }

  begin(defaultMs: number): void {
    this.#state = 'closing'
    this.#beganMs = timers.monotonicMs()
    this.#endMs = this.#timeoutEndMs ?? this.#beganMs + defaultMs
    this.#update()
  }

  end(): void {
    this.#state = 'closed'
    this.#cancelTimer?.()
  }

  /** Resolves to true when the work has ended, or to false when `remainingMs` has reached 0. */
  async wait(work: Promise<unknown>, remainingMs: () => number): Promise<boolean> {
    const woken = new WakeSignal()
    const stopListening = this.changes.listen(() => woken.wake())
    let hasEnded = false
    const onEnd = (): void => {
      hasEnded = true
      woken.wake()
    }
    work.then(onEnd, onEnd)
    for (let ms = remainingMs(); ms > 0 && !hasEnded; ms = remainingMs()) await sleep(keepAliveTimers, ms, woken)
    stopListening()
    return hasEnded
  }

  #update(): void {
    if (this.#state === 'closed') return
    const nowMs = timers.monotonicMs()
    const nextMs = this.#endMs > nowMs ? this.#endMs : (this.#timeoutEndMs ?? nowMs)
    this.#cancelTimer?.()
    this.#cancelTimer =
      nextMs > nowMs && Number.isFinite(nextMs) ? timers.after(nextMs - nowMs, () => this.#update()) : undefined
    this.changes.wake()
  }
}
