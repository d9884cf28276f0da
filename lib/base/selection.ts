// Converts the range of a call to bounds, for the library and the client.

import { keyAfter, prefixEnd } from './key-ranges.ts'
import { isOptions } from './known-options.ts'

export const rangeNames: readonly string[] = ['gt', 'gte', 'lt', 'lte', 'prefix']

/** Whether the value is `{}`. As a range that means everything, unlike one whose bound is undefined by mistake. */
export const isEmptyObject = (value: unknown): boolean =>
  isOptions(value) &&
  Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null &&
  Object.keys(value).length === 0

/** Bounds as bytes: `start` is inclusive, `end` is exclusive, and null is no bound. */
export interface Bounds {
  readonly start: Uint8Array | null
  readonly end: Uint8Array | null
}

/** Returns the bounds of the keys that meet all parts of a range. */
export function boundsIn<Encoding>(
  { gt, gte, lt, lte, prefix }: { readonly [Name in 'gt' | 'gte' | 'lt' | 'lte' | 'prefix']?: unknown },
  encoding: Encoding,
  keyBytes: (encoding: Encoding, key: unknown) => Uint8Array,
  prefixBytes: (encoding: Encoding, prefix: unknown) => Uint8Array
): Bounds {
  let start = gte === undefined ? null : keyBytes(encoding, gte)
  let end = lt === undefined ? null : keyBytes(encoding, lt)
  if (gt !== undefined) start = later(start, keyAfter(keyBytes(encoding, gt)))
  if (lte !== undefined) end = earlier(end, keyAfter(keyBytes(encoding, lte)))
  if (prefix === undefined) return { start, end }
  const first = prefixBytes(encoding, prefix)
  const last = prefixEnd(first)
  return { start: later(start, first), end: last === undefined ? end : earlier(end, last) }
}

const later = (a: Uint8Array | null, b: Uint8Array): Uint8Array => (a !== null && Buffer.compare(a, b) > 0 ? a : b)
const earlier = (a: Uint8Array | null, b: Uint8Array): Uint8Array => (a !== null && Buffer.compare(a, b) < 0 ? a : b)
