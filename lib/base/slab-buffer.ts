interface BufferClass {
  readonly prototype: Buffer
  new (buffer: ArrayBufferLike, offset: number, length: number): Buffer
}

/** The class that Buffer.prototype.subarray constructs. Constructing it directly skips the argument checks of subarray. */
export const SlabBuffer = (Buffer as unknown as Record<symbol, BufferClass>)[Symbol.species] as BufferClass
