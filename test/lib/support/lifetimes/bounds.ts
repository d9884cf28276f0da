// What a lifetime may cost. The bounds follow from docs/internals/compaction.md, and not from measurements.
import { type Cell, hasSortedKeys } from './cells.ts'
import type { Figures } from './lifetime.ts'
import { oldestCount, smallOptions, tightDisk } from './scale.ts'

/** The size of the files over the live data. Each bound includes about a tenth for the log and the format of tables. */
const filesMax = {
  /**
   * While writes go on, a table is rewritten when half of it is garbage. Level 0 and the garbage that no estimate has
   * found yet come on top.
   */
  scattered: 2.25,
  /**
   * Whole tables become garbage, and go without waiting for an idle time. What remains is the last removal, whose
   * tombstone may not be flushed yet, the tables at its edge, and level 0.
   */
  contiguous: 1.45,
  /**
   * At rest, a table is rewritten when a ninth of it is deleted or a sixth is overwritten. A survey may miss a further
   * sixteenth.
   */
  rested: 1.4
} as const

/** The bytes that flushes and compactions write for each byte put. */
const writtenMax = {
  /** Sorted keys that are removed in their order need a flush, a merge of level 0, and at most one rewrite. */
  sorted: 3,
  /** Without room for tiering, the table with the range tombstone spans the base level, which its merge rewrites too. */
  sortedOnSmallDisk: 4,
  /** Leveled compaction writes about 9 for random overwrites in a database of this many memtables. */
  busy: 10,
  /** At rest or short of space, a merge may also write 8 bytes to free one, and each byte put frees one. */
  reclaiming: 10 + 8
} as const

/** The entries that a first scan visits for each result. */
const scannedMax = {
  /** Half of the entries may be garbage, and each of those may have a tombstone. */
  busy: 3,
  /** A sixth of the entries may be garbage with a tombstone. Dense deletes are gone before any scan has met them. */
  rested: 1.5,
  /**
   * The short scan may lie in the part that a survey has missed, where each key has an overwritten entry. It may also
   * pass some deletes that are too few to count as dense.
   */
  oldest: 2.5
} as const

/**
 * Sorted keys that are deleted have no overwritten entries, but their tombstones lie in one row before the oldest key.
 * A table keeps such a row while it has less than one of them in 1 280 bytes. The row comes on top of `rested`, which
 * includes the hidden entries that a survey has missed.
 */
const scannedAfterDeletesMax = scannedMax.rested + smallOptions.tableBytes / 1_280 / oldestCount

function boundsOf(cell: Cell): Partial<Figures> {
  const { keys, removal, load, disk, variant } = cell
  const isSorted = hasSortedKeys(cell)
  const isContiguous = removal === 'space' || (isSorted && ['del', 'range', 'ttl'].includes(removal))
  // Tables overlap if they have the tombstones of `del`, the keys of an index, or falling keys of rising spaces.
  const isRemovedInOrder = removal === 'range' || removal === 'ttl' || (removal === 'space' && keys === 'rising')
  const staysSorted = isSorted && isRemovedInOrder && variant !== 'index'
  const reclaims = load === 'bursts' || load === 'short' || disk !== 'ample'
  const sortedMax = disk === 'ample' ? writtenMax.sorted : writtenMax.sortedOnSmallDisk
  const oldestMax = isSorted && removal === 'del' ? scannedAfterDeletesMax : scannedMax.oldest
  const isRested = load !== 'busy' && load !== 'batches'
  // The peak on a full disk is the disk itself, from before the removal.
  const peakFiles = isContiguous && disk !== 'full' ? filesMax.contiguous : filesMax.scattered
  return {
    peakFiles,
    endFiles: isRested ? filesMax.rested : peakFiles,
    written: staysSorted ? sortedMax : reclaims ? writtenMax.reclaiming : writtenMax.busy,
    scanned: isRested ? scannedMax.rested : scannedMax.busy,
    // Dense deletes do not count at `close`.
    ...(isRested && load !== 'short' && { scannedOldest: oldestMax }),
    // A full disk may refuse puts for a while. It has to take as much data as a tight one of its size.
    ...(disk === 'full' ? { fullAt: tightDisk } : { refusals: 0 })
  }
}

/** Describes each figure that exceeds its bound. */
export function excessesOf(cell: Cell, figures: Partial<Figures>): string[] {
  return Object.entries(boundsOf(cell)).flatMap(([name, bound]) => {
    const figure = figures[name as keyof Figures] ?? 0
    return figure > bound ? [`${name} is ${Number(figure.toFixed(3))}, and may be ${bound}`] : []
  })
}
