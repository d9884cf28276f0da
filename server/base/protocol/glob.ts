// Glob patterns of KEYS, SCAN MATCH, PSUBSCRIBE and CONFIG GET. They match bytes, as in Redis:
//
//   *        any number of bytes           [ab]  [a-z]  [^a]   one byte that is, or is not, in the class
//   ?        one byte                      \x                  the byte x itself
//
// Special cases match Redis too: a class without "]" extends to the end of the pattern, the bounds of a range compare
// as signed bytes, and only the empty pattern matches an empty text. The run time is at most pattern length × text
// length, because after a mismatch only the last star is extended.

import { keyBytesMax, type Pausing, sliceUnits, type WorkCounter } from '../../../lib/internal/base.ts'

/** Its arrays lie outside of the heap, which the tokens of a long pattern would fill. */
interface Compiled {
  /** A token is a byte, `anyToken`, `starToken`, or `firstClassToken` plus the number of a class. */
  readonly tokens: Int32Array
  readonly count: number
  /** A bit for each byte of each class. */
  readonly classes: Uint8Array
}

/** The state of a match. */
interface Position {
  token: number
  at: number
  /**
   * The last star and the text position up to which it matches. After a mismatch, matching resumes there with one more
   * byte for the star.
   */
  lastStar: number
  starAt: number
  /** The comparisons of the last `advance`. */
  steps: number
}

const anyToken = 256
const starToken = 257
const firstClassToken = 258
const classBytes = 32
export const stepsPerUnit = 128
const noClasses: Uint8Array = new Uint8Array(0)

export interface Glob {
  /** Bytes with which every matching text begins. They are all such bytes if a key can be as long. */
  readonly prefix: Buffer
  matches(text: Uint8Array): boolean
  /** Returns the items whose texts match. It counts its work, and also pauses within a text. */
  filter<Item>(items: readonly Item[], textOf: (item: Item) => Uint8Array, counter: WorkCounter): Pausing<Item[]>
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

/** A text cannot match more tokens, since at most every other one is a star. So the rest need not be compiled. */
const tokensFor = (textBytes: number): number => 2 * textBytes + 2

/** The steps that matches may take together, beyond `freeSteps` for each. A step compiles or compares one byte. */
export interface MatchBudget {
  steps: number
}

const freeSteps = 256

export const globMatches = (pattern: Uint8Array, text: Uint8Array): boolean =>
  globMatchesWithin(pattern, text, { steps: Number.POSITIVE_INFINITY }) === true

/** Returns undefined if the budget, or `share` steps of it, are used up before the result is known. */
export function globMatchesWithin(
  pattern: Uint8Array,
  text: Uint8Array,
  budget: MatchBudget,
  share: number = budget.steps
): boolean | undefined {
  // So the patterns of a user cost nothing for texts outside of its prefix.
  for (let at = 0; at < pattern.length && at < freeSteps; at++) {
    const byte = pattern[at]
    if (byte === star || byte === question || byte === open || byte === backslash) break
    if (byte !== text[at]) return false
  }
  const stepsMax = Math.min(share, budget.steps) + freeSteps - pattern.length
  if (stepsMax < 0) return undefined
  const count = Math.min(pattern.length, tokensFor(text.length))
  const compiled = compile(pattern, count <= reusedTokens.length ? reusedTokens : new Int32Array(count))
  const position = beginning()
  const isMatch = advance(compiled, text, position, stepsMax)
  budget.steps -= Math.max(0, pattern.length + position.steps - freeSteps)
  return isMatch
}

export function globOf(pattern: Uint8Array): Glob {
  let textBytesMax = keyBytesMax
  const compileEnough = () => compile(pattern, new Int32Array(Math.min(pattern.length, tokensFor(textBytesMax))))
  let compiled = compileEnough()
  const compiledFor = ({ length }: Uint8Array): Compiled => {
    if (length <= textBytesMax || compiled.count < tokensFor(textBytesMax)) return compiled
    textBytesMax = Math.max(length, 2 * textBytesMax)
    compiled = compileEnough()
    return compiled
  }
  return {
    prefix: prefixOf(compiled),
    matches: (text) => matchTokens(compiledFor(text), text),
    filter: (items, textOf, counter) => matching(items, textOf, compiledFor, counter)
  }
}

function prefixOf({ tokens, count }: Compiled): Buffer {
  let length = 0
  while (length < count && (tokens[length] as number) < anyToken) length++
  const prefix = Buffer.allocUnsafe(length)
  prefix.set(tokens.subarray(0, length))
  return prefix
}

/** Compiles as much of the pattern as fits into `tokens`. */
function compile(pattern: Uint8Array, tokens: Int32Array): Compiled {
  let classes = noClasses
  let count = 0
  let classesEnd = 0
  for (let at = 0; at < pattern.length && count < tokens.length; at++) {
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
  const last = Math.max(signed(a), signed(b))
  for (let byte = Math.min(signed(a), signed(b)); byte <= last; byte = (byte | 7) + 1) {
    const bits = (0xff << (byte & 7)) & (0xff >>> Math.max(0, (byte | 7) - last))
    members[(byte & 0xff) >>> 3] = (members[(byte & 0xff) >>> 3] as number) | bits
  }
}

const signed = (byte: number): number => (byte < 128 ? byte : byte - 256)

const beginning = (): Position => ({ token: 0, at: 0, lastStar: -1, starAt: 0, steps: 0 })

const matchTokens = (compiled: Compiled, text: Uint8Array): boolean =>
  advance(compiled, text, beginning(), Number.POSITIVE_INFINITY) === true

function* matching<Item>(
  items: readonly Item[],
  textOf: (item: Item) => Uint8Array,
  compiledFor: (text: Uint8Array) => Compiled,
  counter: WorkCounter
): Pausing<Item[]> {
  const found: Item[] = []
  for (const item of items) {
    const text = textOf(item)
    const position = beginning()
    for (let isMatch: boolean | undefined; isMatch === undefined;) {
      isMatch = advance(compiledFor(text), text, position, sliceUnits * stepsPerUnit)
      if (isMatch === true) found.push(item)
      if (position.steps < stepsPerUnit) continue
      counter.spend(Math.floor(position.steps / stepsPerUnit))
      if (counter.isSliceOver) yield
    }
  }
  return found
}

/** Continues a match. Returns undefined if `stepsMax` comparisons do not decide it. */
function advance(compiled: Compiled, text: Uint8Array, position: Position, stepsMax: number): boolean | undefined {
  const { tokens, count, classes } = compiled
  if (text.length === 0) return count === 0
  let { token, at, lastStar, starAt } = position
  let steps = 0
  for (; at < text.length; steps++) {
    if (steps === stepsMax) return void Object.assign(position, { token, at, lastStar, starAt, steps })
    const expected = token < count ? tokens[token] : undefined
    if (expected === starToken) {
      lastStar = token++
      starAt = at
      if (token === count) at = text.length
    } else if (expected !== undefined && matchesByte(expected, text[at] as number, classes)) {
      token++
      at++
    } else if (lastStar === -1) break
    else {
      token = lastStar + 1
      at = ++starAt
    }
  }
  position.steps = steps
  if (token < count && tokens[token] === starToken) token++
  return at === text.length && token === count
}

function matchesByte(token: number, byte: number, classes: Uint8Array): boolean {
  if (token <= anyToken) return token === byte || token === anyToken
  const bits = classes[(token - firstClassToken) * classBytes + (byte >>> 3)] as number
  return (bits & (1 << (byte & 7))) !== 0
}
