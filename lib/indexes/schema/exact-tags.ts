// The term of a tag has lost some differences: it has U+FFFD for what is not UTF-8, is in Unicode's normal form, and has
// a number of JSON as a 64-bit float. An *exact tag* has lost only its case and its outer white space. It is computed
// from the document and never stored, so a query compares exact tags wherever a term may stand for several of them.

import { isUtf8 } from 'node:buffer'
import { isLong, isLongInteger, parseMarked, unmarked } from '../../base/json-numbers.ts'
import { bytesOf } from '../../base/key-text.ts'
import type { Document } from '../model/document.ts'
import type { CompiledField } from './attributes.ts'
import { lowerCased, mayBeNormalized } from './case-folding.ts'
import type { TagField } from './schema.ts'
import { tagsIn } from './values.ts'

/** Matches, in latin1 text, a character of UTF-8 outside of ASCII, or the bytes for which a decoder gives one U+FFFD. */
const sequence =
  /[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf])[\x80-\xbf]?|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{0,2}|[\x80-\xff]/g
/** Bytes that are not UTF-8 become lone surrogates: U+DC00, and then U+DC00 plus each byte. */
const escapedBytes = /\udc00[\udc01-\udcff]+/gu
const replaced = /\ufffd|\udc00[\udc01-\udcff]+/gu
/** Matches each escape of JSON. The group has a lone surrogate. */
const jsonEscape = /\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\./gi

/** Decodes UTF-8 so that different bytes give different texts. */
export function exactTextOf(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString()
  return bytes.toString('latin1').replace(sequence, (text) => {
    const part = bytesOf(text)
    return isUtf8(part) ? part.toString() : String.fromCharCode(0xdc00, ...Array.from(part, (byte) => 0xdc00 + byte))
  })
}

/** Returns what `toString` makes of the bytes of an exact text. */
export const lossyTextOf = (exact: string): string => exact.replace(escapedBytes, '\ufffd')

/** Returns the exact text for each U+FFFD of `bytes.toString()`, by its index. */
export function replacementsIn(bytes: Buffer): Map<number, string> {
  const replacements = new Map<number, string>()
  let surplus = 0
  for (const { 0: exact, index } of exactTextOf(bytes).matchAll(replaced)) {
    replacements.set(index - surplus, exact)
    surplus += exact.length - 1
  }
  return replacements
}

export const exactTag = ({ flags }: TagField, tag: string): string =>
  flags.includes('CASESENSITIVE') ? tag : lowerCased(tag)

// No query can have a lone surrogate. One in a document must not be taken for an escaped byte.
const parseExactly = (bytes: Buffer): unknown =>
  parseMarked(exactTextOf(bytes).replace(jsonEscape, (text, lone) => (lone === undefined ? text : '\udc00\udc01')))

export const mayBeLossy = (value: unknown): boolean =>
  typeof value === 'string' ? /[\ud800-\udfff\ufffd]/u.test(value) : isLong(value)

/** Returns the exact tags of a document. It may throw a CacheMiss. */
export function exactTagsOf(field: CompiledField, document: Document): string[] {
  const declared = field.declared as TagField
  const lossy = field.valuesOf(document)
  if (!lossy.some(mayBeLossy)) return tagsIn(declared, lossy, exactTag)
  const values = field.path?.select(parseExactly(document.bytes), document.bytes, parseExactly).flat().map(unmarked)
  return tagsIn(declared, values ?? [exactTextOf(document.field(declared.identifier)?.value as Buffer)], exactTag)
}

/** Whether the terms that are equal to this compared tag, or begin with it, may be those of other texts. */
export const isAmbiguousText = ({ flags }: TagField, compared: string): boolean =>
  compared.includes('\ufffd') || (!flags.includes('CASESENSITIVE') && mayBeNormalized(compared))

/** The digits that a float always keeps. */
const keptDigits = 15

/**
 * Returns the beginnings of the other terms that a JSON number may have whose tag is this one, or begins with it.
 * Returns undefined if rounding cannot concern the tag.
 */
export function roundedTagsOf(tag: string, isPrefix: boolean): string[] | undefined {
  if (!isPrefix && isLongInteger(tag)) return [String(Number(tag))]
  if ((isPrefix ? /^-?\d\.\d*(e\+?\d*)?$|^-?\de\+?\d*$/ : /^-?\d(\.\d+)?e\+\d+$/).test(tag)) return []
  const [, sign, digits] = (isPrefix && /^(-?)([1-9]\d*)$/.exec(tag)) || []
  if (digits === undefined) return undefined
  const kept = digits.slice(0, keptDigits)
  // Rounding may carry into the kept digits, and a float from 10^21 on is written with an exponent.
  const carried = String(Number(kept) + 1)
  const exponential = [`${kept[0]}.${kept.slice(1).replace(/0+$/, '')}`, `${kept[0]}e+`, `${carried[0]}e+`]
  if (!/^\d0*$/.test(carried)) exponential.push(`${carried[0]}.${carried.slice(1).replace(/0+$/, '')}e+`)
  return [kept, carried.padEnd(keptDigits + 1, '0'), ...exponential].map((each) => sign + each)
}
