// Selects neighbouring files that are much smaller than the database allows (file-sizes.ts), to be joined into one.
// Nothing else would rewrite the tables of a load in key order, or value files without garbage. All functions are pure.

import { limits } from '../../options/options.ts'
import { bytesOf, type TableFile, type Version, valueLevel } from '../tree/version.ts'
import { bytesMaxForKeysOf, entriesMaxOf, fileBytesOn, leastBytesOn, valuesMax } from './file-sizes.ts'
import type { Compaction, PickerOptions } from './picker.ts'

const lastLevel = limits.levels - 1
/** A file is small if this many files of its size fit into an output. */
const smallFiles = 4
const filesMax = 64
/** The tables of the level above the last one move on, and are joined again there. So that level may have many. */
const upperFilesMin = 2048

/** The first row of small files that fills at least half of an output, or has `filesMax` files. */
function smallRowOf(
  files: readonly TableFile[],
  outputBytes: number,
  entriesMax: number,
  busy: ReadonlySet<number>
): readonly TableFile[] | undefined {
  let start = 0
  let filled = 0
  for (let at = 0; at < files.length; at++) {
    const file = files[at] as TableFile
    const bytes = file.valueBytes ?? file.plainBytes ?? file.fileBytes
    const share = Math.max(bytes / Math.min(outputBytes, bytesMaxForKeysOf(file)), file.entries / entriesMax)
    const isSmall = share * smallFiles <= 1 && !busy.has(file.number)
    if (isSmall && filled + share <= 1 && at - start < filesMax) filled += share
    else if (filled >= 1 / 2 || at - start === filesMax) return files.slice(start, at)
    else {
      start = at + 1
      filled = 0
    }
  }
  // The last row may still grow.
  return undefined
}

/** Returns a join that reads at most `bytesMax`; undefined if there is none. */
export function pickSmallFiles(
  version: Version,
  busy: ReadonlySet<number>,
  options: PickerOptions,
  spaceBytes: number,
  bytesMax: number
): Compaction | undefined {
  const lengthOf = (level: number): number => version.levels[level]?.length ?? 0
  const levels = [lastLevel, valueLevel, ...(lengthOf(lastLevel - 1) > upperFilesMin ? [lastLevel - 1] : [])]
  for (const level of levels.sort((a, b) => lengthOf(b) - lengthOf(a))) {
    const outputBytes = fileBytesOn(level, version, options, spaceBytes)
    if (outputBytes === leastBytesOn(level, options)) continue
    const entriesMax = level === valueLevel ? valuesMax : entriesMaxOf(options)
    const tables = smallRowOf(version.levels[level] ?? [], outputBytes, entriesMax, busy)
    if (tables === undefined) continue
    const picked = { reason: 'small', inputs: [{ level, tables }], outputLevel: level, isMove: false } as const
    return bytesOf(tables) <= bytesMax ? picked : undefined
  }
  return undefined
}

/** What joins may still read: twice what flushes and loads have written. Little is saved up, so they come evenly. */
export const joinCreditAfter = (creditBytes: number, newBytes: number): number =>
  Math.max(creditBytes, 2 * newBytes, Math.min(creditBytes + 2 * newBytes, 1 << 30))
