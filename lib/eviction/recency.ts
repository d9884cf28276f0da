// Records how recently or how often keys were used, approximately and only in memory. Usage keeps a *mark* of 24 bits
// for a used key, in the table Marks. A key without a mark was last used when it was written. Recency is measured in
// *ticks*, which TickHistory converts from and to sequences and times. The bits of a mark are:
//
//   recency            0 · tick of the last read (23)
//   given idle time    1 · second of the last use (23), from `setIdle`
//   frequency          minute of the last use (16) · logarithmic counter (8), with the defaults of Redis

import type { Cancel } from '../base/clock.ts'
import type { EvictionPolicy } from '../base/eviction-policies.ts'
import { mixed } from '../base/hash.ts'
import { unwritten } from '../engine/write/workspace/workspace.ts'
import type { Rankable } from './entries.ts'
import type { EvictionClock } from './types.ts'

const tickMsMax = 500
/** With room for this many keys, the marks have a whole segment. */
const earlyReadsMax = 1_024
const givenFlag = 1 << 23
const timeMask = givenFlag - 1
const minuteMs = 60_000
const minuteMask = 0xffff
const counter = { first: 5, most: 255, logFactor: 10 } as const

export class Usage {
  readonly #clock: EvictionClock
  readonly #random: () => number
  readonly #lastSequence: () => number
  readonly #history: TickHistory
  #marks = this.#newMarks()
  /** The largest number of keys so far. */
  #keys = 0
  /** The number of further reads that each count as a key, because the number of keys is not known yet. */
  #earlyReadsLeft = earlyReadsMax
  #countsUses = false
  /** True if a mark may hold an idle time from `setIdle`. A put then has to remove the mark of its key. */
  #hasGivenTimes = false
  /**
   * Whether uses still belong to the present tick. A timer clears it, and the next use begins a new tick. So most reads
   * do not ask the clock, and an idle cache has no timer.
   */
  #isTickOpen = false
  #cancelTimer: Cancel | undefined

  constructor(clock: EvictionClock, random: () => number, lastSequence: () => number) {
    this.#clock = clock
    this.#random = random
    this.#lastSequence = lastSequence
    this.#history = new TickHistory(lastSequence(), clock.monotonicMs())
  }

  /** Records a read of the key with this `keyHash`. */
  touch(hash: number): void {
    if (!this.#isTickOpen) this.beginTick(this.#lastSequence())
    if (this.#earlyReadsLeft > 0) this.grow(earlyReadsMax - --this.#earlyReadsLeft)
    if (this.#countsUses) this.#count(hash, counter.first + 1)
    else this.#marks.set(hash, this.#history.tick & timeMask)
  }

  /** Returns the time since the key was last read or written. `sequence` is that of the key's entry. */
  idleMs(hash: number, sequence: number): number {
    if (sequence === unwritten) return 0
    const mark = this.#countsUses ? noMark : this.#marks.get(hash)
    const usedMs = mark >= givenFlag ? this.#givenMs(mark) : this.#history.timeOf(this.#lastTick(mark, sequence))
    return Math.max(0, this.#clock.monotonicMs() - usedMs)
  }

  /** Returns the logarithmic counter of the key's uses. `sequence` is that of the key's entry. */
  frequency(hash: number, sequence: number): number {
    return this.#frequencyAt(this.#clock.monotonicMs(), hash, sequence)
  }

  /** Sets the time since the key was last used. It has no effect under an LFU policy. */
  setIdle(hash: number, idleMs: number): void {
    if (this.#countsUses) return
    this.#hasGivenTimes = true
    const second = Math.floor(this.#clock.monotonicMs() / 1000) - Math.min(Math.floor(idleMs / 1000), timeMask >>> 1)
    this.#marks.set(hash, givenFlag | (second & timeMask))
  }

  /** Sets the counter of the key's uses. It has an effect only under an LFU policy. */
  setFrequency(hash: number, frequency: number): void {
    if (!this.#countsUses) return
    this.beginTick(this.#lastSequence())
    this.#setCounter(hash, frequency)
  }

  /** Returns the mark of the key. The mark changes when the key is read in a later tick, or when its counter rises. */
  markOf(hash: number): number {
    return this.#marks.get(hash)
  }

  /** Returns the policy's ranking: lower ranks are evicted first. They are comparable until the next read or write. */
  ranking(policy: EvictionPolicy): (key: Rankable) => number {
    if (policy === 'volatile-ttl') return ({ keyExpiresAt }) => keyExpiresAt
    if (policy.endsWith('-lru')) return ({ hash, sequence }) => this.#lastTick(this.#marks.get(hash), sequence)
    if (policy.endsWith('-lfu')) {
      const nowMs = this.#clock.monotonicMs()
      const end = this.#lastSequence() + 1
      return ({ hash, sequence }) => this.#frequencyAt(nowMs, hash, sequence) + sequence / end
    }
    const salt = this.#random() * 2 ** 32
    return ({ hash }) => mixed(hash ^ salt)
  }

  /** Makes the marks record what the policy needs. A change between recency and frequency discards all marks. */
  setPolicy(policy: EvictionPolicy): void {
    if (policy.endsWith('-lfu') === this.#countsUses) return
    this.#countsUses = !this.#countsUses
    this.#hasGivenTimes = false
    this.#marks = this.#newMarks()
    this.#marks.grow(this.#keys)
  }

  notePut({ hash, sequence }: Rankable): void {
    if (!this.#isTickOpen) this.beginTick(sequence - 1)
    if (this.#countsUses) this.#count(hash, counter.first)
    else if (this.#hasGivenTimes) this.#marks.delete(hash)
  }

  noteDelete(hash: number): void {
    if (this.#countsUses) this.#marks.delete(hash)
  }

  grow(keys: number): void {
    this.#keys = Math.max(this.#keys, keys)
    this.#marks.grow(keys)
    this.#history.grow(keys)
  }

  /** From here on, only `grow` makes room for marks. */
  noteKeysKnown(): void {
    this.#earlyReadsLeft = 0
  }

  /** Begins a new tick, so that later uses count as more recent than the writes up to `sequence`. */
  beginTick(sequence: number): void {
    this.#history.advance(sequence, this.#clock.monotonicMs())
    this.#isTickOpen = true
    this.#cancelTimer ??= this.#clock.after(tickMsMax, () => {
      this.#cancelTimer = undefined
      this.#isTickOpen = false
    })
  }

  /** Stops the timer. The tick stays open, so that later reads use neither the clock nor the database. */
  close(): void {
    this.#cancelTimer?.()
    this.#isTickOpen = true
  }

  #newMarks(): Marks {
    return new Marks((mark) => (this.#countsUses ? decayed(mark, this.#history.tickMs) : this.#tickOf(mark)))
  }

  #lastTick(mark: number, sequence: number): number {
    if (mark >= givenFlag) return this.#tickOf(mark)
    const written = this.#history.tickOfWrite(sequence)
    return mark === noMark ? written : Math.max(written, this.#tickOf(mark))
  }

  #tickOf(mark: number): number {
    const { tick } = this.#history
    return mark >= givenFlag ? this.#history.tickAt(this.#givenMs(mark)) : tick - ((tick - mark) & timeMask)
  }

  #givenMs(mark: number): number {
    const second = Math.floor(this.#clock.monotonicMs() / 1000)
    return 1000 * (second - ((second - mark) & timeMask))
  }

  #frequencyAt(nowMs: number, hash: number, sequence: number): number {
    const mark = this.#countsUses ? this.#marks.get(hash) : noMark
    if (mark !== noMark) return decayed(mark, nowMs)
    if (sequence === unwritten) return counter.first
    const writtenMs = this.#history.timeOf(this.#history.tickOfWrite(sequence))
    return Math.max(0, counter.first - (minuteOf(nowMs) - minuteOf(writtenMs)))
  }

  #count(hash: number, withoutMark: number): void {
    const mark = this.#marks.get(hash)
    const count = mark === noMark ? withoutMark : decayed(mark, this.#history.tickMs)
    const rises = mark !== noMark && this.#random() * ((count - counter.first) * counter.logFactor + 1) < 1
    this.#setCounter(hash, rises ? count + 1 : count)
  }

  #setCounter(hash: number, count: number): void {
    this.#marks.set(hash, ((minuteOf(this.#history.tickMs) & minuteMask) << 8) | Math.min(count, counter.most))
  }
}

const minuteOf = (timeMs: number): number => Math.floor(timeMs / minuteMs)

/** Returns the counter of a mark. It falls by one for each minute since the last use. */
const decayed = (mark: number, nowMs: number): number =>
  Math.max(0, (mark & counter.most) - ((minuteOf(nowMs) - (mark >>> 8)) & minuteMask))

const bucketSlots = 4
const segmentBits = 12
const segmentSlots = bucketSlots << segmentBits
/** Until the first segment has its full size, it has `perKey` slots for each key, so that hardly a mark is lost. */
const firstSlots = { least: 1 << 8, perKey: 16 } as const
const markBits = 24
const markMask = (1 << markBits) - 1
const segmentsMax = 1 << (markBits - segmentBits)

const noMark = -1

/** Returns the byte that tells the keys of a bucket apart. It is never 0, because 0 is an empty slot. */
const tagOf = (hash: number): number => hash >>> markBits || 1
const bucketOf = (segment: Int32Array, hash: number): number => (hash * bucketSlots) & (segment.length - 1)

/** Copies a hash table into both halves of a new one, in which one more bit of a hash chooses the place. */
export function twice<Table extends Int32Array | Uint8Array>(table: Table, doubled: Table): Table {
  doubled.set(table)
  doubled.set(table, table.length)
  return doubled
}

/**
 * A lossy map from the hash of a key to a mark of 24 bits, in 4 bytes. The low bits of a hash choose a bucket of four
 * slots, and its high byte tells the keys of a bucket apart. A full bucket loses its least valuable mark.
 *
 * The table consists of segments. At first there is one, which grows to the full size. Then the table doubles by listing
 * each segment twice, and `grow` later copies one at a time.
 */
export class Marks {
  readonly #worthOf: (mark: number) => number
  readonly #segments: Int32Array[] = [new Int32Array(firstSlots.least)]
  /** The index of the first segment that still shares its memory with an earlier one. */
  #sharedFrom = 1

  constructor(worthOf: (mark: number) => number) {
    this.#worthOf = worthOf
  }

  get(hash: number): number {
    const segment = this.#segmentOf(hash)
    const at = find(segment, hash)
    return at < 0 ? noMark : (segment[at] as number) & markMask
  }

  set(hash: number, mark: number): void {
    const segment = this.#segmentOf(hash)
    const at = find(segment, hash)
    segment[at < 0 ? this.#cheapest(segment, bucketOf(segment, hash)) : at] = (tagOf(hash) << markBits) | mark
  }

  delete(hash: number): void {
    const segment = this.#segmentOf(hash)
    const at = find(segment, hash)
    if (at >= 0) segment[at] = 0
  }

  /** Takes one short step towards a slot for each key: it copies a shared segment, or doubles the list of segments. */
  grow(keys: number): void {
    const segments = this.#segments
    const wanted = Math.min(firstSlots.perKey * keys, segmentSlots)
    for (let first = this.#segmentOf(0); first.length < wanted; first = this.#segmentOf(0))
      segments[0] = twice(first, new Int32Array(2 * first.length))
    if (this.#sharedFrom < segments.length) {
      segments[this.#sharedFrom] = (segments[this.#sharedFrom] as Int32Array).slice()
      this.#sharedFrom++
    } else if (keys > segments.length * segmentSlots && segments.length < segmentsMax) segments.push(...segments)
  }

  #segmentOf(hash: number): Int32Array {
    return this.#segments[(hash >>> segmentBits) & (this.#segments.length - 1)] as Int32Array
  }

  #cheapest(segment: Int32Array, bucket: number): number {
    let cheapest = bucket
    let least = Number.POSITIVE_INFINITY
    for (let at = bucket; at < bucket + bucketSlots; at++) {
      if (segment[at] === 0) return at
      const worth = this.#worthOf((segment[at] as number) & markMask)
      if (worth >= least) continue
      least = worth
      cheapest = at
    }
    return cheapest
  }
}

function find(segment: Int32Array, hash: number): number {
  const bucket = bucketOf(segment, hash)
  const tag = tagOf(hash)
  for (let at = bucket; at < bucket + bucketSlots; at++) if ((segment[at] as number) >>> markBits === tag) return at
  return -1
}

/** The limits for the number of remembered ticks. Between them, it is the number of keys. */
const points = { least: 256, most: 4_096 } as const
/** Thinning keeps ticks whose distance is a share of their age: this number divided by that of the points. */
const spacing = 32
/** The assumed length of tick 0. */
const prehistoryMs = 100 * 86_400_000

/**
 * Puts reads and writes into one order. It counts ticks, and remembers the sequence and the time at which they began. A
 * read is recorded with its tick, and the tick of a write follows from its sequence.
 *
 * Tick 0 stands for everything before the history was created. Old ticks are thinned out, and interpolated.
 */
export class TickHistory {
  tick = 1
  /** The time at which the present tick began. */
  tickMs: number
  #pointsMax: number = points.least
  #ticks = [0, 1]
  #sequences: number[]
  #timesMs: number[]

  constructor(sequence: number, nowMs: number) {
    this.#sequences = [0, sequence]
    this.#timesMs = [nowMs - prehistoryMs, nowMs]
    this.tickMs = nowMs
  }

  /** Begins the next tick, to which the writes after `sequence` belong. */
  advance(sequence: number, nowMs: number): void {
    this.#ticks.push(++this.tick)
    this.#sequences.push(Math.max(sequence, this.#sequences.at(-1) as number))
    this.#timesMs.push(nowMs)
    this.tickMs = nowMs
    if (this.#ticks.length >= this.#pointsMax) this.#thin()
  }

  grow(keys: number): void {
    if (keys > this.#pointsMax) this.#pointsMax = Math.min(Math.ceil(keys), points.most)
  }

  /** Returns the tick of the write with this sequence. The result has a fraction, which orders the writes of a tick. */
  tickOfWrite(sequence: number): number {
    return interpolated(this.#sequences, this.#ticks, sequence - 0.5)
  }

  tickAt(timeMs: number): number {
    return interpolated(this.#timesMs, this.#ticks, timeMs)
  }

  /** Returns the time at which the tick began. For tick 0, that is the time at which the history was created. */
  timeOf(tick: number): number {
    return interpolated(this.#ticks, this.#timesMs, Math.max(1, Math.floor(tick)))
  }

  #thin(): void {
    const precision = spacing / this.#pointsMax
    let last = 0
    const kept = this.#ticks.map((tick) => {
      if (tick > 1 && tick - last < (this.tick - tick) * precision) return false
      last = tick
      return true
    })
    const isKept = (_: number, at: number): boolean => kept[at] === true
    this.#ticks = this.#ticks.filter(isKept)
    this.#sequences = this.#sequences.filter(isKept)
    this.#timesMs = this.#timesMs.filter(isKept)
  }
}

/** Interpolates from one ascending list to another. Beyond the last point, the result rises by less than 1. */
function interpolated(from: readonly number[], to: readonly number[], value: number): number {
  let low = 0
  for (let high = from.length; high - low > 1;) {
    const middle = (low + high) >>> 1
    if ((from[middle] as number) <= value) low = middle
    else high = middle
  }
  const offset = value - (from[low] as number)
  const base = to[low] as number
  if (offset <= 0) return base
  if (low === from.length - 1) return base + offset / (offset + 1_024)
  return base + (((to[low + 1] as number) - base) * offset) / ((from[low + 1] as number) - (from[low] as number))
}
