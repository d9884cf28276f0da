// The form in which texts are compared without case. Stored indexes depend on it, so it must be the same in every
// version of Node.js. Unicode keeps the case pairs and the normal form of a character once it is assigned.

import { isAscii } from '../../base/key-text.ts'

/**
 * The runs of assigned characters in the Basic Multilingual Plane of Unicode 14 that have a capital letter or take part
 * in a canonical decomposition. All other characters stay as they are.
 */
const stableRanges = [
  String.raw`\u0000-\u0377\u037a-\u037f\u0384-\u038a\u038c\u038e-\u03a1\u03a3-\u052f\u0531-\u0556\u0591-\u05c7`,
  String.raw`\u05d0-\u05ea\u05ef-\u05f4\u0600-\u070d\u0898-\u0983\u0993-\u09a8\u09aa-\u09b0\u09bc-\u09c4\u09c7-\u09c8`,
  String.raw`\u09cb-\u09ce\u09d7\u09dc-\u09dd\u09df-\u09e3\u0a13-\u0a28\u0a2a-\u0a30\u0a32-\u0a33\u0a35-\u0a36`,
  String.raw`\u0a38-\u0a39\u0a3c\u0a59-\u0a5c\u0a5e\u0b13-\u0b28\u0b3c-\u0b44\u0b47-\u0b48\u0b4b-\u0b4d`,
  String.raw`\u0b55-\u0b57\u0b5c-\u0b5d\u0b92-\u0b95\u0bbe-\u0bc2\u0bc6-\u0bc8\u0bca-\u0bcd\u0bd7\u0c46-\u0c48`,
  String.raw`\u0c55-\u0c56\u0cbc-\u0cc4\u0cc6-\u0cc8\u0cca-\u0ccd\u0cd5-\u0cd6\u0d12-\u0d44\u0d46-\u0d48\u0d4a-\u0d4f`,
  String.raw`\u0d54-\u0d63\u0dca\u0dcf-\u0dd4\u0dd8-\u0ddf\u0f00-\u0f47\u0f49-\u0f6c\u0f71-\u0f97\u0f99-\u0fbc`,
  String.raw`\u1000-\u10c5\u10c7\u10cd\u10d0-\u1248\u13a0-\u13f5\u1b00-\u1b4c\u1c90-\u1cba\u1cbd-\u1cc7`,
  String.raw`\u1d00-\u1f15\u1f18-\u1f1d\u1f20-\u1f45\u1f48-\u1f4d\u1f50-\u1f57\u1f59\u1f5b\u1f5d`,
  String.raw`\u1f5f-\u1f7d\u1f80-\u1fb4\u1fb6-\u1fc4\u1fc6-\u1fd3\u1fd6-\u1fdb\u1fdd-\u1fef\u1ff2-\u1ff4\u1ff6-\u1ffe`,
  String.raw`\u2000-\u2064\u2100-\u218b\u2190-\u2426\u2460-\u2b73\u2b97-\u2cf3\u3000-\u303f\u3041-\u3096\u3099-\u30ff`,
  String.raw`\u3220-\ua48c\ua640-\ua6f7\ua700-\ua7ca\ua7d0-\ua7d1\ua7d5-\ua7d9\ua7f2-\ua82c\uac00-\ud7a3\uf900-\ufa6d`,
  String.raw`\ufa70-\ufad9\ufb1d-\ufb36\ufb38-\ufb3c\ufb3e\ufb40-\ufb41\ufb43-\ufb44\ufb46-\ufbc2\uff01-\uffbe`
]
const stableRun = new RegExp(`[${stableRanges.join('')}]+`, 'g')

/**
 * Returns the text in NFC. A joiner breaks a long run of combining marks, as in Unicode's stream-safe format, because
 * the run would take quadratic time.
 */
const normalized = (text: string): string => text.replace(/\p{M}{30}/gu, '$&\u034f').normalize('NFC')

/** Folds a run of stable characters. It replaces a final sigma, or the result would depend on where a prefix ends. */
const foldedRun = (run: string): string => normalized(run.toLowerCase()).replaceAll('ς', 'σ')

export const caseFolded = (text: string): string =>
  isAscii(text) ? text.toLowerCase() : text.replace(stableRun, foldedRun)

/** `caseFolded` without the normal form. */
export const lowerCased = (text: string): string =>
  isAscii(text) ? text.toLowerCase() : text.replace(stableRun, (run) => run.toLowerCase().replaceAll('ς', 'σ'))

/** The characters that the normal form replaces by one other character without a mark. */
const singletons = {
  listed: '\u0374\u037e\u0387\u1fbe\u1fef\u1ffd\u2000\u2001\u2329\u232a',
  start: 0xf900,
  end: 0xfada
}
let replacements: ReadonlySet<string> | undefined

/** Whether the normal form may have made a result of `caseFolded` out of other characters. */
export function mayBeNormalized(folded: string): boolean {
  if (isAscii(folded)) return /[;`]/.test(folded)
  if (/\p{M}/u.test(folded) || folded.normalize('NFD') !== folded) return true
  const { listed, start, end } = singletons
  replacements ??= new Set(
    (listed + String.fromCharCode(...Array.from({ length: end - start }, (_, i) => start + i))).normalize('NFC')
  )
  for (const character of folded) if (replacements.has(character)) return true
  return false
}
