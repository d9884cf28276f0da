// OrphanPace: ties the pass over the orphans (orphans.ts) to the writes, so that orphans take a bounded share of the data
// however fast they are made. A write does not know whether it makes one. But an orphan lasts for at most one pass, so
// it is enough to limit the bytes that are written during a pass.
//
// Each step allows some further bytes. When they are written, the next step runs at once. If the steps fall behind by
// more than the slack, writers wait (base/removal-pace.ts).
//
// A process may end long before its first pass does. So that pass begins at an arbitrary owner, and the slack is small at
// first. Many short processes then remove as much as one long process does.

import type { Cancel } from '../../base/clock.ts'
import { RemovalPace } from '../../base/removal-pace.ts'
import { isOwnerKey, ownerKey } from './subkeys.ts'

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
/** This much may be written during any pass. The first step follows this many bytes, and has to make up for them. */
const passBytesMin = 2 ** 20
/** The most that a short pass allows if orphans are rare. Even a pass without owners has to skip the deleted ones. */
const quietPassBytesMax = 16 * 2 ** 20
/** Orphans are rare up to this share of the visited owners. */
const rareShares = { withCache: 0, other: 1 / 32 } as const
/**
 * The bytes that the visit of one owner allows. More than `most` would save no noticeable work. `quiet` is the
 * least while orphans are rare, so that writes do not pay for collections that stay.
 */
const visitBytes = { most: 64 * 2 ** 10, quiet: 16 * 2 ** 10 } as const
/** As a share of the bytes of a pass, and of all written bytes. */
const slackShare = 1 / 4

export class OrphanPace {
  readonly #host: PaceHost
  /** Makes a step, and resolves to false if it was put off. The very first step has to begin at `start`. */
  readonly #step: (start?: Uint8Array) => Promise<boolean>
  /** It counts bytes. After a failure it allows Infinity, until a step succeeds. */
  readonly #pace: RemovalPace
  #slackBytes = passBytesMin
  #pass = newPass(Number.NEGATIVE_INFINITY)
  #lastPass = newPass(0)
  #hasBegun = false
  #running: Promise<void> | undefined

  constructor(host: PaceHost, step: (start?: Uint8Array) => Promise<boolean>) {
    this.#host = host
    this.#step = step
    const written = (): number => host.writtenBytes()
    const slack = (): number => Math.min(this.#slackBytes, slackShare * written())
    this.#pace = new RemovalPace({ written, slack, after: (ms, call) => host.after(ms, call) }, passBytesMin)
  }

  /** Has to follow writes. Starts the steps that they have made due, and returns what the writers have to wait for. */
  keepUp(): Promise<void> | undefined {
    if (!this.#pace.isDue || !this.#host.mayRun()) return undefined
    const start = this.#hasBegun ? undefined : this.#begin()
    // The steps begin in a microtask, because the caller may be within a write.
    this.#running ??= Promise.resolve().then(() => this.#catchUp(start))
    return this.#pace.wait()
  }

  /** Asks no steps for the writes so far. */
  reset(): void {
    this.#pace.allowed = this.#host.writtenBytes() + passBytesMin
  }

  noteStep({ next, owners, orphans }: Visit, beginsPass: boolean): void {
    const writtenBytes = this.#host.writtenBytes()
    if (this.#pace.allowed === Number.POSITIVE_INFINITY) this.#pace.allowed = writtenBytes
    this.#hasBegun = true
    if (beginsPass) [this.#lastPass, this.#pass] = [this.#pass, newPass(writtenBytes)]
    const pass = this.#pass
    const last = this.#lastPass
    pass.owners += owners
    pass.orphans += orphans
    const { dataBytes, hasCache } = this.#host.size()
    const kind = hasCache ? 'withCache' : 'other'
    const passBytes = Math.max(passBytesMin, dataBytes * passShares[kind])
    const visitedShare = Math.max(shareBefore(next) - pass.startShare, 2 ** -24)
    const fairBytes = passBytes / Math.max(1, last.owners, pass.owners / visitedShare)
    const isQuiet = pass.orphans + last.orphans <= rareShares[kind] * (pass.owners + last.owners)
    const allowedBytes = owners * Math.min(Math.max(fairBytes, isQuiet ? visitBytes.quiet : 0), visitBytes.most)
    // Steps that run ahead of the writes allow no more than one does.
    this.#pace.allowed = Math.max(this.#pace.allowed, Math.min(this.#pace.allowed, writtenBytes) + allowedBytes)
    const leastPassBytes = isQuiet && !hasCache ? Math.min(passBytes, quietPassBytesMax) : passBytesMin
    if (next === undefined) this.#pace.allowed = Math.max(this.#pace.allowed, pass.begunBytes + leastPassBytes)
    this.#slackBytes = Math.max(passBytesMin, slackShare * passBytes)
  }

  /** Returns the position of the first step. It differs whenever the size of the data does. */
  #begin(): Uint8Array {
    this.#hasBegun = true
    this.#pace.allowed -= passBytesMin
    const hash = Math.imul(this.#host.size().dataBytes, 0x9e3779b1)
    const start = ownerKey(Uint8Array.of(hash >>> 24, hash >>> 16, hash >>> 8))
    this.#pass.startShare = shareBefore(start)
    return start
  }

  async #catchUp(start: Uint8Array | undefined): Promise<void> {
    try {
      while (this.#pace.isDue && (await this.#step(start))) this.#pace.releaseIfCaughtUp()
    } catch {
      // The timer of the pass repeats the step, and reports an error that lasts.
      this.#pace.allowed = Number.POSITIVE_INFINITY
    }
    this.#running = undefined
    this.#pace.release()
  }
}

const newPass = (begunBytes: number) => ({ begunBytes, startShare: 0, owners: 0, orphans: 0 })

/** The share of all owners that precede a position of the pass. It follows from the position, because ids are random. */
const shareBefore = (position: Uint8Array | undefined): number =>
  position === undefined || !isOwnerKey(position)
    ? 1
    : (((position[1] ?? 0) << 16) + ((position[2] ?? 0) << 8) + (position[3] ?? 0) + 1) / 2 ** 24
