// HeldFiles: finds out which tables keep their space on the disk after a merge has replaced them. Such a merge frees
// nothing, and its output takes room until the holder has gone. There are three kinds of holders:
//
//   links      A checkpoint has hard links to the tables, which their link count shows.
//   iterators  A read of this process uses an old view, so the file GC has to leave its tables.
//   unseen     Another process has the files open, or the file system has a snapshot of them. Nothing shows that in
//              advance. So the *capacity*, which is the free space plus the size of the directory, is measured around
//              each removal. The files are held if it drops, and until it has risen again.
//              Another program that takes the returned space looks the same. So such a holder is in doubt after a
//              minute, and is later forgotten. The next merge then shows whether it is there.
//
// A holder has all tables of some version. So the held tables of the present version are those up to some number.

import native from '#native'
import { timers } from '../../base/timers.ts'
import { join, tableName } from '../../disk/files.ts'
import type { Disk, Stat } from '../../disk/fs.ts'
import { ignoringError, resultOf, startTask, type Task, TaskQueue } from '../../disk/tasks.ts'
import type { LsmTree } from './lsm-tree.ts'
import { bytesOf, filesOf, lastNumberOf, type TableFile } from './version.ts'

export interface HeldFilesContext {
  readonly disk: Disk
  readonly directory: string
  readonly tree: LsmTree
  /** Whether merges could take the room of puts. Otherwise nothing counts as held. */
  readonly isWatching: () => boolean
  /** Fewer held bytes than this are ignored. */
  readonly toleratedBytes: () => number
  /** Iterators may have let go of their tables, which `renew` finds out. */
  readonly onReadsEnded: () => void
}

/** The space that removed files have not returned. */
interface Loss {
  readonly bytes: number
  /** The part of `bytes` whose files had no other link. */
  readonly unseenBytes: number
  /** The capacity without that space. */
  readonly capacityBytes: number
  /** The newest table that the holder certainly has, and the newest one that it may have. */
  readonly numbers: { readonly proven: number; readonly suspected: number }
  readonly timeMs: number
}

/** Flushes and the log change the files during a measurement, so its result is a range. */
interface Capacity {
  readonly least: number
  readonly most: number
  /** The files that are not part of the version, by name. */
  readonly others: ReadonlyMap<string, Stat | undefined>
}

/** Another program may have taken the space that a removal has freed. So after this time, a merge may try again. */
const trustedMs = 60_000
/** After this time, a merge may try with all the room. A real holder keeps that room, so each further time is longer. */
const remembered = { firstMs: 5 * 60_000, growth: 4 } as const

const sizeOf = (stats: Iterable<Stat | undefined>): number =>
  [...stats].reduce((sum, stat) => sum + (stat?.allocatedBytes ?? 0), 0)

export class HeldFiles {
  readonly #context: HeldFilesContext
  /** No table is removed during a measurement. */
  readonly #queue = new TaskQueue()
  /** The tables of the version that have another link, the oldest first. */
  #linked: readonly TableFile[] = []
  #iteratorBytes = 0
  #loss: Loss | undefined
  #rememberedMs: number = remembered.firstMs

  constructor(context: HeldFilesContext) {
    this.#context = context
  }

  /** The size of the replaced tables that are still on the disk. */
  get bytes(): number {
    return this.#iteratorBytes + (this.#loss?.bytes ?? 0)
  }

  get #isReading(): boolean {
    return this.#iteratorBytes > this.#context.toleratedBytes()
  }

  get #unseen(): Loss | undefined {
    return (this.#loss?.unseenBytes ?? 0) > this.#context.toleratedBytes() ? this.#loss : undefined
  }

  /** Whether a holder is known that may go in a moment, as an iterator or a process that follows the log does. */
  get mayPass(): boolean {
    return this.#isReading || this.#unseen !== undefined
  }

  /** The time since an unseen holder has last kept a file; undefined if there is none, or if that is too long ago to be sure. */
  get unseenAgeMs(): number | undefined {
    const ageMs = timers.monotonicMs() - (this.#unseen?.timeMs ?? Number.NEGATIVE_INFINITY)
    return ageMs < trustedMs ? ageMs : undefined
  }

  get hasHolder(): boolean {
    return this.#linked.length > 0 || this.mayPass
  }

  /** Whether more than an old measurement speaks for a holder. */
  get isCertain(): boolean {
    return this.#linked.length > 0 || this.#isReading || this.unseenAgeMs !== undefined
  }

  /** Whether the table keeps its space after it is replaced. */
  has(table: TableFile): boolean {
    return this.#isLinked(table) || this.#isReading || table.number <= (this.#unseen?.numbers.suspected ?? 0)
  }

  /** Whether only an old measurement says that the table is held. */
  isInDoubt(table: TableFile): boolean {
    return !this.#isLinked(table) && !this.#isReading && this.unseenAgeMs === undefined
  }

  #isLinked({ number }: TableFile): boolean {
    return number <= (this.#linked.at(-1)?.number ?? 0)
  }

  /** Sentences for an error, which name the holders and say what to do. */
  describe(): string[] {
    const linkedBytes =
      bytesOf(this.#linked) + (this.#loss === undefined ? 0 : this.#loss.bytes - this.#loss.unseenBytes)
    const unseen = this.#unseen
    return [
      linkedBytes > this.#context.toleratedBytes() &&
        `A checkpoint on this disk has hard links to ${linkedBytes} bytes of tables, so deletes cannot free them: remove it.`,
      this.#isReading && `An open iterator keeps ${this.#iteratorBytes} bytes of replaced tables: close it.`,
      unseen !== undefined &&
        `${unseen.unseenBytes} bytes of removed tables are still in use by a reader in another process or thread, or by a ` +
          'snapshot of the file system, so deletes free nothing: refresh or close the reader, or remove that snapshot.'
    ].filter((sentence) => sentence !== false)
  }

  /** Runs the removal of these obsolete tables, and notes whether their space returns. */
  *watch(numbers: readonly number[], removal: Task<void>): Task<void> {
    if (this.#context.isWatching()) yield this.#queue.add(this.#watch(numbers, removal))
    else yield* removal
    if (this.#isReading) this.#context.onReadsEnded()
  }

  *#watch(numbers: readonly number[], removal: Task<void>): Task<void> {
    const before = yield* this.#measureCapacity()
    yield* removal
    const after = before && (yield* this.#measureCapacity())
    if (before === undefined || after === undefined) return
    this.#endLossIfReturned(before)
    const stats = numbers.map((number) => before.others.get(tableName(number)))
    const removedBytes = sizeOf(stats)
    const bytes = Math.min(removedBytes, before.least - after.most)
    const loss = this.#loss
    if (bytes <= removedBytes / 2) {
      if (numbers.every((number) => number <= (loss?.numbers.proven ?? 0))) this.#endLoss()
      return
    }
    const linkedBytes = sizeOf(stats.filter((stat) => stat !== undefined && stat.links > 1))
    const suspected = lastNumberOf(this.#context.tree.version.levels)
    // Some file systems return the space of removed files bit by bit.
    const returnedBytes = Math.max(0, before.least - (loss?.capacityBytes ?? before.least))
    const leftOf = (lostBytes = 0): number => Math.max(0, lostBytes - returnedBytes)
    this.#loss = {
      bytes: leftOf(loss?.bytes) + bytes,
      unseenBytes: leftOf(loss?.unseenBytes) + Math.max(0, bytes - linkedBytes),
      capacityBytes: after.most,
      numbers: { proven: Math.max(loss?.numbers.proven ?? 0, Math.min(...numbers)), suspected },
      timeMs: timers.monotonicMs()
    }
  }

  #endLossIfReturned({ most }: Capacity): void {
    if (this.#loss !== undefined && most - this.#loss.capacityBytes >= this.#loss.bytes / 2) this.#endLoss()
  }

  #endLoss(): void {
    this.#loss = undefined
    this.#rememberedMs = remembered.firstMs
  }

  /** Looks for holders that have come or gone. */
  *renew(): Task<void> {
    if (this.#context.isWatching()) {
      yield this.#queue.add(this.#renew())
      return
    }
    this.#linked = []
    this.#iteratorBytes = 0
    this.#endLoss()
  }

  *#renew(): Task<void> {
    this.#linked = yield* this.#findLinked()
    const used = [...this.#context.tree.obsolete].filter(([, { handle }]) => native.tableUses(handle) > 0)
    this.#iteratorBytes = sizeOf(yield* this.#statAll(used.map(([number]) => tableName(number))))
    const capacity = this.#loss && (yield* this.#measureCapacity())
    if (capacity !== undefined) this.#endLossIfReturned(capacity)
    if (this.#unseen !== undefined && timers.monotonicMs() - this.#unseen.timeMs >= this.#rememberedMs) {
      this.#loss = undefined
      this.#rememberedMs *= remembered.growth
    }
  }

  // A binary search that begins with the oldest table, because usually none is linked.
  *#findLinked(): Task<TableFile[]> {
    const tables = filesOf(this.#context.tree.version.levels).toSorted((a, b) => a.number - b.number)
    let count = 0
    for (let end = tables.length, at = 0; count < end; at = (count + end) >> 1) {
      const [stat] = yield* this.#statAll([tableName((tables[at] as TableFile).number)])
      if (stat !== undefined && stat.links > 1) count = at + 1
      else end = at
    }
    return tables.slice(0, count)
  }

  /** Returns undefined if the disk does not tell. */
  *#measureCapacity(): Task<Capacity | undefined> {
    const { disk, directory, tree } = this.#context
    const tables = filesOf(tree.version.levels)
    const first = yield* ignoringError(disk.freeBytes(directory))
    const listed = yield* ignoringError(disk.list(directory))
    const known = new Set(tables.map(({ number }) => tableName(number)))
    const names = listed?.filter((name) => !known.has(name)) ?? []
    const stats = yield* this.#statAll(names)
    const second = yield* ignoringError(disk.freeBytes(directory))
    if (first === undefined || listed === undefined || second === undefined) return undefined
    const bytes = disk.storedBytes(bytesOf(tables)) + sizeOf(stats)
    const others = new Map(names.map((name, at) => [name, stats[at]]))
    return { least: bytes + Math.min(first, second), most: bytes + Math.max(first, second), others }
  }

  *#statAll(names: readonly string[]): Task<(Stat | undefined)[]> {
    const { disk, directory } = this.#context
    const stats: (Stat | undefined)[] = []
    for (const stat of names.map((name) => startTask(ignoringError(disk.stored.stat(join(directory, name))))))
      stats.push(yield* resultOf(stat))
    return stats
  }
}
