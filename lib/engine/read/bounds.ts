// Converts the range and limit of a call to byte bounds.

import { invalid } from '../../base/errors.ts'
import { keyAfter, prefixEnd } from '../../base/key-ranges.ts'
import { describeType, type Encoding, keyBytes, prefixBytes } from '../../bytes/codec.ts'

/** A range of keys. Without bounds it contains all keys. The names of the bounds are those of abstract-level. */
export interface RangeOptions<Key> {
  /** Only keys greater than this one. */
  readonly gt?: Key
  /** Only keys greater than or equal to this one. */
  readonly gte?: Key
  /** Only keys less than this one. */
  readonly lt?: Key
  /** Only keys less than or equal to this one. */
  readonly lte?: Key
  /** Only keys that begin with this prefix. */
  readonly prefix?: Key
}

/** @internal */
export interface Bounds {
  readonly start: Uint8Array | null
  readonly end: Uint8Array | null
}

/**
 * The bounds [start, end) of a range, in bytes of user keys. null: unbounded.
 * @internal
 */
export function boundsOf(range: RangeOptions<unknown>, encoding: Encoding): Bounds {
  const bytes = (key: unknown): Uint8Array => keyBytes(encoding, key)
  const prefix = range.prefix === undefined ? undefined : prefixBytes(encoding, range.prefix)
  let start = range.gte !== undefined ? bytes(range.gte) : range.gt !== undefined ? keyAfter(bytes(range.gt)) : null
  let end = range.lt !== undefined ? bytes(range.lt) : range.lte !== undefined ? keyAfter(bytes(range.lte)) : null
  if (prefix !== undefined) {
    if (start === null || Buffer.compare(start, prefix) < 0) start = prefix
    const last = prefixEnd(prefix)
    if (last !== undefined && (end === null || Buffer.compare(end, last) > 0)) end = last
  }
  return { start, end }
}

/** @internal */
export function limitOf(limit: unknown): number {
  if (limit === undefined || limit === -1 || limit === Number.POSITIVE_INFINITY) return Number.MAX_SAFE_INTEGER
  if (typeof limit !== 'number' || !Number.isSafeInteger(limit) || limit < 0) {
    throw invalid(
      `limit must be a whole number of at least 0, or -1 for all, not ${typeof limit === 'number' ? limit : describeType(limit)}.`
    )
  }
  return limit
}
