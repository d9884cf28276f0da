// Decodes the body of a log object (native/core/archive/packed_records.h). The addon only applies its records.

import { timers } from '../../../base/timers.ts'

export interface PackedRecord {
  readonly count: number
  readonly term: number
  readonly index: number
  readonly firstSequence: number
  readonly timeMs: number
  readonly payload: Uint8Array
}

const blockHeaderBytes = 5
const recordHeaderBytes = 40
/** The event loop continues after this much of a block. */
const sliceBytes = 128 << 10

const nextTurn = (): Promise<void> => new Promise((resolve) => timers.nextTurn(resolve))

/** Yields the records of each block. REQUIRES: `unpack` has accepted the body. */
export async function* blocksOf(body: Buffer): AsyncGenerator<PackedRecord[]> {
  for (let at = 0; at < body.length; ) {
    if (at > 0) await nextTurn()
    const stored = body.subarray(at + blockHeaderBytes, at + blockHeaderBytes + body.readUInt32LE(at))
    yield recordsOf(body[at + 4] === 0 ? stored : await decompress(stored))
    at += blockHeaderBytes + stored.length
  }
}

function recordsOf(contents: Buffer): PackedRecord[] {
  const numberAt = (at: number): number => Number(contents.readBigUInt64LE(at))
  const records: PackedRecord[] = []
  for (let at = 0; at < contents.length; ) {
    const end = at + recordHeaderBytes + contents.readUInt32LE(at)
    records.push({
      count: contents.readUInt32LE(at + 4),
      term: numberAt(at + 8),
      index: numberAt(at + 16),
      firstSequence: numberAt(at + 24),
      timeMs: numberAt(at + 32),
      payload: contents.subarray(at + recordHeaderBytes, end)
    })
    at = end
  }
  return records
}

// The size of the contents precedes an LZ4 block, in which literals alternate with repetitions of earlier output.
async function decompress(stored: Buffer): Promise<Buffer> {
  const contents = Buffer.alloc(stored.readUInt32LE(0))
  let [from, to, pauseAt] = [4, 0, sliceBytes]
  const takeLength = (nibble: number): number => {
    let length = nibble
    for (let byte = nibble === 15 ? 255 : 0; byte === 255; length += byte) byte = stored.readUInt8(from++)
    return length
  }
  for (;;) {
    const token = stored.readUInt8(from++)
    const literals = takeLength(token >> 4)
    to += stored.copy(contents, to, from, from + literals)
    from += literals
    if (from >= stored.length) return contents
    const start = to - Math.max(1, stored.readUInt16LE(from))
    from += 2
    // A repetition may overlap its own output, so each step copies only what exists.
    for (const end = to + takeLength(token & 15) + 4; to < end; ) {
      const bytes = Math.min(to - start, end - to)
      contents.copyWithin(to, start, start + bytes)
      to += bytes
    }
    if (to < pauseAt) continue
    pauseAt = to + sliceBytes
    await nextTurn()
  }
}
