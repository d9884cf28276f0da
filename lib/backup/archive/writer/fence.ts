// The fence: a log object of the kind 'seal' that pauses the writer of an archive while `restoreIfMissing` takes its last
// steps. Only the 'start' of the restored database replaces that writer. If none follows in time, the writer continues.
//
// No clock decides which of the two gets the archive, because only one can create the next log object.

import { sleep } from '../../../base/clock.ts'
import { VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import { Chain } from '../log/chain.ts'
import { following, type Link } from '../log/log-object.ts'
import { conflict } from './succession.ts'

export const fenceTimeoutMs = 10_000
const pollMs = 250
const attemptsMax = 100
const liftTimeoutMs = 2_000

export const busyWriter = ({ bucket }: Chain): VarveError =>
  new VarveError(
    'VARVE_ARCHIVE_CONFLICT',
    `The archive ${bucket.url} cannot be taken over while its writer uploads without pause. Stop that writer.`
  )

/** The side of the restore. */
export class Fence {
  readonly #chain: Chain
  readonly #clock: () => number
  /** The number of the last attempt. A request that has failed may have arrived. */
  #number = 0

  constructor(chain: Chain, clock: () => number) {
    this.#chain = chain
    this.#clock = clock
  }

  get isSet(): boolean {
    return this.#number > 0
  }

  /**
   * `known` is the number of a log object. An existing fence may be about to expire, so it is not used. Resolves to the
   * earliest time at which the writer can have seen the fence: an outage may delay the reply by minutes.
   */
  async set(known: number): Promise<number> {
    const chain = this.#chain
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const link = await chain.readLast((await chain.findEnd(Math.max(known, this.#number))).number)
      this.#number = link.number + 1
      const fence = { ...following(link, 'seal', this.#clock()), expiring: this.#number }
      const sentMs = timers.monotonicMs()
      if ((await chain.create(fence)) !== undefined) return sentMs
    }
    throw busyWriter(chain)
  }

  /** Lets the writer continue at once, with a log object that changes nothing. It works after a cancellation, too. */
  async lift(): Promise<void> {
    if (!this.isSet) return
    const timeout = new AbortController()
    const cancel = timers.after(liftTimeoutMs, () => timeout.abort(), true)
    try {
      const chain = new Chain(this.#chain.bucket, timeout.signal, this.#chain.keys)
      const { link } = await chain.read(this.#number)
      if (link.kind === 'seal') await chain.create(following(link, 'base', this.#clock()))
    } catch {
      // The fence expires instead.
    } finally {
      cancel()
    }
  }
}

/** The side of the writer. */
export class FenceWait {
  readonly #clock: () => number
  #number: number | undefined
  #expiresMs = 0

  constructor(clock: () => number) {
    this.#clock = clock
  }

  /** Whether the last log object is a fence that has not expired. If so, it resolves after a pause. */
  async holds(chain: Chain, tail: Link, isStarting: boolean): Promise<boolean> {
    if (tail.kind !== 'seal') return false
    if (tail.number !== this.#number) {
      if (tail.expiring !== tail.number && !isStarting) throw conflict(chain, 'replaced')
      // The date comes from another machine. It counts only at the start, or short processes would never get past it.
      const ageMs = isStarting ? Math.max(0, this.#clock() - tail.createdMs) : 0
      this.#number = tail.number
      this.#expiresMs = timers.monotonicMs() + fenceTimeoutMs - ageMs
    }
    if (timers.monotonicMs() >= this.#expiresMs) return false
    await sleep(timers, pollMs, chain.signal)
    return true
  }
}
