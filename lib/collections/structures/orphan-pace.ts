// OrphanPace: ties the pass over the orphans (orphans.ts) to the writes, so that orphans take a bounded share of the data
// however fast they are made. A write does not know whether it makes one. But an orphan lasts for at most one pass, so
// it is enough to limit the bytes that are written during a pass.
//
// Each step allows some further bytes. When they are written, the next step runs at once. If the steps fall behind by
// more than the *slack*, writers wait.

import { type Cancel, sleep, WakeSignal } from '../../base/clock.ts'
import { isOwnerKey } from './sub-entries.ts'

export interface DatabaseSize {
  /** The size of the tables before compression, with the memtables. */
  readonly dataBytes: number
  /** Whether the database has a cache, whose files leave little room for orphans. */
  readonly hasCache: boolean
}

export interface PaceHost {
  /** Whether a step may run at present. If not, no writer waits either. */
  mayRun(): boolean
  /** The bytes that were written since the database was opened. */
  writtenBytes(): number
  size(): DatabaseSize
  after(ms: number, call: () => void): Cancel
}

interface Visit {
  readonly next: Uint8Array | undefined
  readonly owners: number
  readonly orphans: number
}

/** The bytes that may be written during a pass, as a share of the data. */
const passShares = { withCache: 1 / 8, other: 1 / 4 } as const
/** So much may be written during any pass, and before the first step. */
const passBytesMin = 2 ** 20
/**
 * The bytes that the visit of one owner allows. More than `most` would save no noticeable work. `withoutOrphans` is the
 * least while none are found, so that writes do not pay for collections that stay.
 */
const visitBytes = { most: 64 * 2 ** 10, withoutOrphans: 16 * 2 ** 10 } as const
/** As a share of the bytes of a pass. */
const slackShare = 1 / 4
const delayMsMax = 1_000

export class OrphanPace {
  readonly #host: PaceHost
  /** Makes a step, and resolves to false if it was put off. */
  readonly #step: () => Promise<boolean>
  readonly #caughtUp = new WakeSignal()
  /** The `writtenBytes` at which the next step is due. After a failure it is Infinity, until a step succeeds. */
  #dueBytes = passBytesMin
  #slackBytes = passBytesMin
  #pass = { begunBytes: 0, owners: 0, orphans: 0 }
  #lastPass = this.#pass
  #running: Promise<void> | undefined
  #writersWait: Promise<void> | undefined

  constructor(host: PaceHost, step: () => Promise<boolean>) {
    this.#host = host
    this.#step = step
  }

  /** Has to follow writes. Starts the steps that they have made due, and returns what the writers have to wait for. */
  keepUp(): Promise<void> | undefined {
    if (this.#lagBytes < 0 || !this.#host.mayRun()) return undefined
    // The steps begin in a microtask, because the caller may be within a write.
    this.#running ??= Promise.resolve().then(() => this.#catchUp())
    if (this.#lagBytes <= this.#slackBytes) return undefined
    this.#writersWait ??= sleep(this.#host, delayMsMax, this.#caughtUp).then(() => {
      this.#writersWait = undefined
    })
    return this.#writersWait
  }

  /** Asks no steps for the writes so far. */
  reset(): void {
    this.#dueBytes = this.#host.writtenBytes() + passBytesMin
  }

  noteStep({ next, owners, orphans }: Visit, beginsPass: boolean): void {
    const writtenBytes = this.#host.writtenBytes()
    if (this.#dueBytes === Number.POSITIVE_INFINITY) this.#dueBytes = writtenBytes
    if (beginsPass) [this.#lastPass, this.#pass] = [this.#pass, { begunBytes: writtenBytes, owners: 0, orphans: 0 }]
    const [pass, last] = [this.#pass, this.#lastPass]
    pass.owners += owners
    pass.orphans += orphans
    const { dataBytes, hasCache } = this.#host.size()
    const passBytes = Math.max(passBytesMin, dataBytes * (hasCache ? passShares.withCache : passShares.other))
    const fairBytes = passBytes / Math.max(1, last.owners, pass.owners / shareBefore(next))
    const leastBytes = pass.orphans + last.orphans === 0 ? visitBytes.withoutOrphans : 0
    const allowedBytes = owners * Math.min(Math.max(fairBytes, leastBytes), visitBytes.most)
    // Steps that run ahead of the writes allow no more than one does.
    this.#dueBytes = Math.max(this.#dueBytes, Math.min(this.#dueBytes, writtenBytes) + allowedBytes)
    if (next === undefined) this.#dueBytes = Math.max(this.#dueBytes, pass.begunBytes + passBytesMin)
    this.#slackBytes = Math.max(passBytesMin, slackShare * passBytes)
  }

  get #lagBytes(): number {
    return this.#host.writtenBytes() - this.#dueBytes
  }

  async #catchUp(): Promise<void> {
    try {
      while (this.#lagBytes >= 0 && (await this.#step())) if (this.#lagBytes <= this.#slackBytes) this.#caughtUp.wake()
    } catch {
      // The timer of the pass repeats the step, and reports an error that lasts.
      this.#dueBytes = Number.POSITIVE_INFINITY
    }
    this.#running = undefined
    this.#caughtUp.wake()
  }
}

/** The share of all owners that precede a position of the pass. It follows from the position, because ids are random. */
const shareBefore = (position: Uint8Array | undefined): number =>
  position === undefined || !isOwnerKey(position)
    ? 1
    : (((position[1] ?? 0) << 16) + ((position[2] ?? 0) << 8) + (position[3] ?? 0) + 1) / 2 ** 24
