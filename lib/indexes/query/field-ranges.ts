// What a condition on an index by field accepts. A bound compares only with keys of its own type: the first column in
// which a key differs from the bound must have the type that the bound has there. A bound null has no type.
// With several columns, neither has a *sentinel*: a value that stands for the lowest or highest key of a column.
//
//   { gte: 18 }                      numbers from 18 on; not '9'
//   { prefix: [1], lt: [1, 5] }      [1, 4]; neither [1, null] nor [1, true]
//   { gte: [1, 5] }                  [1, 6] and [2, null]; neither [1, 'a'] nor ['a', 6]
//   { gte: [1], lt: [1, '\uffff'] }  [1, null], [1, 4] and [1, 'a']
//
// A condition that names no key, such as {}, accepts the keys whose first column is not null.

import { types } from 'node:util'
import { invalid } from '../../base/errors.ts'
import { shown } from '../../bytes/explained.ts'
import { hasNull, type NullColumns, nullRowPrefix, nullTerm, rowTag } from '../model/nulls.ts'
import {
  behind,
  everything,
  intersection,
  isEmpty,
  prefixed,
  type Span,
  type TermCoder,
  termSpanOf
} from '../model/spans.ts'
import type { IndexFields, IndexRange } from '../model/types.ts'

/** The byte behind the tags of all types in the encoding 'ordered'. */
const typesEnd = '\x70'
const nonNull: Span = { start: '\x20', end: typesEnd }
const boundNames = ['prefix', 'gt', 'gte', 'lt', 'lte'] as const
const nullRows = prefixed(nullRowPrefix, everything)
const nulls = prefixed(nullTerm, everything)

/** Throws if the prefix or a bound has a form that no key of these fields has. */
export function checkBounds(fields: IndexFields, range: IndexRange): void {
  for (const name of boundNames) {
    const key = range[name]
    if (key === undefined || (key === null && name !== 'prefix')) continue
    if (typeof fields === 'string') {
      if (Array.isArray(key)) throw invalid(`The index has one field, so ${name} takes its value, and no array.`)
    } else if (!Array.isArray(key))
      throw invalid(
        `A key has the columns ${shown(fields)}, so ${name} takes an array. Write { ${name}: ${shown([key])} }.`
      )
    else if (name === 'prefix' ? key.some(Array.isArray) || key.length > fields.length : key.some(isFilledArray)) {
      const advice = name === 'prefix' ? '' : ' For all keys that begin with some columns, use prefix.'
      throw invalid(
        `A key has the columns ${shown(fields)}, so ${name} takes at most one value for each, and none is an array.${advice}`
      )
    }
  }
}

const isFilledArray = (column: unknown): boolean => Array.isArray(column) && column.length > 0

const highestTexts = /^(?:[~\xff]+$|[\uffff\u{10ffff}])/u

const isLowest = (column: unknown): boolean => column === '' || column === Number.NEGATIVE_INFINITY

const isHighest = (column: unknown): boolean =>
  typeof column === 'string'
    ? highestTexts.test(column)
    : column === Number.POSITIVE_INFINITY || Array.isArray(column) || types.isUint8Array(column)

/** Returns the sorted spans of the terms that meet the bounds. With `withNulls`, a range without bounds also accepts null. */
export function fieldSpansOf(fields: IndexFields, range: IndexRange, coder: TermCoder, withNulls: boolean): Span[] {
  const { eq, prefix, gt, gte, lt, lte } = range
  const isSingle = typeof fields === 'string'
  const namesKey =
    eq !== undefined || 'in' in range || prefix !== undefined || (gt ?? gte ?? lt ?? lte ?? null) !== null
  const all = withNulls || namesKey ? { start: '', end: typesEnd } : isSingle ? nonNull : prefixed(rowTag, nonNull)
  let spans = [intersection(all, termSpanOf(range, coder))]
  // A range up to a sentinel is meant to cross the types, so its lower bound has no type in that column either.
  const isOpen = (depth: number): boolean => [lt, lte].some((upper) => Array.isArray(upper) && isHighest(upper[depth]))
  const restrict = (bound: unknown, isLower: boolean): void => {
    if (bound === undefined || bound === null) return
    const columns = isSingle ? [bound] : (bound as readonly unknown[]).slice(0, fields.length)
    for (let depth = 0; depth < columns.length; depth++) {
      if (Array.isArray(columns[depth])) return
      const isSentinel = isOpen(depth) || (isLower && isLowest(columns[depth]))
      if (columns[depth] === null || (isSentinel && !isSingle && fields.length > 1)) continue
      const before = isSingle ? '' : coder.prefixOf(columns.slice(0, depth))
      const tag = tagOf(columns[depth])
      const start = before + (isLower ? String.fromCharCode(tag + 0x10) : nullTerm)
      spans = without(spans, start, before + (isLower ? typesEnd : String.fromCharCode(tag)))
    }
  }
  restrict(gt, true)
  restrict(gte, true)
  restrict(lt, false)
  restrict(lte, false)
  return spans.filter((span) => !isEmpty(span))
}

/** The first tag of a key's type. A Date counts as its text. */
function tagOf(key: unknown): number {
  if (typeof key === 'number' || typeof key === 'bigint') return 0x30
  return typeof key === 'boolean' ? 0x20 : types.isUint8Array(key) ? 0x50 : 0x40
}

function without(spans: readonly Span[], start: string, end: string): Span[] {
  const parts: Span[] = []
  for (const span of spans) {
    if (span.start < start) parts.push(intersection(span, { start: '', end: start }))
    if (span.end === undefined || span.end > end) parts.push(intersection(span, { start: end, end: undefined }))
  }
  return parts
}

/** Returns the columns in which listed keys have null. */
export const nullColumnsIn = (keys: readonly unknown[]): NullColumns =>
  keys.some((key) => (Array.isArray(key) ? key[0] : key) === null) ? 'all' : keys.some(hasNull) ? 'later' : 'none'

/** Returns the columns in which a term of the spans may have null. It errs on the side of more. */
export function nullColumnsOf(
  fields: IndexFields,
  { prefix, gt, gte, lt, lte }: IndexRange,
  spans: readonly Span[],
  coder: TermCoder
): NullColumns {
  const first = typeof fields === 'string' ? nulls : nullRows
  if (spans.some((span) => !isEmpty(intersection(span, first)))) return 'all'
  if (typeof fields === 'string' || fields.length === 1) return 'none'
  if ((gt ?? gte ?? lt ?? lte) === undefined && !(Array.isArray(prefix) && prefix.length === fields.length))
    return 'later'
  // A span without null fixes all columns but the last, which one of its bounds names.
  const free = [prefix, gt, gte, lt, lte].flatMap((key) => {
    const fixed = Array.isArray(key) ? key.slice(0, fields.length - 1) : []
    return fixed.length < fields.length - 1 || hasNull(fixed) ? [] : coder.prefixOf(fixed)
  })
  const isFree = ({ start, end }: Span): boolean =>
    free.some((before) => start >= before + nonNull.start && end !== undefined && end <= behind(before))
  return spans.every(isFree) ? 'none' : 'later'
}

/** Returns the number of leading columns among which the condition asks for null by name; 0 if it does not. */
export function askedNullsOf(fields: IndexFields, prefix: unknown, listed: readonly unknown[] | undefined): number {
  if (listed?.some(hasNull) === true) return [fields].flat().length
  return hasNull(prefix) ? [prefix].flat().length : 0
}
