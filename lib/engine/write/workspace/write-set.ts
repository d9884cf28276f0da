// WriteSet: writes in their order, which can be found by key and taken back from the end. The indexes are brought up to
// date by the reads that need them, so a few writes that nothing reads cost one element of an array each.

import { assert } from '../../../base/assert.ts'
import { noBytes } from '../../../base/empty.ts'
import { heapCosts } from '../../../base/heap.ts'
import { contains } from '../../../base/key-ranges.ts'
import { SortedKeys } from '../../../base/sorted-keys.ts'
import { type PageRange, putFlags, type Range } from '../../../base/source.ts'
import type { Batch } from '../../../bytes/batch.ts'
import { EntryRun, type EntryWrite } from './entry-run.ts'
import { compareKeys, KeyIndex, none } from './key-index.ts'
import { MemberRun } from './member-run.ts'

export interface Put {
  readonly type: 'put'
  readonly space: number
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly expiresAt: number | undefined
  /** @see putFlags */
  readonly flags?: number
}

/** Many writes of the system space, or of the spaces of indexes. `space` is that of the first. */
interface Run {
  readonly type: 'run'
  readonly space: number
  readonly run: MemberRun | EntryRun
}

export type Write =
  | Put
  /** `expiredAt`: the write records that the entry has expired at this time, and changes nothing. */
  | { readonly type: 'del'; readonly space: number; readonly key: Uint8Array; readonly expiredAt?: number }
  | { readonly type: 'deleteRange'; readonly space: number; readonly range: Range }
  | Run

/** The most that the log adds to a write: its kind, lengths, space and expiry. */
export const writeBytes = 32

export const isHead = ({ flags = 0 }: Put): boolean => (flags & putFlags.typed) !== 0

/** Does nothing without a space. */
export function addWrite(batch: Batch, space: number | undefined, write: Write): void {
  if (space === undefined) return
  if (write.type === 'put') batch.putBytes(space, write.key, write.value, write.expiresAt ?? 0, write.flags)
  else if (write.type === 'deleteRange') batch.deleteRange(space, write.range.gte ?? noBytes, write.range.lt ?? null)
  else if (write.type === 'run') batch.addEncoded(write.run)
  else if (write.expiredAt === undefined) batch.del(space, write.key)
  else batch.expire(space, write.key, write.expiredAt)
}

/** The size of the keys and values of a write. */
export function contentBytesOf(write: Write): number {
  if (write.type === 'put') return write.key.length + write.value.length
  if (write.type === 'del') return write.key.length
  return write.type === 'run' ? write.run.bytes : (write.range.gte?.length ?? 0) + (write.range.lt?.length ?? 0)
}

/** A put, or without a value a delete. */
const writeOf = (
  space: number,
  key: Uint8Array,
  value: Uint8Array | undefined,
  flags: number,
  expiresAt?: number
): Single => (value === undefined ? { type: 'del', space, key } : { type: 'put', space, key, value, expiresAt, flags })

type Single = Extract<Write, { key: Uint8Array }>

/** The write at a position of a run, without its flags, and the position of the next one. */
export function writeIn({ space, run }: Run, at: number): { readonly write: Single; readonly next: number } {
  const found: Partial<EntryWrite> & Pick<EntryWrite, 'key' | 'value'> & { next: number } = run.operationAt(at)
  return { write: writeOf(found.space ?? space, found.key, found.value, 0, found.expiresAt), next: found.next }
}

export const hasSpace = (write: Write, space: number): boolean =>
  write.space === space || (write.type === 'run' && write.run instanceof EntryRun && write.run.spaces.has(space))

/** Returns a run whose entries expire this much later. */
export const shiftedRun = (write: Run, byMs: number): Run =>
  write.run instanceof EntryRun ? { ...write, run: write.run.shifted(byMs) } : write

const isMerged = (write: Write): write is Put => write.type === 'put' && ((write.flags ?? 0) & putFlags.merged) !== 0

/** This many writes are indexed in less than a millisecond. */
const unindexedMax = 4_096
/** `compact` waits for this many new writes, and copies no longer values than these. */
const compactedMin = 1_000
const copiedBytesMax = 8_192
/** This many keys are sorted, and this many writes are examined for that, in a few milliseconds. */
const sortedAtOnceMax = { keys: 2_000, writes: 50_000 } as const

/** A run begins after this many consecutive writes of members. */
const beforeRun = 256
/** The same for index entries. Those of an ordinary document are not worth a run. */
const beforeEntryRun = 1_024
/** Each lookup searches all runs, so their number is limited. */
const runsMax = 32
/** Beyond `runsMax`, this many index entries still begin a run, because they could fill the heap. */
const manyEntries = 8_192

/** The keys of the puts of one space below the position `end`. Some may be of puts that were taken back. */
interface Sorted {
  readonly keys: SortedKeys<Uint8Array>
  end: number
  /** If the write at `end` is a run, the position in it up to which its keys are sorted. */
  endInRun: number
}

export class WriteSet {
  readonly writes: Write[] = []
  /** The writes below this position are not found any more. */
  first = 0
  /** The size of the merged puts that later writes have replaced. */
  replacedBytes = 0
  #index: KeyIndex | undefined
  /** `add` updates the index once there are this many writes. */
  #indexAt = unindexedMax
  #hasMerged = false
  /** `compact` has seen the writes below this position. */
  #compacted = 0
  #ranges: number[] = []
  /** The positions of the runs. */
  readonly #runs: number[] = []
  /** The run that the last write is, while it may grow. */
  #openRun: Run['run'] | undefined
  /** The number of the last writes that `addMember` or `addEntry` has added one by one. */
  #members = 0
  #sorted: Map<number, Sorted> | undefined

  /** The number of writes, with each of those in a run. */
  get operations(): number {
    let count = this.writes.length
    for (const at of this.#runs) count += (this.writes[at] as Run).run.count - 1
    return count
  }

  /** The estimated size of the writes in the heap. */
  get heapBytes(): number {
    let bytes = this.writes.length * heapCosts.write
    for (const { keys } of this.#sorted?.values() ?? []) bytes += keys.size * heapCosts.buffer
    return bytes
  }

  /** The next write gets this position or the one after it. */
  get nextPosition(): number {
    return this.writes.length - (this.#openRun === undefined ? 0 : 1)
  }

  add(write: Write): void {
    this.endRun()
    if (write.type === 'run') this.#runs.push(this.writes.length)
    this.#hasMerged ||= isMerged(write)
    if (this.writes.push(write) >= this.#indexAt || this.#hasMerged) this.#indexed()
  }

  /** `add` for a set that is never logged. It takes a run apart, without the flags of its puts, if there are too many. */
  addForReads(write: Write): void {
    if (write.type !== 'run' || this.#runs.length < runsMax || write.run.count >= manyEntries) {
      this.add(write)
      return
    }
    for (let at = 0; at < write.run.bytes;) {
      const found = writeIn(write, at)
      this.add(found.write)
      at = found.next
    }
  }

  /**
   * Adds the put of a member, or without a value its delete. Many of them in a row become runs, in which no put is
   * merged. REQUIRES: the space is the system space.
   */
  addMember(space: number, key: Uint8Array, value: Uint8Array | undefined, flags: number): void {
    const isGrowing = value !== undefined && (flags & putFlags.shrinking) === 0
    const run = this.#members >= beforeRun && this.#runs.length < runsMax ? new MemberRun(key) : this.#openRun
    if (run instanceof MemberRun && run.add(key, value, isGrowing)) {
      if (run !== this.#openRun) this.add({ type: 'run', space, run })
      this.#openRun = run
      return
    }
    const members = run === undefined ? this.#members : 0
    this.add(writeOf(space, key, value, flags))
    this.#members = members + 1
  }

  /** `addMember` for an index entry. `id` is the number that its space has in the log. */
  addEntry(entry: EntryWrite, id: number, flags: number): void {
    const { space, key, value, expiresAt } = entry
    const begins = this.#members >= (this.#runs.length < runsMax ? beforeEntryRun : manyEntries)
    const run = begins ? new EntryRun(space - id) : this.#openRun
    if (run instanceof EntryRun && run.add(entry, value !== undefined && (flags & putFlags.shrinking) === 0)) {
      if (begins) this.add({ type: 'run', space, run })
      this.#openRun = run
      return
    }
    const members = run === undefined ? this.#members : 0
    this.add(writeOf(space, key, value, flags, expiresAt))
    this.#members = members + 1
  }

  /** Gives further writes positions of their own. */
  endRun(): void {
    this.#openRun = undefined
    this.#members = 0
  }

  /** The newest write below the position `end` that covers the key. It is never a run, but may be a part of one. */
  find(space: number, key: Uint8Array, end: number = this.writes.length, keyHash?: number): Write | undefined {
    const { writes } = this
    if (writes.length === 0) return undefined
    const only = writes.length === 1 ? writes[0] : undefined
    // A single put is not worth an index.
    if (only?.type === 'put')
      return this.first === 0 && end > 0 && only.space === space && compareKeys(only.key, key) === 0 ? only : undefined
    const index = this.#indexed()
    let at = index.find(space, key, keyHash)
    while (at >= end) at = index.olderOf(at)
    if (this.#runs.length + this.#ranges.length === 0) return at < this.first ? undefined : writes[at]
    at = Math.max(at, this.first - 1)
    let inRun = -1
    for (let i = this.#runs.length - 1; i >= 0 && (this.#runs[i] as number) > at; i--) {
      const write = writes[this.#runs[i] as number] as Run
      if ((this.#runs[i] as number) < end && hasSpace(write, space)) inRun = write.run.find(key, space)
      if (inRun >= 0) at = this.#runs[i] as number
    }
    const ranges = this.#ranges
    for (let i = ranges.length - 1; i >= 0 && (ranges[i] as number) > at; i--) {
      const write = writes[ranges[i] as number] as Extract<Write, { type: 'deleteRange' }>
      if (write.space === space && (ranges[i] as number) < end && contains(write.range, key)) return write
    }
    if (inRun >= 0) return writeIn(writes[at] as Run, inRun).write
    return at < this.first ? undefined : writes[at]
  }

  /** The writes from `start` up to `end`, without the merged puts that a write below `atomicEnd` replaces. */
  logged(start: number, end: number, atomicEnd: number): readonly Write[] {
    const { writes } = this
    if (this.replacedBytes === 0) return start === 0 && end === writes.length ? writes : writes.slice(start, end)
    const index = this.#indexed()
    const logged: Write[] = []
    for (let at = start; at < end; at++) {
      const newer = index.newerOf(at)
      if (newer === none || newer >= atomicEnd || !isMerged(writes[at] as Write)) logged.push(writes[at] as Write)
    }
    return logged
  }

  /**
   * Visits the puts in a range that no later write has replaced, in the direction of the range, until a visit returns
   * false.
   */
  visitPuts(space: number, range: PageRange, visit: (put: Put) => boolean, end?: number): void {
    const isReverse = range.reverse === true
    const sorted = this.#sorted?.get(space)
    assert((sorted?.end ?? 0) === this.writes.length, 'puts are visited only after all are sorted')
    sorted?.keys.visit(isReverse ? range.lt : range.gte, isReverse, (key) => {
      if (!contains(range, key)) return false
      const write = this.find(space, key, end)
      return write?.type !== 'put' || visit(write)
    })
  }

  /** False if `visitPuts` has nothing to visit in the space. */
  hasSorted(space: number): boolean {
    return (this.#sorted?.get(space)?.keys.size ?? 0) > 0
  }

  /** Sorts the next puts of a space. Returns whether all are sorted. */
  sort(space: number): boolean {
    const { writes } = this
    const index = this.#indexed()
    this.endRun()
    this.#sorted ??= new Map()
    if (!this.#sorted.has(space)) this.#sorted.set(space, { keys: new SortedKeys(compareKeys), end: 0, endInRun: 0 })
    const sorted = this.#sorted.get(space) as Sorted
    const end = Math.min(writes.length, sorted.end + sortedAtOnceMax.writes)
    for (let left = sortedAtOnceMax.keys; sorted.end < end && left > 0; sorted.end++) {
      const write = writes[sorted.end] as Write
      if (write.type === 'run' && hasSpace(write, space)) {
        left -= sortRun(sorted, write, space, left)
        if (sorted.endInRun > 0) break
      }
      if (write.space !== space || write.type !== 'put') continue
      const older = index.olderOf(sorted.end)
      if (older !== none && writes[older]?.type === 'put') continue
      sorted.keys.add(write.key)
      left--
    }
    return sorted.end === writes.length
  }

  /**
   * Frees the values of the merged puts from `start` on that were replaced, and returns their size. The others are
   * copied, because each may keep many replaced ones in memory. REQUIRES: the writes from `start` on are stored
   * atomically, and are taken back all or none.
   */
  compact(start: number): number {
    const { writes } = this
    if (!this.#hasMerged || writes.length - this.#compacted < compactedMin) return 0
    const index = this.#indexed()
    let freed = 0
    for (let at = Math.max(start, this.#compacted); at < writes.length; at++) {
      const write = writes[at] as Write
      const older = index.olderOf(at)
      const replaced = older >= start ? writes[older] : undefined
      if (replaced !== undefined && isMerged(replaced)) {
        freed += replaced.value.length
        writes[older] = { ...replaced, value: noBytes }
      }
      if (isMerged(write) && index.newerOf(at) === none && write.value.length <= copiedBytesMax)
        writes[at] = { ...write, value: Buffer.from(write.value) }
    }
    this.#compacted = writes.length
    this.replacedBytes -= freed
    return freed
  }

  /** Takes back all writes but the first `count`. */
  truncate(count: number): void {
    if (count === this.writes.length) return
    this.endRun()
    this.#compacted = Math.min(this.#compacted, count)
    if (count === 0) {
      this.#index = this.#sorted = undefined
      this.#ranges = []
      this.replacedBytes = 0
    }
    for (const index = this.#index; index !== undefined && index.count > count;)
      this.replacedBytes -= this.#mergedBytesAt(index.pop())
    while ((this.#ranges.at(-1) ?? none) >= count) this.#ranges.pop()
    while ((this.#runs.at(-1) ?? none) >= count) this.#runs.pop()
    for (const sorted of this.#sorted?.values() ?? [])
      if (sorted.end >= count) Object.assign(sorted, { end: count, endInRun: 0 })
    this.#indexAt = (this.#index?.count ?? 0) + unindexedMax
    this.writes.length = count
  }

  #indexed(): KeyIndex {
    const { writes } = this
    this.#index ??= new KeyIndex(writes)
    const index = this.#index
    for (let at = index.count; at < writes.length; at++) {
      const write = writes[at] as Write
      if (write.type === 'deleteRange') this.#ranges.push(at)
      const hasKey = write.type === 'put' || (write.type === 'del' && write.expiredAt === undefined)
      this.replacedBytes += this.#mergedBytesAt(index.push(hasKey ? write : undefined))
      this.#indexAt = at + unindexedMax
    }
    return index
  }

  #mergedBytesAt(at: number): number {
    if (at === none) return 0
    const write = this.writes[at] as Write
    return isMerged(write) ? write.key.length + write.value.length + writeBytes : 0
  }
}

/** Sorts the keys of up to `countMax` further operations of a run, and returns their number. After its last, `endInRun` is 0. */
function sortRun(sorted: Sorted, all: Run, space: number, countMax: number): number {
  const { run } = all
  let count = 0
  for (; sorted.endInRun < run.bytes && count < countMax; count++) {
    const { write, next } = writeIn(all, sorted.endInRun)
    if (write.type === 'put' && write.space === space) sorted.keys.add(write.key)
    sorted.endInRun = next
  }
  if (sorted.endInRun === run.bytes) sorted.endInRun = 0
  return count
}
