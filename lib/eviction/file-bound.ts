// FileBound: keeps the files of a cache within twice its bound, including the output of the running compaction.
// Ordinarily level 0 may grow to several times the size of a small cache, and its merge copies all tables at once. So
// this flushes and compacts earlier, merges in small pieces, and tells when writers have to wait for that.

import native from '#native'
import { noBytes } from '../base/empty.ts'
import { spaceEnd, storedKey } from '../bytes/codec.ts'
import { allSubkeys } from '../collections/structures/subkeys.ts'
import { rewriteOf } from '../engine/compaction/candidates.ts'
import { expiredShareOf, listsGarbage } from '../engine/compaction/expiry.ts'
import { LeveledPicker } from '../engine/compaction/leveled.ts'
import type { Compaction, Room } from '../engine/compaction/picker.ts'
import type { SpaceLimit } from '../engine/compaction/scheduler.ts'
import { garbageMax } from '../engine/tree/garbage.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { bytesOf, fileBytesOf, keyLevelsOf, overlaps, type TableFile } from '../engine/tree/version.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { limits } from '../options/options.ts'
import type { EvictionContext } from './types.ts'

const lastLevel = limits.levels - 1
/** The multiple of the bound above which the cache's files, with a copy of the upper levels, are compacted. */
const compactsFrom = 1.55
/**
 * Limits as multiples of the *scale*, which is the bound plus the files of other spaces.
 * - files: all files, with the memtables and the expected output of a compaction. Above this, writers wait.
 * - level0: the tables of level 0 that no compaction has taken, with the memtables. Above this, writers wait.
 * - merge: the output of a merge that is acceptable however large the files are.
 * - piece: the output that is expected while level 0 is not being compacted.
 */
const most = { files: 1.95, level0: 0.4, merge: 0.45, piece: 0.25, memtable: 0.16, table: 0.1 } as const
/** The scale uses this size in place of a smaller bound, which would cause too many flushes and files. */
const scaleBytesMin = 16 << 20
/** A compaction also rewrites other spaces. Garbage below this share of their size is not worth that. */
const otherShare = 0.1
const garbageBytesMin = 32 << 10

interface BoundedData {
  /** The bound, or the live bytes if they are more. */
  readonly bytes: number
  readonly spaces: Iterable<number>
  readonly hasCollections: boolean
}

interface Sizes {
  readonly scale: number
  readonly all: number
  /** The part of `all` that belongs to the cache. */
  readonly own: number
  /** The size of the tables above the last level. */
  readonly upper: number
  readonly isExcessive: boolean
}

export class FileBound implements SpaceLimit {
  readonly #context: EvictionContext
  /** Returns the live data; undefined while its size is unknown, or if it has no bound. */
  readonly #data: () => BoundedData | undefined
  readonly #onProgress: () => void
  readonly #picker: LeveledPicker
  #viewNumber = -1
  #putBytes = 0
  #memtable: native.Memtable | undefined
  /** The size of the cache's files when no compaction could reduce it, for example because of a snapshot. */
  #irreducibleBytes = 0
  /** The bytes that may still be put before writers have to wait. */
  #roomBytes = Number.POSITIVE_INFINITY
  #memtableRoomBytes = Number.POSITIVE_INFINITY

  constructor(context: EvictionContext, data: () => BoundedData | undefined, onProgress: () => void) {
    this.#context = context
    this.#data = data
    this.#onProgress = onProgress
    this.#picker = new LeveledPicker({ ...context.settings, mergesSingly: true })
  }

  get isBehind(): boolean {
    return this.#roomBytes < 0 && this.#context.scheduler.isWorking
  }

  noteWritten(bytes: number): void {
    this.#putBytes += bytes
    this.#roomBytes -= bytes
    if (this.#viewNumber !== this.#context.tree.viewNumber) this.#measure()
    this.#memtableRoomBytes -= bytes
    if (this.#memtableRoomBytes >= 0) return
    this.#memtableRoomBytes = Number.POSITIVE_INFINITY
    // The flush begins in a microtask, because the caller is in the middle of a write.
    void Promise.resolve().then(() => this.#context.flushSoon())
  }

  /** Whether the cache's files are larger than compactions leave those of this data. */
  exceeds(data: BoundedData): boolean {
    return this.#ownBytes(data) > compactsFrom * data.bytes
  }

  /** Measures the files again, after the bound or the estimate has changed without a write. */
  refresh(): void {
    this.#memtable = undefined
    if (this.#measure()?.isExcessive === true) this.#context.scheduler.wake()
  }

  pick(timeMs: number, oldestSnapshot: number, spaceBytes: number): Compaction | undefined {
    const { tree } = this.#context
    const sizes = this.#measure()
    // When the microtask runs, the scheduler has started the picked compaction, and the next write measures again.
    void Promise.resolve().then(() => {
      this.#viewNumber = -1
      this.#onProgress()
    })
    if (sizes === undefined) return undefined
    const { scale, all, own, isExcessive } = sizes
    if (!isExcessive && own < otherShare * all) return undefined
    const mergeBytes = Math.min(spaceBytes, Math.max(most.merge * scale, (most.files - most.level0) * scale - all))
    const choose = (room: Room): Compaction | undefined =>
      isExcessive ? this.#deepen(sizes, room) : this.#picker.pick(tree.version, tree.busy, room)
    const picked =
      choose({ spaceBytes: mergeBytes }) ??
      choose({ spaceBytes }) ??
      (isExcessive ? this.#reclaim(timeMs, oldestSnapshot, spaceBytes) : undefined)
    if (picked === undefined) {
      if (isExcessive) this.#irreducibleBytes = own
      return undefined
    }
    const outputBytesMax = Math.min(
      this.#picker.outputLimitsOf(picked, tree.version, spaceBytes).bytes,
      Math.ceil(most.table * scale)
    )
    return { ...picked, outputBytesMax, isUrgent: isExcessive || this.#roomBytes < most.memtable * scale }
  }

  /**
   * Picks a compaction that moves tables towards the last level. It empties the levels between level 0 and the last one
   * first, because a merge of level 0 would copy their tables. Level 0 goes first only if it has enough tables for a
   * compaction, and all upper levels together are small.
   */
  #deepen({ scale, upper }: Sizes, room: Room): Compaction | undefined {
    const { version, busy } = this.#context.tree
    const isDue = (version.levels[0]?.length ?? 0) >= limits.level0Trigger && upper <= most.merge * scale
    const level = keyLevelsOf(version).findIndex((tables, at) => at > 0 && at < lastLevel && tables.length > 0)
    const picked =
      isDue || level < 0
        ? this.#picker.mergeLevel0(version, busy, room)
        : this.#picker.mergeDown(version, busy, room, level)
    return picked && { ...picked, reason: 'garbage' }
  }

  /** Picks a rewrite of garbage that the last level or the value files are known to hold. */
  #reclaim(timeMs: number, oldestSnapshot: number, spaceBytes: number): Compaction | undefined {
    const { version, busy } = this.#context.tree
    // A rewrite for the first expired entry would be repeated for each further one.
    const hasGarbage = (table: TableFile): boolean => listsGarbage(table, 0) || expiredShareOf(table, timeMs) > 0
    const isFree = (table: TableFile): boolean =>
      table.sequenceLast <= oldestSnapshot && table.fileBytes <= spaceBytes && !busy.has(table.number)
    const table = version.levels[lastLevel]?.find((one) => hasGarbage(one) && isFree(one))
    if (table !== undefined) return rewriteOf({ level: lastLevel, table }, 'garbage')
    return this.#picker.collect(version, busy, garbageMax.idle, spaceBytes)
  }

  /** Estimates the cache's part of the files. All spaces share the range of subkeys, so its size is capped. */
  #ownBytes({ bytes, spaces, hasCollections }: BoundedData): number {
    const { tree } = this.#context
    const spans = [...spaces].map((id) => storedKey(id, noBytes)).map((start) => ({ start, end: spaceEnd(start) }))
    const keyBytes = bytesInSpans(tree, spans)
    if (!hasCollections) return keyBytes
    const span = { start: storedKey(systemSpace, allSubkeys.gte), end: storedKey(systemSpace, allSubkeys.lt) }
    const plausible = Math.min(bytes + this.#putBytes, most.files * Math.max(scaleBytesMin, bytes))
    return keyBytes + Math.min(bytesInSpans(tree, [span]), plausible)
  }

  #measure(): Sizes | undefined {
    const { tree } = this.#context
    const data = this.#data()
    this.#viewNumber = tree.viewNumber
    this.#roomBytes = Number.POSITIVE_INFINITY
    if (data === undefined) return undefined
    const all = fileBytesOf(tree.version.levels)
    const own = this.#ownBytes(data)
    const upper = fileBytesOf(keyLevelsOf(tree.version).slice(0, -1))
    if (own < this.#irreducibleBytes) this.#irreducibleBytes = 0
    const needed = Math.max(data.bytes, this.#irreducibleBytes)
    const scale = Math.max(scaleBytesMin, needed) + all - own
    const level0 = tree.version.levels[0] ?? []
    const waiting = level0.filter(({ number }) => !tree.busy.has(number))
    const output = waiting.length < level0.length ? upper - bytesOf(waiting) : most.piece * scale
    this.#roomBytes =
      Math.min(most.files * scale - all - output, most.level0 * scale - bytesOf(waiting)) - tree.unflushedBytes()
    if (this.#memtable !== tree.memtable) this.#memtableRoomBytes = most.memtable * scale
    this.#memtable = tree.memtable
    const isWorthwhile = own - needed > Math.max(garbageBytesMin, otherShare * (all - own))
    const isExcessive = isWorthwhile && own * (1 + upper / all) > compactsFrom * needed
    return { scale, all, own, upper, isExcessive }
  }
}

/** The share of a file's blocks that lies in a range which overlaps it. Its index and filter count in proportion. */
function shareOf({ keyFirst, keyLast }: TableFile, handle: native.Table, start: Buffer, end: Buffer): number {
  if (keyFirst.compare(start) >= 0 && keyLast.compare(end) < 0) return 1
  const blockBytes = native.tableOffset(handle, Buffer.concat([keyLast, Buffer.of(0)]))
  return Math.max(0, native.tableOffset(handle, end) - native.tableOffset(handle, start)) / Math.max(1, blockBytes)
}

function bytesInSpans(tree: LsmTree, spans: readonly { start: Buffer; end: Buffer }[]): number {
  let bytes = 0
  for (const file of tree.openFiles()) {
    const { handle } = tree.table(file.number)
    for (const { start, end } of spans) {
      if (!overlaps(file, start, end, true)) continue
      bytes += Math.round(file.fileBytes * shareOf(file, handle, start, end))
    }
  }
  return bytes
}
