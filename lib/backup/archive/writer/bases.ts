// Bases: makes the base backups of an archive, and prunes what no kept moment needs. One such task runs at a time, beside
// the upload of the log.

import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { toVarveError, VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import { fileBytesOf, type Version } from '../../../engine/tree/version.ts'
import type { ArchiveSettings } from '../../../options/archive.ts'
import { type Backup, backup } from '../../copies/backup.ts'
import { Cancellation } from '../../copies/cancellation.ts'
import { withRepository } from '../../copies/repository/repository.ts'
import type { CopySource } from '../../copies/source.ts'
import type { Chain } from '../log/chain.ts'
import type { Link } from '../log/log-object.ts'
import { pruneOlder } from '../prune.ts'
import type { ArchiveStats } from '../types.ts'
import { BaseCost } from './base-cost.ts'
import type { LocalLog } from './local-log.ts'
import { Overload } from './overload.ts'
import type { Uploader } from './uploader.ts'

export interface BasesContext {
  readonly settings: ArchiveSettings
  readonly source: CopySource
  readonly local: LocalLog
  readonly uploader: Uploader
  /** Asks for a round of uploads, after which `tend` is called. */
  readonly wake: () => void
  readonly onEnd: (error: Error | undefined) => void
}

/** A caller's wish for a base. Only a base that begins after it fulfils it. */
export interface BaseRequest {
  readonly incremental: boolean
  isBegun?: boolean
  made?: Backup
}

/** A log that has outgrown the data gets a new base only from this size and age on. */
const outgrown = { bytesMin: 64 << 20, ageMsMin: 60_000 } as const
const pruneIntervalMs = 3_600_000
const idlePruneIntervalMs = 86_400_000
const backoff: Backoff = { firstMs: 1_000, mostMs: 60_000 }
/**
 * The pause between base backups that replace a damaged one. It grows, because a bucket may keep losing objects, for example
 * by a wrong lifecycle rule. The writer would otherwise upload the database again and again.
 */
const healingBackoff: Backoff = { firstMs: 60_000, mostMs: 3_600_000 }

export class Bases {
  readonly #context: BasesContext
  readonly counts = { bases: 0, bytes: 0 }
  /** Why the last task has failed. */
  #error: Error | undefined
  #overload: Overload | undefined
  /** Why the running base waits for the bucket. */
  outage: Error | undefined
  newestMs: number | undefined
  progress: ArchiveStats['baseProgress']
  /** The bases that were completed since the archive was last intact. */
  #healings = 0
  #healAtMs = 0
  #cost = new BaseCost()
  /** The base since which `#cost` and `#overload` count. */
  #base = 0
  #task: Promise<void> | undefined
  /** A base whose catalogue waits for the log. */
  #waiting: { readonly index: number; readonly resume: () => void } | undefined
  #failuresInRow = 0
  #retryAtMs = 0
  /** The last log object at the last scheduled pruning, and whether the pruning before had the same. */
  #prunedAt: { readonly number: number; readonly isRepeated: boolean } | undefined
  /** The end of the chain, and since when it is known. */
  #seen = { number: 0, atMs: 0 }
  #pruneAtMs = timers.monotonicMs() + pruneIntervalMs

  constructor(context: BasesContext) {
    this.#context = context
  }

  get isBusy(): boolean {
    return this.#task !== undefined
  }

  get error(): Error | undefined {
    return this.#error ?? this.#overload?.error
  }

  /** Why the next base waits for fewer writes. */
  get pauseCause(): Error | undefined {
    return this.#overload?.isPaused && !this.isBusy ? this.#overload.error : undefined
  }

  /** An audit has run for a caller. */
  noteFlush(): void {
    const { tail, base } = this.#context.uploader
    this.#cost.noteFlush((tail as Link).number - base)
  }

  // Another member may have made the base.
  #noteBase(id: number): void {
    if (id === this.#base) return
    this.#base = id
    this.#cost = new BaseCost()
    this.#overload = undefined
  }

  /** Whether the running task ends without an upload of the log, or has yet to ask for one. */
  get isTransferring(): boolean {
    return this.isBusy && (this.#waiting?.index ?? 0) <= (this.#context.uploader.tail?.last.index ?? 0)
  }

  /** Whether new bases have not healed the archive, and the next attempt has to wait. */
  get isHealingPaused(): boolean {
    return !this.isBusy && this.#healings > 1 && timers.monotonicMs() < this.#healAtMs
  }

  async ended(): Promise<void> {
    await this.#task
  }

  /** Starts the task that is due. `isAwaited`: a caller waits for its writes. REQUIRES: the uploader is attached. */
  async tend(chain: Chain, isAwaited: boolean, requests: readonly BaseRequest[]): Promise<void> {
    const { uploader } = this.#context
    const tail = uploader.tail as Link
    if (tail.number !== this.#seen.number) this.#seen = { number: tail.number, atMs: timers.monotonicMs() }
    if (uploader.base > 0 && uploader.base === tail.announced) this.newestMs = tail.announcedMs
    if (this.#waiting !== undefined && tail.last.index >= this.#waiting.index) this.#waiting.resume()
    if (uploader.damage === undefined) this.#healings = 0
    this.#noteBase(uploader.base)
    this.#overload?.noteLog(tail.logBytes)
    const isRequested = requests.length > 0
    if (!uploader.isBaseAudited || (this.isHealingPaused && !isRequested)) return
    const isUrgent = isRequested || (isAwaited && !uploader.isCovered)
    if (this.isBusy || (timers.monotonicMs() < this.#retryAtMs && !isUrgent)) return
    if (isRequested || (this.pauseCause === undefined && this.#isDue(tail))) {
      const id = await uploader.announce(chain, isRequested)
      if (id !== undefined) this.#start(chain, this.#make(chain, id, requests))
    } else if (this.#isPruningDue(tail) || this.#error !== undefined) {
      this.#prunedAt = { number: tail.number, isRepeated: this.#prunedAt?.number === tail.number }
      this.#start(chain, this.#prune(chain))
    }
  }

  // Moments stop ageing an hour after the last upload, so later runs find only leftovers.
  #isPruningDue({ number }: Link): boolean {
    const isIdle = this.#prunedAt?.number === number && this.#prunedAt.isRepeated
    return timers.monotonicMs() >= this.#pruneAtMs + (isIdle ? idlePruneIntervalMs - pruneIntervalMs : 0)
  }

  #isDue(tail: Link): boolean {
    const { number, announced, announcedMs, logBytes } = tail
    const { uploader, local, source, settings } = this.#context
    if (!uploader.isCovered || uploader.base < Math.max(1, announced) || uploader.needsOtherKey) return true
    // The age of the last base is unknown then. The announcement also tells the archive of the setback.
    if (local.dates.isSetBack(tail)) return true
    if (logBytes === 0) return false
    if (this.#cost.isJustified(number - announced, logBytes, local.version, uploader.baseTables)) return true
    const ageMs = Math.abs(source.clock() - announcedMs)
    if (ageMs >= settings.baseIntervalMs) return true
    return ageMs >= outgrown.ageMsMin && logBytes > outgrown.bytesMin && logBytes > fileBytesOf(local.version.levels)
  }

  #start({ signal }: Chain, work: Promise<void>): void {
    const end = (error?: Error): void => {
      this.#task = this.#waiting = this.progress = this.outage = undefined
      this.#error = error
      this.#failuresInRow = error === undefined ? 0 : this.#failuresInRow + 1
      this.#retryAtMs = error === undefined ? 0 : timers.monotonicMs() + backoffMs(this.#failuresInRow, backoff)
      this.#context.onEnd(error)
    }
    this.#task = work.then(
      () => end(),
      (error: unknown) => end(signal.aborted ? undefined : toVarveError(error))
    )
  }

  async #make(chain: Chain, id: number, requests: readonly BaseRequest[]): Promise<void> {
    const { source, uploader, wake } = this.#context
    const beforeCatalogue = ({ flushed: { index } }: Version): Promise<void> => {
      const reached = new Promise<void>((resume) => {
        this.#waiting = { index, resume }
      })
      wake()
      return new Cancellation('The base backup', chain.signal).race(reached)
    }
    const onProgress = (done: number, total: number): void => {
      this.progress = { done, total }
    }
    const onWait = (error: Error | undefined): void => {
      this.outage = error
      wake()
      this.#context.settings.onWait?.(error)
    }
    const { series, lineage } = uploader.tail as Link
    for (const request of requests) request.isBegun = true
    const beganMs = timers.monotonicMs()
    let isFlushed = false
    const flush = async (): Promise<void> => {
      await source.flush()
      isFlushed = true
    }
    const made = await backup(
      { ...source, flush, closing: chain.signal },
      chain.bucket,
      { onProgress, onWait, incremental: requests.every(({ incremental }) => incremental) },
      { id, beforeCatalogue, timeline: { series, line: lineage.line } }
    ).catch((error: unknown) => {
      // A flush that finds the disk full has the same code, but has uploaded nothing.
      if (isFlushed && error instanceof VarveError && error.code === 'VARVE_DISK_FULL')
        this.#overload = new Overload(error, beganMs, uploader.tail?.logBytes ?? 0, this.#overload)
      throw error
    })
    for (const request of requests) request.made = made
    this.#noteBase(id)
    this.counts.bases++
    this.counts.bytes += made.bytesCopied
    if (uploader.damage !== undefined)
      this.#healAtMs = timers.monotonicMs() + backoffMs(++this.#healings, healingBackoff)
    uploader.noteBase(id)
    wake()
    await this.#prune(chain)
  }

  async #prune(chain: Chain): Promise<void> {
    const { source, uploader } = this.#context
    const keepMs = uploader.writers.keepMsAt(uploader.tail, source.clock())
    const { number, atMs } = this.#seen
    const idleMs = Math.min(timers.monotonicMs() - atMs, pruneIntervalMs)
    const storeMs = (await chain.receivedMs(number)) + idleMs
    const present = { storeMs, writerMs: source.clock(), jumps: uploader.tail?.clock?.jumps ?? [] }
    await withRepository(source.outside, chain.bucket, 'remove', { signal: chain.signal }, (repository) =>
      pruneOlder({ chain, repository, executor: source.outside.executor }, keepMs, present)
    )
    this.#pruneAtMs = timers.monotonicMs() + pruneIntervalMs
  }
}
