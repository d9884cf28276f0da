// A paged string: the form of a long bitmap, in which one bit changes without a write of all the others. Its head has
// the layout of a large collection (head.ts):
//
//   6 · 1 · length in bytes u32 · id (12 bytes) · number of pages u48
//
// The page n (subkeys.ts) has the bytes from n KiB on. Zeros at the end of a page are left out, and so is a
// page of zeros. Only its count in the head tells a lost page from such a one.
import type { Range } from '../../../base/source.ts'
import {
  damaged,
  headFlags,
  idAt,
  idBytes,
  idOf,
  largeHeaderBytes,
  nextPageAt,
  pagedType,
  sizeAt,
  sizeOf
} from '../head.ts'
import { copy, uint48At, writeUint32, writeUint48 } from '../items.ts'
import { allocateKey } from '../memory.ts'
import { pageKey } from '../pages.ts'
import { subkeyKinds, subkeyPrefixBytes, subkeysOfKind } from '../subkeys.ts'

export const bitmapPageBytes = 1_024
/** A bit write stores a longer string in pages. */
export const plainBytesMax: number = 4 * bitmapPageBytes
/** The limit of Redis. A field of BITFIELD may begin below it and end above it. */
export const bitmapBytesMax: number = 512 * 2 ** 20

export const bitmapPageCountOf = (head: Buffer): number => uint48At(head, nextPageAt)

export function pagedHead(id: Uint8Array, length: number, pages: number): Buffer {
  const head = allocateKey(largeHeaderBytes)
  head[0] = pagedType
  head[1] = headFlags.large
  writeUint32(head, sizeAt, length)
  writeUint48(head, copy(id, 0, idBytes, head, idAt), pages)
  return head
}

export const allBitmapPagesOf = (head: Buffer): Required<Range> => subkeysOfKind(idOf(head) as Buffer, subkeyKinds.page)

export const bitmapPagesBetween = (id: Uint8Array, start: number, end: number): Required<Range> => ({
  gte: pageKey(id, Math.floor(start / bitmapPageBytes)),
  lt: pageKey(id, Math.ceil(end / bitmapPageBytes))
})

/** The position in the string of the page whose key begins at `keyAt`. */
export const positionOf = (keys: Buffer, keyAt = 0): number =>
  uint48At(keys, keyAt + subkeyPrefixBytes) * bitmapPageBytes

/** Checks all pages of a string against its head. */
export class BitmapPageCheck {
  readonly #key: Uint8Array
  readonly #head: Buffer
  #pages = 0

  constructor(key: Uint8Array, head: Buffer) {
    this.#key = key
    this.#head = head
  }

  /** @throws VarveError: VARVE_CORRUPTION */
  add(position: number, size: number): void {
    if (size > bitmapPageBytes || !(position + size <= sizeOf(this.#head)))
      throw damaged(this.#key, `its chunk at the byte ${position} is too long`)
    this.#pages++
  }

  /** @throws VarveError: VARVE_CORRUPTION */
  end(): void {
    const counted = bitmapPageCountOf(this.#head)
    if (counted !== this.#pages)
      throw damaged(this.#key, `its head counts ${counted} chunks, but it has ${this.#pages}`)
  }
}
