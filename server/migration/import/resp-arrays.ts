// Parses commands in files that have the form of RESP arrays: `*2\r\n$3\r\nDEL\r\n$1\r\na\r\n`.
import { carriageReturn, lineFeed } from '../../base/protocol/line-ends.ts'

const dollar = 0x24
const zero = 0x30
/** The longest argument, which is also the longest that a server takes. */
const wordBytesMax = 512 * 2 ** 20
const digitsMax = 10

const wrongNumber = 'this RESP command has a wrong length or line end; RESP needs CRLF'
export const wrongLength = 'an argument of this RESP command is not as long as it says'

export class ArrayParser {
  /** The position behind the last command or number. */
  next = 0
  /** After an incomplete command: the position behind the argument in which the bytes end; 0 if they end elsewhere. */
  wordEnd = 0
  readonly #fault: (what: string) => Error

  constructor(fault: (what: string) => Error) {
    this.#fault = fault
  }

  /** Returns views of the words; undefined if the command is not complete. REQUIRES: the byte at `from` is `*`. */
  parse(bytes: Buffer, from: number): Buffer[] | undefined {
    this.wordEnd = 0
    const count = this.#number(bytes, from)
    if (count === undefined) return undefined
    const words: Buffer[] = []
    while (words.length < count) {
      if (this.next >= bytes.length) return undefined
      if (bytes[this.next] !== dollar)
        throw this.#fault('this RESP command lacks the length of an argument, such as $3')
      const length = this.#number(bytes, this.next)
      if (length === undefined) return undefined
      const end = this.next + length
      if (end + 2 > bytes.length) {
        this.wordEnd = end + 2
        return undefined
      }
      if (!isLineEnd(bytes, end)) throw this.#fault(wrongLength)
      words.push(bytes.subarray(this.next, end))
      this.next = end + 2
    }
    return words
  }

  #number(bytes: Buffer, from: number): number | undefined {
    let number = 0
    let at = from + 1
    for (; at < bytes.length && at <= from + digitsMax; at++) {
      const digit = (bytes[at] as number) - zero
      if (digit < 0 || digit > 9) break
      number = 10 * number + digit
    }
    if (at === bytes.length || (at === bytes.length - 1 && bytes[at] === carriageReturn)) return undefined
    if (at === from + 1 || !isLineEnd(bytes, at)) throw this.#fault(wrongNumber)
    if (number > wordBytesMax) throw this.#fault(`an argument may have ${wordBytesMax} bytes, not ${number}`)
    this.next = at + 2
    return number
  }
}

export const isLineEnd = (bytes: Buffer, at: number): boolean =>
  bytes[at] === carriageReturn && bytes[at + 1] === lineFeed
