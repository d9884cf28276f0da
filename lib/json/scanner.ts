// Scanner: checks a JSON text and fills the table of its document. It can stop anywhere, also inside a long string.
// Its errors have the words of RedisJSON's.
import { fnv1a } from '../base/hash.ts'
import {
  backslash,
  closeArray,
  closeObject,
  colon,
  comma,
  isOpening,
  isWhitespace,
  letterU,
  minus,
  openObject,
  quote,
  space
} from './characters.ts'
import { JsonDocument } from './document.ts'
import { JsonError, jsonLimits } from './limits.ts'
import { codeUnitAt, isCanonicalEscape, isSurrogatePairAt, shortEscapes } from './strings.ts'

const expects = { value: 0, name: 1, colon: 2, separator: 3, restOfName: 4, restOfString: 5 } as const
/** The names of a wider object are not compared with each other here. */
const comparedNamesMax = 64

/** An array or object whose end has not been read. */
interface Parent {
  readonly node: number
  readonly outer: Parent | undefined
  readonly depth: number
  readonly isObject: boolean
  /** The index of its first name in `#hashes`. */
  readonly firstHash: number
  size: number
  mayRepeatName: boolean
}

export class Scanner {
  readonly document: JsonDocument
  /** Whether the text so far has no whitespace, and only the escapes that JSON.stringify writes. */
  isCompact = true
  /** The objects that may have a name twice. */
  readonly suspects: number[] = []
  at = 0
  readonly #bytes: Buffer
  readonly #hashes: number[] = []
  #hashCount = 0
  #expected: number = expects.value
  #parent: Parent | undefined
  #nameStart = 0
  /** The start of the present string's contents, plus the bytes that its escapes add. */
  #stringBase = 0
  #line = 1
  #lineStart = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
    this.document = new JsonDocument(bytes)
  }

  /** Reads about `length` more bytes. Returns whether the text has ended. */
  advance(length: number): boolean {
    const bytes = this.#bytes
    const stop = Math.min(bytes.length, this.at + length)
    while (this.at < stop) {
      const byte = bytes[this.at] as number
      const expected = this.#expected
      if (expected >= expects.restOfName) this.#readString(stop)
      else if (byte <= space && isWhitespace(byte)) this.#skipWhitespace(byte)
      else if (expected === expects.value) this.#readValue(byte)
      else if (expected === expects.separator) this.#readSeparator(byte)
      else if (expected === expects.name) this.#beginName(byte)
      else if (byte === colon) this.#next(expects.value)
      else this.#fail('expected `:`')
    }
    if (this.document.nodeCount > jsonLimits.values)
      this.#exceed(`the document has more than ${jsonLimits.values} values`)
    if (this.at < bytes.length) return false
    if (this.#expected >= expects.restOfName) this.#fail('EOF while parsing a string')
    if (this.#expected === expects.value) this.#fail('EOF while parsing a value')
    if (this.#parent !== undefined) this.#fail(`EOF while parsing ${this.#parent.isObject ? 'an object' : 'a list'}`)
    return true
  }

  #next(expected: number): void {
    this.at++
    this.#expected = expected
  }

  #skipWhitespace(byte: number): void {
    this.isCompact = false
    this.at++
    if (byte !== 0x0a) return
    this.#line++
    this.#lineStart = this.at
  }

  #readValue(byte: number): void {
    const parent = this.#parent
    if (byte === closeArray && parent?.isObject === false) {
      this.#closeEmpty(parent)
      return
    }
    const node = this.document.begin(parent?.isObject === true ? this.#nameStart : this.at, this.at)
    if (parent !== undefined) parent.size++
    if (byte === quote) {
      this.#next(expects.restOfString)
      this.#stringBase = this.at
    } else if (isOpening(byte)) this.#open(node, byte === openObject)
    else {
      if (byte === minus || isDigit(byte)) this.#readNumber()
      else this.#readWord(byte === 0x74 ? 'true' : byte === 0x66 ? 'false' : 'null')
      this.document.complete(node, this.at, 0)
      this.#expected = expects.separator
    }
  }

  #open(node: number, isObject: boolean): void {
    const outer = this.#parent
    const depth = (outer?.depth ?? 0) + 1
    if (depth > jsonLimits.depth) this.#exceed(`recursion limit exceeded: more than ${jsonLimits.depth} levels`)
    if (depth > this.document.depth) this.document.depth = depth
    this.#parent = { node, outer, depth, isObject, firstHash: this.#hashCount, size: 0, mayRepeatName: false }
    this.#next(isObject ? expects.name : expects.value)
  }

  #closeEmpty(parent: Parent): void {
    if (parent.size > 0) this.#fail('trailing comma')
    this.#close(parent)
  }

  #close(parent: Parent): void {
    this.#next(expects.separator)
    this.document.complete(parent.node, this.at, parent.size)
    if (parent.mayRepeatName) this.suspects.push(parent.node)
    this.#hashCount = parent.firstHash
    this.#parent = parent.outer
  }

  #readSeparator(byte: number): void {
    const parent = this.#parent
    if (parent === undefined) this.#fail('trailing characters')
    if (byte === comma) this.#next(parent.isObject ? expects.name : expects.value)
    else if (byte === (parent.isObject ? closeObject : closeArray)) this.#close(parent)
    else this.#fail(parent.isObject ? 'expected `,` or `}`' : 'expected `,` or `]`')
  }

  #beginName(byte: number): void {
    this.#nameStart = this.at
    if (byte === quote) this.#next(expects.restOfName)
    else if (byte === closeObject) this.#closeEmpty(this.#parent as Parent)
    else this.#fail('key must be a string')
  }

  #endName(): void {
    const parent = this.#parent as Parent
    const start = this.#nameStart + 1
    if (this.at - start > jsonLimits.nameBytes) this.#exceed(`a name is longer than ${jsonLimits.nameBytes} bytes`)
    if (parent.size >= comparedNamesMax) parent.mayRepeatName = true
    else {
      const hashes = this.#hashes
      const hash = fnv1a(this.#bytes, start, this.at) >> 1
      const count = this.#hashCount++
      for (let i = parent.firstHash; i < count; i++) if (hashes[i] === hash) parent.mayRepeatName = true
      hashes[count] = hash
    }
    this.#next(expects.colon)
  }

  #readString(stop: number): void {
    const bytes = this.#bytes
    let { at } = this
    while (at < stop && plainBytes[bytes[at] as number] === 1) at++
    this.at = at
    if (at === stop) return
    const byte = bytes[at] as number
    if (byte === backslash) this.#readEscape()
    else if (byte >= 0x80) this.#readUtf8(byte)
    else if (byte !== quote) this.#fail('control character (\\u0000-\\u001F) found while parsing a string')
    else if (this.#expected === expects.restOfName) this.#endName()
    else {
      this.#next(expects.separator)
      this.document.complete(this.document.nodeCount - 1, this.at, at - this.#stringBase)
    }
  }

  #readEscape(): void {
    const bytes = this.#bytes
    const letter = bytes[this.at + 1] ?? 0
    const unit = letter === letterU ? codeUnitAt(bytes, this.at) : (shortEscapes.get(letter) ?? -1)
    if (unit < 0) this.#fail('invalid escape')
    const length = letter === letterU ? 6 : 2
    this.isCompact &&=
      letter === letterU ? isCanonicalEscape(bytes, this.at) && !isSurrogatePairAt(bytes, this.at) : letter !== 0x2f
    // In a compact text, an escape is ASCII or half of a surrogate pair.
    this.#stringBase += length - (unit < 0x80 ? 1 : 3)
    this.at += length
  }

  /** Follows the table of well-formed sequences in the Unicode Standard. */
  #readUtf8(first: number): void {
    const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
    const second = this.#bytes[this.at + 1] ?? 0
    const secondMin = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80
    const secondMax = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf
    let isValid = first >= 0xc2 && first <= 0xf4 && second >= secondMin && second <= secondMax
    for (let i = 2; i < length; i++) isValid &&= ((this.#bytes[this.at + i] ?? 0) & 0xc0) === 0x80
    if (!isValid) this.#fail('invalid UTF-8')
    this.at += length
  }

  #readWord(word: string): void {
    for (let i = 0; i < word.length; i++, this.at++)
      if (this.#peek() !== word.charCodeAt(i)) this.#fail(i === 0 ? 'expected value' : 'expected ident')
  }

  #readNumber(): void {
    const endMax = this.at + jsonLimits.numberBytes
    this.#skip(minus)
    if (!this.#skip(0x30)) this.#readDigits(endMax)
    else if (isDigit(this.#peek())) this.#fail('invalid number')
    if (this.#skip(0x2e)) this.#readDigits(endMax)
    if (!this.#skip(0x65) && !this.#skip(0x45)) return
    if (!this.#skip(0x2b)) this.#skip(minus)
    this.#readDigits(endMax)
  }

  #readDigits(endMax: number): void {
    const bytes = this.#bytes
    const stop = Math.min(bytes.length, endMax + 1)
    let { at } = this
    while (at < stop && isDigit(bytes[at] as number)) at++
    if (at > endMax) this.#exceed(`a number is longer than ${jsonLimits.numberBytes} characters`)
    if (at === this.at) this.#fail('invalid number')
    this.at = at
  }

  #peek(): number {
    return this.at < this.#bytes.length ? (this.#bytes[this.at] as number) : 0
  }

  #skip(byte: number): boolean {
    if (this.#peek() !== byte) return false
    this.at++
    return true
  }

  #fail(problem: string, isSyntax = true): never {
    const column = Math.min(this.at + 1, this.#bytes.length) - this.#lineStart
    throw new JsonError(`${problem} at line ${this.#line} column ${column}`, isSyntax)
  }

  #exceed(problem: string): never {
    this.#fail(problem, false)
  }
}

const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39

/** 1 for the bytes that stand for themselves in a string. */
const plainBytes = new Uint8Array(256).fill(1, space, 0x80)
plainBytes[quote] = plainBytes[backslash] = 0
