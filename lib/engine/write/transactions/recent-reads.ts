// RecentReads: what the running attempt of a transaction and the one before have read. It tells whether a write *meets*
// these reads, which means that it would cause a conflict. A collection counts as its key, because each change rewrites
// its head.

import { textOf } from '../../../base/key-text.ts'
import { operationsOf } from '../../../bytes/batch-reader.ts'
import { textOfKey } from '../../../bytes/codec.ts'
import type { Blockable, Target } from '../claims.ts'
import { systemSpace } from '../spaces/space-records.ts'
import { type DeletedRange, isIn, isPendingHead, type PendingWrites, rangeOf } from './pending.ts'
import type { ReadSet, ScannedIndex } from './read-set.ts'

/** 'maybe': the operations are not known yet, or comparing them would hold the event loop. @internal */
export type Verdict = 'yes' | 'maybe' | 'no'

/** Keys are latin1 text. A value is null for a delete. Whatever is missing is not known. @internal */
export interface Write {
  readonly space?: number
  readonly key?: string
  readonly value?: string | Uint8Array | null | undefined
  readonly range?: DeletedRange
}

/** The keys and ranges that were read in one space, in a form that JSON can carry to another process. @internal */
export type ListedReads = readonly [space: number, keys: readonly string[], ranges: readonly DeletedRange[]]

/** A TransactionAttempt, as far as this file uses it. */
interface Committing {
  readonly spaces: Iterable<Blockable>
  pendingOf(space: Blockable): PendingWrites
}

interface SpaceReads {
  readonly keys: Set<string>
  readonly ranges: DeletedRange[]
  readonly indexRanges: [ScannedIndex, DeletedRange][]
}

/** The work for one verdict is limited. Its unit is one comparison of keys. */
const costs = { most: 40_000, write: 20, indexing: 200 } as const
/** The reads of a running attempt are grouped anew for each verdict, as long as there are at most this many. */
const regroupedMax = 32
const allKeys: DeletedRange = { start: '', end: undefined }

/** @internal */
export class RecentReads {
  /** Whether each write into a space that was read may meet the reads, because they change from attempt to attempt. */
  coversSpaces = false
  #running: ReadSet | undefined
  #before = new Map<number, SpaceReads>()
  #present = new Map<number, SpaceReads>()
  /** The size of `#running` when `#present` was made. */
  #groupedSize = 0
  #workLeft = 0

  static of(listed: readonly ListedReads[]): RecentReads {
    const reads = new RecentReads()
    for (const [space, keys, ranges] of listed)
      reads.#before.set(space, { keys: new Set(keys), ranges: [...ranges], indexRanges: [] })
    return reads
  }

  begin(readSet: ReadSet): void {
    this.#running = readSet
    this.#groupedSize = 0
  }

  /** The attempt has had a conflict, and becomes the one before. */
  end(readSet: ReadSet): void {
    this.#before = bySpace(readSet)
    this.#present.clear()
    this.#running = undefined
  }

  /** The reads of the attempt before. A part of an index stands for its whole space. */
  list(): ListedReads[] {
    return Array.from(this.#before, ([space, { keys, ranges, indexRanges }]) =>
      this.coversSpaces || indexRanges.length > 0 ? [space, [], [allKeys]] : [space, [...keys], ranges]
    )
  }

  hasKey(space: number, key: string): boolean {
    return this.#before.get(space)?.keys.has(key) === true || this.#running?.hasKey(space, key) === true
  }

  meet(writes: Iterable<Write>): Verdict {
    this.#regroup()
    this.#workLeft = costs.most
    let verdict: Verdict = 'no'
    for (const write of writes) {
      const { space, key } = write
      if (space === undefined || !this.#spend(costs.write)) return 'maybe'
      if (key !== undefined && this.hasKey(space, key)) return 'yes'
      for (const reads of [this.#before.get(space), this.#present.get(space)]) {
        const found = reads === undefined ? 'no' : this.#meetIn(reads, write)
        if (found === 'yes') return found
        if (found === 'maybe') verdict = found
      }
    }
    return verdict
  }

  /** Whether the commit of another transaction may meet the reads. */
  mayMeet(attempt: Committing): boolean {
    this.#regroup()
    const isRead = (id: number): boolean => id !== systemSpace && (this.#before.has(id) || this.#present.has(id))
    return this.meet(writesOfAttempt(attempt, isRead)) !== 'no'
  }

  // A range that is missed here costs one more attempt, which then knows it.
  #regroup(): void {
    const size = this.#running?.size ?? 0
    if (size === 0 || (size > regroupedMax && size < 1.25 * this.#groupedSize)) return
    this.#present = bySpace(this.#running as ReadSet)
    this.#groupedSize = size
  }

  #spend(work: number): boolean {
    this.#workLeft -= work
    return this.#workLeft >= 0
  }

  // A transaction reads the entries that it finds in an index. So only new values have to be compared with the index.
  // If a query has found too many to keep their keys, its conflicts go on until `coversSpaces` is set.
  #meetIn({ keys, ranges, indexRanges }: SpaceReads, { key, value, range }: Write): Verdict {
    const otherwise = this.coversSpaces ? 'maybe' : 'no'
    if (!this.#spend(ranges.length + (range === undefined ? 0 : keys.size))) return 'maybe'
    if (range !== undefined) {
      const overlaps = ranges.some((read) => isIn(read.start, range) || isIn(range.start, read))
      return overlaps || [...keys].some((read) => isIn(read, range)) ? 'yes' : otherwise
    }
    if (key === undefined) return 'maybe'
    if (ranges.some((read) => isIn(key, read))) return 'yes'
    if (value === null || indexRanges.length === 0) return otherwise
    if (value === undefined || !this.#spend(indexRanges.length * (costs.indexing + value.length))) return 'maybe'
    return indexRanges.some(([index, part]) => index.wouldList(key, value, part)) ? 'yes' : otherwise
  }
}

function bySpace(readSet: ReadSet): Map<number, SpaceReads> {
  const spaces = new Map<number, SpaceReads>()
  const of = (space: number): SpaceReads => {
    if (!spaces.has(space)) spaces.set(space, { keys: new Set(), ranges: [], indexRanges: [] })
    return spaces.get(space) as SpaceReads
  }
  for (const check of readSet.checks()) {
    if (check.type === 'key') of(check.space).keys.add(textOfKey(check.key))
    else of(check.space).ranges.push(rangeOf(check.start, check.end))
  }
  for (const [{ start, end }, index] of readSet.indexChecks())
    of(index.space.id).indexRanges.push([index, rangeOf(start, end)])
  return spaces
}

/** @internal */
export function* writesOfTarget({ space, keys, isOpen }: Target): Generator<Write> {
  if (keys === undefined) yield { space: space.id }
  else for (const key of keys) yield { space: space.id, key: textOfKey(key) }
  if (isOpen) yield {}
}

/** @internal */
export function* writesOfPayload(payload: Uint8Array): Generator<Write> {
  for (const operation of operationsOf(payload, true)) {
    const { space } = operation
    if (operation.type === 'deleteRange') yield { space, range: rangeOf(operation.range.gte, operation.range.lt) }
    else if (operation.type === 'del') yield { space, key: textOf(operation.key), value: null }
    else yield { space, key: textOf(operation.key), value: operation.isTyped ? undefined : operation.value }
  }
}

function* writesOfAttempt(attempt: Committing, isWanted: (space: number) => boolean): Generator<Write> {
  for (const known of attempt.spaces) {
    const space = known.id
    if (!isWanted(space)) continue
    const pending = attempt.pendingOf(known)
    for (const range of pending.ranges) yield { space, range }
    for (const key of pending.keys()) {
      const write = pending.get(key)
      yield { space, key, value: write?.type !== 'put' ? null : isPendingHead(write) ? undefined : write.value }
    }
  }
}
