// The fence: a log object of the kind 'seal' that pauses the writer of an archive while `restoreIfMissing` takes its last
// steps. Only the 'start' of the restored database replaces that writer. If none follows in time, the writer continues.
//
// No clock decides which of the two gets the archive, because only one can create the next log object.
//
// A busy writer has acknowledged writes that it has not uploaded. So the first fence *invites* it to upload them, and a
// second one follows when it has done so, or its time is over. The writer refuses writes from the first fence that it sees.
//
//   records (nextMs) → seal (inviting) → the last records → seal → start

import { sleep } from '../../../base/clock.ts'
import { VarveError } from '../../../base/errors.ts'
import { keepAliveTimers, timers } from '../../../base/timers.ts'
import { Chain } from '../log/chain.ts'
import { following, type Link } from '../log/log-object.ts'
import { conflict } from './succession.ts'

export const fenceTimeoutMs = 10_000
const pollMs = { writer: 250, restore: 50, expiry: 1_000 } as const
/** The time that a writer gets beyond its interval, to find the fence and upload. */
const lastUploadMs = 1_000
/** A restore does not wait for a writer with a longer interval. */
const intervalMsMax = 5_000
/** S3 states its times in seconds. */
const storeClockStepMs = 1_000
const attemptsMax = 100
const liftTimeoutMs = 2_000

export const busyWriter = ({ bucket }: Chain): VarveError =>
  new VarveError(
    'VARVE_ARCHIVE_CONFLICT',
    `The archive ${bucket.url} cannot be taken over while its writer uploads without pause. Stop that writer.`
  )

export const fenced = ({ bucket }: Chain): VarveError =>
  new VarveError(
    'VARVE_ARCHIVE_CONFLICT',
    `Another database is taking over the archive ${bucket.url}, so this database refuses writes. Send them to the other one. ` +
      `If that does not start, writes resume after about ${fenceTimeoutMs / 1000} seconds.`
  )

/** @see LogObjectHeader.nextMs */
export const nextMsOf = (intervalMs: number): number | undefined =>
  intervalMs > intervalMsMax ? undefined : intervalMs + lastUploadMs

export const isInviting = ({ number, inviting }: Link): boolean => inviting === number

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
      const inviting = link.nextMs === undefined ? undefined : this.#number
      const fence = { ...following(link, 'seal', this.#clock()), expiring: this.#number, inviting, nextMs: undefined }
      const sentMs = timers.monotonicMs()
      if ((await chain.create(fence)) === undefined) continue
      if (link.nextMs === undefined) return sentMs
      await this.#awaitWriter(Math.min(link.nextMs, intervalMsMax + lastUploadMs))
    }
    throw busyWriter(chain)
  }

  // Resolves when the writer has uploaded after the fence, or would have done so.
  async #awaitWriter(nextMs: number): Promise<void> {
    const chain = this.#chain
    const beganMs = timers.monotonicMs()
    const [last, fence] = await Array.fromAsync(chain.list(this.#number - 1, this.#number))
    const passedMs = Math.max(0, (fence?.modifiedMs ?? 0) - (last?.modifiedMs ?? 0) - storeClockStepMs)
    while (timers.monotonicMs() - beganMs < nextMs - passedMs && !(await chain.has(this.#number + 1)))
      await sleep(keepAliveTimers, pollMs.restore, chain.signal)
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

  /** Whether the last log object is a fence that has not expired, or the last upload after one. */
  holds(chain: Chain, tail: Link, isStarting: boolean): boolean {
    const isLastUpload = tail.inviting === this.#number && tail.inviting === tail.number - 1 && tail.kind === 'records'
    if (tail.kind !== 'seal' && !isLastUpload) return false
    if (tail.kind === 'seal' && tail.number !== this.#number) {
      if (tail.expiring !== tail.number && !isStarting) throw conflict(chain, 'replaced')
      // The date comes from another machine. It counts only at the start, or short processes would never get past it.
      const ageMs = isStarting ? Math.max(0, this.#clock() - tail.createdMs) : 0
      this.#number = tail.number
      this.#expiresMs = timers.monotonicMs() + fenceTimeoutMs - ageMs
    }
    return this.isRunning
  }

  /** Whether the last fence that was seen has time left. */
  get isRunning(): boolean {
    return timers.monotonicMs() < this.#expiresMs
  }

  /** Resolves to true when the fence has expired, and the writer has had the time for one more look at the bucket. */
  async expiry({ signal }: Chain): Promise<boolean> {
    for (;;) {
      const wasRunning = this.isRunning
      if ((await sleep(timers, pollMs.expiry, signal)) === 'interrupted') return false
      if (!wasRunning && !this.isRunning) return true
    }
  }

  async pause({ signal }: Chain): Promise<void> {
    await sleep(timers, pollMs.writer, signal)
  }
}
