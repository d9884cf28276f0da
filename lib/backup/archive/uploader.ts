// Uploader: appends the local log to the chain of an archive, one log object at a time.
//
// It stores nothing locally. At the start, after a failure, and when the name of its log object is taken, it reads the
// end of the chain. If that belongs to its own history, it continues there. This covers a restart, a request that
// arrived late, and the log objects of a former leader.

import native from '#native'
import { VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import type { Chain, ListedObject } from './chain.ts'
import { checkSuccessor, conflict, startOf } from './fencing.ts'
import type { LocalLog } from './local-log.ts'
import { following, type Link, type LogObjectHeader, type Position } from './log-object.ts'

export interface UploaderContext {
  readonly local: LocalLog
  /** Whole milliseconds since 1970. */
  readonly clock: () => number
  readonly identity: () => Promise<string>
  /** Some moments cannot be restored. The upload goes on. */
  readonly onLoss: (error: VarveError) => void
}

/**
 * How often the end of the chain is checked, so that a writer notices another one and a follower's status stays current.
 * These requests make up most of what an idle archive costs.
 */
const checkMs = { busy: 30_000, idle: 60_000, idleFollower: 3_600_000 } as const
/** A longer log object has memory of its own. */
const freedBytesMin = 256 << 10

export class Uploader {
  readonly #context: UploaderContext
  readonly #openedMs: number
  readonly counts = { chunks: 0, bytes: 0, gaps: 0 }
  /** The last known log object of this database's lineage. */
  #tail: Link | undefined
  /** When `#tail` was found to be the end of the chain; undefined if that is in doubt. */
  #checkedMs: number | undefined
  /** The end of the chain at its last reading. The writer is idle while that is its tail. */
  #listedEnd: ListedObject | undefined
  #followAtMs = 0
  #base = 0
  #missing = 0
  #restorable: Position | undefined
  /** No write that a restore would lack is older than this. */
  #pendingSinceMs: number

  constructor(context: UploaderContext) {
    this.#context = context
    this.#openedMs = context.clock()
    this.#pendingSinceMs = this.#openedMs
  }

  get tail(): Link | undefined {
    return this.#tail
  }

  get isAttached(): boolean {
    return this.#checkedMs !== undefined
  }

  /** The number of the newest base backup; 0 if there is none. */
  get base(): number {
    return this.#base
  }

  /** Whether the log leads from a base, or from an empty database, to the tail. */
  get isCovered(): boolean {
    const tail = this.#tail
    return tail !== undefined && this.#base >= tail.basesFrom && (this.#missing === 0 || this.#base > this.#missing)
  }

  get restorable(): Position | undefined {
    return this.#restorable
  }

  /** Each call that finds nothing pending makes later results more exact. */
  measureLagMs(): number {
    const { local, clock } = this.#context
    const [{ index, sequence }, done] = [local.end, this.#restorable]
    const nowMs = clock()
    if (done !== undefined && (done.index >= index || done.sequence >= sequence)) this.#pendingSinceMs = nowMs
    return Math.max(0, nowMs - this.#pendingSinceMs)
  }

  noteBase(number: number): void {
    this.#base = Math.max(this.#base, number)
    if (this.#tail !== undefined) this.#reach(this.#tail)
  }

  #reach(tail: Link): void {
    this.#tail = tail
    this.#context.local.keepFrom(tail.last.index + 1)
    if (!this.isCovered) return
    this.#restorable = tail.last
    this.#pendingSinceMs = Math.max(this.#pendingSinceMs, tail.last.timeMs)
  }

  /** For a member that does not lead: releases the records that the leader has uploaded. */
  async follow(chain: Chain): Promise<void> {
    this.#checkedMs = undefined
    const isUploaded = this.#restorable !== undefined && this.#restorable.index >= this.#context.local.end.index
    if (isUploaded && timers.monotonicMs() < this.#followAtMs) return
    const tail = await this.#readEnd(chain)
    this.#followAtMs = timers.monotonicMs() + checkMs.idleFollower
    if (tail === undefined) return
    const { lineage, version } = this.#context.local
    if (tail.lineage.line === lineage.line) this.#reach(tail)
    // The writer of the archive has become this member. The leader may not know that.
    else if (tail.lineage.line === version.lineage?.line) await this.#begin(chain, tail)
  }

  async #begin(chain: Chain, tail: Link | undefined): Promise<boolean> {
    const { local, clock, identity } = this.#context
    const database = await identity()
    if (tail !== undefined && this.#tail !== undefined) throw conflict(chain, 'replaced')
    if (tail !== undefined) await checkSuccessor(chain, tail, local, database)
    return this.#append(chain, await startOf(tail, local, { database, openedMs: this.#openedMs, nowMs: clock() }))
  }

  async #readEnd(chain: Chain): Promise<Link | undefined> {
    this.#checkedMs = undefined
    const [known, baseBefore] = [this.#tail, this.#base]
    const { number, base, missing, listed } = await chain.findEnd(known?.number)
    this.#listedEnd = listed
    // A base of this process may have been completed since the list was made.
    if (this.#base === baseBefore) this.#base = base
    if (number < (known?.number ?? 0)) {
      this.#tail = this.#restorable = undefined
      this.#missing = 0
      this.#context.onLoss(chain.damage(number + 1, 'was removed'))
    }
    if (missing > this.#missing) {
      this.#missing = missing
      this.#context.onLoss(chain.damage(missing, 'is missing'))
    }
    return number === 0 ? undefined : chain.readLast(number)
  }

  async #isStillAttached(chain: Chain): Promise<boolean> {
    if (this.#checkedMs === undefined) return false
    const [ageMs, end] = [timers.monotonicMs() - this.#checkedMs, this.#listedEnd]
    const isIdle = end?.number === this.#tail?.number && this.#tail?.last.index === this.#context.local.lastIndex
    if (end === undefined || !isIdle) return ageMs < checkMs.busy
    if (ageMs < checkMs.idle) return true
    if (!(await chain.endsWith(end))) return false
    this.#checkedMs = timers.monotonicMs()
    return true
  }

  /** Finds the place at which the upload continues. Resolves to false if that has to be tried again. */
  async attach(chain: Chain): Promise<boolean> {
    if (await this.#isStillAttached(chain)) return true
    const { local } = this.#context
    const tail = await this.#readEnd(chain)
    if (tail?.lineage.line !== local.lineage.line) {
      if (!(await this.#begin(chain, tail))) return false
    } else {
      if (tail.kind === 'seal') throw conflict(chain, 'replaced')
      if (local.isUnapplied(tail.last.index)) return false
      if (local.isMember && tail.last.index > local.end.index && tail.last.term > local.end.term) {
        throw new VarveError('VARVE_BUCKET', `The archive ${chain.bucket.url} has entries of a later leader.`)
      }
      if (!(await local.has(tail))) throw conflict(chain, 'diverged')
      this.#reach(tail)
    }
    this.#checkedMs = timers.monotonicMs()
    return true
  }

  /** Uploads at most one log object. Resolves to whether that had all records. REQUIRES: `isAttached`. */
  async upload(chain: Chain): Promise<boolean> {
    const { local, clock } = this.#context
    const tail = this.#tail as Link
    const [firstIndex, { lastIndex }] = [tail.last.index + 1, local]
    if (firstIndex > lastIndex) return true
    await local.sync(lastIndex)
    const packed = await local.pack(firstIndex, lastIndex)
    if (packed === undefined) return this.#skip(chain, tail)
    const { bytes, last, bodyCrc, contentsCrc, contentsBytes, firstTimeMs } = packed
    if (this.isCovered) this.#pendingSinceMs = firstTimeMs
    const header = {
      ...following(tail, 'records', clock()),
      ...local.describe(tail.last.sequence, last),
      logBytes: tail.logBytes + contentsBytes,
      records: { firstIndex, bodyCrc, contentsCrc }
    }
    return (await this.#append(chain, header, bytes)) && last.index === lastIndex
  }

  // The records that the log still has are skipped, too, because no base leads to them.
  async #skip(chain: Chain, tail: Link): Promise<boolean> {
    const { local, clock, onLoss } = this.#context
    const { end } = local
    await local.sync(end.index)
    const gap = { ...following(tail, 'gap', clock()), ...local.describe(end.sequence, end) }
    const stretch = { number: gap.number, timeMs: gap.createdMs, sequence: end.sequence }
    if (!(await this.#append(chain, { ...gap, stretch, basesFrom: gap.number }))) return false
    this.counts.gaps++
    const text =
      `The archive ${chain.bucket.url} has a gap after sequence ${tail.last.sequence}, because the local log was ` +
      'shortened before its upload. A new base backup follows; the moments until then cannot be restored.'
    onLoss(new VarveError('VARVE_HISTORY_GONE', text))
    return true
  }

  /** Resolves to the number for a new base, or to undefined if the chain has grown. REQUIRES: `isAttached`. */
  async announce(chain: Chain): Promise<number | undefined> {
    const header = following(this.#tail as Link, 'base', this.#context.clock())
    const announcement = { ...header, announced: header.number, announcedMs: header.createdMs, logBytes: 0 }
    return (await this.#append(chain, announcement)) ? header.number : undefined
  }

  async #append(chain: Chain, header: LogObjectHeader, packed?: Buffer): Promise<boolean> {
    const checkedMs = this.#checkedMs
    this.#checkedMs = undefined
    const created = await chain.create(header, packed)
    if (created === undefined) return false
    this.#checkedMs = checkedMs
    this.counts.chunks++
    this.counts.bytes += created.bytes.length
    // Log objects that wait for the garbage collector would cause a full collection several times a second.
    if (created.bytes.length > freedBytesMin) native.freeBuffer(created.bytes.buffer as ArrayBuffer)
    this.#reach(created.link)
    return true
  }
}
