// ServerTime: the time of the servers, as their replies state it. Signatures and the expiry of credentials go by it, so a
// wrong clock of this machine stops no request.

import { systemClock } from '../../../options/options.ts'
import type { HttpReply } from './http.ts'

/** S3 tolerates 15 minutes, and STS 5. */
const skewMsMax = 240_000

export class ServerTime {
  #skewMs = 0

  /** Milliseconds since 1970. */
  nowMs(): number {
    return systemClock() + this.#skewMs
  }

  /** Returns whether the request had another time than the server. */
  learn({ headers }: HttpReply, signedMs: number): boolean {
    const serverMs = Date.parse(headers.date ?? '')
    const isSkewed = Math.abs(serverMs - signedMs) > skewMsMax
    if (isSkewed) this.#skewMs = serverMs - systemClock()
    return isSkewed
  }
}
