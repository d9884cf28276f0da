// OutputEstimates: corrects `outputBytesOf` for a merge that has filled the disk, because its tombstones removed less than
// expected. Otherwise that merge would be picked again and again, and puts would be refused for it.
//
// The correction ends when the merge may remove more: with further tombstones, with the end of a snapshot, or after a
// while, because entries expire.

import { timers } from '../../base/timers.ts'
import { bytesOf, type TableFile } from '../tree/version.ts'
import { tablesOf } from './merges.ts'
import { type Compaction, outputBytesOf } from './picker.ts'

interface Correction {
  readonly inputs: ReadonlySet<number>
  readonly bytes: number
  readonly oldestSnapshot: number | undefined
  readonly endMs: number
}

const correctionMs = 60_000

const hasTombstones = ({ tombstones, rangeTombstones }: TableFile): boolean => tombstones + rangeTombstones > 0

export class OutputEstimates {
  readonly #oldestSnapshot: () => number | undefined
  #correction: Correction | undefined

  constructor(oldestSnapshot: () => number | undefined) {
    this.#oldestSnapshot = oldestSnapshot
  }

  /** The merge has not fitted into `spaceBytes`. It is tried again with twice as much, or with room for all inputs. */
  noteFullDisk(compaction: Compaction, spaceBytes: number): void {
    const tables = tablesOf(compaction.inputs)
    if (compaction.isMove || !tables.some(hasTombstones)) return
    this.#correction = {
      inputs: new Set(tables.map(({ number }) => number)),
      bytes: Math.min(bytesOf(tables), 2 * spaceBytes),
      oldestSnapshot: this.#oldestSnapshot(),
      endMs: timers.monotonicMs() + correctionMs
    }
  }

  bytesOf(compaction: Compaction): number {
    return Math.max(outputBytesOf(compaction), this.#correctedBytes(compaction))
  }

  /** Whether an earlier attempt has shown that the merge does not fit. */
  exceeds(compaction: Compaction, spaceBytes: number): boolean {
    return this.#correctedBytes(compaction) > spaceBytes
  }

  /** If the first choice is known not to fit, picks again without its deepest tables. */
  pickFitting(
    pick: (busy: ReadonlySet<number>) => Compaction | undefined,
    busy: ReadonlySet<number>,
    spaceBytes: number
  ): Compaction | undefined {
    const picked = pick(busy)
    if (picked === undefined || !this.exceeds(picked, spaceBytes)) return picked
    const deepest = picked.inputs.findLast(({ tables }) => tables.length > 0)?.tables ?? []
    return pick(new Set([...busy, ...deepest.map(({ number }) => number)]))
  }

  #correctedBytes(compaction: Compaction): number {
    if (this.#correction === undefined) return 0
    const { inputs, bytes, oldestSnapshot, endMs } = this.#correction
    if (timers.monotonicMs() >= endMs || (oldestSnapshot !== undefined && oldestSnapshot !== this.#oldestSnapshot())) {
      this.#correction = undefined
      return 0
    }
    const tables = tablesOf(compaction.inputs)
    const further = tables.filter(({ number }) => !inputs.has(number))
    return tables.length - further.length === inputs.size && !further.some(hasTombstones) ? bytes : 0
  }
}
