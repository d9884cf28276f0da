// The encoding 'ordered' cannot hold a string with a lone surrogate, or one that is longer than a key. An index stores a
// *stand-in* for such a string: a valid string that begins like it, so that prefixes and ranges find it.
//
//   'party\ud83c'       →  'party' U+FFFD U+10F83C                   the last code point tells which surrogate it was
//   'x'.repeat(70_000)  →  'x'.repeat(1024) U+FFFD U+10F7FF hash
//
// A program could store the same text itself. So a condition that may meet a stand-in checks the document
// (query/checked-range.ts).
//
// varve 0.7.0 computes no terms for a document that needs a stand-in. When it overwrites or deletes one, it leaves all index
// entries of that document behind without noticing. So such a document has a *flag*, which is a further term behind all
// index keys. When 0.7.0 opens a directory, its sample (local/sample.ts) meets the last flag, and it builds the index again.
// A cluster takes no sample. There, a flag that has lost its document tells this version that the index has orphans.
//
// Stand-ins and flags are a storage format.

import { createHash } from 'node:crypto'
import { VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import { keyBytesMax } from '../../base/keys.ts'
import { rounded } from './exact-terms.ts'
import { depthMax, termOf } from './spans.ts'
import type { Terms } from './term-set.ts'

type Text = string | Uint8Array

/** The characters or bytes that a long text keeps. */
export const keptLength = 1_024
/** A shorter term is never shortened, so a lookup of it needs to try only one form. */
const shortenedBytesMin = 2 ** 15
/** Only this many characters at each end are hashed, because a long text must not hold the event loop. */
const hashedLength = 2 ** 17
const shortenedSign = '\ufffd\u{10f7ff}'
/** As latin1 text, the bytes with which both signs of a stand-in begin. */
export const signBytes = '\xef\xbf\xbd\xf4\x8f'
const signs = /\ufffd[\u{10f000}-\u{10ffff}]/u
/** The first byte of each flag. No index key begins with it. */
export const flagPrefix = '\xff'
const flaggedTermsMax = 64

const isText = (key: unknown): key is Text => typeof key === 'string' || key instanceof Uint8Array

/** Whether an index key, or a list of them, has a string or bytes that pass the test. */
export const hasText = (key: unknown, test: (text: Text) => boolean, depth = 0): boolean =>
  Array.isArray(key)
    ? depth <= depthMax && key.some((part) => hasText(part, test, depth + 1))
    : isText(key) && test(key)

function mapTexts(key: unknown, convert: (text: Text) => Text, depth = 0): unknown {
  if (Array.isArray(key) && depth <= depthMax) return key.map((part) => mapTexts(part, convert, depth + 1))
  return isText(key) ? convert(key) : key
}

export const isLongText = ({ length }: Text): boolean => length > keptLength

/** Whether a text has a lone surrogate, or looks like a stand-in. */
export const isAmbiguous = (text: Text): boolean =>
  typeof text === 'string'
    ? !text.isWellFormed() || signs.test(text)
    : Buffer.from(text).includes(signBytes, 0, 'latin1')

/** Whether a lookup of this index key has to check the document. */
export const mayMeetStandIn = (key: unknown): boolean =>
  (hasText(key, isLongText) && termBytesOf(mapTexts(key, withoutSurrogates)) > shortenedBytesMin) ||
  hasText(key, isAmbiguous)

/** Returns the index key as it is stored if its term may have `roomBytes`. Its term can still be longer than that. */
export function storableKeyOf(key: unknown, roomBytes: number): unknown {
  const whole = mapTexts(key, withoutSurrogates)
  return termBytesOf(whole) <= Math.max(roomBytes, shortenedBytesMin) ? whole : mapTexts(key, shortened)
}

/** It depends on the other terms, so a later write of the same string does not replace a flag that is left behind. */
export function flagOf(primary: string, terms: Terms): string {
  const parts = [bytesOf(`${terms.size} ${primary}`)]
  for (const term of terms) if (parts.push(bytesOf(term)) > flaggedTermsMax) break
  return flagPrefix + termOf(digestOf(parts))
}

export const standInOfSurrogate = (surrogate: string): string =>
  `\ufffd${String.fromCodePoint(0x10f800 + surrogate.charCodeAt(0) - 0xd800)}`

// A text beyond the limit is shortened anyway.
const withoutSurrogates = (text: Text): Text =>
  typeof text === 'string' && text.length <= keyBytesMax ? text.replace(/\p{Surrogate}/gu, standInOfSurrogate) : text

function shortened(text: Text): Text {
  // The hash and the sign would make it longer.
  if (text.length <= 2 * keptLength) return withoutSurrogates(text)
  const ends = [text.slice(0, hashedLength), text.slice(-hashedLength)]
  const bytes = ends.map((end) => (typeof end === 'string' ? Buffer.from(end, 'utf16le') : end))
  const rest = shortenedSign + digestOf([...bytes, bytesOf(String(text.length))])
  if (typeof text !== 'string') return Buffer.concat([text.subarray(0, keptLength), Buffer.from(rest)])
  const endsInPair = (text.codePointAt(keptLength - 1) as number) > 0xffff
  return withoutSurrogates(text.slice(0, keptLength + Number(endsInPair))) + rest
}

const digestOf = (parts: readonly Uint8Array[]): string =>
  parts
    .reduce((hash, part) => hash.update(part), createHash('sha256'))
    .digest('base64url')
    .slice(0, 22)

/** The length of the term; infinite if it exceeds that of a key. */
function termBytesOf(key: unknown): number {
  try {
    return hasText(key, ({ length }) => length > keyBytesMax) ? Number.POSITIVE_INFINITY : termOf(rounded(key)).length
  } catch (error) {
    if (error instanceof VarveError && error.code === 'VARVE_TOO_LARGE') return Number.POSITIVE_INFINITY
    throw error
  }
}
