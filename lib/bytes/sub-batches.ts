// Cuts the payload of a log record into short payloads, so that it can be processed in slices. batch.ts describes the
// layout.

import { endOfField } from './batch-reader.ts'

export interface SubBatch {
  readonly payload: Uint8Array
  readonly operations: number
}

/** A record with more operations is processed in sub-batches of this many. */
export const subBatchOperationsMax = 2_000
const subBatchBytesMax = 2 ** 20
const batchHeaderBytes = 8
// Sets of the kinds of operations, as bits.
const withExpiry = (1 << 2) | (1 << 5) | (1 << 10)
const withoutValue = (1 << 3) | (1 << 5)

/** Each sub-batch is a copy. REQUIRES: the engine has accepted the payload. */
export function* subBatchesOf({ buffer, byteOffset, length }: Uint8Array): Generator<SubBatch, void> {
  const bytes = Buffer.from(buffer, byteOffset, length)
  for (let at = 0; at < length;) {
    const batchEnd = at + batchHeaderBytes + bytes.readUInt32LE(at)
    for (at += batchHeaderBytes; at < batchEnd;) {
      const start = at
      let operations = 0
      for (; at < batchEnd && operations < subBatchOperationsMax && at - start < subBatchBytesMax; operations++)
        at = endOfOperation(bytes, at)
      const payload = Buffer.allocUnsafe(batchHeaderBytes + at - start)
      payload.writeUInt32LE(at - start, 0)
      payload.writeUInt32LE(operations, 4)
      bytes.copy(payload, batchHeaderBytes, start, at)
      yield { payload, operations }
    }
  }
}

function endOfOperation(bytes: Buffer, start: number): number {
  const kind = 1 << (bytes[start] as number)
  const end = endOfField(bytes, start + 1) + ((kind & withExpiry) === 0 ? 0 : 8)
  return (kind & withoutValue) === 0 ? endOfField(bytes, end) : end
}
