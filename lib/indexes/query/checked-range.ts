// CheckedRange: a condition that the stored terms cannot decide, because it may meet stand-ins (model/stand-ins.ts). It reads
// a wider range of the index, and compares the index keys of each document with its own, whole.
//
// For example, `{ gt: 'x'.repeat(70_000) }` reads the index from 1 023 times 'x' on, because the terms of longer strings
// do not tell on which side of that bound they lie.

import { textOf } from '../../base/key-text.ts'
import { keyBytesMax } from '../../base/keys.ts'
import { exactTerms, rounded, storedSpanOf } from '../model/exact-terms.ts'
import { anyContains, behind, depthMax, hullOf, type Span, type TermCoder, termOf } from '../model/spans.ts'
import {
  flagPrefix,
  hasText,
  isAmbiguous,
  isLongText,
  keptLength,
  mayMeetStandIn,
  signBytes,
  standInOfSurrogate,
  storableKeyOf
} from '../model/stand-ins.ts'
import type { IndexRange } from '../model/types.ts'

export function needsCheck({ eq, in: listed, gt, gte, lt, lte, prefix }: IndexRange): boolean {
  if (eq !== undefined && mayMeetStandIn(eq)) return true
  if (Array.isArray(listed) && listed.some(mayMeetStandIn)) return true
  if ((gt ?? gte ?? lt ?? lte ?? prefix) === undefined) return false
  return hasText([gt, gte, lt, lte, prefix], (text) => isLongText(text) || isAmbiguous(text), -1)
}

export class CheckedRange {
  /** The sorted terms that the listed index keys may have; undefined if the condition lists none. */
  readonly terms: readonly string[] | undefined
  /** A span with the stored terms of all index keys that it accepts. */
  readonly storedSpan: Span
  /** Whether it accepts only one index key. */
  readonly isSingle: boolean
  readonly #spans: readonly Span[]
  readonly #listed: ReadonlySet<string> | undefined
  /** The length of its longest bound or key. What a text has beyond that cannot change a comparison. */
  readonly #length: number

  /** `spans` are those of the range in `wholeTerms`. */
  constructor(spans: readonly Span[], listed: readonly unknown[] | undefined) {
    const span = hullOf(spans)
    const within = listed?.map((key) => [wholeTermOf(key), key] as const).filter(([term]) => anyContains(spans, term))
    const keys = within?.map(([, key]) => key)
    this.#spans = spans
    this.#listed = within && new Set(within.map(([term]) => term))
    this.#length = [...spans.flatMap(({ start, end = '' }) => [start, end]), ...(this.#listed ?? [])].reduce(
      (max, one) => Math.max(max, one.length),
      0
    )
    this.isSingle = this.#listed?.size === 1
    this.terms = keys && [...new Set(keys.flatMap(storedTermsOf))].sort()
    const { start, end = flagPrefix } = storedSpanOf(span)
    const decided = decidingPartOf(end)
    this.storedSpan = { start: decidingPartOf(start), end: decided === end ? end : behind(decided) }
  }

  accepts(key: unknown): boolean {
    const term = wholeTermOf(key, this.#length + 2)
    return this.#listed?.has(term) ?? anyContains(this.#spans, term)
  }
}

/** An index key is shortened or not, depending on the length of its entry's key. */
const storedTermsOf = (key: unknown): string[] =>
  [keyBytesMax, 0].map((roomBytes) => termOf(rounded(storableKeyOf(key, roomBytes))))

/** The first bytes of a bound, as far as each stand-in compares with them as its own string does. */
function decidingPartOf(bound: string): string {
  const part = bound.slice(0, keptLength)
  const sign = part.indexOf(signBytes)
  return sign < 0 ? part : part.slice(0, sign)
}

/** An exact term (model/exact-terms.ts) without a limit on its length. Its texts are cut at `lengthMax`. */
function wholeTermOf(key: unknown, lengthMax?: number, depth = 0): string {
  if (Array.isArray(key) && depth < depthMax)
    return `\x60${key.map((part) => wholeTermOf(part, lengthMax, depth + 1)).join('')}\0`
  if (typeof key === 'string') return `\x40${escaped(bytesOfString(key.slice(0, lengthMax)))}\0`
  return key instanceof Uint8Array ? `\x50${escaped(textOf(key.subarray(0, lengthMax)))}\0` : exactTerms.termOf(key)
}

export const wholeTerms: TermCoder = {
  termOf: (key) => wholeTermOf(key),
  prefixOf: (key) =>
    Array.isArray(key) || hasText(key, () => true) ? wholeTermOf(key).slice(0, -1) : exactTerms.prefixOf(key)
}

/** UTF-8 has no byte FF, so that byte tells a lone surrogate from a text that only looks like its stand-in. */
const bytesOfString = (text: string): string =>
  text
    .split(/(\p{Surrogate})/u)
    .map((piece, i) =>
      i % 2 === 0 ? textOf(Buffer.from(piece)) : `${textOf(Buffer.from(standInOfSurrogate(piece)))}\xff`
    )
    .join('')

const escaped = (bytes: string): string => bytes.replaceAll('\x01', '\x01\x02').replaceAll('\0', '\x01\x01')
