// Totals: sums and maxima over the files of one level. They are kept with the level's array, which must never change.
// An edit derives those of its new arrays from the difference, so it need not visit the other files.

import { assert } from '../../base/assert.ts'
import type { Pausing } from '../../base/source.ts'

/** The fields of a `TableFile` (version.ts) that count. */
type Counted = Readonly<
  Record<'fileBytes' | 'entries' | 'tombstones' | 'rangeTombstones' | 'expiring' | 'snapshotSequenceLast', number> &
    Partial<Record<'plainBytes' | 'referredBytes' | 'valueBytes' | 'garbageBytes', number>>
>

export interface Totals {
  bytes: number
  /** The size without compression. */
  plainBytes: number
  referredBytes: number
  entries: number
  garbageBytes: number
  /** The part of `bytes` that belongs to `garbageBytes`, with its share of the indexes. */
  garbageFileBytes: number
  /** The number of tables with tombstones, expiring entries or versions for snapshots. */
  reclaimable: number
  /** The number of tables with expiring entries. */
  expiring: number
  fileBytesMax: number
  /** The most that a value GC has to copy before it frees the garbage of a file. A single value needs no copy. */
  copiedBytesMax: number
}

const known = new WeakMap<readonly Counted[], Totals>()

const mayBeReclaimed = (table: Counted): boolean =>
  table.tombstones + table.rangeTombstones + table.expiring + table.snapshotSequenceLast > 0

const copiedBytesOf = ({ valueBytes, garbageBytes = 0, entries }: Counted): number =>
  valueBytes === undefined ? 0 : Math.max(0, valueBytes - garbageBytes) * (1 - 1 / entries)

function count(totals: Totals, file: Counted, sign: 1 | -1): void {
  const { fileBytes, garbageBytes } = file
  totals.bytes += sign * fileBytes
  totals.plainBytes += sign * (file.plainBytes ?? fileBytes)
  totals.referredBytes += sign * (file.referredBytes ?? 0)
  totals.entries += sign * file.entries
  if (garbageBytes !== undefined) {
    totals.garbageBytes += sign * garbageBytes
    totals.garbageFileBytes += sign * Math.round(Math.min(1, garbageBytes / (file.valueBytes ?? 1)) * fileBytes)
  }
  if (mayBeReclaimed(file)) totals.reclaimable += sign
  if (file.expiring > 0) totals.expiring += sign
}

function raiseMaxima(totals: Totals, files: readonly Counted[]): void {
  for (const file of files) {
    totals.fileBytesMax = Math.max(totals.fileBytesMax, file.fileBytes)
    totals.copiedBytesMax = Math.max(totals.copiedBytesMax, copiedBytesOf(file))
  }
}

export function totalsOf(files: readonly Counted[] = []): Readonly<Totals> {
  let totals = known.get(files)
  if (totals !== undefined) return totals
  totals = {
    bytes: 0,
    plainBytes: 0,
    referredBytes: 0,
    entries: 0,
    garbageBytes: 0,
    garbageFileBytes: 0,
    reclaimable: 0,
    expiring: 0,
    fileBytesMax: 0,
    copiedBytesMax: 0
  }
  for (const file of files) count(totals, file, 1)
  raiseMaxima(totals, files)
  known.set(files, totals)
  return totals
}

/** This many changed files take about a millisecond. */
export const filesPerStep = 1024

/** Notes the totals of `after`, which is `before` without `removed` and with `added`. */
export function* deriveTotals(
  before: readonly Counted[],
  after: readonly Counted[],
  removed: readonly Counted[],
  added: readonly Counted[]
): Pausing<void> {
  assert(after.length === before.length - removed.length + added.length, 'a level changes only by its edit')
  const earlier = known.get(before)
  if (earlier === undefined) return
  const totals = { ...earlier }
  const hadMaximum = (file: Counted): boolean =>
    file.fileBytes === earlier.fileBytesMax ||
    (file.valueBytes !== undefined && copiedBytesOf(file) === earlier.copiedBytesMax)
  let hasLostMaximum = false
  for (let at = 0; at < Math.max(removed.length, added.length); at += filesPerStep) {
    if (at > 0) yield
    const gone = removed.slice(at, at + filesPerStep)
    const come = added.slice(at, at + filesPerStep)
    for (const file of gone) count(totals, file, -1)
    for (const file of come) count(totals, file, 1)
    raiseMaxima(totals, come)
    hasLostMaximum ||= gone.some(hadMaximum)
  }
  if (hasLostMaximum) {
    totals.fileBytesMax = 0
    totals.copiedBytesMax = 0
    raiseMaxima(totals, after)
  }
  known.set(after, totals)
}
