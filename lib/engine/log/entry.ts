// LogEntry: an entry of a cluster member's log, as it is appended, sent, read back and applied. Each entry is one
// record on disk (native/core/wal/format.h).

import { noBytes } from '../../base/empty.ts'
import { allocatorOf } from '../../base/slab-buffer.ts'
import { newBuffer } from '../../bytes/buffer.ts'
import { frameEndBytes, frameStartBytes } from '../../bytes/frame.ts'

export type EntryKind = 'batches' | 'noop' | 'membership'

/** The content of an entry, without its index and term. */
export interface EntryBody {
  readonly kind: EntryKind
  /**
   * The time of the member that created the entry. The log raises it to the time of the previous entry if it is lower.
   */
  readonly timeMs: number
  /** The number of operations in the batches; 0 for the other kinds. */
  readonly operations: number
  /** Batches, or a membership in the format of the consensus code, or nothing. */
  readonly payload: Uint8Array
  /**
   * The buffer that contains the payload, with `frameStartBytes` free bytes before and `frameEndBytes` after it. The
   * log writes its header and padding there, so the payload is appended without being copied.
   */
  readonly frame?: Uint8Array | undefined
}

export interface LogEntry extends EntryBody {
  readonly index: number
  readonly term: number
}

/** The values of RecordKind in native/core/wal/format.h. */
export const kindNumbers: Readonly<Record<EntryKind, number>> = { batches: 1, noop: 2, membership: 4 }
export const hardStateKind = 3

const kindOf = (number: number): EntryKind => (number === 1 ? 'batches' : number === 2 ? 'noop' : 'membership')

export const emptyBody: EntryBody = { kind: 'noop', timeMs: 0, operations: 0, payload: noBytes }

/** A member caches thousands of entries. In Node's pool, among the buffers of requests, each could keep 64 KiB in memory. */
const slabFrameBytesMax = 4 * 2 ** 10
const allocateFrame = allocatorOf(8 * slabFrameBytesMax)

export function framed(payload: Uint8Array): Buffer {
  const bytes = frameStartBytes + payload.length + frameEndBytes
  const frame = bytes <= slabFrameBytesMax ? allocateFrame(bytes) : newBuffer(bytes)
  frame.set(payload, frameStartBytes)
  return frame
}

/**
 * Makes an entry from the frame of a Batch. Copies the payload if the frame is much longer than it, because entries
 * stay in memory for a while.
 */
export function bodyOf(frame: Uint8Array, payloadBytes: number, operations: number, timeMs: number): EntryBody {
  const payload = frame.subarray(frameStartBytes, frameStartBytes + payloadBytes)
  const isRoomy = frame.length > 2 * (payloadBytes + frameStartBytes + frameEndBytes)
  const own = isRoomy ? framed(payload) : frame
  return {
    kind: 'batches',
    timeMs,
    operations,
    payload: own.subarray(frameStartBytes, frameStartBytes + payloadBytes),
    frame: own
  }
}

export function entriesOf(records: Buffer): LogEntry[] {
  const entries: LogEntry[] = []
  for (let at = 0; at < records.length;) {
    const payloadBytes = records.readUInt32LE(at + 4)
    const start = at + frameStartBytes
    entries.push({
      kind: kindOf(records.readUInt8(at + 8)),
      operations: records.readUInt32LE(at + 12),
      term: safeNumber(records, at + 24),
      index: safeNumber(records, at + 32),
      timeMs: safeNumber(records, at + 48),
      payload: records.subarray(start, start + payloadBytes)
    })
    at = start + Math.ceil(payloadBytes / 8) * 8
  }
  return entries
}

/** The sequence of the first operation of an entry of `entriesOf(records)`. Its header precedes its payload. */
export function firstSequenceOf(records: Buffer, { payload }: LogEntry): number {
  return safeNumber(records, payload.byteOffset - records.byteOffset - frameStartBytes + 40)
}

const safeNumber = (bytes: Buffer, at: number): number => bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32
