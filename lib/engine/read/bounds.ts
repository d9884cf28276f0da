// Converts the range and limit of a call to byte bounds.

import { invalid } from '../../base/errors.ts'
import { type Bounds, boundsIn } from '../../base/selection.ts'
import { describeType, type Encoding, keyBytes, prefixBytes } from '../../bytes/codec.ts'
import { type KeyEncoding, keyEncodingOf } from '../../bytes/encodings.ts'

/** A range of keys. A key must meet all of its bounds. The names of the bounds are those of abstract-level. */
export interface RangeOptions<Key> {
  /** Only keys greater than this one. */
  readonly gt?: Key | undefined
  /** Only keys greater than or equal to this one. */
  readonly gte?: Key | undefined
  /** Only keys less than this one. */
  readonly lt?: Key | undefined
  /** Only keys less than or equal to this one. */
  readonly lte?: Key | undefined
  /** Only keys that begin with this prefix. */
  readonly prefix?: Key | undefined
}

/** @internal */
export type { Bounds }

/**
 * The bounds [start, end) of a range, in bytes of user keys. null: unbounded.
 * @internal
 */
export function boundsOf(range: RangeOptions<unknown>, encoding: Encoding): Bounds {
  return boundsIn(range, encoding, keyBytes, prefixBytes)
}

/**
 * `boundsOf` for the range of `deleteRange`, which may have its own `keyEncoding`, as that of `clear` or `keys` has.
 * @internal
 */
export function boundsToDelete(
  range: RangeOptions<unknown> & { readonly keyEncoding?: KeyEncoding },
  otherwise: Encoding
): Bounds {
  return boundsOf(range, range.keyEncoding === undefined ? otherwise : keyEncodingOf(range.keyEncoding))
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
