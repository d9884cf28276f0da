// PeerClocks: what a member knows about the wall clocks of all members, and the time that a majority of the voters has
// reached.
//
// A clock is kept as its offset from this member's monotonic clock. A peer reads its clock at some moment between a
// request and its answer, so its offset is known only as an interval. Readings that agree narrow the interval.
import { type Halves, jointIndex } from '../../raft/quorum.ts'
import type { NodeId } from '../../raft/types.ts'

/** A bound that is not known is infinite. */
export interface Interval {
  readonly lowMs: number
  readonly highMs: number
}

interface Reading extends Interval {
  readonly atMs: number
}

export const unbounded: Interval = { lowMs: Number.NEGATIVE_INFINITY, highMs: Number.POSITIVE_INFINITY }

/** An older reading says nothing about a clock, which may have been set since. */
export const readingAgeMsMax = 2_000
/** How much the speeds of two clocks may differ. NTP corrects a clock by at most 0.05 %. */
const driftShare = 0.001
/** How far this member's own clock may move the estimate of a peer's clock within its interval. */
const assumedMsMax = 1_000

export class PeerClocks {
  readonly #ownId: NodeId
  readonly #readings = new Map<NodeId, Reading>()
  #ownMs = 0

  constructor(ownId: NodeId) {
    this.#ownId = ownId
  }

  /** Records this member's clock and drops old readings. Returns by how much the clock was set since the last call. */
  noteOwn(wallMs: number, nowMs: number): number {
    const beforeMs = this.#ownMs
    this.#ownMs = wallMs - nowMs
    this.#readings.set(this.#ownId, { lowMs: this.#ownMs, highMs: this.#ownMs + 1, atMs: nowMs })
    for (const [id, { atMs }] of this.#readings) if (nowMs - atMs > readingAgeMsMax) this.#readings.delete(id)
    return this.#ownMs - beforeMs
  }

  /** The clock of a peer showed `wallMs`, rounded down, between `askedMs` and `nowMs`. */
  notePeer(id: NodeId, wallMs: number, askedMs: number, nowMs: number): void {
    const read = { lowMs: wallMs - nowMs, highMs: wallMs + 1 - askedMs, atMs: nowMs }
    const before = this.#readings.get(id) ?? read
    const driftMs = (nowMs - before.atMs) * driftShare
    const lowMs = Math.max(read.lowMs, before.lowMs - driftMs)
    const highMs = Math.min(read.highMs, before.highMs + driftMs)
    this.#readings.set(id, lowMs <= highMs ? { lowMs, highMs, atMs: nowMs } : read)
  }

  forget(id: NodeId): void {
    this.#readings.delete(id)
  }

  get known(): ReadonlyMap<NodeId, Interval> {
    return this.#readings
  }

  /** A majority of the voters has reached `lowMs`, and no majority is beyond `highMs`, whatever the unknown clocks show. */
  majority(voters: Halves): Interval {
    const clockOf = (id: NodeId): Interval => this.#readings.get(id) ?? unbounded
    const lowMs = jointIndex(voters, (id) => this.#estimateOf(clockOf(id)))
    return Number.isFinite(lowMs) ? { lowMs, highMs: jointIndex(voters, (id) => clockOf(id).highMs) } : unbounded
  }

  /** The width of the intervals within which the clocks of a majority are known. */
  uncertaintyMs(voters: Halves): number {
    return -jointIndex(voters, (id) => {
      const { lowMs, highMs } = this.#readings.get(id) ?? unbounded
      return lowMs - highMs
    })
  }

  // Clocks usually agree. Assuming so where the reading allows it keeps the delay of the network out of the time.
  #estimateOf({ lowMs, highMs }: Interval): number {
    return this.#ownMs > lowMs && this.#ownMs <= Math.min(highMs, lowMs + assumedMsMax) ? this.#ownMs : lowMs
  }
}
