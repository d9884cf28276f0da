// The keys of a space as consecutive ranges, each with the number of its keys. A count reads only the ranges that have
// changed since the count before it.
//
// 1. The ranges cover all keys. A range begins at its `start` and ends where the next one begins.
// 2. A range is never modified, so that counts can run at the same time.
// 3. Small neighbours are joined. That keeps about 2 × `rangesWanted` ranges, with a few hundred bytes for each.

import native from '#native'
import type { Range } from '../../base/source.ts'
import { storedKey } from '../../bytes/codec.ts'
import { type CountContext, countNext, withCountScan } from './counting.ts'
import type { Snapshot } from './snapshot.ts'

export interface KeyCount {
  readonly keys: number
  /** The number of keys that expire, and the sum of their times. */
  readonly expiring: number
  readonly expirySumMs: number
}

export interface CountRequest {
  readonly space: number
  /** REQUIRES: it is not empty. */
  readonly range: Range
  /** REQUIRES: its writes are applied. */
  readonly snapshot: Snapshot
  readonly nowMs: number
}

/**
 * Counts the keys of snapshots. changes/key-counts.ts implements it, because it reads the log for the changed ranges.
 */
export interface KeyCounter {
  count(request: CountRequest): Promise<KeyCount>
  countBriefly(request: CountRequest, readMax: number): Promise<KeyCount | undefined>
}

export interface CountedRange extends KeyCount {
  /** In latin1. */
  readonly start: string
  /** No later write is known to have changed the range. */
  readonly sequence: number
  /** The numbers hold from `sequence` on, between these two times. */
  readonly fromMs: number
  readonly untilMs: number
}

export interface Recount extends Pick<CountContext, 'space' | 'sequence' | 'nowMs' | 'turn'> {
  /** Throws if the snapshot is closed. */
  engine(): native.Engine
  /** No further range is read once so many keys were. */
  readonly readMax: number
}

const never = Number.POSITIVE_INFINITY
const keysMin = 64
const rangesWanted = 16_384
/** A range with a longer start has more keys in proportion. */
const startBytes = 256
/** To begin a scan takes about as long as to count this many keys. */
const seekKeys = 32

export const noKeys: KeyCount = { keys: 0, expiring: 0, expirySumMs: 0 }

export const uncounted = (start: string, sequence: number, keys = 0): CountedRange => ({
  start,
  keys,
  expiring: 0,
  expirySumMs: 0,
  sequence,
  fromMs: never,
  untilMs: 0
})

export const keysIn = (ranges: readonly CountedRange[]): number => ranges.reduce((sum, { keys }) => sum + keys, 0)

/** Whether the numbers of the range are those of this moment. */
export const holds = (range: CountedRange, { sequence, nowMs }: Pick<Recount, 'sequence' | 'nowMs'>): boolean =>
  range.sequence <= sequence && range.fromMs <= nowMs && nowMs < range.untilMs

/** The position of the range that has the key. */
export function positionOf(ranges: readonly CountedRange[], key: string): number {
  let [low, high] = [0, ranges.length - 1]
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if ((ranges[middle] as CountedRange).start <= key) low = middle
    else high = middle - 1
  }
  return low
}

/** Notes a write. The range keeps its number of keys as an estimate. */
export function markChanged(ranges: CountedRange[], at: number, sequence: number): void {
  const { start, keys } = ranges[at] as CountedRange
  ranges[at] = uncounted(start, sequence, keys)
}

/** Makes a range begin at the key, and returns its position. */
function split(ranges: CountedRange[], key: string): number {
  const at = positionOf(ranges, key)
  const { start, sequence } = ranges[at] as CountedRange
  if (start === key) return at
  markChanged(ranges, at, sequence)
  ranges.splice(at + 1, 0, uncounted(key, sequence))
  return at + 1
}

/** Returns the ranges for the next count, and those within the bounds as one, unless `readMax` is too small for that. */
export async function recount(
  known: readonly CountedRange[],
  { gte, lt }: { readonly gte: string; readonly lt: string | undefined },
  options: Recount
): Promise<{ ranges: CountedRange[]; count: CountedRange | undefined }> {
  const old = [...known]
  const first = split(old, gte)
  const end = lt === undefined ? old.length : split(old, lt)
  const pass = new Pass(options, keysIn(old))
  for (let at = first; at < end; ) {
    const range = old[at++] as CountedRange
    let { sequence } = range
    if (pass.holds(range) || pass.isSpent) {
      pass.add(range)
      continue
    }
    // One scan reads neighbours together, unless only some have writes that the snapshot does not show.
    for (let next = old[at]; at < end && next !== undefined && !pass.holds(next); next = old[++at]) {
      if (pass.isAhead(next.sequence) !== pass.isAhead(sequence)) break
      sequence = Math.max(sequence, next.sequence)
    }
    await pass.read(range.start, old[at]?.start, sequence)
  }
  return { ranges: old.slice(0, first).concat(pass.ranges, old.slice(end)), count: pass.count }
}

const facts = new Float64Array(3)

/** Collects the ranges of one count in their order. */
class Pass {
  readonly ranges: CountedRange[] = []
  readonly #options: Recount
  readonly #keysBefore: number
  readonly #sum = { ...uncounted('', 0), fromMs: 0, untilMs: never }
  #isWhole = true
  #read = 0

  constructor(options: Recount, keysBefore: number) {
    this.#options = options
    this.#keysBefore = keysBefore
  }

  get count(): CountedRange | undefined {
    return this.#isWhole ? this.#sum : undefined
  }

  get isSpent(): boolean {
    return this.#read >= this.#options.readMax
  }

  get #keysPerRange(): number {
    return Math.max(keysMin, Math.ceil(Math.max(this.#keysBefore, this.#sum.keys) / rangesWanted))
  }

  /** Whether the snapshot lacks this write. */
  isAhead(sequence: number): boolean {
    return sequence > this.#options.sequence
  }

  holds(range: CountedRange): boolean {
    return holds(range, this.#options)
  }

  add(range: CountedRange, isCounted = this.holds(range)): void {
    this.#isWhole &&= isCounted
    extend(this.#sum, range)
    const last = this.ranges.at(-1)
    const keysMax = this.#keysPerRange * Math.ceil(range.start.length / startBytes)
    if (last !== undefined && last.keys + range.keys <= keysMax && this.holds(last) === this.holds(range))
      this.ranges[this.ranges.length - 1] = extend({ ...last }, range)
    else this.ranges.push(range)
  }

  /** `sequence` is that of the last write between the bounds. */
  read(from: string, to: string | undefined, sequence: number): Promise<void> {
    const { space, nowMs, turn, engine } = this.#options
    const bounds = { start: Buffer.from(from, 'latin1'), end: to === undefined ? null : Buffer.from(to, 'latin1') }
    const prefixBytes = storedKey(space, new Uint8Array(0)).length
    this.#read += seekKeys
    return withCountScan({ ...this.#options, engine: engine(), bounds, withHeads: true }, async (scan) => {
      for (let start = from; ; ) {
        const wanted = this.#keysPerRange
        const keys = await countNext(scan, wanted, { turn, check: engine })
        const lastKey = native.takeCounted(scan, facts)
        const [expiring, expiresMs, expirySumMs] = [facts[0] as number, facts[1] as number, facts[2] as number]
        const untilMs = this.isAhead(sequence) ? 0 : expiresMs
        this.add({ start, keys, expiring, expirySumMs, sequence, fromMs: nowMs, untilMs }, true)
        this.#read += keys
        start = `${lastKey.slice(prefixBytes)}\0`
        if (keys < wanted || start === to) return
        if (this.isSpent) return this.add(uncounted(start, sequence))
      }
    })
  }
}

function extend(sum: { -readonly [Name in keyof CountedRange]: CountedRange[Name] }, next: CountedRange): CountedRange {
  sum.keys += next.keys
  sum.expiring += next.expiring
  sum.expirySumMs += next.expirySumMs
  sum.sequence = Math.max(sum.sequence, next.sequence)
  sum.fromMs = Math.max(sum.fromMs, next.fromMs)
  sum.untilMs = Math.min(sum.untilMs, next.untilMs)
  return sum
}
