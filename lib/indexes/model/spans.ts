// Span: a range of keys as latin1 text, and its conversion from the conditions that users give.

import { types } from 'node:util'
import { invalid } from '../../base/errors.ts'
import { textOf } from '../../base/key-text.ts'
import type { Encoding } from '../../bytes/codec.ts'
import { encodeOrdered, encodeOrderedPrefix, orderedTextOf } from '../../bytes/ordered.ts'
import { boundsOf, type RangeOptions } from '../../engine/read/bounds.ts'
import type { IndexRange } from './types.ts'

export interface Span {
  readonly start: string
  /** The first key after the range; undefined if the range reaches the end of the space. */
  readonly end: string | undefined
}

export const everything: Span = { start: '', end: undefined }

export const contains = ({ start, end }: Span, key: string): boolean => key >= start && (end === undefined || key < end)

export const anyContains = (spans: readonly Span[], key: string): boolean => spans.some((span) => contains(span, key))

/** Returns the smallest span that contains these. REQUIRES: they are sorted. */
export const hullOf = (spans: readonly Span[]): Span =>
  spans.length === 0 ? { start: '', end: '' } : { start: (spans[0] as Span).start, end: spans.at(-1)?.end }

/** Returns the part of a span that a scan reaches after `key`. */
export const beyond = ({ start, end }: Span, key: string, reverse: boolean): Span =>
  reverse ? { start, end: key } : { start: `${key}\0`, end }

export const intersection = (a: Span, b: Span): Span => ({
  start: a.start > b.start ? a.start : b.start,
  end: a.end === undefined || (b.end !== undefined && b.end < a.end) ? b.end : a.end
})

export const isEmpty = ({ start, end }: Span): boolean => end !== undefined && end <= start

/** Returns the span of the keys that consist of `prefix` and a key of the given span. */
export const prefixed = (prefix: string, { start, end }: Span): Span => ({
  start: prefix + start,
  end: end === undefined ? behind(prefix) : prefix + end
})

/** Returns the first key after all keys with this prefix. REQUIRES: the prefix has a byte below 255. */
export function behind(prefix: string): string {
  let last = prefix.length - 1
  while (prefix[last] === '\xff') last--
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1)
}

const printable = /^[ -~]*$/

/** Returns the term of a string of printable ASCII, without the cost of a buffer; undefined for other keys. */
export const asciiTermOf = (key: unknown): string | undefined =>
  typeof key === 'string' && printable.test(key) ? `@${key}\0` : undefined

/** The largest distance of a Date from 1970. */
const dateMsMax = 8.64e15
/** The deepest nesting of arrays that the encoding 'ordered' accepts. */
export const depthMax = 64

// Replaces each Date by its text in JSON, so that it matches the values in which JSON has stored one. That text is in
// the order of time only for the years 0 to 9999. Other years get texts that sort before and after them.
function withoutDates(key: unknown, depth = 0): unknown {
  if (typeof key !== 'object' || depth > depthMax) return key
  if (Array.isArray(key)) return key.map((column) => withoutDates(column, depth + 1))
  if (!types.isDate(key)) return key
  if (Number.isNaN(key.getTime())) throw invalid('An invalid Date cannot be an index key.')
  const text = key.toISOString()
  if (text.startsWith('-')) return `-${String(key.getTime() + dateMsMax).padStart(16, '0')}`
  return text.startsWith('+') ? `:${text}` : text
}

/** Returns the term of an index key, which is its form in the encoding 'ordered'. No term is a prefix of another. */
export const termOf = (key: unknown): string =>
  typeof key === 'number' ? orderedTextOf(key) : (asciiTermOf(key) ?? textOf(termBytesOf(key)))

export const termBytesOf = (key: unknown): Buffer => encodeOrdered(withoutDates(key))

export const termPrefixOf = (key: unknown): string => textOf(encodeOrderedPrefix(withoutDates(key)))

/** Encodes index keys, and the prefixes of index keys. */
export interface TermCoder {
  termOf(key: unknown): string
  prefixOf(key: unknown): string
}

export const storedTerms: TermCoder = { termOf, prefixOf: termPrefixOf }

/** Returns the span of the terms that meet all bounds of a range, and of the stored keys that begin with them. */
export function termSpanOf(range: IndexRange, { termOf, prefixOf }: TermCoder = storedTerms): Span {
  const { eq, gt, gte, lt, lte, prefix } = range
  if ('eq' in range && eq === undefined) throw invalid('An index key to look for must not be undefined.')
  let span = eq === undefined ? everything : prefixed(termOf(eq), everything)
  if (prefix !== undefined) span = intersection(span, prefixed(prefixOf(prefix), everything))
  if (gte !== undefined) span = intersection(span, { start: termOf(gte), end: undefined })
  if (gt !== undefined) span = intersection(span, { start: behind(termOf(gt)), end: undefined })
  if (lt !== undefined) span = intersection(span, { start: '', end: termOf(lt) })
  if (lte !== undefined) span = intersection(span, { start: '', end: behind(termOf(lte)) })
  return span
}

export function keySpanOf(range: RangeOptions<unknown>, encoding: Encoding): Span {
  const { start, end } = boundsOf(range, encoding)
  return { start: start === null ? '' : textOf(start), end: end === null ? undefined : textOf(end) }
}
