// Change: an operation of the log as users receive it.

import { VarveError } from '../base/errors.ts'
import { decodeBytes, type Encoding } from '../bytes/codec.ts'
import type { Encodings } from '../bytes/encodings.ts'
import { keyExpiryOf } from '../collections/structures/field-expiry/trailer.ts'
import type { Bounds } from '../engine/read/bounds.ts'
import type { Logged } from './cursor.ts'

/** One change of a space. */
export type Change<Key = string, Value = string> = {
  /** Pass it as `since` to continue after this change. The `token` of the feed also names the lineage. */
  readonly sequence: number
  /** When the change was written, in milliseconds since 1970. */
  readonly timeMs: number
} & (
  | { readonly type: 'put'; readonly key: Key; readonly value: Value; readonly expiresAt: number | undefined }
  | { readonly type: 'del' | 'expire'; readonly key: Key }
  | CollectionChange<Key>
  | {
      readonly type: 'deleteRange'
      /** The bounds are bytes, because they need not be valid keys of the encoding. */
      readonly range: { readonly gte: Buffer; readonly lt?: Buffer }
    }
)

/** A write to the collection or paged bitmap at a key. If it replaces a value, a 'del' comes before it. */
export interface CollectionChange<Key = string> {
  readonly type: 'collection'
  readonly key: Key
  readonly expiresAt: number | undefined
  readonly sequence: number
  readonly timeMs: number
}

/**
 * Returns the part of an operation that lies within the bounds; undefined if there is none. `isShared`: other readers
 * get the same operation, so the change must not refer to its memory.
 * @internal
 */
export function changeOf(
  { operation, sequence, record: { timeMs }, isMoved }: Logged,
  { start, end }: Bounds,
  encodings: Encodings,
  isShared = false
): Change<unknown, unknown> | undefined {
  if (isMoved === true) return undefined
  if (operation.type === 'deleteRange') {
    const { range } = operation
    const gte = Buffer.from(start !== null && isBelow(range.gte, start) ? start : range.gte)
    const lt = range.lt !== undefined && isBelow(range.lt, end) ? range.lt : end
    if (!isBelow(gte, lt)) return undefined
    return { type: 'deleteRange', range: lt === null ? { gte } : { gte, lt: Buffer.from(lt) }, sequence, timeMs }
  }
  if ((start !== null && isBelow(operation.key, start)) || !isBelow(operation.key, end)) return undefined
  try {
    const key = decode(encodings.keyEncoding, operation.key, isShared)
    if (operation.type === 'del') return { type: operation.hasExpired ? 'expire' : 'del', key, sequence, timeMs }
    if (operation.isTyped) return { type: 'collection', key, expiresAt: keyExpiryOf(operation), sequence, timeMs }
    const value = decode(encodings.valueEncoding, operation.value as Uint8Array, isShared)
    return { type: 'put', key, value, expiresAt: operation.expiresAt, sequence, timeMs }
  } catch (cause) {
    // The errors of a user's codec are passed on as they are.
    if (!(cause instanceof VarveError && cause.code === 'VARVE_ENCODING_MISMATCH')) throw cause
    const key = JSON.stringify(Buffer.from(operation.key.subarray(0, namedKeyBytesMax)).toString())
    const text = `The change of the key ${key} at sequence ${sequence} cannot be decoded. ${cause.message} To pass it, call next() again, or begin a feed with since: ${sequence}.`
    throw new VarveError(cause.code, text, { cause: cause.cause, sequence })
  }
}

const namedKeyBytesMax = 100

// Records are read into Buffers of their own, so the keys and values of a single reader may share their memory.
const decode = (encoding: Encoding, bytes: Uint8Array, isShared: boolean): unknown =>
  decodeBytes(encoding, isShared && !encoding.isText ? Buffer.from(bytes) : (bytes as Buffer))

const isBelow = (key: Uint8Array, bound: Uint8Array | null): boolean => bound === null || Buffer.compare(key, bound) < 0
