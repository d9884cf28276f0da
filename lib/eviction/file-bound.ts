// FileBound: keeps the files of a cache within twice its bound. Ordinary compactions do that for a large cache. In a
// smaller one, level 0 alone may hold several times the bound, so this requests compactions earlier.

import native from '#native'
import { noBytes } from '../base/empty.ts'
import { toVarveError } from '../base/errors.ts'
import { spaceEnd, storedKey } from '../bytes/codec.ts'
import { allSubEntries } from '../collections/structures/sub-entries.ts'
import { LeveledPicker } from '../engine/compaction/leveled.ts'
import { type Compaction, outputBytesOf } from '../engine/compaction/picker.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { bytesOf, overlaps } from '../engine/tree/version.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import type { EvictionContext } from './types.ts'

/** Multiples of the bound. */
const factors = { compacts: 1.5, delaysWriters: 2, retries: 0.25 } as const
/** A compaction also rewrites other spaces. Garbage below this share of their size is not worth that. */
const otherShare = 0.1
const garbageBytesMin = 32 << 10

export interface BoundedData {
  /** The bound, or the live bytes if they are more. */
  readonly bytes: number
  readonly spaces: Iterable<number>
  readonly hasCollections: boolean
}

export class FileBound {
  /** Resolves when the requested compactions have ended. */
  running: Promise<void> | undefined
  readonly #context: EvictionContext
  /** Undefined while the size is unknown or has no bound. */
  readonly #data: () => BoundedData | undefined
  readonly #onProgress: () => void
  #viewNumber = -1
  /** The size that compactions could not reduce, for example because of a snapshot. */
  #irreducibleBytes = 0
  /** How much may still be written before the flush of it would exceed the limit. */
  #roomBytes = 0

  constructor(context: EvictionContext, data: () => BoundedData | undefined, onProgress: () => void) {
    this.#context = context
    this.#data = data
    this.#onProgress = onProgress
  }

  get isBehind(): boolean {
    return this.running !== undefined && this.#roomBytes < 0
  }

  noteWritten(bytes: number): void {
    this.#roomBytes -= bytes
    if (this.#viewNumber !== this.#context.tree.viewNumber) this.check()
  }

  check(): void {
    this.#viewNumber = this.#context.tree.viewNumber
    if (this.#oversize() === undefined) return
    this.running ??= this.#compact().then(() => {
      this.running = undefined
      this.#onProgress()
    })
  }

  /** Returns the size of the cache's files if that calls for a compaction. */
  #oversize(): number | undefined {
    const { tree } = this.#context
    const data = this.#data()
    const allBytes = bytesOf(tree.version.levels.flat())
    if (data === undefined || allBytes <= factors.compacts * data.bytes) {
      this.#irreducibleBytes = 0
      return undefined
    }
    const ownBytes = fileBytesOf(tree, data)
    const tolerated = Math.max(garbageBytesMin, otherShare * (allBytes - ownBytes))
    this.#irreducibleBytes = Math.min(this.#irreducibleBytes, ownBytes)
    const needed = Math.max(factors.compacts * data.bytes, (1 + factors.retries) * this.#irreducibleBytes)
    const allowed = Math.max(factors.delaysWriters * Math.max(data.bytes, this.#irreducibleBytes), 2 * tolerated)
    this.#roomBytes = allowed - ownBytes - tree.unflushedBytes()
    return ownBytes > Math.max(needed, data.bytes + tolerated) ? ownBytes : undefined
  }

  async #compact(): Promise<void> {
    try {
      let picked: Compaction | undefined
      do {
        await this.#context.scheduler.runExclusive(() => {
          picked = this.#pick()
          this.#onProgress()
          return picked
        })
      } while (picked !== undefined)
    } catch (error) {
      if (this.#data() !== undefined)
        this.#context.emit('background-error', { what: 'compaction', error: toVarveError(error) })
    }
    this.#irreducibleBytes = this.#oversize() ?? this.#irreducibleBytes
  }

  #pick(): Compaction | undefined {
    const { tree, settings, health, scheduler, writer } = this.#context
    if (this.#oversize() === undefined || writer.failure !== undefined) return undefined
    const picker = new LeveledPicker(settings)
    const { timeMs, sequence } = scheduler.horizon
    const picked =
      picker.deepen(tree.version, tree.busy, health.spaceBytes) ??
      picker.reclaim(tree.version, tree.busy, timeMs, sequence, health.spaceBytes)
    return picked !== undefined && outputBytesOf(picked) <= health.spaceBytes ? picked : undefined
  }
}

/** The sub-entries of all spaces lie together, so all of them count if the cache has any. */
function fileBytesOf(tree: LsmTree, { spaces, hasCollections }: BoundedData): number {
  const spans = [...spaces].map((id) => storedKey(id, noBytes)).map((start) => ({ start, end: spaceEnd(start) }))
  if (hasCollections)
    spans.push({ start: storedKey(systemSpace, allSubEntries.gte), end: storedKey(systemSpace, allSubEntries.lt) })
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
