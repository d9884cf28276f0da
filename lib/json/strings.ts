// The escapes in JSON strings.
import type { Steps } from '../base/source.ts'
import { backslash, isWhitespace, letterU, quote, space } from './characters.ts'
import type { JsonDocument } from './document.ts'
import { type Meter, stepBytes } from './meter.ts'

/** From the letter after a backslash to the byte that it stands for. */
export const shortEscapes: ReadonlyMap<number, number> = new Map(
  [...'"\\/bfnrt'].map((letter, i) => [letter.charCodeAt(0), '"\\/\b\f\n\r\t'.charCodeAt(i)])
)

/** The value of the escape `\uXXXX` at this offset; negative if there is none. */
export function codeUnitAt(bytes: Buffer, at: number): number {
  if (at + 6 > bytes.length || bytes[at] !== backslash || bytes[at + 1] !== letterU) return -1
  let unit = 0
  for (let i = at + 2; i < at + 6; i++) {
    const byte = bytes[i] as number
    const letter = byte | 0x20
    if (byte >= 0x30 && byte <= 0x39) unit = 16 * unit + byte - 0x30
    else if (letter >= 0x61 && letter <= 0x66) unit = 16 * unit + letter - 0x57
    else return -1
  }
  return unit
}

export const isSurrogatePairAt = (bytes: Buffer, at: number): boolean =>
  codeUnitAt(bytes, at) >> 10 === 0x36 && codeUnitAt(bytes, at + 6) >> 10 === 0x37

const escaped = (text: string): string => JSON.stringify(text).slice(1, -1)

/** Whether JSON.stringify writes the escape `\uXXXX` at this offset in the same way. */
export function isCanonicalEscape(bytes: Buffer, at: number): boolean {
  const unit = codeUnitAt(bytes, at)
  for (let i = at + 2; i < at + 6; i++) if (((bytes[i] as number) & 0x20) === 0) return false
  return unit >> 11 === 0x1b || (unit < space && (unit < 8 || unit === 11 || unit > 13))
}

/** The text without whitespace, and with the escapes of JSON.stringify. REQUIRES: it is valid JSON. */
export const compacted = (text: Buffer, meter: Meter): Steps<Buffer> => new Rewriter(text, true).run(meter)

/** The contents of a string or a name. Half of a surrogate pair becomes U+FFFD. */
export const unquoted = (text: Buffer, meter: Meter): Steps<Buffer> =>
  new Rewriter(text.subarray(1, -1), false).run(meter)

/** The contents of a node that is a string. */
export function* stringBytesOf(document: JsonDocument, node: number, meter: Meter): Steps<Buffer> {
  const contents = document.bytes.subarray(document.start(node) + 1, document.end(node) - 1)
  return contents.length === document.sizeOf(node) ? contents : yield* unquoted(document.textOf(node), meter)
}

/** Copies a text and replaces its escapes, which never makes it longer. */
class Rewriter {
  readonly #from: Buffer
  readonly #to: Buffer
  readonly #isJson: boolean
  #isInString: boolean
  #at = 0
  #length = 0

  constructor(from: Buffer, isJson: boolean) {
    this.#from = from
    this.#to = Buffer.allocUnsafe(from.length)
    this.#isJson = isJson
    this.#isInString = !isJson
  }

  *run(meter: Meter): Steps<Buffer> {
    while (this.#at < this.#from.length) {
      const length = Math.min(stepBytes, this.#from.length - this.#at)
      const escapes = this.#copy(this.#at + length)
      if (meter.add(5 * length + 200 * escapes)) yield
    }
    return this.#to.subarray(0, this.#length)
  }

  /** Returns the number of long escapes. */
  #copy(stop: number): number {
    const from = this.#from
    const to = this.#to
    let escapes = 0
    while (this.#at < stop) {
      const byte = from[this.#at] as number
      if (byte !== backslash) {
        if (byte === quote) this.#isInString = !this.#isInString
        if (this.#isInString || !isWhitespace(byte)) to[this.#length++] = byte
        this.#at++
      } else if (from[this.#at + 1] === letterU) {
        this.#copyLongEscape()
        escapes++
      } else this.#copyShortEscape(from[this.#at + 1] as number)
    }
    return escapes
  }

  #copyShortEscape(letter: number): void {
    const isKept = this.#isJson && letter !== 0x2f
    if (isKept) this.#to[this.#length++] = backslash
    this.#to[this.#length++] = isKept ? letter : (shortEscapes.get(letter) as number)
    this.#at += 2
  }

  #copyLongEscape(): void {
    let character = String.fromCharCode(codeUnitAt(this.#from, this.#at))
    if (isSurrogatePairAt(this.#from, this.#at)) character += String.fromCharCode(codeUnitAt(this.#from, this.#at + 6))
    this.#length += this.#to.write(this.#isJson ? escaped(character) : character, this.#length)
    this.#at += 6 * character.length
  }
}
