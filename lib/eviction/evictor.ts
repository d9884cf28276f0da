// Evictor: keeps the live bytes of some spaces within one bound (docs/internals/eviction.md). It works only after
// writes, in steps. A step completes the estimate (size-estimate.ts), searches for victims (victims.ts), or lets the
// host remove them.
//
// Writers wait while the live bytes exceed the *ceiling*, which is a little above the bound. A cache that starts far
// above its bound has a higher ceiling, which falls by half of what is evicted, so writes go on while it shrinks.

import native from '#native'
import { backoffMs } from '../base/backoff.ts'
import { sleep, WakeSignal } from '../base/clock.ts'
import { noop } from '../base/empty.ts'
import { toVarveError } from '../base/errors.ts'
import { mixed } from '../base/hash.ts'
import { RemovalWait } from '../base/removal-wait.ts'
import { keepAliveTimers, timers } from '../base/timers.ts'
import type { Work } from '../disk/crash-guard.ts'
import type { SizedEntry, TextRange } from './entries.ts'
import { FileBound } from './file-bound.ts'
import { Usage } from './recency.ts'
import { InitialScan, isDecidable, Sample, type SampledCollection } from './size-estimate.ts'
import type { EvictionBound, EvictionContext, EvictorOptions, Victim } from './types.ts'
import { Hand, RecentWrites } from './victims.ts'

/** The number of entries in the sample of a full cache. The standard error of the estimate is then 1.1 %. */
const sampleSize = 8_192
/**
 * Shares of the bound. The lowest ceiling is `slack` above the bound, and eviction stops `undershoot` below it. A new
 * tick (recency.ts) begins when `tick` has been written.
 */
const shares = { slack: 1 / 16, undershoot: 1 / 256, tick: 1 / 512 } as const
/** The bytes that writers may put during the initial scan besides the slack, as a share of the estimate so far. */
const scanShare = 1 / 8
/** The limits on laps without an eviction. The first lap may be partial, so only two laps pass every key. */
const fruitlessLaps = { takesAll: 2, givesUp: 3 } as const
const defaultKeysMin = 4_096
const rangesMax = 1_000
const backoff = { firstMs: 100, mostMs: 5_000 } as const

export interface Registry {
  /** True while a record has been read only in part. The sample must keep its collections until the record ends. */
  readonly isReading: boolean
  /** The last sequence of the last record that was read. */
  readonly sequence: number
  /** Sends the operations on these spaces to the evictor, in place of those on its present `indexSpaces`. */
  linkIndexes(evictor: Evictor, ids: readonly number[]): void
  /** Forgets a closed evictor. `ended` resolves when no thread reads for it. */
  remove(evictor: Evictor, ended: Promise<unknown>): void
}

export class Evictor {
  readonly usage: Usage
  readonly options: EvictorOptions
  /** The names of the spaces by their ids. */
  readonly spaces = new Map<number, string>()
  /** The ids of the indexes whose entries count towards the bound. These entries are deleted with their documents. */
  indexSpaces: readonly number[] = []
  evictedKeys = 0
  sample!: Sample
  scan!: InitialScan
  #hand!: Hand
  readonly #context: EvictionContext
  readonly #registry: Registry
  readonly #files: FileBound
  readonly #removals: Work
  readonly #writes = new RecentWrites()
  readonly #closing = new WakeSignal()
  readonly #writersWait: RemovalWait
  #bound: EvictionBound
  #ceiling = 0
  /** During the initial scan: the estimate from before `restart`, and the bytes that were put since. */
  #start: { readonly bytes: number; putBytes: number } | undefined
  readonly #record = { putBytes: 0, hasVolatile: false, needsRescan: false }
  readonly #ranges: TextRange[] = []
  #tickBytes = 0
  /** Whether an evictable key was written since the hand began to take all keys. */
  #hasNewKeys = false
  /** True if the sample may still have deleted keys, because a range had bounds that were too long to compare. */
  #isSampleStale = false
  /** True if the hand has found no evictable key. The search stops until one is written, or `wake` is called. */
  #hasGivenUp = false
  #failures = 0
  #isClosed = false
  #running: Promise<void> | undefined
  /** A promise that resolves when no thread reads for the evictor. */
  #reading: Promise<void> = Promise.resolve()
  #pause: Promise<unknown> | undefined

  /** REQUIRES: the caller calls `restart` next, which creates the sample. */
  constructor(context: EvictionContext, registry: Registry, options: EvictorOptions) {
    this.#context = context
    this.#registry = registry
    this.#bound = this.options = options
    this.#removals = context.crashGuard.of('Eviction', options.spaces.join('\0'))
    this.#writersWait = new RemovalWait(options.clock ?? keepAliveTimers)
    let draws = 0
    const { clock = timers, random = () => (mixed(++draws) >>> 0) / 2 ** 32 } = options
    this.usage = new Usage(clock, random, () => native.visibleSequence(context.engine))
    this.usage.setPolicy(options.policy)
    this.#makeRoom(0)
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

  /** The estimated size of the live entries. It is too low until the initial scan has ended. */
  get liveBytes(): number {
    if (!this.#isClosed) this.#expire()
    return Math.max(this.sample.bytes, this.#start?.bytes ?? 0)
  }

  /** Whether the bound is exceeded, and the policy finds nothing to evict or eviction is stopped. */
  get isExhausted(): boolean {
    return (this.#hasGivenUp || this.isStopped) && this.liveBytes > this.maxBytes
  }

  /** Whether the files are too large for the bound. Unlike `liveBytes`, this is known before the initial scan. */
  get hasOutgrownBound(): boolean {
    const { maxBytes: bytes, sample } = this
    return this.#files.exceeds({ bytes, spaces: this.#countedSpaces, hasCollections: sample.hasCollections })
  }

  /** Whether removals have ended the process, so that nothing is evicted (disk/crash-guard.ts). */
  get isStopped(): boolean {
    return this.#removals.stopReason() !== undefined
  }

  /** Has to precede the deletion of victims that have index entries, in the same synchronous code. */
  noteRemoval(victims: readonly Victim[]): void {
    const { sequence, bytes } = victims.reduce((largest, one) => (one.bytes > largest.bytes ? one : largest))
    this.#removals.visit(String(sequence), bytes)
  }

  /** Whether writers should wait for `whenCaughtUp`, because eviction or compaction does not keep up with them. */
  get isBehind(): boolean {
    const isOver =
      this.#start === undefined
        ? this.sample.bytes > this.#ceiling
        : this.#start.putBytes > shares.slack * this.maxBytes + scanShare * this.sample.bytes
    return ((isOver && this.#running !== undefined) || this.#files.isBehind) && this.#mayEvict
  }

  /** Resolves when the evictor is no longer behind, or after a second. */
  whenCaughtUp(): Promise<void> {
    return this.isBehind ? this.#writersWait.join() : Promise.resolve()
  }

  /** Returns a test that passes only if a victim is unchanged. It is valid until the next write is applied. */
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

  /** Sets the indexes that count towards the bound. REQUIRES: an index that stops counting has been erased. */
  countIndexes(ids: readonly number[]): void {
    if (this.#isClosed || this.#registry.isReading) return
    for (const id of ids) if (!this.indexSpaces.includes(id)) this.scan.addSpace(id)
    this.#registry.linkIndexes(this, ids)
    this.indexSpaces = ids
    this.#work()
  }

  /** Resumes eviction. The host has to call it when `mayEvict` or `accepts` allow more than before. */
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
    this.#writersWait.end()
    this.#registry.remove(this, this.#reading)
  }

  // Evictors calls the following methods.

  /** Discards the sample and begins an initial scan. Until that ends, `liveBytes` is at least `knownBytes`. */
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

  notePutSubkey(collection: SampledCollection, entry: SizedEntry): void {
    this.#record.putBytes += entry.bytes
    this.sample.putSubkey(collection, entry)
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

  /** Applies what was noted of a record, and starts work if there is any. Returns whether the record had puts. */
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
    this.#makeRoom(this.sample.keys)
    this.#files.noteWritten(putBytes)
    this.#work()
    return putBytes > 0
  }

  /** Whether the entry can become a victim, which an entry of an index cannot. */
  #isKey({ space }: SizedEntry): boolean {
    return this.indexSpaces.length === 0 || this.spaces.has(space)
  }

  get #countedSpaces(): number[] {
    return [...this.spaces.keys(), ...this.indexSpaces]
  }

  get #mayEvict(): boolean {
    return !this.#isClosed && !this.isStopped && this.options.mayEvict?.() !== false
  }

  get #highestCeiling(): number {
    return Math.max(this.sample.bytes, this.maxBytes) + shares.slack * this.maxBytes
  }

  /** Whether the sample has too few entries for a good estimate, which happens after the bound was lowered. */
  get #isSampleCoarse(): boolean {
    return this.sample.threshold > 3 * Math.ceil(Math.max(this.maxBytes, this.sample.bytes) / sampleSize)
  }

  #newHand(): Hand {
    const { spaces, sample, usage } = this
    const { maxBytes, policy } = this.#bound
    const accepts = this.options.accepts?.bind(this.options)
    const database = this.#context
    const writes = this.#writes
    const track = this.#track
    this.#hand?.close()
    return new Hand({ database, writes, track, spaces, sample, usage, accepts, maxBytes, policy })
  }

  #expire(): void {
    if (this.#registry.isReading) return
    this.sample.expire(this.#context.time.now())
    this.sample.settle()
  }

  #makeRoom(keys: number): void {
    const wanted = Math.max(keys, this.options.keysMin ?? defaultKeysMin)
    this.usage.grow(wanted)
    this.#writes.grow(wanted)
  }

  #limitSample(): void {
    const { sample } = this
    if (sample.size <= 2 * sampleSize) return
    sample.expire(this.#context.time.now())
    if (sample.size > 2 * sampleSize) sample.thin(sample.bytes / (2 * sampleSize))
  }

  #wakeWriters(): void {
    if (this.#writersWait.hasWriters && !this.isBehind) this.#writersWait.end()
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

  /** Starts the steps if there is work. They begin in a microtask, because the caller may be within a write. */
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
    this.#makeRoom(this.sample.keys)
    if (this.#start !== undefined && this.scan.isDone) {
      this.#start = undefined
      this.usage.noteKeysKnown()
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
    // One step evicts at most half of the bytes, so that a sample that has become too coarse is replaced in time.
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
    // The candidates were in use, or the host has refused them. That can change without a write, so try again later.
    else if (hand.hasFound) this.#pauseAfterFailure()
    else this.#hasGivenUp = true
  }
}
