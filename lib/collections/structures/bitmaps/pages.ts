// A chunked string: the form of a long bitmap, in which one bit changes without a write of all the others. Its head has
// the layout of a large collection (head.ts):
//
//   6 · 1 · length in bytes u32 · id (12 bytes) · number of chunks u48
//
// The page n (sub-entries.ts) is the chunk with the bytes from n KiB on. Zeros at the end of a chunk are left out, and so is a
// chunk of zeros. Only its count in the head tells a lost chunk from such a one.
import type { Range } from '../../../base/source.ts'
import {
  chunkedType,
  damaged,
  headFlags,
  idAt,
  idBytes,
  idOf,
  largeHeaderBytes,
  nextPageAt,
  sizeAt,
  sizeOf
} from '../head.ts'
import { copy, uint48At, writeUint32, writeUint48 } from '../items.ts'
import { allocateKey } from '../memory.ts'
import { pageKey } from '../pages.ts'
import { partKinds, partPrefixBytes, partsOfKind } from '../sub-entries.ts'

export const chunkBytes = 1_024
/** A bit write stores a longer string in chunks. */
export const plainBytesMax: number = 4 * chunkBytes
/** The limit of Redis. A field of BITFIELD may begin below it and end above it. */
export const bitmapBytesMax: number = 512 * 2 ** 20

export const chunkCountOf = (head: Buffer): number => uint48At(head, nextPageAt)

export function chunkedHead(id: Uint8Array, length: number, chunks: number): Buffer {
  const head = allocateKey(largeHeaderBytes)
  head[0] = chunkedType
  head[1] = headFlags.large
  writeUint32(head, sizeAt, length)
  writeUint48(head, copy(id, 0, idBytes, head, idAt), chunks)
  return head
}

export const allChunksOf = (head: Buffer): Required<Range> => partsOfKind(idOf(head) as Buffer, partKinds.page)

/** The keys of the chunks that have the bytes from `start` up to `end`. */
export const chunksBetween = (id: Uint8Array, start: number, end: number): Required<Range> => ({
  gte: pageKey(id, Math.floor(start / chunkBytes)),
  lt: pageKey(id, Math.ceil(end / chunkBytes))
})

/** The position in the string of the chunk whose key begins at `keyAt`. */
export const positionOf = (keys: Buffer, keyAt = 0): number => uint48At(keys, keyAt + partPrefixBytes) * chunkBytes

/** Checks all chunks of a string against its head. */
export class ChunkCheck {
  readonly #key: Uint8Array
  readonly #head: Buffer
  #chunks = 0

  constructor(key: Uint8Array, head: Buffer) {
    this.#key = key
    this.#head = head
  }

  /** @throws VarveError: VARVE_CORRUPTION */
  add(position: number, size: number): void {
    if (size > chunkBytes || !(position + size <= sizeOf(this.#head)))
      throw damaged(this.#key, `its chunk at the byte ${position} is too long`)
    this.#chunks++
  }

  /** @throws VarveError: VARVE_CORRUPTION */
  end(): void {
    const counted = chunkCountOf(this.#head)
    if (counted !== this.#chunks)
      throw damaged(this.#key, `its head counts ${counted} chunks, but it has ${this.#chunks}`)
  }
}
