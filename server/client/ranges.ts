// Converts range options to byte bounds: inclusive start, exclusive end.

import { boundsIn, isEmpty, noBytes, type ToArray } from '../../lib/internal/base.ts'
import type { Range } from '../core/store/store.ts'
import { type Input, type KeyEncoding, keyBytes } from './encoding.ts'

/** The same bounds as in the library. An omitted bound is unlimited. */
export interface RangeOptions<Key> {
  /** Only keys greater than this one. */
  readonly gt?: Input<Key> | undefined
  /** Only keys greater than or equal to this one. */
  readonly gte?: Input<Key> | undefined
  /** Only keys less than this one. */
  readonly lt?: Input<Key> | undefined
  /** Only keys less than or equal to this one. */
  readonly lte?: Input<Key> | undefined
  /** Only keys with this prefix. */
  readonly prefix?: Input<Key> | undefined
}

/**
 * The range in bytes; undefined if it cannot contain any key.
 * @internal
 */
export function rangeOf(given: RangeOptions<unknown>, encoding: KeyEncoding): Range | undefined {
  const { start, end } = boundsIn(given, encoding, keyBytes, keyBytes)
  const range = { ...(start && { gte: start }), ...(end && { lt: end }) }
  // An empty range must not be sent, because requests use the empty key to mean "no end".
  return isEmpty(range) ? undefined : range
}

/**
 * The bounds as arguments of a request; an empty key means no bound.
 * @internal
 */
export const boundsOf = ({ gte, lt }: Range): readonly [from: Uint8Array, to: Uint8Array] => [
  gte ?? noBytes,
  lt ?? noBytes
]

/** An iterator over the entries, keys or values of a range. */
export type RangeIterator<Item> = AsyncGenerator<Item, void, undefined> & ToArray<Item>
