// FileBound: keeps the files of a cache within twice its bound, including the output of the running compaction.
// Ordinarily level 0 may grow to several times the size of a small cache, and its merge copies all tables at once. So
// this flushes and compacts earlier, merges in small pieces, and tells when writers have to wait for that.

import native from '#native'
import { noBytes } from '../base/empty.ts'
import { spaceEnd, storedKey } from '../bytes/codec.ts'
import { allSubEntries } from '../collections/structures/sub-entries.ts'
import { LeveledPicker } from '../engine/compaction/leveled.ts'
import { type Compaction, outputBytesOf } from '../engine/compaction/picker.ts'
import type { SpaceLimit } from '../engine/compaction/scheduler.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { bytesOf, keyLevelsOf, overlaps, type TableFile, type Version } from '../engine/tree/version.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { limits } from '../options/options.ts'
import type { EvictionContext } from './types.ts'

/** Compactions begin when the cache's files, with a copy of the upper levels, exceed this multiple of the bound. */
const compactsFrom = 1.55
/** Limits as multiples of the *scale*, which is the bound plus the files of other spaces. */
const most = { files: 1.95, level0: 0.4, merge: 0.45, overlap: 0.35, piece: 0.25, memtable: 0.16, table: 0.1 } as const
/** A smaller scale would cause too many flushes and files. */
const scaleBytesMin = 16 << 20
/** A compaction also rewrites other spaces. Garbage below this share of their size is not worth that. */
const otherShare = 0.1
/** A table may be impossible to cut, so it is merged after this many attempts. */
const cutsMax = 4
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
  readonly own: number
  /** The tables above the last level. */
  readonly upper: number
  readonly isExcessive: boolean
}

export class FileBound implements SpaceLimit {
  readonly #context: EvictionContext
  /** Undefined while the size is unknown or has no bound. */
  readonly #data: () => BoundedData | undefined
  readonly #onProgress: () => void
  readonly #picker: LeveledPicker
  #viewNumber = -1
  #cuts = 0
  #putBytes = 0
  #memtable: native.Memtable | undefined
  /** The size that compactions could not reduce, for example because of a snapshot. */
  #irreducibleBytes = 0
  /** How much may still be put before writers have to wait, and before the memtable is flushed. */
  #roomBytes = Number.POSITIVE_INFINITY
  #memtableRoomBytes = Number.POSITIVE_INFINITY

  constructor(context: EvictionContext, data: () => BoundedData | undefined, onProgress: () => void) {
    this.#context = context
    this.#data = data
    this.#onProgress = onProgress
    this.#picker = new LeveledPicker(context.settings)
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
    // The caller is in the middle of a write.
    void Promise.resolve().then(() => this.#context.flushSoon())
  }

  /** The bound or the estimate has changed without a write. */
  refresh(): void {
    this.#memtable = undefined
    if (this.#measure()?.isExcessive === true) this.#context.scheduler.wake()
  }

  pick(timeMs: number, oldestSnapshot: number, spaceBytes: number): Compaction | undefined {
    const { tree, settings } = this.#context
    const sizes = this.#measure()
    // By then the scheduler has started the compaction, if there is one.
    void Promise.resolve().then(() => {
      this.#viewNumber = -1
      this.#onProgress()
    })
    if (sizes === undefined) return undefined
    const { scale, all, own, isExcessive } = sizes
    if (!isExcessive && own < otherShare * all) return undefined
    const mergeBytes = Math.min(spaceBytes, Math.max(most.merge * scale, (most.files - most.level0) * scale - all))
    const picked = isExcessive
      ? (this.#deepen(sizes, mergeBytes) ??
        this.#deepen(sizes, spaceBytes) ??
        this.#picker.reclaim(tree.version, tree.busy, timeMs, oldestSnapshot, spaceBytes))
      : (this.#picker.pick(tree.version, tree.busy, timeMs, oldestSnapshot, mergeBytes) ??
        this.#picker.pick(tree.version, tree.busy, timeMs, oldestSnapshot, spaceBytes))
    if (picked === undefined || outputBytesOf(picked) > spaceBytes) {
      if (isExcessive) this.#irreducibleBytes = own
      return undefined
    }
    const cut = this.#cuts < cutsMax ? halved(picked, tree, most.overlap * scale) : undefined
    this.#cuts = cut === undefined ? 0 : this.#cuts + 1
    const shaped = cut ?? aligned(picked, tree.version)
    const outputBytesMax = Math.min(shaped.outputBytesMax ?? settings.tableBytes, Math.ceil(most.table * scale))
    return { ...shaped, outputBytesMax, isUrgent: isExcessive || this.#roomBytes < most.memtable * scale }
  }

  // The levels below level 0 are emptied first, because its merge would copy them, unless it is due and they are small.
  #deepen({ scale, upper }: Sizes, spaceBytes: number): Compaction | undefined {
    const { version, busy } = this.#context.tree
    const deeper = { ...version, levels: version.levels.with(0, []) }
    const isDue = (version.levels[0]?.length ?? 0) >= limits.level0Trigger && upper <= most.merge * scale
    const takesLevel0 = isDue || upper === bytesOf(version.levels[0] ?? [])
    return this.#picker.deepen(takesLevel0 ? version : deeper, busy, spaceBytes)
  }

  // The sub-entries of all spaces lie together. They count as far as they can plausibly be those of the cache.
  #ownBytes({ bytes, spaces, hasCollections }: BoundedData): number {
    const { tree } = this.#context
    const spans = [...spaces].map((id) => storedKey(id, noBytes)).map((start) => ({ start, end: spaceEnd(start) }))
    const keyBytes = fileBytesOf(tree, spans)
    if (!hasCollections) return keyBytes
    const span = { start: storedKey(systemSpace, allSubEntries.gte), end: storedKey(systemSpace, allSubEntries.lt) }
    const plausible = Math.min(bytes + this.#putBytes, most.files * Math.max(scaleBytesMin, bytes))
    return keyBytes + Math.min(fileBytesOf(tree, [span]), plausible)
  }

  #measure(): Sizes | undefined {
    const { tree } = this.#context
    const data = this.#data()
    this.#viewNumber = tree.viewNumber
    this.#roomBytes = Number.POSITIVE_INFINITY
    if (data === undefined) return undefined
    const [all, own] = [bytesOf(tree.version.levels.flat()), this.#ownBytes(data)]
    const upper = bytesOf(keyLevelsOf(tree.version).slice(0, -1).flat())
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

function fileBytesOf(tree: LsmTree, spans: readonly { start: Buffer; end: Buffer }[]): number {
  let bytes = 0
  for (const file of tree.openFiles()) {
    const { handle } = tree.table(file.number)
    for (const { start, end } of spans) {
      if (!overlaps(file, start, end, true)) continue
      const endOffset = file.keyLast.compare(end) < 0 ? file.fileBytes : native.tableOffset(handle, end)
      bytes += endOffset - (file.keyFirst.compare(start) >= 0 ? 0 : native.tableOffset(handle, start))
    }
  }
  return bytes
}

/**
 * A merge ends an output at a table boundary of the next level once that output has half of `outputBytesMax`. With this
 * multiple of its expected size as the limit, an output ends at the intended boundary.
 */
const headroom = 1.6
const splitOutputsMax = 16
const splitBytesMin = 16 << 10

const plainBytesOf = (tables: readonly TableFile[]): number =>
  tables.reduce((sum, table) => sum + (table.plainBytes ?? table.fileBytes), 0)

/** If the compaction splits level 0, each output should overlap one whole table below it. */
function aligned(picked: Compaction, { levels }: Version): Compaction {
  const below = levels[picked.outputLevel + 1] ?? []
  if (picked.outputBytesMax === undefined || picked.inputs[0]?.level !== 0 || below.length === 0) return picked
  const share = below.reduce((most, { fileBytes }) => Math.max(most, fileBytes), 0) / bytesOf(below)
  const bytes = Math.ceil(headroom * share * plainBytesOf(picked.inputs[0].tables))
  return { ...picked, outputBytesMax: Math.max(picked.outputBytesMax, bytes) }
}

/**
 * With ascending keys, one table has the tombstones of the oldest keys and the first new ones, and so spans all others.
 * If a merge of one table would read more than `bytesMax` below it, this returns a compaction that cuts it in two.
 */
function halved({ inputs, reason }: Compaction, tree: LsmTree, bytesMax: number): Compaction | undefined {
  const [upper, lower] = inputs
  if (upper === undefined || upper.level === 0 || lower === undefined || lower.tables.length < 2) return undefined
  const table = upper.tables[0] as TableFile
  if (bytesOf(lower.tables) <= bytesMax || table.fileBytes < splitBytesMin) return undefined
  const { keyLast } = lower.tables[(lower.tables.length - 1) >>> 1] as TableFile
  const firstBytes = native.tableOffset(tree.table(table.number).handle, keyLast)
  const outputBytesMax = Math.ceil(Math.max(headroom * firstBytes, plainBytesOf([table]) / splitOutputsMax))
  return { reason, inputs: [upper], outputLevel: upper.level, isMove: false, outputBytesMax, cutAfter: [keyLast] }
}
