interface BufferClass {
  readonly prototype: Buffer
  new (buffer: ArrayBufferLike, offset: number, length: number): Buffer
}

/** The class that Buffer.prototype.subarray constructs. Constructing it directly skips the argument checks of subarray. */
export const SlabBuffer = (Buffer as unknown as Record<symbol, BufferClass>)[Symbol.species] as BufferClass

/** Uninitialised bytes from slabs, each of which stays in memory as long as any of its buffers. */
export function allocatorOf(slabBytes: number): (size: number) => Buffer {
  let slab = new ArrayBuffer(0)
  let used = slabBytes
  return (size) => {
    if (size > slabBytes / 8) return Buffer.allocUnsafe(size)
    if (used + size >= slabBytes) {
      slab = Buffer.allocUnsafeSlow(slabBytes).buffer
      used = 0
    }
    used += size
    return new SlabBuffer(slab, used - size, size)
  }
}

/** Keys and numbers are kept until their batch is stored, so they share no slab with the pages of collections. */
export const allocateKey: (size: number) => Buffer = allocatorOf(16 * 2 ** 10)
