// The parser of `cjson.decode`, which pushes its result, with the error messages of Lua CJSON.
import { floatFrom } from '../numbers.ts'
import type { Scalar, Stack } from '../stack.ts'

/** The limit of nesting whatever the settings say, well within the stack of JavaScript. */
export const depthMax = 1_100

interface Settings {
  readonly decodeDepthMax: number
  /** Accepts hexadecimal numbers, leading zeros, `inf` and `nan`. */
  readonly decodesInvalidNumbers: boolean
}

interface Token {
  /** The name in error messages. */
  readonly type: string
  readonly at: number
  readonly value?: Scalar
}

const punctuation: Readonly<Record<string, string>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ':': 'T_COLON',
  ',': 'T_COMMA',
  '': 'T_END',
  '\0': 'T_END'
}

export class JsonParser {
  readonly #stack: Stack
  readonly #text: string
  readonly #settings: Settings
  #at = 0

  constructor(stack: Stack, text: string, settings: Settings) {
    this.#stack = stack
    this.#text = text
    this.#settings = settings
  }

  parse(): void {
    if (this.#text.length >= 2 && this.#text.slice(0, 2).includes('\0'))
      this.#stack.fail('JSON parser does not support UTF-16 or UTF-32')
    this.#value(this.#token(), 1)
    this.#expect(this.#token(), 'T_END', 'the end')
  }

  #value(token: Token, depth: number): void {
    if (token.value !== undefined) this.#stack.push(token.value)
    else if (token.type === 'T_OBJ_BEGIN') this.#table('object', depth)
    else {
      this.#expect(token, 'T_ARR_BEGIN', 'value')
      this.#table('array', depth)
    }
  }

  #table(kind: 'object' | 'array', depth: number): void {
    const stack = this.#stack
    if (depth > Math.min(this.#settings.decodeDepthMax, depthMax))
      stack.fail(`Found too many nested data structures (${depth}) at character ${this.#at}`)
    const end = kind === 'object' ? 'T_OBJ_END' : 'T_ARR_END'
    stack.reserve(4)
    stack.pushTable()
    let token = this.#token()
    if (token.type === end) return
    for (let index = 1; ; token = this.#token()) {
      if (kind === 'object') {
        this.#expect(token, 'T_STRING', 'object key string')
        stack.push(token.value)
        this.#expect(this.#token(), 'T_COLON', 'colon')
        token = this.#token()
      }
      this.#value(token, depth + 1)
      if (kind === 'object') stack.setField()
      else stack.setItem(index++)
      token = this.#token()
      if (token.type === end) return
      this.#expect(token, 'T_COMMA', kind === 'object' ? 'comma or object end' : 'comma or array end')
    }
  }

  #expect({ type, at }: Token, wanted: string, description: string): void {
    if (type !== wanted) this.#stack.fail(`Expected ${description} but found ${type} at character ${at + 1}`)
  }

  #token(): Token {
    this.#stack.charge()
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#take(/[ \t\r\n]*/y)
    const at = this.#at
    const first = this.#text.charAt(at)
    const type = punctuation[first]
    if (type !== undefined || first === '"') {
      this.#at++
      return type === undefined ? this.#string(at) : { type, at }
    }
    const word = this.#take(/true|false|null/y)
    if (word === 'null') return { type: 'T_NULL', at, value: null }
    return word === '' ? this.#number(at) : { type: 'T_BOOLEAN', at, value: word === 'true' }
  }

  /** Reads what `strtod` reads, but only after a first character that Lua CJSON accepts. */
  #number(at: number): Token {
    const start = this.#text.slice(at, at + 4)
    const isInvalid = /^(\+|-?(0[\dx]|inf|nan))/i.test(start)
    const isNumber = /^[-\d]/.test(start)
    if (isInvalid ? !this.#settings.decodesInvalidNumbers : !isNumber)
      return { type: isNumber ? 'invalid number' : 'invalid token', at }
    const text = this.#take(
      /[-+]?(0x([\da-f]+\.?[\da-f]*|\.[\da-f]+)(p[-+]?\d+)?|(\d+\.?\d*|\.\d+)(e[-+]?\d+)?|inf(inity)?|nan(\(\w*\))?)/iy
    )
    if (text === '') return { type: 'invalid number', at }
    if (!isInvalid) return { type: 'T_NUMBER', at, value: Number(text) }
    if (/^-nan/i.test(text)) return { type: 'T_NUMBER', at, value: floatFrom('\xff\xf8\0\0\0\0\0\0') }
    this.#stack.push(text)
    const value = this.#stack.number(-1)
    this.#stack.pop()
    return { type: 'T_NUMBER', at, value }
  }

  #string(start: number): Token {
    for (let value = ''; ; this.#stack.charge()) {
      value += this.#take(/[^"\\\0]*/y)
      const at = this.#at
      if (this.#take(/"/y) !== '') return { type: 'T_STRING', at: start, value }
      if (this.#text[at] !== '\\') return { type: 'unexpected end of string', at }
      const sequence = this.#take(escapeSequence)
      if (sequence === '') return { type: `invalid ${this.#text[at + 1] === 'u' ? 'unicode ' : ''}escape code`, at }
      value += Buffer.from(JSON.parse(`"${sequence}"`) as string).toString('latin1')
    }
  }

  /** Consumes the match of a sticky pattern, if there is one. */
  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const text = pattern.test(this.#text) ? this.#text.slice(this.#at, pattern.lastIndex) : ''
    this.#at += text.length
    return text
  }
}

/** A short escape, a surrogate pair, or a code unit that is no surrogate. */
const escapeSequence =
  /\\["\\/bfnrt]|\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|\\u(?![dD][89a-fA-F])[\da-fA-F]{4}/y
