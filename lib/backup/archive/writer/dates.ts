// Dates: notes when records were written, for the headers of log objects.
//
// The time in a record is that of expiry, which never goes back. After a setback of the clock it is therefore ahead of
// the record's *date*, the reading of the clock. For such records the header states the dates. They are only in memory
// until their upload, so a later writer can state no more than bounds for them.

import { timers } from '../../../base/timers.ts'
import { isSetback, largeJumpMs, sizeOf, toleranceMs, worthKeeping } from '../log/jumps.ts'
import {
  clockOf,
  type DateRange,
  encodeDates,
  headerBytesMax,
  type Jump,
  type LogObjectHeader,
  type Position,
  timeMsMax
} from '../log/log-object.ts'

export interface DatesContext {
  /** Whole milliseconds since 1970. */
  readonly clock: () => number
  readonly end: () => Position
  /** Whether a record has its date, but is not in the log yet. */
  readonly isWriting: () => boolean
}

const jumpsMax = 16
const rangesMax = 4096
const rangeBytesMin = 6
/** For the checksum, the format and the name of the field. */
const spareBytes = 64

export class Dates {
  readonly #context: DatesContext
  #clock: () => number | undefined
  /** The highest reading since the last setback, and the monotonic time of the last reading. */
  #dateMs = 0
  #readAtMs: number | undefined
  /** The ranges and jumps describe the records after this point. */
  #origin = { sequence: 0, timeMs: 0, dateMs: 0 }
  #isJoined = false
  #ranges: DateRange[] = []
  #jumps: Omit<Jump, 'number'>[] = []

  constructor(context: DatesContext) {
    this.#context = context
    this.#clock = context.clock
    this.restart()
  }

  /** Forgets all notes. The clock of a cluster returns undefined until the members have compared theirs. */
  restart(clock: () => number | undefined = this.#clock): void {
    this.#clock = clock
    this.#dateMs = this.#context.clock()
    this.#origin = { ...this.#context.end(), dateMs: this.#dateMs }
    this.#readAtMs = undefined
    this.#isJoined = false
    this.#ranges = []
    this.#jumps = []
    this.#read(clock())
  }

  /** Each call makes the bounds of the next jump more exact. */
  readonly now = (): number => {
    if (!this.#context.isWriting()) this.#read(this.#clock())
    return this.#dateMs
  }

  /** A record with this time is about to be added. */
  readonly noteRecord = (timeMs: number, dateMs: number | undefined = this.#clock()): void => {
    if (dateMs !== this.#dateMs) this.#read(dateMs)
    if (this.#readAtMs === undefined) return
    const last = this.#ranges.at(-1)
    const wasAhead = last?.dates !== undefined
    const isAhead = timeMs - this.#dateMs > (wasAhead ? 0 : toleranceMs)
    if (isAhead ? last?.dates?.[0] === this.#dateMs : !wasAhead) return
    const after = this.#context.end().sequence
    if (last?.after === after) this.#ranges.pop()
    this.#ranges.push(isAhead ? { after, dates: [this.#dateMs, this.#dateMs] } : { after })
    if (this.#ranges.length > rangesMax) this.#ranges = merged(this.#ranges, ({ length }) => length <= rangesMax / 2)
  }

  #read(dateMs: number | undefined): void {
    if (dateMs === undefined) return
    const nowMs = timers.monotonicMs()
    if (this.#readAtMs === undefined) this.#dateMs = this.#origin.dateMs = dateMs
    const fromMs = this.#dateMs + Math.ceil(nowMs - (this.#readAtMs ?? nowMs))
    const isJump = dateMs < this.#dateMs - toleranceMs || dateMs > fromMs + toleranceMs
    this.#readAtMs = nowMs
    if (isJump || dateMs > this.#dateMs) this.#dateMs = dateMs
    if (!isJump) return
    this.#jumps = worthKeeping([...this.#jumps, { sequence: this.#context.end().sequence, fromMs, toMs: dateMs }])
    const sizes = this.#jumps.map((jump) => Math.abs(sizeOf(jump)))
    if (sizes.length > jumpsMax) this.#jumps.splice(sizes.indexOf(Math.min(...sizes)), 1)
  }

  /** Whether the clock was set far back since the last base was announced. */
  isSetBack(tail: LogObjectHeader): boolean {
    this.#advanceTo(tail)
    const stored = clockOf(tail).jumps.filter(({ number }) => number > tail.announced)
    const due = this.#jumps.filter(({ sequence }) => sequence <= tail.last.sequence)
    return [...stored, ...due].some((jump) => sizeOf(jump) <= -largeJumpMs)
  }

  // Drops the notes that the archive has.
  #advanceTo(tail: LogObjectHeader): void {
    this.now()
    if (this.#readAtMs === undefined) return
    const { sequence } = tail.last
    const { readMs, jumps } = clockOf(tail)
    if (sequence < this.#origin.sequence || (sequence === this.#origin.sequence && !this.#isJoined)) this.#join(tail)
    this.#isJoined = true
    this.#origin = { ...tail.last, dateMs: readMs }
    const newest = jumps.at(-1)
    const stored = this.#jumps.findLastIndex(
      (jump) => jump.sequence < sequence || (jump.fromMs === newest?.fromMs && jump.toMs === newest.toMs)
    )
    this.#jumps.splice(0, stored + 1)
    const current = this.#ranges.findLastIndex(({ after }) => after <= sequence)
    this.#ranges.splice(0, Math.max(0, current))
  }

  // Describes what has happened between the end of the archive and the first note.
  #join(tail: LogObjectHeader): void {
    const { sequence, timeMs, dateMs } = this.#origin
    const { last } = tail
    // A writer that has lost or changed its archive uploads records from before the start of the new one.
    const readMs = Math.min(clockOf(tail).readMs, this.#isJoined ? dateMs : timeMsMax)
    const wasAhead = last.timeMs > readMs + toleranceMs
    // The time also runs while it is ahead. Otherwise only a reading of the clock raises it.
    const isReading = sequence > last.sequence && timeMs > last.timeMs && !wasAhead
    const shownMs = Math.max(readMs, isReading ? timeMs : 0)
    this.#jumps.unshift(...jumpBetweenWriters(sequence, shownMs, dateMs))
    if (sequence === last.sequence || !(wasAhead || timeMs > dateMs + toleranceMs)) return
    const [first = { after: sequence }, ...later] = this.#ranges
    this.#ranges = [
      { after: last.sequence, dates: [readMs, Math.max(shownMs, Math.min(dateMs, timeMs))] },
      ...(first.after > sequence ? [{ after: sequence }, first] : [{ ...first, after: sequence }]),
      ...later
    ]
  }

  /** Completes the header that follows `tail`. */
  addTo(header: LogObjectHeader, tail: LogObjectHeader | undefined): LogObjectHeader {
    if (tail === undefined || header.kind === 'start') return this.#addToStart(header, tail)
    this.#advanceTo(tail)
    const { last, records } = header
    const before = clockOf(tail)
    const jumps = this.#jumps.filter(({ sequence }) => sequence <= last.sequence)
    const hasWrites = last.sequence > tail.last.sequence
    const ranges = hasWrites ? this.#ranges.filter(({ after }) => after < last.sequence) : []
    const isKnown = this.#readAtMs !== undefined
    // An empty record may have followed the last write after a setback.
    const ownMs = Math.min(last.timeMs, this.#jumps[jumps.length]?.fromMs ?? (isKnown ? this.#dateMs : timeMsMax))
    const setback = jumps.findLast((jump) => isSetback(jump) && jump.sequence === last.sequence)
    const lastMs = setback?.toMs ?? (hasWrites ? (ranges.at(-1)?.dates?.[1] ?? ownMs) : before.lastMs)
    const readMs = isKnown && last.sequence >= this.#context.end().sequence ? this.#dateMs : lastMs
    const hasDates = ranges.some(({ dates }) => dates !== undefined)
    const whole = withClock(header, tail, { lastMs, readMs, jumps, hasDates })
    if (records === undefined || !hasDates) return whole
    const roomBytes = headerBytesMax - spareBytes - JSON.stringify(whole).length
    const fitting = merged(
      ranges,
      (some) => some.length * rangeBytesMin <= roomBytes && JSON.stringify(encodeDates(some)).length <= roomBytes
    )
    return { ...whole, records: { ...records, dates: encodeDates(fitting) } }
  }

  #addToStart(header: LogObjectHeader, tail: LogObjectHeader | undefined): LogObjectHeader {
    const { timeMs, sequence } = header.stretch
    // This timeline begins at the end of the local log, so earlier jumps do not concern it.
    if (header.basesFrom === header.number && this.#readAtMs !== undefined) {
      this.#jumps = this.#jumps.filter((jump) => jump.sequence > sequence)
      this.#origin = { ...header.last, dateMs: timeMs }
      this.#isJoined = true
    }
    const readMs = tail === undefined ? timeMs : clockOf(tail).readMs
    // The former writer may have gone on after this database was opened.
    const jumps = jumpBetweenWriters(sequence, readMs, Math.max(timeMs, Math.min(readMs, header.createdMs)))
    return withClock(header, tail, { lastMs: timeMs, readMs: timeMs, jumps, hasDates: false })
  }
}

// The former clock has run on after its last known reading. A margin keeps those moments from passing for later ones.
function jumpBetweenWriters(sequence: number, readMs: number, toMs: number): Omit<Jump, 'number'>[] {
  if (Math.abs(toMs - readMs) <= toleranceMs) return []
  const marginMs = Math.min(Math.floor(Math.max(0, readMs - toMs) / 20), largeJumpMs)
  return [{ sequence, fromMs: readMs + marginMs, toMs }]
}

function withClock(
  header: LogObjectHeader,
  tail: LogObjectHeader | undefined,
  news: { lastMs: number; readMs: number; jumps: readonly Omit<Jump, 'number'>[]; hasDates: boolean }
): LogObjectHeader {
  const { number, last } = header
  const { lastMs, readMs } = news
  const before = tail?.clock
  const added = news.jumps.map((jump) => ({ number, ...jump }))
  const all = worthKeeping([...(before?.jumps ?? []), ...added])
  const isFull = all.length > jumpsMax && added.length > 0
  const list = isFull ? { jumps: added, earlier: tail?.number ?? 0 } : { jumps: all, earlier: before?.earlier ?? 0 }
  const isIrregular = news.hasDates || added.some(isSetback) || last.timeMs > readMs + toleranceMs
  const irregular = isIrregular ? number : (before?.irregular ?? 0)
  return { ...header, clock: { index: last.index, lastMs, readMs, irregular, ...list } }
}

/** Merges the neighbours that are closest in time until the list fits. */
function merged(ranges: DateRange[], fits: (ranges: readonly DateRange[]) => boolean): DateRange[] {
  let result = ranges
  for (let widthMs = 1; result.length > 1 && !fits(result); widthMs *= 2) {
    const wider: DateRange[] = []
    for (const range of result) {
      const last = wider.at(-1)
      const firstMs = Math.min(last?.dates?.[0] ?? 0, range.dates?.[0] ?? 0)
      const lastMs = Math.max(last?.dates?.[1] ?? timeMsMax, range.dates?.[1] ?? timeMsMax)
      if (last === undefined || lastMs - firstMs > widthMs) wider.push(range)
      else wider[wider.length - 1] = { after: last.after, dates: [firstMs, lastMs] }
    }
    result = wider
  }
  return result
}
