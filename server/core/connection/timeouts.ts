// Timeouts: decides whether a client exceeds its time limits. Each connection is checked about once a second, which is
// cheaper than a timer for each.
import { fallbackHandshakeMs, type Limits } from './limits.ts'

/** The state of a connection at a check. */
export interface Progress {
  readonly isAuthenticated: boolean
  /** More than half of `limits.connections` are in use. */
  readonly isCrowded?: boolean
  /** Requests are running, or the client has subscriptions and waits for messages. */
  readonly isBusy: boolean
  /** The input ends in the middle of a request. */
  readonly isUnfinished: boolean
  readonly heldBytes: number
  /** The number of requests decoded so far. */
  readonly requests: number
  /** The time of the last input. */
  readonly activeMs: number
}

export class Timeouts {
  readonly #limits: Limits
  readonly #connectedMs: number
  /** The number of requests at the last check, and the time since when the present request is unfinished. */
  #requests = 0
  #unfinishedMs: number
  #busyMs: number

  constructor(limits: Limits, connectedMs: number) {
    this.#limits = limits
    this.#connectedMs = connectedMs
    this.#unfinishedMs = connectedMs
    this.#busyMs = connectedMs
  }

  /** The setting because of which the connection has to be closed, if there is one. */
  exceeded(progress: Progress, nowMs: number): `limits.${'handshake' | 'request' | 'idle'}_ms` | undefined {
    const { handshakeMs, requestMs, idleMs } = this.#limits
    if (progress.isBusy) this.#busyMs = nowMs
    if (progress.isBusy || !progress.isUnfinished || progress.requests !== this.#requests) {
      this.#requests = progress.requests
      this.#unfinishedMs = nowMs
    }
    const loginMs = handshakeMs || (progress.isCrowded === true ? fallbackHandshakeMs : Number.POSITIVE_INFINITY)
    if (!progress.isAuthenticated && nowMs - this.#connectedMs > loginMs) return 'limits.handshake_ms'
    if (requestMs > 0 && nowMs - this.#unfinishedMs > requestMs + progress.heldBytes) return 'limits.request_ms'
    return idleMs > 0 && nowMs - Math.max(this.#busyMs, progress.activeMs) > idleMs ? 'limits.idle_ms' : undefined
  }
}
