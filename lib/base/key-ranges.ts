// Functions on ranges of keys, in the order of their bytes.

import type { PageRange, Range } from './source.ts'

/** The next possible key after `key`. */
export function keyAfter(key: Uint8Array): Buffer {
  const after = Buffer.allocUnsafe(key.length + 1)
  after.set(key)
  after[key.length] = 0
  return after
}

/** The part of a range that follows `key` in the direction of reading. */
export const rangeAfter = (range: PageRange, key: Uint8Array): PageRange =>
  range.reverse === true ? { ...range, lt: key } : { ...range, gte: keyAfter(key) }

export const contains = ({ gte, lt }: Range, key: Uint8Array): boolean =>
  (gte === undefined || Buffer.compare(key, gte) >= 0) && (lt === undefined || Buffer.compare(key, lt) < 0)

export const isEmpty = ({ gte, lt }: Range): boolean =>
  lt !== undefined && (lt.length === 0 || (gte !== undefined && Buffer.compare(gte, lt) >= 0))

/** The first key after all keys that begin with `prefix`; undefined if there is none. */
export function prefixEnd(prefix: Uint8Array): Buffer | undefined {
  const last = prefix.findLastIndex((byte) => byte !== 0xff)
  if (last < 0) return undefined
  const end = Buffer.from(prefix.subarray(0, last + 1))
  end[last] = (end[last] as number) + 1
  return end
}

export function rangeOfPrefix(prefix: Uint8Array): Range {
  const lt = prefixEnd(prefix)
  if (lt !== undefined) return { gte: prefix, lt }
  return prefix.length === 0 ? {} : { gte: prefix }
}

/** The keys that are in both ranges. */
export function intersection(a: Range, b: Range): Range {
  const gte = a.gte === undefined || (b.gte !== undefined && Buffer.compare(b.gte, a.gte) > 0) ? b.gte : a.gte
  const lt = a.lt === undefined || (b.lt !== undefined && Buffer.compare(b.lt, a.lt) < 0) ? b.lt : a.lt
  return { ...(gte && { gte }), ...(lt && { lt }) }
}
