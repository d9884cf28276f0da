// Slabs: blocks of 8 KiB from which short values get their memory. A slab is written once and never reused. So a value
// never changes, and keeps at most one slab alive.

import { noBytes } from '../../base/empty.ts'

export const slabBytes = 8192
/** Longer values have memory of their own. */
export const slabValueBytesMax = 4096
/** The addon allocates that memory up to this size (native/binding/answers.h). */
export const ownBytesMax: number = 256 << 10

let markUntransferable: ((buffer: object) => void) | undefined

export function newSlab(bytes = slabBytes): Buffer {
  return asSlab(Buffer.allocUnsafeSlow(bytes))
}

/** Makes a slab of a new buffer. */
export function asSlab(slab: Buffer): Buffer {
  markUntransferable ??= process.getBuiltinModule('node:worker_threads').markAsUntransferable
  markUntransferable(slab.buffer)
  return slab
}

/** The slab that reads share, and the offset of its free part. */
export class Slabs {
  /** It is empty until the first `reserve`, because the first slab loads several modules of Node.js. */
  slab: Buffer = noBytes
  /** `slab.buffer`, which is a call into the runtime. */
  buffer: ArrayBufferLike = noBytes.buffer
  offset = 0
  readonly #bytes: number

  constructor(bytes = slabBytes) {
    this.#bytes = bytes
  }

  /** Starts a new slab if less than `room` bytes are free. */
  reserve(room: number): void {
    if (this.slab.length - this.offset >= room && this.slab !== noBytes) return
    this.continueIn(newSlab(this.#bytes))
  }

  continueIn(slab: Buffer): void {
    this.slab = slab
    this.buffer = slab.buffer
    this.offset = 0
  }
}
