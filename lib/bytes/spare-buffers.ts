// Keeps the memory of written batches for the next ones. New memory costs page faults, and makes V8 collect garbage more
// often. The references are weak, so the memory is freed when the writes have ended.

import { newBuffer } from './buffer.ts'

const sparesMax = 8
/** Shorter buffers are cheap to allocate. */
const spareBytesMin = 64 << 10

let spares: WeakRef<Buffer<ArrayBuffer>>[] = []

/** REQUIRES: nothing uses the buffer any more. */
export function addSpare(buffer: Buffer<ArrayBuffer>): void {
  if (buffer.length < spareBytesMin) return
  spares = [new WeakRef(buffer), ...spares.slice(0, sparesMax - 1)]
}

/** Returns uninitialised memory of at least this size. */
export function spareOrNew(bytes: number): Buffer<ArrayBuffer> {
  const bytesMax = Math.max(2 * bytes, 1 << 20)
  for (const [at, reference] of spares.entries()) {
    const spare = reference.deref()
    if (spare === undefined || spare.length < bytes || spare.length > bytesMax) continue
    spares.splice(at, 1)
    return spare
  }
  return newBuffer(bytes)
}
