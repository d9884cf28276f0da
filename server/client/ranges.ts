// Converts range options to byte bounds: inclusive start, exclusive end.

import { intersection, isEmpty, keyAfter, noBytes, rangeOfPrefix, type ToArray } from '../../lib/internal/base.ts'
import type { Range } from '../core/store/store.ts'
import { type Input, type KeyEncoding, keyBytes } from './encoding.ts'
import { invalid } from './errors.ts'

/** The same bounds as in the library. An omitted bound is unlimited. */
export interface RangeOptions<Key> {
  readonly gt?: Input<Key>
  readonly gte?: Input<Key>
  readonly lt?: Input<Key>
  readonly lte?: Input<Key>
  /** Only keys with this prefix. */
  readonly prefix?: Input<Key>
}

/**
 * The range in bytes; undefined if it cannot contain any key.
 * @internal
 */
export function rangeOf({ gt, gte, lt, lte, prefix }: RangeOptions<unknown>, encoding: KeyEncoding): Range | undefined {
  const bytes = (key: unknown): Buffer => keyBytes(encoding, key)
  const start = gte !== undefined ? bytes(gte) : gt !== undefined ? keyAfter(bytes(gt)) : undefined
  const end = lt !== undefined ? bytes(lt) : lte !== undefined ? keyAfter(bytes(lte)) : undefined
  const bounds = { ...(start && { gte: start }), ...(end && { lt: end }) }
  const range = prefix === undefined ? bounds : intersection(bounds, rangeOfPrefix(bytes(prefix)))
  // An empty range must not be sent, because requests use the empty key to mean "no end".
  return isEmpty(range) ? undefined : range
}

/**
 * For deletions: at least one bound is required, so that a forgotten bound cannot delete everything.
 * @internal
 */
export function rangeOfSome(range: RangeOptions<unknown>, encoding: KeyEncoding): Range | undefined {
  const { gt, gte, lt, lte, prefix } = range
  if ([gt, gte, lt, lte, prefix].some((bound) => bound !== undefined)) return rangeOf(range, encoding)
  throw invalid('deleteRange takes at least one bound.')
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
