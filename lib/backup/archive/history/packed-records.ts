// Splits the contents of a log object into its records (native/core/archive/packed_records.h).

import { timers } from '../../../base/timers.ts'

export interface PackedRecord {
  readonly count: number
  readonly term: number
  readonly index: number
  readonly firstSequence: number
  readonly timeMs: number
  readonly payload: Uint8Array
}

const recordHeaderBytes = 40
/** The event loop continues after this much of the contents. */
const sliceBytes = 32 << 10

/** REQUIRES: the contents come from `contentsOf`, which checks them. */
export async function* recordsOf(contents: Buffer): AsyncGenerator<PackedRecord> {
  const numberAt = (at: number): number => Number(contents.readBigUInt64LE(at))
  for (let at = 0, pauseAt = sliceBytes; at < contents.length;) {
    if (at >= pauseAt) {
      pauseAt = at + sliceBytes
      await new Promise<void>((resolve) => timers.nextTurn(resolve))
    }
    const end = at + recordHeaderBytes + contents.readUInt32LE(at)
    yield {
      count: contents.readUInt32LE(at + 4),
      term: numberAt(at + 8),
      index: numberAt(at + 16),
      firstSequence: numberAt(at + 24),
      timeMs: numberAt(at + 32),
      payload: contents.subarray(at + recordHeaderBytes, end)
    }
    at = end
  }
}
