// Evictor: keeps the live bytes of some spaces within one bound (docs/internals/eviction.md). It works only after
// writes, in steps: it completes the estimate, advances the hand, or lets its host remove victims.
//
// Writers wait while the live bytes exceed the *ceiling*, which is a little above the bound. A cache that starts far
// above its bound has a higher ceiling, which falls by half of what is evicted, so writes go on while it shrinks.

import native from '#native'
import { backoffMs } from '../base/backoff.ts'
import { sleep, WakeSignal } from '../base/clock.ts'
import { noop } from '../base/empty.ts'
import { toVarveError } from '../base/errors.ts'
import { mixed } from '../base/hash.ts'
import { keepAliveTimers, timers } from '../base/timers.ts'
import type { SizedEntry, TextRange } from './entries.ts'
import { FileBound } from './file-bound.ts'
import { Usage } from './recency.ts'
import { InitialScan, isDecidable, Sample, type SampledCollection } from './size-estimate.ts'
import type { EvictionBound, EvictionContext, EvictorOptions, Victim } from './types.ts'
import { Hand, RecentWrites } from './victims.ts'

/** The size of the sample of a full cache. The standard error of the estimate is then 1.1 %. */
const sampleSize = 8_192
/** Shares of the bound: the ceiling above it, what is evicted below it, and the writes of one tick. */
const shares = { slack: 1 / 16, undershoot: 1 / 256, tick: 1 / 512 } as const
/** During a initial scan, writers may add this share of what it has found. */
const scanShare = 1 / 8
/** After two ends of a lap, the hand has passed every key. */
const fruitlessLaps = { takesAll: 2, givesUp: 3 } as const
/** The deleted ranges of a record are applied to the sample together, up to this number. */
const rangesMax = 1_000
const delayMsMax = 1_000
const backoff = { firstMs: 100, mostMs: 5_000 } as const

/** What an evictor needs of Evictors. */
export interface Registry {
  /** Whether a record is read in part. The collections of the sample must stay until its end. */
  readonly isReading: boolean
  /** The last sequence of the last record that was read. */
  readonly sequence: number
  /** Passes it the operations on these spaces, in place of those on its present `indexSpaces`. */
  linkIndexes(evictor: Evictor, ids: readonly number[]): void
  remove(evictor: Evictor, ended: Promise<unknown>): void
}

export class Evictor {
  readonly usage: Usage
  readonly options: EvictorOptions
  /** The names of the spaces by their ids. */
  readonly spaces = new Map<number, string>()
  /** The ids of the indexes whose entries count. They leave with their documents. */
  indexSpaces: readonly number[] = []
  evictedKeys = 0
  sample!: Sample
  scan!: InitialScan
  #hand!: Hand
  readonly #context: EvictionContext
  readonly #registry: Registry
  readonly #files: FileBound
  readonly #writes = new RecentWrites()
  readonly #closing = new WakeSignal()
  readonly #caughtUp = new WakeSignal()
  #bound: EvictionBound
  #ceiling = 0
  /** Until the first initial scan of the sample ends: the estimate before it, and the bytes that were put since. */
  #start: { readonly bytes: number; putBytes: number } | undefined
  readonly #record = { putBytes: 0, hasVolatile: false, needsRescan: false }
  readonly #ranges: TextRange[] = []
  #tickBytes = 0
  /** Whether an evictable key was written since the hand began to take all keys. */
  #hasNewKeys = false
  /** Whether the sample may have keys that a range with very long bounds has deleted. */
  #isSampleStale = false
  #hasGivenUp = false
  #failures = 0
  #isClosed = false
  #running: Promise<void> | undefined
  /** Resolves when no thread reads for the evictor. */
  #reading: Promise<void> = Promise.resolve()
  #pause: Promise<unknown> | undefined
  #writersWait: Promise<void> | undefined

  /** `restart` has to follow. */
  constructor(context: EvictionContext, registry: Registry, options: EvictorOptions) {
    this.#context = context
    this.#registry = registry
    this.#bound = this.options = options
    let draws = 0
    const { clock = timers, random = () => (mixed(++draws) >>> 0) / 2 ** 32 } = options
    this.usage = new Usage(clock, random, () => native.visibleSequence(context.engine))
    this.usage.setPolicy(options.policy)
    const data = () => {
      if (this.#isClosed || this.#start !== undefined || !Number.isFinite(this.maxBytes)) return undefined
      const { bytes, hasCollections } = this.sample
      return { bytes: Math.max(bytes / (1 + shares.slack), this.maxBytes), spaces: this.#countedSpaces, hasCollections }
    }
    this.#files = new FileBound(context, data, () => this.#wakeWriters())
    context.scheduler.spaceLimits.add(this.#files)
  }

  get maxBytes(): number {
    return this.#bound.maxBytes
  }

  /** The estimate. It is too low until the keys that were stored before have been read. */
  get liveBytes(): number {
    if (!this.#isClosed) this.#expire()
    return Math.max(this.sample.bytes, this.#start?.bytes ?? 0)
  }

  /** Whether the bound is exceeded, and the policy finds nothing to evict. */
  get isExhausted(): boolean {
    return this.#hasGivenUp && this.liveBytes > this.maxBytes
  }

  /** Whether writers should wait for `whenCaughtUp`. */
  get isBehind(): boolean {
    const isOver =
      this.#start === undefined
        ? this.sample.bytes > this.#ceiling
        : this.#start.putBytes > shares.slack * this.maxBytes + scanShare * this.sample.bytes
    return ((isOver && this.#running !== undefined) || this.#files.isBehind) && this.#mayEvict
  }

  /** Resolves when the evictor is no longer behind, or after a second. */
  whenCaughtUp(): Promise<void> {
    if (!this.isBehind) return Promise.resolve()
    this.#writersWait ??= sleep(this.options.clock ?? keepAliveTimers, delayMsMax, this.#caughtUp).then(() => {
      this.#writersWait = undefined
    })
    return this.#writersWait
  }

  /**
   * Returns a test that holds until the next applied write. If it is true, the applied entry of the key is certainly
   * the victim. Otherwise the host has to look the key up.
   */
  unchangedTest(): (victim: Victim) => boolean {
    const { engine, time } = this.#context
    if (this.#isClosed || this.#registry.sequence !== native.visibleSequence(engine)) return () => false
    const nowMs = time.now()
    return ({ pageNumber, hash, expiresAt }) => expiresAt > nowMs && this.#writes.isUnwrittenSince(pageNumber, hash)
  }

  configure({ maxBytes, policy }: EvictionBound): void {
    if (maxBytes === this.maxBytes && policy === this.#bound.policy) return
    this.#bound = { maxBytes, policy }
    this.usage.setPolicy(policy)
    this.#hand = this.#newHand()
    this.#files.refresh()
    this.wake()
  }

  /** Lets the entries of these indexes count towards the bound. REQUIRES: an index that is left out again was erased. */
  countIndexes(ids: readonly number[]): void {
    if (this.#isClosed || this.#registry.isReading) return
    for (const id of ids) if (!this.indexSpaces.includes(id)) this.scan.addSpace(id)
    this.#registry.linkIndexes(this, ids)
    this.indexSpaces = ids
    this.#work()
  }

  /** Has to be called when `mayEvict` or `accepts` allow more than before. */
  wake(): void {
    if (this.#running === undefined || this.#hasGivenUp) this.#hand.laps = 0
    this.#hasGivenUp = false
    this.#ceiling = this.#highestCeiling
    this.#work()
    this.#wakeWriters()
  }

  /** Resolves when nothing is left to do, or a step has failed. */
  async settled(): Promise<void> {
    while (this.#running !== undefined) await this.#running
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.usage.close()
    this.#hand.close()
    this.#context.scheduler.spaceLimits.delete(this.#files)
    this.#closing.wake()
    this.#caughtUp.wake()
    this.#registry.remove(this, this.#reading)
  }

  // Evictors calls the following methods.

  /** Estimates anew from the stored keys. `knownBytes` is reported meanwhile. */
  restart(knownBytes: number): void {
    this.#writes.noteAll()
    this.#isSampleStale = false
    this.#start = { bytes: knownBytes, putBytes: 0 }
    this.sample = new Sample(Number.isFinite(this.maxBytes) ? Math.ceil(this.maxBytes / sampleSize) : 1)
    this.scan = new InitialScan(this.#context, this.sample)
    this.#hand = this.#newHand()
    this.#hasGivenUp = false
    for (const id of this.#countedSpaces) this.scan.addSpace(id)
    this.#work()
  }

  notePut(entry: SizedEntry): SampledCollection | undefined {
    this.#record.putBytes += entry.bytes
    if (this.#isKey(entry)) {
      this.#record.hasVolatile ||= entry.keyExpiresAt !== Number.POSITIVE_INFINITY
      this.#writes.note(entry.hash)
      this.usage.notePut(entry)
    }
    this.scan.noteWritten(entry)
    const collection = this.sample.put(entry)
    if (collection !== undefined && this.scan.hasSpaces) this.scan.addCollection(collection)
    this.#limitSample()
    return collection
  }

  notePutSubEntry(collection: SampledCollection, entry: SizedEntry): void {
    this.#record.putBytes += entry.bytes
    this.sample.putSubEntry(collection, entry)
    this.#limitSample()
  }

  noteDelete(entry: SizedEntry): void {
    if (this.#isKey(entry)) {
      this.#writes.note(entry.hash)
      this.usage.noteDelete(entry.hash)
    }
    this.scan.noteWritten(entry)
    this.sample.delete(entry)
  }

  noteDeleteRange(range: TextRange): void {
    this.#writes.noteAll()
    this.#record.needsRescan ||= !isDecidable(range)
    this.scan.noteDeleted(range)
    if (this.#ranges.push(range) >= rangesMax) this.sample.deleteRanges(this.#ranges.splice(0))
  }

  /** Returns whether the record has put entries into the spaces. */
  endRecord(sequence: number): boolean {
    const { putBytes, hasVolatile, needsRescan } = this.#record
    this.#record.putBytes = 0
    this.#record.hasVolatile = this.#record.needsRescan = false
    if (this.#isClosed) return false
    if (this.#ranges.length > 0) this.sample.deleteRanges(this.#ranges.splice(0))
    this.#isSampleStale ||= needsRescan
    if (this.#start !== undefined) this.#start.putBytes += putBytes
    if (putBytes > this.maxBytes) this.#hand.dropCandidates()
    if (hasVolatile || (putBytes > 0 && this.#bound.policy.startsWith('allkeys-'))) {
      if (this.#hasGivenUp) this.#hand.laps = 0
      this.#hasNewKeys = true
      this.#hasGivenUp = false
    }
    this.#tickBytes += putBytes
    if (this.#tickBytes >= shares.tick * Math.min(this.maxBytes, Math.max(this.sample.bytes, 1 << 16))) {
      this.#tickBytes = 0
      this.usage.beginTick(sequence)
    }
    this.sample.settle()
    this.usage.grow(this.sample.keys)
    this.#files.noteWritten(putBytes)
    this.#work()
    return putBytes > 0
  }

  #isKey({ space }: SizedEntry): boolean {
    return this.indexSpaces.length === 0 || this.spaces.has(space)
  }

  get #countedSpaces(): number[] {
    return [...this.spaces.keys(), ...this.indexSpaces]
  }

  get #mayEvict(): boolean {
    return !this.#isClosed && this.options.mayEvict?.() !== false
  }

  get #highestCeiling(): number {
    return Math.max(this.sample.bytes, this.maxBytes) + shares.slack * this.maxBytes
  }

  /** After the bound was lowered, too few entries may be left in the sample. */
  get #isSampleCoarse(): boolean {
    return this.sample.threshold > 3 * Math.ceil(Math.max(this.maxBytes, this.sample.bytes) / sampleSize)
  }

  #newHand(): Hand {
    const { spaces, sample, usage } = this
    const { maxBytes, policy } = this.#bound
    const accepts = this.options.accepts?.bind(this.options)
    const [database, writes, track] = [this.#context, this.#writes, this.#track]
    this.#hand?.close()
    return new Hand({ database, writes, track, spaces, sample, usage, accepts, maxBytes, policy })
  }

  #expire(): void {
    if (this.#registry.isReading) return
    this.sample.expire(this.#context.time.now())
    this.sample.settle()
  }

  #limitSample(): void {
    const { sample } = this
    if (sample.size <= 2 * sampleSize) return
    sample.expire(this.#context.time.now())
    if (sample.size > 2 * sampleSize) sample.thin(sample.bytes / (2 * sampleSize))
  }

  #wakeWriters(): void {
    if (this.#writersWait !== undefined && !this.isBehind) this.#caughtUp.wake()
  }

  get #mustEvict(): boolean {
    return this.#start === undefined && this.sample.bytes > this.maxBytes && !this.#hasGivenUp && this.#mayEvict
  }

  get #hasWork(): boolean {
    if (this.#isClosed || this.#pause !== undefined) return false
    return (
      this.#start !== undefined || !this.scan.isDone || this.#isSampleCoarse || this.#isSampleStale || this.#mustEvict
    )
  }

  // The steps begin in a microtask, because the caller may be in the middle of a write.
  #work(): void {
    if (this.#running === undefined && this.#hasWork) this.#running = Promise.resolve().then(() => this.#run())
  }

  async #run(): Promise<void> {
    try {
      while (this.#hasWork) {
        await this.#step()
        this.#wakeWriters()
        await this.#context.turn.spend(16)
      }
    } catch (error) {
      this.#pauseAfterFailure()
      if (!this.#isClosed) this.#context.emit('background-error', { what: 'eviction', error: toVarveError(error) })
    } finally {
      this.#running = undefined
      this.#wakeWriters()
    }
  }

  #pauseAfterFailure(): void {
    if (this.#isClosed) return
    this.#pause = sleep(this.options.clock ?? timers, backoffMs(++this.#failures, backoff), this.#closing).then(() => {
      this.#pause = undefined
      this.wake()
    })
  }

  async #step(): Promise<void> {
    if (!this.scan.isDone) {
      const reading = this.scan.step()
      this.#track(reading.catch(noop))
      await reading
    }
    if (this.#isClosed) return
    this.#limitSample()
    this.#expire()
    this.usage.grow(this.sample.keys)
    if (this.#start !== undefined && this.scan.isDone) {
      this.#start = undefined
      this.#ceiling = this.#highestCeiling
      this.#files.refresh()
    }
    if (this.#start === undefined && this.#isSampleCoarse) this.restart(this.sample.bytes)
    else if (this.#mustEvict) await this.#evict()
    else if (this.#start === undefined && this.#isSampleStale) this.restart(this.sample.bytes)
  }

  readonly #track = (reading: Promise<unknown>): void => {
    this.#reading = this.#reading.then(() => reading).then(noop)
  }

  async #evict(): Promise<void> {
    const hand = this.#hand
    // One step leaves half of the bytes, so that a sample that has become too coarse is replaced in time.
    const targetBytes = Math.max((1 - shares.undershoot) * this.maxBytes, this.sample.bytes / 2)
    const victims = hand.take(this.sample.bytes - targetBytes)
    if (victims.length === 0) return this.#search(hand)
    const removed = await this.options.remove(victims).catch(() => undefined)
    if (removed === undefined) return this.#pauseAfterFailure()
    this.evictedKeys += removed
    if (removed > 0) hand.laps = this.#failures = 0
    const freedBytes = (victims.reduce((sum, { bytes }) => sum + bytes, 0) * removed) / victims.length
    const lowered = Math.min(this.#ceiling - freedBytes / 2, this.#highestCeiling)
    this.#ceiling = Math.max(lowered, (1 + shares.slack) * this.maxBytes)
  }

  async #search(hand: Hand): Promise<void> {
    const takesAll = hand.laps >= fruitlessLaps.takesAll
    if (!takesAll) this.#hasNewKeys = hand.hasFound = false
    if (hand.laps < fruitlessLaps.givesUp) await hand.advance(takesAll)
    else if (this.#hasNewKeys) hand.laps = fruitlessLaps.takesAll - 1
    // The candidates were in use, or the host has refused them. That may pass without a write.
    else if (hand.hasFound) this.#pauseAfterFailure()
    else this.#hasGivenUp = true
  }
}
