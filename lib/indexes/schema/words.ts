// The words of a text, and the index keys of words and tags. Stored indexes depend on these rules.

import { createHash } from 'node:crypto'
import { isAscii } from '../../base/key-text.ts'
import { caseFolded } from './case-folding.ts'

/** The default stop words, which are those of Redis. */
export const defaultStopWords: readonly string[] =
  'a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with'.split(
    ' '
  )

/**
 * The separators of words, for a character class: white space and punctuation except `_`. They are listed because the
 * properties of Unicode depend on the version of Node.js.
 */
export const wordSeparators: string = String.raw`\0-/:-@\[-^\x60{-\xa1«»¿\u060c\u061f\u0964\u2000-\u200b\u2010-\u205f\u3000-\u3003\u3008-\u3011\ufeff！（），：；？`

// Matches a word. An escaped quote still separates words, because LangChain escapes the quotes of JSON and searches its
// words. The bound keeps the stack of the regular expression small; a longer word is split.
const word = new RegExp(String.raw`(?:[^${wordSeparators}]|\\[^"]){1,10000}`, 'g')

export function withoutEscapes(text: string): string {
  let plain = ''
  let start = 0
  for (let at = text.indexOf('\\'); at >= 0; at = text.indexOf('\\', at + 2)) {
    plain += text.slice(start, at)
    start = at + 1
  }
  return plain + text.slice(start)
}

/** Returns the words of a text in their order, case-folded. A backslash makes the next character a part of the word. */
export const wordsIn = (text: string): string[] => caseFolded(text).match(word)?.map(withoutEscapes) ?? []

/** The most characters of a text that its index key has. The key of a longer text ends with a hash of it. */
export const keyCharactersMax = 200

export function indexKeyOfText(text: string): string {
  const short =
    text.length <= keyCharactersMax
      ? text
      : text.slice(0, keyCharactersMax) + createHash('sha256').update(text).digest('base64url')
  // The buffer replaces lone surrogates, which an index key cannot have.
  return isAscii(short) ? short : Buffer.from(short).toString()
}
