// Buffers for collections. A command needs about ten, and Buffer.allocUnsafe and subarray would take a third of its time.
import { allocatorOf, SlabAllocator } from '../../base/slab-buffer.ts'

export { viewOf } from '../../base/copy.ts'
export { allocateKey } from '../../base/slab-buffer.ts'

/** Most pages are replaced by the next step. */
export const pageSlabs: SlabAllocator = new SlabAllocator(64 * 2 ** 10)
export const allocatePage: (size: number) => Buffer = allocatorOf(64 * 2 ** 10, pageSlabs)

/** The numbers are not initialized. Few of them come from the pool of Buffer, which is faster than memory of their own. */
export function allocateIntegers(count: number): Int32Array {
  const { buffer, byteOffset } = Buffer.allocUnsafe(4 * count)
  return new Int32Array(buffer, byteOffset, count)
}

/** @see allocateIntegers */
export function allocateFloats(count: number): Float64Array {
  const { buffer, byteOffset } = Buffer.allocUnsafe(8 * count)
  return new Float64Array(buffer, byteOffset, count)
}
