// The sizes of a lifetime. The data has 66 memtables, as 1 GiB has with the default options, so it takes several levels
// and they can be tiered. The log, the reserve and the room that puts leave for flushes and for level 0 together are
// about a sixth of the data. So a disk of 1.5 times the data has room for the garbage of four periods.
//
// Entries have serial numbers in the order of their puts. A *step* puts some of them atomically. A *generation* is the
// entries of consecutive steps. A *period* removes as many entries as a generation has, and then puts as many.
import type { OpenOptions } from '../../../../lib/index.ts'

/** The size of an entry's key and value together, to within a few bytes. */
export const entryBytes = 1_400
export const stepEntries = 24
export const periodSteps = 12
/** A range of more than 256 entries leaves its index entries to a sweep. */
export const generationEntries = periodSteps * stepEntries
/** The live data has so many generations, so a period removes a sixteenth of it. */
export const liveGenerations = 16
export const dataBytes = liveGenerations * generationEntries * entryBytes
/** The results of the short scan from the oldest end. */
export const oldestCount = 100
/** The size of a tight disk over the data. */
export const tightDisk = 1.5

/** Without compression, the size of the files can be compared with that of the entries. */
export const smallOptions = {
  memtableBytes: 96 << 10,
  tableBytes: 192 << 10,
  memoryBytes: 64 << 20,
  blockCacheBytes: 1 << 20,
  compression: 'none',
  limits: { diskReserveBytes: 192 << 10 }
} as const satisfies OpenOptions

export const generationOf = (serial: number): number => Math.floor(serial / generationEntries)

export const serialsFrom = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, at) => first + at)
