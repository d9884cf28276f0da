// Words: reads the arguments of a declaration or a query from left to right. Its errors name the argument.
import { isUtf8 } from 'node:buffer'
import { messageOf, nearest, VarveError } from '../../../../lib/internal/base.ts'
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { beginningOf, printable } from '../../../base/protocol/printable.ts'
import { parseIndexKey, queryLimits } from '../../../base/protocol/queries.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { wholeNumberOf } from '../base/number.ts'

const shownBytesMax = 40
const [comma, bracket, brace] = Buffer.from(',[{')

export function refuseAbove(max: number, count: number, what: string): void {
  if (count > max) refuse(errorReply(`The request has ${count} ${what}; the limit is ${max}.`, 'TOO_LARGE'))
}

/** Turns the library's errors about a request into replies, and throws other errors again. */
export function refuseInvalid(error: unknown): never {
  const code = error instanceof VarveError ? error.code : undefined
  if (code === 'VARVE_INVALID_ARGUMENT') refuse(errorReply(messageOf(error), 'BADQUERY'))
  if (code === 'VARVE_TOO_LARGE') refuse(errorReply(messageOf(error), 'TOO_LARGE'))
  throw error
}

export class Words {
  readonly #args: Arguments
  #taken = 0
  #elements = 0

  constructor(args: Arguments, bytesMax = queryLimits.bytesMax) {
    refuseAbove(queryLimits.argumentsMax, args.length, 'arguments')
    const bytes = args.reduce((sum, { length }) => sum + length, 0)
    refuseAbove(bytesMax, bytes, 'bytes')
    this.#args = args
  }

  get isAtEnd(): boolean {
    return this.#taken === this.#args.length
  }

  /** Refuses the argument that was read last. */
  fail(sentence: string): never {
    const shown = printable(beginningOf(argument(this.#args, this.#taken - 1), shownBytesMax))
    return refuse(errorReply(`At argument ${this.#taken} ('${shown}'): ${sentence}`, 'BADQUERY'))
  }

  bytes(what: string): Buffer {
    return this.isAtEnd ? this.fail(`It must be followed by ${what}.`) : argument(this.#args, this.#taken++)
  }

  text(what: string): string {
    const bytes = this.bytes(what)
    return isUtf8(bytes) ? bytes.toString() : this.fail(`Expected ${what} in UTF-8.`)
  }

  /** Returns the meaning of the next word. */
  oneOf<Meaning>(meanings: ReadonlyMap<string, Meaning>, what: string): Meaning {
    const word = wordOf(this.bytes(what))
    const meaning = meanings.get(word)
    if (meaning !== undefined) return meaning
    const meant = nearest(word, meanings.keys())
    return this.fail(`Expected ${what}: ${[...meanings.keys()].join(', ')}.${meant ? ` Did you mean ${meant}?` : ''}`)
  }

  /** Reads the next word only if it is this one. */
  takes(word: string): boolean {
    const isNext = !this.isAtEnd && wordOf(argument(this.#args, this.#taken)) === word
    if (isNext) this.#taken++
    return isNext
  }

  integer(min: number): number {
    const number = Number(wholeNumberOf(this.bytes('a number')))
    return Number.isSafeInteger(number) && number >= min ? number : this.fail(`Expected an integer of at least ${min}.`)
  }

  /** @see parseIndexKey */
  value(what: string): unknown {
    const text = this.text(what)
    if (/^[[{]/.test(text)) this.#countElements(argument(this.#args, this.#taken - 1))
    try {
      return parseIndexKey(text)
    } catch (error) {
      return this.fail(messageOf(error))
    }
  }

  // JSON is parsed in one step, whose time depends on the number of its elements.
  #countElements(json: Buffer): void {
    for (let i = 0; i < json.length; i++)
      if (json[i] === comma || json[i] === bracket || json[i] === brace) this.#elements++
    refuseAbove(queryLimits.elementsMax, this.#elements, 'elements in JSON')
  }
}
