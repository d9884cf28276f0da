// Decides at `open` which of the segments that earlier processes have left are kept, and which are merged into the
// new one.

import native from '#native'
import { join, walName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { Retention, type SealedSegment } from './retention.ts'

/** The offset of the index before the segment in its header (native/core/wal/format.h). */
const previousIndexAt = 56

/** Each run continues or copies the last segment until it has this size. */
const shortBytesMax = 256 << 10
const shortBytesMin = 32 << 10

/** The history is shortened by whole segments, so these must be short compared with it. */
export function shortSegmentBytes(segmentBytes: number, historyBytes: number): number {
  const ofHistory = historyBytes === 0 ? shortBytesMax : Math.max(shortBytesMin, Math.floor(historyBytes / 4))
  return Math.min(shortBytesMax, ofHistory, segmentBytes >>> 1)
}

/** Which segments a restart copies into its new one. `segmentBytes` is small on a disk that is nearly full. */
export function mergingOf(segmentBytes: number, droppable: number, historyBytes: number): SegmentMerging {
  return {
    shortBytes: shortSegmentBytes(segmentBytes, historyBytes),
    mergedBytesMax: segmentBytes,
    droppableIndex: historyBytes === 0 ? droppable : 0
  }
}

type SegmentMerging = Pick<native.RestartRequest, 'shortBytes' | 'mergedBytesMax' | 'droppableIndex'>

interface Replayed {
  readonly engine: native.Engine
  readonly disk: Disk
  readonly directory: string
  readonly walNumbers: readonly number[]
}

/** Knows the segments before the last one, which is continued. None is removed. */
export async function resumedRetention(
  replayed: Replayed,
  historyBytes: number,
  isArchived: boolean
): Promise<Retention> {
  const { engine, walNumbers } = replayed
  const segments = walNumbers.length === 1 ? [] : await segmentsOf(replayed, native.walState(engine).index)
  const retention = new Retention(segments.slice(0, -1), historyBytes)
  if (isArchived) retention.keepFrom(0, 'archive')
  return retention
}

/**
 * Removes the segments up to the entry `droppable`, except for the history. An archived log is kept until the bucket
 * tells what it has. REQUIRES: files that are not part of the log were removed.
 */
export async function trimReplayed(
  replayed: Replayed & { readonly isMember: boolean },
  droppable: number,
  historyBytes: number,
  isArchived: boolean
): Promise<Retention> {
  const { engine, disk, directory, walNumbers, isMember } = replayed
  const lastIndex = native.walState(engine).index
  const drop = async (index: number): Promise<void> => {
    for (const path of native.dropSegments(engine, index)) await disk.unlink(path)
  }
  if (historyBytes === 0 && !isArchived && !isMember) {
    await drop(droppable)
    const bytes = await bytesOf(disk, directory, walNumbers)
    return new Retention(bytes > 0 ? [{ lastIndex, bytes }] : [], 0)
  }
  const retention = new Retention(await segmentsOf(replayed, lastIndex), historyBytes)
  if (isArchived) retention.keepFrom(0, 'archive')
  const freeBytes = await disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY)
  await drop(Math.min(droppable, retention.droppable(0, freeBytes + retention.sealedBytes)))
  retention.noteFirst(native.walState(engine).firstIndex)
  return retention
}

// The sum of the segments that still exist. One is asked for after the other: if a call fails, the database is not
// opened, and no other call may be in progress then.
async function bytesOf(disk: Disk, directory: string, walNumbers: readonly number[]): Promise<number> {
  let bytes = 0
  for (const number of walNumbers) bytes += (await disk.statIfThere(join(directory, walName(number))))?.size ?? 0
  return bytes
}

// A log that is kept is shortened one segment at a time. Only the header of a segment tells where the previous one ends.
async function segmentsOf({ disk, directory, walNumbers }: Replayed, lastIndex: number): Promise<SealedSegment[]> {
  const segments: SealedSegment[] = []
  let end = lastIndex
  for (const number of walNumbers.toReversed()) {
    const path = join(directory, walName(number))
    const bytes = (await disk.statIfThere(path))?.size ?? 0
    if (bytes < previousIndexAt + 8) continue
    segments.unshift({ lastIndex: end, bytes })
    end = Math.min(end, Number((await disk.readRange(path, 0, previousIndexAt + 8)).readBigUInt64LE(previousIndexAt)))
  }
  return segments
}
