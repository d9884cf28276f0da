// ArgumentReader: reads the options of a search command from left to right.
import { decimalOf } from '../../../../lib/internal/indexes.ts'
import { type Arguments, wordOf } from '../../../base/protocol/description.ts'
import { refuse } from '../base/arguments.ts'
import { smallNumberOf } from '../base/number.ts'
import { refusalOfOption } from '../base/refused-options.ts'
import { fail } from './errors.ts'
import { searchLimits } from './limits.ts'

export function nameOf(bytes: Buffer, encoding: 'utf8' | 'latin1' = 'utf8'): string {
  if (bytes.length > searchLimits.nameBytes)
    fail(`A name, path or prefix has more than ${searchLimits.nameBytes} bytes`)
  return bytes.toString(encoding)
}

export class ArgumentReader {
  readonly #command: string
  readonly #args: Arguments
  #at: number
  /** The option that was read last, for errors. */
  #option: string

  constructor(command: string, args: Arguments, start: number, option: string = command) {
    if (args.length > searchLimits.arguments) fail(`The command has more than ${searchLimits.arguments} arguments`)
    this.#command = command
    this.#args = args
    this.#at = start
    this.#option = option
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#args.length
  }

  /** Names what the next arguments belong to, for errors. */
  begin(subject: string): void {
    this.#option = subject
  }

  fail(what: string): never {
    return fail(`Bad arguments for ${this.#option}: ${what}`)
  }

  /** Refuses the option that was read last. */
  unknown(): never {
    return refuse(refusalOfOption(this.#command, this.#option) ?? fail(`Unknown argument \`${this.#option}\``))
  }

  bytes(): Buffer {
    return this.#args[this.#at++] ?? this.fail('Expected an argument, but none provided')
  }

  name(): string {
    return nameOf(this.bytes())
  }

  /** In upper case. */
  option(): string {
    this.#option = wordOf(this.bytes())
    return this.#option
  }

  /** Reads the next argument if it is one of these. */
  take<Word extends string>(...words: readonly Word[]): Word | undefined {
    const next = this.#args[this.#at]
    return next !== undefined && words.includes(wordOf(next) as Word) ? (this.option() as Word) : undefined
  }

  oneOf<Word extends string>(...words: readonly Word[]): Word {
    const word = wordOf(this.bytes()) as Word
    if (words.includes(word)) return word
    return refuse(refusalOfOption(this.#command, word) ?? this.fail(`Expected ${words.join(' or ')}, not \`${word}\``))
  }

  integer(min: number, max: number): number {
    const number = smallNumberOf(this.bytes()) ?? Number.NaN
    return number >= min && number <= max ? number : this.fail(`Expected a whole number from ${min} to ${max}`)
  }

  number(): number {
    const number = decimalOf(this.name()) ?? Number.NaN
    return Number.isFinite(number) ? number : this.fail('Expected a number')
  }

  /** A count, and so many arguments. */
  list(countMax: number = searchLimits.listItems): Buffer[] {
    return Array.from({ length: this.integer(0, countMax) }, () => this.bytes())
  }

  /** A reader of the arguments of `list`. */
  nested(countMax?: number): ArgumentReader {
    return new ArgumentReader(this.#command, this.list(countMax), 0, this.#option)
  }
}
