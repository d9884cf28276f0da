// The keys of a space as consecutive ranges, each with the number of its keys. A count reads only the ranges that have
// changed since the count before it.
//
// 1. The ranges cover all keys. A range begins at its `start` and ends where the next one begins.
// 2. A range is never modified, so that counts can run at the same time.
// 3. Small neighbours are joined. That keeps about 2 × `rangesWanted` ranges, with a few hundred bytes for each.
// 4. Consecutive ranges form sections, which have their sums. A count looks into a section only if it has changed or
//    contains a bound.

import native from '#native'
import { bytesOf, textOf } from '../../base/key-text.ts'
import type { LogMark, Range, WrittenKeys } from '../../base/source.ts'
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
  recall(space: number, range: Range, moment: Moment): Recalled | undefined
  /** @see Source.writtenKeys. REQUIRES: the writer is free. */
  writtenKeys(space: number, after: LogMark | undefined): Omit<WrittenKeys, 'shown'>
  /** @see Source.boundNear */
  boundNear(space: number, range: Range, rank: number): Uint8Array | undefined
}

export type Moment = Pick<CountContext, 'sequence' | 'nowMs'>

/** What earlier counts tell about a range. */
export interface Recalled {
  /** Without those of the edges. */
  keys: number
  /** The parts at both ends that are left to count. Each lies within one counted range. */
  readonly edges: Range[]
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

export interface RangeSection extends CountedRange {
  readonly parts: readonly CountedRange[]
}

export interface Recount extends Pick<CountContext, 'space' | 'sequence' | 'nowMs' | 'turn'> {
  /** Throws if the snapshot is closed. */
  engine(): native.Engine
  /** No further range is read once this many keys were. */
  readonly readMax: number
}

const never = Number.POSITIVE_INFINITY
const keysMin = 64
const rangesWanted = 16_384
const sectionRangesMax = 64
/** Only counts with very many different bounds leave more sections. These are then forgotten. */
export const sectionsMax = 4_096
/** A range with a longer start has more keys in proportion. */
const startBytes = 256
/** To begin a scan takes about as long as to count this many keys. */
const seekKeys = 32

export const noKeys: KeyCount = { keys: 0, expiring: 0, expirySumMs: 0 }

const noParts: readonly CountedRange[] = []

/** Ranges, sections and sums are all made here, because V8 adds up objects of one shape much faster. */
class Sum implements RangeSection {
  readonly start: string
  readonly parts: readonly CountedRange[]
  keys = 0
  expiring = 0
  expirySumMs = 0
  sequence = 0
  fromMs = 0
  untilMs = never

  constructor(start: string, parts = noParts) {
    this.start = start
    this.parts = parts
    for (const part of parts) this.add(part)
  }

  add(next: CountedRange): this {
    this.keys += next.keys
    this.expiring += next.expiring
    this.expirySumMs += next.expirySumMs
    if (next.sequence > this.sequence) this.sequence = next.sequence
    if (next.fromMs > this.fromMs) this.fromMs = next.fromMs
    if (next.untilMs < this.untilMs) this.untilMs = next.untilMs
    return this
  }
}

const uncounted = (start: string, sequence: number, keys = 0): CountedRange =>
  Object.assign(new Sum(start), { keys, sequence, fromMs: never, untilMs: 0 })

export const keysIn = (ranges: readonly CountedRange[]): number => ranges.reduce((sum, { keys }) => sum + keys, 0)

/** Whether the numbers of the range are those of this moment. */
const holds = (range: CountedRange, { sequence, nowMs }: Moment): boolean =>
  range.sequence <= sequence && range.fromMs <= nowMs && nowMs < range.untilMs

/** The position of the range that has the key. */
function positionOf(ranges: readonly CountedRange[], key: string): number {
  let low = 0
  let high = ranges.length - 1
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if ((ranges[middle] as CountedRange).start <= key) low = middle
    else high = middle - 1
  }
  return low
}

/** Notes a write. The range keeps its number of keys as an estimate. */
function markChanged(ranges: CountedRange[], at: number, sequence: number): void {
  const { start, keys } = ranges[at] as CountedRange
  ranges[at] = uncounted(start, sequence, keys)
}

const sectionOf = (parts: readonly CountedRange[]): RangeSection => new Sum((parts[0] as CountedRange).start, parts)

export const nothingCounted = (sequence: number): RangeSection[] => [sectionOf([uncounted('', sequence)])]

/** Notes writes in a copy of the sections. */
export class Changes {
  readonly #sections: readonly RangeSection[]
  /** By the position of their section. */
  readonly #parts = new Map<number, CountedRange[]>()

  constructor(sections: readonly RangeSection[]) {
    this.#sections = sections
  }

  get sections(): readonly RangeSection[] {
    if (this.#parts.size === 0) return this.#sections
    const sections = [...this.#sections]
    for (const [at, parts] of this.#parts) sections[at] = sectionOf(parts)
    return sections
  }

  /** A write of the keys from `first` to `last`. Returns the number of ranges that it has changed. */
  mark(first: string, last: string | undefined, sequence: number): number {
    const isReached = (range: CountedRange | undefined) =>
      range !== undefined && (last === undefined || range.start <= last)
    const sections = this.#sections
    let marked = 0
    for (let section = positionOf(sections, first); isReached(sections[section]); section++) {
      const parts = this.#parts.get(section) ?? [...(sections[section] as RangeSection).parts]
      this.#parts.set(section, parts)
      for (let at = positionOf(parts, first); isReached(parts[at]); at++, marked++) markChanged(parts, at, sequence)
    }
    return marked
  }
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

interface Bounds {
  readonly gte: string
  readonly lt: string | undefined
}

const boundsOf = ({ gte, lt }: Range): Bounds => ({ gte: gte === undefined ? '' : textOf(gte), lt: lt && textOf(lt) })

/** Reads no key. Returns undefined unless all counted ranges that the range touches hold. */
export function recall(sections: readonly RangeSection[], range: Range, moment: Moment): Recalled | undefined {
  const { gte, lt } = boundsOf(range)
  const recalled: Recalled = { keys: 0, edges: [] }
  const add = (ranges: readonly CountedRange[], endKey: string | undefined): boolean => {
    const first = positionOf(ranges, gte)
    const last = lt === undefined ? ranges.length - 1 : positionOf(ranges, lt)
    for (let at = first; at <= last; at++) {
      const one = ranges[at] as CountedRange
      if (at === last && one.start === lt) break
      const end = at + 1 < ranges.length ? ranges[at + 1]?.start : endKey
      const isCutBelow = at === first && one.start < gte
      const isCutAbove = at === last && lt !== undefined && (end === undefined || lt < end)
      const isCut = isCutBelow || isCutAbove
      if (isCut && ranges === sections) {
        if (!add((one as RangeSection).parts, end)) return false
      } else if (!holds(one, moment)) return false
      else if (isCut) recalled.edges.push(rangeOf(isCutBelow ? gte : one.start, isCutAbove ? lt : end))
      else recalled.keys += one.keys
    }
    return true
  }
  return add(sections, undefined) ? recalled : undefined
}

/** The start of the last counted range that has at most `rank` keys of `range` before it, if that lies within `range`. */
export function boundNear(sections: readonly RangeSection[], range: Range, rank: number): Uint8Array | undefined {
  const { gte, lt } = boundsOf(range)
  let left = rank
  for (const section of sections.slice(positionOf(sections, gte))) {
    if (section.start >= gte && section.keys <= left) {
      left -= section.keys
      continue
    }
    for (const { start, keys } of section.parts.slice(positionOf(section.parts, gte))) {
      if (keys > left) return start > gte && (lt === undefined || start < lt) ? bytesOf(start) : undefined
      left -= keys
    }
  }
  return undefined
}

const rangeOf = (gte: string, lt: string | undefined): Range =>
  lt === undefined ? { gte: bytesOf(gte) } : { gte: bytesOf(gte), lt: bytesOf(lt) }

/** Returns the sections for the next count, and the sum within the bounds, unless `readMax` is too small for that. */
export async function recount(
  known: readonly RangeSection[],
  range: Range,
  options: Recount
): Promise<{ sections: RangeSection[]; count: CountedRange | undefined }> {
  const { gte, lt } = boundsOf(range)
  const pass = new Pass(options, keysIn(known))
  const first = positionOf(known, gte)
  const last = lt === undefined ? known.length - 1 : positionOf(known, lt)
  const isSettled = (at: number): boolean =>
    (at > first || known[at]?.start === gte) &&
    (at < last || lt === undefined) &&
    pass.isSettled(known[at] as RangeSection)
  const sections = known.slice(0, first)
  for (let at = first; at <= last;) {
    const section = known[at] as RangeSection
    if (isSettled(at)) {
      pass.skip(section)
      sections.push(section)
      at++
      continue
    }
    const old: CountedRange[] = []
    do old.push(...(known[at++] as RangeSection).parts)
    while (at <= last && !isSettled(at))
    const bounds = { gte: gte > section.start ? gte : section.start, lt: at > last ? lt : undefined }
    const ranges = await recountRanges(old, known[at]?.start, bounds, pass)
    const size = Math.ceil(ranges.length / Math.ceil(ranges.length / sectionRangesMax))
    for (let i = 0; i < ranges.length; i += size) sections.push(sectionOf(ranges.slice(i, i + size)))
  }
  return { sections: sections.concat(known.slice(last + 1)), count: pass.count }
}

/** The last of the ranges ends at `endKey`. */
async function recountRanges(
  old: CountedRange[],
  endKey: string | undefined,
  { gte, lt }: Bounds,
  pass: Pass
): Promise<CountedRange[]> {
  const first = split(old, gte)
  const end = lt === undefined ? old.length : split(old, lt)
  for (let at = first; at < end;) {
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
    await pass.read(range.start, old[at]?.start ?? endKey, sequence)
  }
  return old.slice(0, first).concat(pass.ranges.splice(0), old.slice(end))
}

const facts = new Float64Array(3)

/** Collects the ranges of one count in their order. */
class Pass {
  readonly ranges: CountedRange[] = []
  readonly #options: Recount
  readonly #keysBefore: number
  readonly #sum = new Sum('')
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

  /** Whether the section's sums hold, and few of its ranges could be joined. */
  isSettled(section: RangeSection): boolean {
    return this.holds(section) && 3 * section.keys >= (section.parts.length - 1) * this.#keysPerRange
  }

  skip(section: RangeSection): void {
    this.#sum.add(section)
  }

  add(range: CountedRange, isCounted = this.holds(range)): void {
    this.#isWhole &&= isCounted
    this.#sum.add(range)
    const last = this.ranges.at(-1)
    const keysMax = this.#keysPerRange * Math.ceil(range.start.length / startBytes)
    if (last !== undefined && last.keys + range.keys <= keysMax && this.holds(last) === this.holds(range))
      this.ranges[this.ranges.length - 1] = new Sum(last.start).add(last).add(range)
    else this.ranges.push(range)
  }

  /** `sequence` is that of the last write between the bounds. */
  read(from: string, to: string | undefined, sequence: number): Promise<void> {
    const { space, nowMs, turn, engine } = this.#options
    const bounds = { start: Buffer.from(from, 'latin1'), end: to === undefined ? null : Buffer.from(to, 'latin1') }
    const prefixBytes = storedKey(space, new Uint8Array(0)).length
    this.#read += seekKeys
    return withCountScan(
      { space, nowMs, turn, sequence: this.#options.sequence, engine: engine(), bounds, withHeads: true },
      async (scan) => {
        for (let start = from; ;) {
          const wanted = this.#keysPerRange
          const keys = await countNext(scan, wanted, { turn, check: engine })
          const lastKey = native.takeCounted(scan, facts)
          const expiring = facts[0] as number
          const expiresMs = facts[1] as number
          const expirySumMs = facts[2] as number
          const untilMs = this.isAhead(sequence) ? 0 : expiresMs
          this.add(
            Object.assign(new Sum(start), { keys, expiring, expirySumMs, sequence, fromMs: nowMs, untilMs }),
            true
          )
          this.#read += keys
          start = `${lastKey.slice(prefixBytes)}\0`
          if (keys < wanted || start === to) return
          if (this.isSpent) return this.add(uncounted(start, sequence))
        }
      }
    )
  }
}
