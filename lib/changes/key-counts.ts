// KeyCounts: the exact number of keys of a space in a snapshot, for callers that ask again and again. It keeps the counts
// of small ranges, and learns from the log which of them were written since.
//
// 1. Writes do nothing for it, and it keeps no snapshot and no part of the log between two counts.
// 2. All keys are read again if the log lacks the writes, or if to read them there would take longer.
// 3. Snapshots may come in any order: each range has the sequence of its last write.

import { textOf } from '../base/key-text.ts'
import type { LogMark, Range, WrittenKey, WrittenKeys } from '../base/source.ts'
import { type LoggedOperation, operationsOf, writtenKeyOf } from '../bytes/batch-reader.ts'
import {
  boundNear,
  Changes,
  type CountRequest,
  type KeyCount,
  type KeyCounter,
  keysIn,
  type Moment,
  nothingCounted,
  type RangeSection,
  type Recalled,
  recall,
  recount,
  sectionsMax
} from '../engine/read/counted-ranges.ts'
import type { Lineage } from '../engine/tree/lineage.ts'
import type { History, LogEnd, LogRecord } from './history.ts'

interface Known {
  readonly sections: readonly RangeSection[]
  /** The ranges know all writes up to here. */
  readonly end: LogEnd
  readonly lineage: Lineage
}

interface SpaceCounts {
  known?: Known
  /** Resolves when the counts without a limit have ended. */
  queue: Promise<unknown>
}

/** A write in the log costs about as much as to count this many keys, and so does each further amount of these bytes. */
const writeCost = { keys: 32, bytes: 1_024 } as const
/** Each index has a space, and may be dropped. So only the spaces that were counted last are kept. */
const spacesMax = 128
const readBytes = 64 << 10
/** `recall` reads up to this many writes from the log. */
const recentWritesMax = 256

export class KeyCounts implements KeyCounter {
  readonly #history: History
  readonly #spaces = new Map<number, SpaceCounts>()

  constructor(history: History) {
    this.#history = history
  }

  /** Counts of the same space wait for each other, so that the later ones have little to read. */
  count(request: CountRequest): Promise<KeyCount> {
    const counts = this.#countsOf(request)
    const count = counts.queue.then(() => this.#count(counts, request, Number.POSITIVE_INFINITY))
    counts.queue = count.catch(() => undefined)
    return count as Promise<KeyCount>
  }

  /** Undefined if about `readMax` keys are not enough to read. The next call goes on from there. */
  countBriefly(request: CountRequest, readMax: number): Promise<KeyCount | undefined> {
    return this.#count(this.#countsOf(request), request, readMax)
  }

  /** Undefined if the range needs `count`, because it was not counted before, or may have changed since. */
  recall(space: number, range: Range, moment: Moment): Recalled | undefined {
    const counts = this.#spaces.get(space)
    if (counts?.known === undefined || counts.known.lineage !== this.#history.lineage) return undefined
    if (counts.known.end.sequence < moment.sequence) counts.known = this.#withRecentWrites(counts.known, space)
    return counts.known.end.sequence < moment.sequence ? undefined : recall(counts.known.sections, range, moment)
  }

  boundNear(space: number, range: Range, rank: number): Uint8Array | undefined {
    const known = this.#spaces.get(space)?.known
    return known && boundNear(known.sections, range, rank)
  }

  writtenKeys(space: number, after: LogMark | undefined): Omit<WrittenKeys, 'shown'> {
    const { end, lineage, context } = this.#history
    const lost = { mark: { space, index: end.index, sequence: end.sequence, lineage }, keys: undefined }
    if (after?.space !== space || after.lineage !== lineage || context.log.longIndex > after.index) return lost
    let { index, sequence } = after
    const keys: WrittenKey[] = []
    for (const record of index < end.index ? (this.#recordsAfter(index) ?? []) : []) {
      index = record.index
      if (record.kind !== 'batches') continue
      // A bulk load takes sequences without a record.
      if (record.sequence !== sequence + 1) return lost
      for (const operation of operationsOf(record.payload)) {
        sequence++
        if (operation.space === space) keys.push(writtenKeyOf(operation, sequence))
      }
    }
    return index === after.index ? lost : { mark: { space, index, sequence, lineage }, keys }
  }

  /** The tables were replaced. */
  clear(): void {
    this.#spaces.clear()
  }

  #countsOf({ space, snapshot }: CountRequest): SpaceCounts {
    const fresh = { queue: Promise.resolve() }
    // Its tables are no longer those of the database.
    if (snapshot.engine !== undefined) return fresh
    const counts = this.#spaces.get(space) ?? fresh
    this.#spaces.delete(space)
    this.#spaces.set(space, counts)
    if (this.#spaces.size > spacesMax) this.#spaces.delete(this.#spaces.keys().next().value as number)
    return counts
  }

  async #count(counts: SpaceCounts, request: CountRequest, readMax: number): Promise<KeyCount | undefined> {
    const { space, range, snapshot, nowMs } = request
    const { context } = this.#history
    const before = counts.known
    const { known, isSpare } = await this.#caughtUp(before, request, readMax)
    const engine = () => {
      snapshot.check()
      return snapshot.engine ?? context.engine
    }
    const options = { space, sequence: snapshot.sequence, nowMs, turn: context.turn, engine, readMax }
    const { sections, count } = await recount(known.sections, range, options)
    const isProgress = count !== undefined || (counts.known === before && !isSpare)
    if (isProgress && known.end.sequence >= snapshot.sequence)
      counts.known = {
        ...known,
        sections: sections.length > sectionsMax ? nothingCounted(known.end.sequence) : sections
      }
    return count && { keys: count.keys, expiring: count.expiring, expirySumMs: count.expirySumMs }
  }

  /** `isSpare`: it begins anew only because `readMax` is too small for the log, which a later count may still read. */
  async #caughtUp(
    before: Known | undefined,
    { space, snapshot }: CountRequest,
    readMax: number
  ): Promise<{ known: Known; isSpare: boolean }> {
    const history = this.#history
    const { writer, log } = history.context
    const [end, longIndex] = await writer.whenFree(() => {
      snapshot.check()
      return [history.end, log.longIndex] as const
    })
    const { lineage } = history
    const fresh = { sections: nothingCounted(end.sequence), end, lineage }
    if (before?.lineage !== lineage || end.sequence < snapshot.sequence || longIndex > before.end.index)
      return { known: fresh, isSpare: false }
    const writes = end.sequence - before.end.sequence
    const writesMax = keysIn(before.sections) / writeCost.keys
    if (writes > Math.min(writesMax, readMax / writeCost.keys)) return { known: fresh, isSpare: writes <= writesMax }
    const marked = await this.#marked(before, end, space, Math.min(writesMax, readMax / writeCost.keys))
    return { known: marked ?? fresh, isSpare: false }
  }

  /** Adds the writes up to `end`; undefined if they cannot be read at the cost of `writesMax`. */
  async #marked(known: Known, end: LogEnd, space: number, writesMax: number): Promise<Known | undefined> {
    const { writer, turn } = this.#history.context
    const changes = new Changes(known.sections)
    let { index, sequence } = known.end
    for (let bytes = 0; index < end.index;) {
      const records = await writer.whenFree(() => this.#recordsAfter(index))
      if (records === undefined || bytes > writesMax * writeCost.bytes) return undefined
      for (const { kind, payload } of records.slice(0, end.index - index)) {
        index++
        bytes += payload.length
        for (const operation of kind === 'batches' ? operationsOf(payload) : []) {
          sequence++
          const pause = turn.spend(operation.space === space ? mark(changes, operation, sequence) : 1)
          if (pause !== undefined) await pause
        }
      }
    }
    if (sequence !== end.sequence) return undefined
    return { ...known, end, sections: changes.sections }
  }

  /** `#marked` without a pause. Returns its argument if that would take too long. */
  #withRecentWrites(known: Known, space: number): Known {
    const { writer, log } = this.#history.context
    if (!writer.isFree || log.longIndex > known.end.index) return known
    const { end } = this.#history
    let { sequence } = known.end
    if (end.sequence <= sequence || end.sequence > sequence + recentWritesMax) return known
    const records = this.#recordsAfter(known.end.index)
    if (records?.at(-1)?.index !== end.index) return known
    const changes = new Changes(known.sections)
    for (const { kind, payload } of records) {
      for (const operation of kind === 'batches' ? operationsOf(payload) : []) {
        sequence++
        if (operation.space !== space) continue
        if (operation.type === 'deleteRange') return known
        mark(changes, operation, sequence)
      }
    }
    return sequence === end.sequence ? { ...known, end, sections: changes.sections } : known
  }

  #recordsAfter(index: number): LogRecord[] | undefined {
    try {
      return this.#history.read(index + 1, readBytes)
    } catch {
      // A flush has dropped them, or they are damaged. The tables have the answer either way.
      return undefined
    }
  }
}

function mark(changes: Changes, operation: LoggedOperation, sequence: number): number {
  const { gte, lt } = operation.type === 'deleteRange' ? operation.range : { gte: operation.key, lt: operation.key }
  const first = textOf(gte)
  return changes.mark(first, lt === gte ? first : lt && textOf(lt), sequence)
}
