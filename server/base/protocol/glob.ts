// Glob patterns of KEYS, SCAN MATCH, PSUBSCRIBE and CONFIG GET. They match bytes, as in Redis:
//
//   *        any number of bytes           [ab]  [a-z]  [^a]   one byte that is, or is not, in the class
//   ?        one byte                      \x                  the byte x itself
//
// Special cases match Redis too: a class without "]" extends to the end of the pattern, the bounds of a range compare
// as signed bytes, and only the empty pattern matches an empty text. The run time is at most pattern length × text
// length, because after a mismatch only the last star is extended.

/** Its arrays lie outside of the heap, which the tokens of a long pattern would fill. */
interface Compiled {
  /** A token is a byte, `anyToken`, `starToken`, or `firstClassToken` plus the number of a class. */
  readonly tokens: Int32Array
  readonly count: number
  /** A bit for each byte of each class. */
  readonly classes: Uint8Array
}

const anyToken = 256
const starToken = 257
const firstClassToken = 258
const classBytes = 32
const noClasses: Uint8Array = new Uint8Array(0)

export interface Glob {
  /** The bytes with which every matching text begins. */
  readonly prefix: Buffer
  matches(text: Uint8Array): boolean
}

const star = 0x2a
const question = 0x3f
const open = 0x5b
const close = 0x5d
const caret = 0x5e
const dash = 0x2d
const backslash = 0x5c

/** Each PUBLISH compiles all subscribed patterns, and an allocation would take longer than that. */
const reusedTokens = new Int32Array(256)

export const globMatches = (pattern: Uint8Array, text: Uint8Array): boolean =>
  matchTokens(compile(pattern, pattern.length <= reusedTokens.length ? reusedTokens : undefined), text)

export function globOf(pattern: Uint8Array): Glob {
  const compiled = compile(pattern)
  const { tokens, count } = compiled
  let length = 0
  while (length < count && (tokens[length] as number) < anyToken) length++
  const prefix = Buffer.allocUnsafe(length)
  prefix.set(tokens.subarray(0, length))
  return { prefix, matches: (text) => matchTokens(compiled, text) }
}

function compile(pattern: Uint8Array, tokens: Int32Array = new Int32Array(pattern.length)): Compiled {
  let classes = noClasses
  let count = 0
  let classesEnd = 0
  for (let at = 0; at < pattern.length; at++) {
    const byte = pattern[at] as number
    if (byte === star) {
      if (count === 0 || tokens[count - 1] !== starToken) tokens[count++] = starToken
    } else if (byte === question) tokens[count++] = anyToken
    else if (byte === open) {
      if (classesEnd === classes.length) {
        const larger = new Uint8Array(Math.max(classBytes, 2 * classesEnd))
        larger.set(classes)
        classes = larger
      }
      at = readClass(pattern, at + 1, classes.subarray(classesEnd, classesEnd + classBytes))
      tokens[count++] = firstClassToken + classesEnd / classBytes
      classesEnd += classBytes
    } else if (byte === backslash && at + 1 < pattern.length) tokens[count++] = pattern[++at] as number
    else tokens[count++] = byte
  }
  return { tokens, count, classes }
}

/** Sets the bits of the class whose first byte after "[" is at `start`, and returns the index of "]". */
function readClass(pattern: Uint8Array, start: number, members: Uint8Array): number {
  const isNegated = pattern[start] === caret
  let at = isNegated ? start + 1 : start
  for (; at < pattern.length && pattern[at] !== close; at++) {
    const left = pattern.length - at
    if (pattern[at] === backslash && left >= 2) addMember(members, pattern[++at] as number)
    else if (left >= 3 && pattern[at + 1] === dash) {
      addRange(members, pattern[at] as number, pattern[at + 2] as number)
      at += 2
    } else addMember(members, pattern[at] as number)
  }
  if (isNegated) for (let i = 0; i < classBytes; i++) members[i] = ~(members[i] as number)
  return at
}

function addMember(members: Uint8Array, byte: number): void {
  members[byte >>> 3] = (members[byte >>> 3] as number) | (1 << (byte & 7))
}

function addRange(members: Uint8Array, a: number, b: number): void {
  const [first, last] = signed(a) <= signed(b) ? [signed(a), signed(b)] : [signed(b), signed(a)]
  for (let byte = first; byte <= last; byte++) addMember(members, byte & 0xff)
}

const signed = (byte: number): number => (byte < 128 ? byte : byte - 256)

function matchTokens({ tokens, count, classes }: Compiled, text: Uint8Array): boolean {
  if (text.length === 0) return count === 0
  let token = 0
  let at = 0
  /**
   * The last star and the text position up to which it matches. After a mismatch, matching resumes there with one more
   * byte for the star.
   */
  let lastStar = -1
  let starAt = 0
  while (at < text.length) {
    const expected = token < count ? tokens[token] : undefined
    if (expected === starToken) {
      lastStar = token++
      starAt = at
    } else if (expected !== undefined && matchesByte(expected, text[at] as number, classes)) {
      token++
      at++
    } else if (lastStar === -1) return false
    else {
      token = lastStar + 1
      at = ++starAt
    }
  }
  if (token < count && tokens[token] === starToken) token++
  return token === count
}

function matchesByte(token: number, byte: number, classes: Uint8Array): boolean {
  if (token <= anyToken) return token === byte || token === anyToken
  const bits = classes[(token - firstClassToken) * classBytes + (byte >>> 3)] as number
  return (bits & (1 << (byte & 7))) !== 0
}
