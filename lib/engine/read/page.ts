// Decodes a page of a scan into the entries that the caller receives. All keys of a page lie in a buffer that the next
// page overwrites. The values lie in slabs that never change.

import { SlabBuffer } from '../../base/slab-buffer.ts'
import { decodeBytes, decodeText, type Encoding } from '../../bytes/codec.ts'
import { withKey } from '../../bytes/explained.ts'
import { newSlab, Slabs } from './slabs.ts'

export type Entry = [unknown, unknown]

export interface Page {
  readonly count: number
  readonly keys: Buffer
  readonly slab: Buffer
  /** Offset of the first value in the slab. */
  readonly start: number
  /** A value that does not fit into the rest of its slab begins the next of these. */
  readonly nextSlabs: readonly Buffer[]
  /** The long values that are not in a slab, in their order. No value in a slab has the size of one of them. */
  readonly own: readonly Buffer[]
  readonly sizes: Uint32Array
  readonly keysAreAscii: boolean
  readonly valuesAreAscii: boolean
}

/** The encodings of keys and values; undefined for the part that was not read. */
export interface PageEncodings {
  readonly key: Encoding | undefined
  readonly value: Encoding | undefined
}

/** What the iterator returns: entries, keys or values. */
export type Shape = 'entry' | 'key' | 'value'

export interface Decoded {
  readonly items: unknown[]
  /** The error of the entry after the last item, if it could not be decoded. */
  readonly failure: { readonly error: unknown } | undefined
}

export function decodePage(page: Page, encodings: PageEncodings, shape: Shape): Decoded {
  const { count, nextSlabs, own, sizes, valuesAreAscii } = page
  // An empty page needs no slab for its keys, so the scans of `open` create none.
  if (count === 0) return { items: [], failure: undefined }
  const { key: keyEncoding, value: valueEncoding } = encodings
  const keys = keyEncoding === undefined ? page.keys : keysOf(page, keyEncoding)
  const items: unknown[] = new Array(count)
  let { slab } = page
  // A value with memory of its own needs no further view. `slab.buffer` is a call into the runtime.
  const isAlone = count === 1 && sizes[1] === slab.length
  let buffer = isAlone ? undefined : slab.buffer
  let { byteOffset } = slab
  const keyBuffer = typeof keys !== 'string' && keyEncoding?.kind === 'buffer' ? keys.buffer : undefined
  const keyOffset = typeof keys === 'string' ? 0 : keys.byteOffset
  let keyAt = 0
  let valueAt = page.start
  let ownAt = 0
  let slabAt = 0
  let i = 0
  try {
    for (; i < count; i++) {
      const keyEnd = keyAt + (sizes[2 * i] as number)
      let key: unknown
      if (typeof keys === 'string') key = keys.substring(keyAt, keyEnd)
      else if (keyBuffer !== undefined) key = new SlabBuffer(keyBuffer, keyOffset + keyAt, keyEnd - keyAt)
      else if (keyEncoding !== undefined) key = decodeKey(keyEncoding, keys, keyAt, keyEnd)
      keyAt = keyEnd
      let value: unknown
      if (valueEncoding !== undefined && ownAt < own.length && own[ownAt]?.length === sizes[2 * i + 1]) {
        value = decodeBytes(valueEncoding, own[ownAt++] as Buffer)
      } else if (valueEncoding !== undefined) {
        const size = sizes[2 * i + 1] as number
        if (valueAt + size > slab.length) {
          slab = nextSlabs[slabAt++] as Buffer
          buffer = slab.buffer
          byteOffset = slab.byteOffset
          valueAt = 0
        }
        const valueEnd = valueAt + size
        if (valueEncoding.kind === 'buffer')
          value = buffer === undefined ? slab : new SlabBuffer(buffer, byteOffset + valueAt, size)
        else value = decodeValue(valueEncoding, slab, valueAt, valueEnd, valuesAreAscii)
        valueAt = valueEnd
      }
      items[i] = shape === 'entry' ? [key, value] : shape === 'key' ? key : value
    }
  } catch (error) {
    items.length = i
    if (keyEncoding === undefined) return { items, failure: { error } }
    const key = page.keys.subarray(pageBytes(sizes, i), pageBytes(sizes, i + 1))
    return { items, failure: { error: withKey(error, key) } }
  }
  return { items, failure: undefined }
}

/** To allocate a buffer takes as long as to read a short page, so such pages share one for their keys. */
const keySlabs = new Slabs(2048)
const sharedKeyBytesMax = 512

// ASCII keys are decoded to one string, from which each key is cut. Byte keys are copied to one buffer per page, which
// stays in memory as long as one of its keys does.
function keysOf({ keys, keysAreAscii, sizes, count }: Page, { kind }: Encoding): string | Buffer {
  if (kind === 'utf8') return keysAreAscii ? keys.latin1Slice(0, pageBytes(sizes, count)) : keys
  const bytes = pageBytes(sizes, count)
  const copy = roomForKeys(bytes)
  copy.set(keys.subarray(0, bytes))
  return copy
}

function roomForKeys(bytes: number): Buffer {
  if (bytes > sharedKeyBytesMax) return newSlab(bytes)
  keySlabs.reserve(bytes)
  keySlabs.offset += bytes
  return new SlabBuffer(keySlabs.buffer, keySlabs.offset - bytes, bytes)
}

function decodeKey(encoding: Encoding, keys: Buffer, start: number, end: number): unknown {
  if (encoding.kind === 'utf8') return decodeText(encoding, keys, start, end, false)
  return decodeBytes(encoding, new SlabBuffer(keys.buffer, keys.byteOffset + start, end - start))
}

function decodeValue(encoding: Encoding, slab: Buffer, start: number, end: number, ascii: boolean): unknown {
  if (encoding.isText) return decodeText(encoding, slab, start, end, ascii)
  if (encoding.kind === 'view') return new Uint8Array(slab.buffer, slab.byteOffset + start, end - start)
  return encoding.decode(new SlabBuffer(slab.buffer, slab.byteOffset + start, end - start))
}

function pageBytes(sizes: Uint32Array, count: number): number {
  let sum = 0
  for (let i = 0; i < count; i++) sum += sizes[2 * i] as number
  return sum
}
