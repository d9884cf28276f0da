// Allocates and reuses large buffers, and declares the single-encoding text methods of Buffer that @types/node omits.

import native from '#native'

declare global {
  interface Buffer {
    latin1Slice(start: number, end: number): string
    utf8Slice(start: number, end: number): string
    latin1Write(text: string, offset: number): number
    utf8Write(text: string, offset: number): number
  }
}

/** Returns uninitialised memory. The caller has to overwrite all of it. */
export function newBuffer(bytes: number): Buffer<ArrayBuffer> {
  const buffer = Buffer.allocUnsafeSlow(bytes)
  // The limit is checked here, so that short buffers need no native call.
  if (bytes >= hugePagesMin) native.preferHugePages(buffer)
  return buffer
}

const hugePagesMin = 2 ** 20

const sparesMax = 8
/** Shorter buffers are cheap to allocate. */
const spareBytesMin = 64 << 10

/**
 * The memory of written batches, which is kept for the next ones. New memory costs page faults, and makes V8 collect
 * garbage more often. The references are weak, so the memory is freed when the writes have ended.
 */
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
