// A stored term has each number as a 64-bit float, so neighbouring integers beyond 2^53 share it. An *exact term* tells
// them apart: each long float in it is followed by the digits of its integer and the byte 01. Exact terms are in the
// order of their index keys. They are computed from the document, and are never stored.

import { isLong, writtenIntegerOf } from '../../base/json-numbers.ts'
import { bytesOf } from '../../base/key-text.ts'
import { decodeOrdered } from '../../bytes/ordered.ts'
import type { Attribute } from './attribute.ts'
import type { Document } from './document.ts'
import { behind, depthMax, type Span, type TermCoder, termBytesOf, termOf, termPrefixOf } from './spans.ts'
import type { Terms } from './term-set.ts'

const tags = { number: 0x30, string: 0x40, bytes: 0x50, array: 0x60 } as const
const arrayTag = '\x60'
const digitsEnd = '\x01'
const floatBytes = 9
/** The first two bytes of the encoded floats 2^53 and Infinity. Those of the negative ones are their complements. */
const longFloats = { start: 0xc340, end: 0xfff0 } as const

/** Whether an index key, or a list of them, has a bigint or a long float. */
export const needsDigits = (key: unknown, depth = 0): boolean =>
  typeof key === 'object'
    ? Array.isArray(key) && depth <= depthMax && key.some((part) => needsDigits(part, depth + 1))
    : typeof key === 'bigint' || isLong(key)

/** Returns the index key with a float in place of each bigint. */
export function rounded(key: unknown, depth = 0): unknown {
  if (Array.isArray(key) && depth <= depthMax) return key.map((part) => rounded(part, depth + 1))
  return typeof key === 'bigint' ? Number(key) : key
}

function exactTermOf(key: unknown): string {
  if (!needsDigits(key)) return termOf(key)
  if (Array.isArray(key)) {
    // This throws for an array that is too deep or too long.
    termBytesOf(rounded(key))
    return `${arrayTag}${key.map(exactTermOf).join('')}\0`
  }
  const float = Number(key)
  if (!isLong(float)) return termOf(float)
  const integer = typeof key === 'bigint' ? key : writtenIntegerOf(float)
  // The width depends only on the float, and the complement puts negative integers in order.
  const width = String(BigInt(Math.abs(float))).length + 1
  return termOf(float) + String(float < 0 ? 10n ** BigInt(width) + integer : integer).padStart(width, '0') + digitsEnd
}

export const exactTerms: TermCoder = {
  termOf: exactTermOf,
  prefixOf: (key) =>
    needsDigits(key) ? exactTermOf(key).slice(0, Array.isArray(key) ? -1 : undefined) : termPrefixOf(key)
}

/** Returns the position behind the next long float of a term or a bound, or -1. REQUIRES: a value begins at `from`. */
function longFloatEnd(term: string, from = 0): number {
  for (let at = from; at < term.length;) {
    const tag = term.charCodeAt(at)
    if (tag === tags.string || tag === tags.bytes) at = term.indexOf('\0', at) + 1 || term.length
    else if (tag !== tags.number) at++
    else {
      const top = (term.charCodeAt(at + 1) << 8) | term.charCodeAt(at + 2)
      const size = Math.max(top, 0xffff - top)
      at += floatBytes
      if (size >= longFloats.start && size < longFloats.end && at <= term.length) return at
    }
  }
  return -1
}

/** Returns the term with which the key of an index entry begins. */
export function leadingTermOf(storedKey: string): string {
  let at = 0
  let depth = 0
  do {
    const tag = storedKey.charCodeAt(at)
    if (tag === tags.string || tag === tags.bytes) at = storedKey.indexOf('\0', at) + 1 || storedKey.length
    else at += tag === tags.number ? floatBytes : 1
    depth += tag === tags.array ? 1 : tag === 0 ? -1 : 0
  } while (depth > 0 && at < storedKey.length)
  return storedKey.slice(0, at)
}

/** Whether a stored term of the attribute may stand for several index keys. */
export const isShared = (attribute: Attribute, term: string): boolean =>
  attribute.exactKeysOf !== undefined && longFloatEnd(term) >= 0

/** Returns the exact terms of a document whose stored terms are given. It may throw a CacheMiss. */
export function exactTermsOf(attribute: Attribute, document: Document, stored: Terms): Terms {
  if (attribute.exactKeysOf === undefined) return stored
  for (const term of stored)
    if (longFloatEnd(term) >= 0) return new Set(attribute.exactKeysOf(document).map(exactTermOf))
  return stored
}

interface Cut {
  /** The stored form of the exact term or bound, up to the cut. */
  readonly stored: string
  /** The number of long integers before the cut. */
  readonly integers: number
  readonly isCut: boolean
}

/** Removes the digits from an exact term, and cuts it behind the first float for whose digits `keeps` is false. */
function withoutDigits(exact: string, keeps: (start: number, end: number, integers: number) => boolean): Cut {
  let stored = ''
  let from = 0
  let integers = 0
  for (let at = longFloatEnd(exact); at >= 0 && at < exact.length; at = longFloatEnd(exact, from), integers++) {
    const start = at
    stored += exact.slice(from, start)
    while (exact.charAt(at) >= '0' && exact.charAt(at) <= '9') at++
    if (exact[at] !== digitsEnd || !keeps(start, at, integers)) return { stored, integers, isCut: true }
    from = at + 1
  }
  return { stored: stored + exact.slice(from), integers, isCut: false }
}

export const storedTermOf = (exact: string): string => withoutDigits(exact, () => true).stored

/** Returns the index key of an exact or a stored term, with a bigint wherever the term has digits. */
export function exactKeyOf(term: string): unknown {
  const digits: string[] = []
  const { stored } = withoutDigits(term, (start, end) => digits.push(term.slice(start, end)) > 0)
  const revived = (key: unknown): unknown => {
    if (Array.isArray(key)) return key.map(revived)
    const text = isLong(key) ? digits.shift() : undefined
    return text === undefined ? key : BigInt(text) - ((key as number) < 0 ? 10n ** BigInt(text.length) : 0n)
  }
  return revived(decodeOrdered(bytesOf(digits.length === 0 ? term : stored)))
}

/** Returns the number of leading long integers that all exact terms of a span have in common. */
export function fixedIntegersOf({ start, end = '' }: Span): number {
  return withoutDigits(start, (_, at) => end.startsWith(start.slice(0, at))).integers
}

/** Returns a span that has the stored forms of all exact terms of a span. */
export function storedSpanOf(exact: Span): Span {
  const fixed = fixedIntegersOf(exact)
  const cutOf = (bound: string): Cut => withoutDigits(bound, (_start, _end, integers) => integers < fixed)
  const end = exact.end === undefined ? undefined : cutOf(exact.end)
  return { start: cutOf(exact.start).stored, end: end?.isCut === true ? behind(end.stored) : end?.stored }
}

/**
 * Returns the *group* of a stored term: its bytes up to the first long float after `fixed` others. The index entries
 * of a group are not in the order of their exact terms. Returns undefined if the term has no such float.
 */
export function groupOf(term: string, fixed: number): string | undefined {
  let at = longFloatEnd(term)
  for (let left = fixed; left > 0 && at >= 0; left--) at = longFloatEnd(term, at)
  return at < 0 ? undefined : term.slice(0, at)
}
