// Lease: keeps the removal of tables in a bucket apart from the backups that are being made, which may need them.
//
// A writer puts the empty object locks/<kind>-<random>, and then lists that folder. So of two writers, at least one sees
// the other. The holder writes its object again from time to time. Others ignore it once it is old by the store's clock,
// and the holder stops long before that by its own. Readers take no lease, and need no right to write.

import { onAbort } from '../../../base/abort.ts'
import type { Cancel } from '../../../base/clock.ts'
import { VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import type { Bucket } from '../../buckets/bucket.ts'
import { bucketError } from '../../buckets/store.ts'

export type Kind = 'add' | 'remove'

const renewalMs = 20_000
const validMs = 180_000
export const abandonedMs = 300_000
/** A cancelled call waits this long for the removal of its lease. */
const releaseMs = 1000
/** A renewal does not wait through an outage, because the next one follows. */
const renewalAttempts = 5
export const leasePattern: RegExp = /^(add|remove)-[\da-f]{24}$/
const lapse = 'LeaseRanOut'
const lapsesMax = 2

/** Repeats work whose lease has run out, which an outage can cause. Each attempt has to take a lease and look again. */
export async function despiteLapses<Result>(work: () => Promise<Result>): Promise<Result> {
  for (let lapses = 0; ; lapses++) {
    try {
      return await work()
    } catch (error) {
      if (!(error instanceof VarveError && error.cause === lapse) || lapses === lapsesMax) throw error
    }
  }
}

export class Lease {
  readonly #locks: Bucket
  readonly #name: string
  readonly #signal: AbortSignal
  /** Aborted when the lease has run out or is given up, or the caller's signal is aborted. */
  readonly #ended = new AbortController()
  readonly #stopListening: () => void
  #endMs = Number.NEGATIVE_INFINITY
  #cancelTimer: Cancel | undefined

  private constructor(repository: Bucket, kind: Kind, signal: AbortSignal) {
    this.#locks = repository.at('locks')
    this.#name = `${kind}-${repository.randomName()}`
    this.#signal = signal
    this.#stopListening = onAbort(signal, () => this.#ended.abort())
    if (signal.aborted) this.#ended.abort()
  }

  static async take(repository: Bucket, kind: Kind, signal?: AbortSignal): Promise<Lease> {
    const lease = new Lease(repository, kind, signal ?? new AbortController().signal)
    try {
      await lease.#begin()
      return lease
    } catch (error) {
      await lease.release()
      throw error
    }
  }

  /** Whether a lease of this kind is held, other than `own`. Removes abandoned leases. */
  isHeld(kind: Kind, own?: Lease): Promise<boolean> {
    return this.whileValid(async (options) => {
      const leases = (await Array.fromAsync(this.#locks.list('', options))).filter(({ name }) =>
        leasePattern.test(name)
      )
      const nowMs = leases.find(({ name }) => name === this.#name)?.modifiedMs
      if (nowMs === undefined) throw bucketError(`${this.#locks.url} does not list an object that was just written.`)
      let isHeld = false
      for (const { name, modifiedMs } of leases) {
        if (nowMs - modifiedMs > abandonedMs) await this.#locks.delete(name, options).catch(() => undefined)
        else isHeld ||= name.startsWith(kind) && (own === undefined || name !== own.#name)
      }
      return isHeld
    })
  }

  /** Rejects unless the lease is valid from the start of `work` to its end. The signal tells `work` when to stop. */
  async whileValid<Result>(work: (options: { signal: AbortSignal }) => Promise<Result>): Promise<Result> {
    this.#check()
    return work({ signal: this.#ended.signal }).finally(() => this.#check())
  }

  /** Stops renewing. Others respect the lease until it is abandoned. */
  leave(): void {
    this.#cancelTimer?.()
    this.#stopListening()
    this.#ended.abort()
  }

  /** Resolves to false if the lease cannot be removed. It then runs out. */
  async release(): Promise<boolean> {
    this.leave()
    const limit = new AbortController()
    const hurry = (): void => {
      this.#cancelTimer = timers.after(releaseMs, () => limit.abort())
    }
    if (this.#signal.aborted) hurry()
    const stopListening = onAbort(this.#signal, hurry)
    const removal = this.#locks.delete(this.#name, { signal: limit.signal, attempts: 2 })
    const [{ status }] = await Promise.allSettled([removal])
    stopListening()
    this.#cancelTimer?.()
    return status === 'fulfilled'
  }

  get hasRunOut(): boolean {
    return timers.monotonicMs() >= this.#endMs
  }

  #check(): void {
    if (!this.hasRunOut) return
    this.leave()
    const text = `The lease in ${this.#locks.url} could not be renewed for ${validMs / 1000} s. Try again.`
    throw new VarveError('VARVE_BUCKET', text, { cause: lapse })
  }

  // The time of a lease counts from the start of its request. So one that has waited through an outage is written again.
  async #begin(): Promise<void> {
    for (let round = 0; round < 2 && this.#endMs - timers.monotonicMs() < validMs / 2; round++) {
      this.#endMs = timers.monotonicMs() + validMs
      await this.#locks.put(this.#name, new Uint8Array(0), { signal: this.#ended.signal })
    }
    this.#renewLater()
  }

  #renewLater(): void {
    this.#cancelTimer = timers.after(renewalMs, () => void this.#renew().catch(() => undefined))
  }

  async #renew(): Promise<void> {
    const startMs = timers.monotonicMs()
    this.#renewLater()
    await this.whileValid(({ signal }) =>
      this.#locks.put(this.#name, new Uint8Array(0), { signal, attempts: renewalAttempts })
    )
    this.#endMs = Math.max(this.#endMs, startMs + validMs)
  }
}
