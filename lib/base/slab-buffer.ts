interface BufferClass {
  readonly prototype: Buffer
  new (buffer: ArrayBufferLike, offset: number, length: number): Buffer
}

/** The class that Buffer.prototype.subarray constructs. Constructing it directly skips the argument checks of subarray. */
export const SlabBuffer = (Buffer as unknown as Record<symbol, BufferClass>)[Symbol.species] as BufferClass

/** A copy for bytes that are kept for long. In Node's pool, it would keep up to 64 KiB in memory. */
export function ownCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** Uninitialised bytes from slabs, each of which stays in memory as long as any of its buffers. */
export class SlabAllocator {
  /** The slab of the last `take`, its memory, and a view that stores four bytes at once. */
  bytes: Buffer = Buffer.allocUnsafeSlow(0)
  memory: ArrayBufferLike = this.bytes.buffer
  words: DataView = new DataView(this.memory)
  readonly #slabBytes: number
  #left = 0

  constructor(slabBytes: number) {
    this.#slabBytes = slabBytes
  }

  /** Returns the position of this many bytes in `memory`. */
  take(size: number): number {
    if (size >= this.#left) {
      this.#left = Math.max(size, this.#slabBytes)
      this.bytes = Buffer.allocUnsafeSlow(this.#left)
      this.memory = this.bytes.buffer
      this.words = new DataView(this.memory)
    }
    const start = Math.max(this.#slabBytes, size) - this.#left
    this.#left -= size
    return start
  }
}

export function allocatorOf(slabBytes: number, slabs = new SlabAllocator(slabBytes)): (size: number) => Buffer {
  return (size) => {
    if (size > slabBytes / 8) return Buffer.allocUnsafe(size)
    const start = slabs.take(size)
    return new SlabBuffer(slabs.memory, start, size)
  }
}

/** Keys and numbers are kept until their batch is stored, so they share no slab with the pages of collections. */
export const keySlabs: SlabAllocator = new SlabAllocator(16 * 2 ** 10)
export const allocateKey: (size: number) => Buffer = allocatorOf(16 * 2 ** 10, keySlabs)
