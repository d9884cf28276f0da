// TlsFailures: reports failed TLS handshakes. Members retry several times a second, and any machine can cause such a
// failure, so each cause is reported once a minute for each peer, and the number of reports in a minute is limited.

import type { Clock } from '../../../lib/internal/base.ts'
import { TransportFault } from './fault.ts'

const periodMs = 60_000
const reportsMax = 32

/** Begins the message of each such fault. It also marks a `bye` that is caused by one. */
export const tlsFailed = 'The TLS handshake failed: '

export const tlsFault = (cause: string): TransportFault => new TransportFault('TLS', `${tlsFailed}${cause}.`)

export class TlsFailures {
  readonly #clock: Clock
  readonly #onReport: (peer: string, fault: TransportFault) => void
  readonly #reported = new Set<string>()
  #periodEndMs = 0

  constructor(clock: Clock, onReport: (peer: string, fault: TransportFault) => void) {
    this.#clock = clock
    this.#onReport = onReport
  }

  /** `peer` must be the same at each attempt, so it has no source port. */
  report(peer: string, fault: TransportFault): void {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs >= this.#periodEndMs) {
      this.#reported.clear()
      this.#periodEndMs = nowMs + periodMs
    }
    const key = `${peer} ${fault.message}`
    if (this.#reported.has(key) || this.#reported.size >= reportsMax) return
    this.#reported.add(key)
    this.#onReport(peer, fault)
  }
}
