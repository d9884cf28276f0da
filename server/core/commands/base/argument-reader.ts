// ArgumentReader: reads the arguments of a command from left to right, like the CommandParser of Kvrocks. A missing or
// invalid argument throws a CommandRefusal, which becomes a reply only in `run`. So `serve` and `keysIn` check `left`
// before they read. SET, GETEX, ZADD and XADD use plain indexes, so that they allocate no reader.
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { atLeast, integerAt, notANumber, refuse, syntaxError } from './arguments.ts'
import { wholeNumberOf } from './number.ts'

/** Refuses a request that ends too early. `expected` describes the missing argument, if the parser has named it. */
type OnMissing = (reader: ArgumentReader, expected?: string) => never

const refuseSyntax: OnMissing = () => refuse(syntaxError)

export class ArgumentReader {
  /** What the next arguments belong to, for errors. It is the option that was read last, unless a parser sets it. */
  subject = ''
  readonly #args: Arguments
  readonly #onMissing: OnMissing
  #at: number

  constructor(args: Arguments, from = 0, onMissing: OnMissing = refuseSyntax) {
    this.#args = args
    this.#at = from
    this.#onMissing = onMissing
  }

  /** The index of the next argument. */
  get at(): number {
    return this.#at
  }

  /** The number of arguments that have not been read. */
  get left(): number {
    return this.#args.length - this.#at
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#args.length
  }

  get last(): Buffer {
    return argument(this.#args, this.#at - 1)
  }

  /** Passes over the next argument, and returns its index. */
  skip(expected?: string): number {
    return this.isAtEnd ? this.#onMissing(this, expected) : this.#at++
  }

  bytes(expected?: string): Buffer {
    return argument(this.#args, this.skip(expected))
  }

  list(count: number): Buffer[] {
    if (count > this.left) this.#onMissing(this)
    this.#at += count
    return this.#args.slice(this.#at - count, this.#at)
  }

  /** Reads the name of an option, and returns it in upper case. */
  option(): string {
    this.subject = wordOf(this.bytes())
    return this.subject
  }

  /** Reads the next argument only if it is one of these options. */
  take<Word extends string>(...options: readonly Word[]): Word | undefined {
    const isNext = !this.isAtEnd && options.includes(wordOf(argument(this.#args, this.#at)) as Word)
    return isNext ? (this.option() as Word) : undefined
  }

  /** @see integerAt */
  integer(fault?: string): number {
    return integerAt(this.#args, this.skip(), fault)
  }

  atLeast(min: number, fault: string): number {
    return atLeast(min, this.#args, this.skip(), fault)
  }

  /** Reads a 64-bit integer without rounding it. */
  bigint(fault?: string): bigint {
    return wholeNumberOf(this.bytes()) ?? refuse(fault ?? notANumber)
  }
}
