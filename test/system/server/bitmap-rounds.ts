// Random commands on bitmaps, valid and invalid, mixed with the other commands that read and write strings.
import type { Random } from '../../server/support/random.ts'

type Words = string[]

/** The lengths in bytes up to which a round writes: plain, around the threshold of 4 KiB, and beyond a window. */
export const bitmapSpans: readonly number[] = [3, 40, 4_100, 4_400, 9_000, 140_000, 300_000]

const keys = ['a', 'b', 'c', 'd']
const oddWords = ['', 'x', '-1', '-0', '01', '1.5', '2', '#', '#-1', '#x', '4294967296', '9223372036854775808', 'BIT']
const oddTypes = ['u64', 'i65', 'u0', 'I8', 'i', '8', 'u08']
const extremes = ['9223372036854775807', '-9223372036854775808', '-9223372036854775700', '4611686018427387904']

export class BitmapRound {
  readonly #random: Random
  readonly #span: number

  constructor(random: Random, span: number) {
    this.#random = random
    this.#span = span
  }

  next(): Words {
    const random = this.#random
    const words = random.below(4) === 0 ? this.#ofStrings() : this.#ofBits()
    if (!/BIT/.test(words[0] as string) || random.below(12) > 0) return words
    const at = 1 + random.below(words.length)
    return words.toSpliced(at, random.below(2), ...(random.below(3) === 0 ? [] : [this.#odd(words[at])]))
  }

  contents(): Words[] {
    return keys.flatMap((key) => [
      ['GET', key],
      ['PEXPIRETIME', key]
    ])
  }

  #odd(replaced = ''): string {
    return this.#random.pick(/^[iu]\d/.test(replaced) ? oddTypes : oddWords)
  }

  #key(): string {
    return this.#random.below(60) === 0 ? 'list' : this.#random.pick(keys)
  }

  /** Many lie at the edge of a page or of the span. */
  #byte(): number {
    const random = this.#random
    const edge = random.pick([
      0,
      this.#span,
      1_024 * random.below(1 + (this.#span >> 10)),
      Math.min(this.#span, 65_536)
    ])
    return random.below(2) === 0 ? random.below(this.#span) : Math.max(0, edge - 9 + random.below(12))
  }

  #bit(): number {
    return 8 * this.#byte() + this.#random.below(8)
  }

  #range(): Words {
    const random = this.#random
    const unit = random.pick([[], ['BYTE'], ['bit'], ['BIT']])
    const index = (): number => (/^bit/i.test(`${unit}`) ? this.#bit() : this.#byte()) * random.pick([1, 1, -1]) + 0
    const first = index()
    return [`${first}`, `${random.below(3) === 0 ? first + random.below(20) : index()}`, ...unit]
  }

  #operation(words: readonly string[]): Words {
    const random = this.#random
    const word = random.pick(words)
    if (word === 'OVERFLOW') return [word, random.pick(['WRAP', 'sat', 'SAT', 'FAIL'])]
    const bits = random.pick([1, 8, 63, 1 + random.below(63)])
    const type = random.pick([`u${bits}`, `i${bits}`, `i${bits + 1}`])
    const offset = random.below(4) === 0 ? `#${Math.floor(this.#bit() / (bits + 1))}` : `${this.#bit()}`
    const edge = random.pick([1n, -1n]) * 2n ** BigInt(bits - 1) + BigInt(random.below(3) - 1)
    const operand = random.pick(['0', `${random.below(300) - 100}`, `${edge}`, random.pick(extremes)])
    return word === 'GET' ? [word, type, offset] : [word, type, offset, operand]
  }

  #ofBits(): Words {
    const [random, key] = [this.#random, this.#key()]
    const some = (make: () => Words): Words => Array.from({ length: 1 + random.below(4) }, make).flat()
    const bit = `${random.below(2)}`
    return random.pick([
      () => ['SETBIT', key, `${this.#bit()}`, bit],
      () => ['SETBIT', key, `${this.#bit()}`, bit],
      () => ['GETBIT', key, `${this.#bit()}`],
      () => ['BITCOUNT', key, ...(random.below(4) === 0 ? [] : this.#range())],
      () => ['BITPOS', key, bit, ...this.#range().slice(0, random.below(6))],
      () => ['BITFIELD', key, ...some(() => this.#operation(['GET', 'SET', 'INCRBY', 'OVERFLOW']))],
      () => ['BITFIELD', key, ...some(() => this.#operation(['SET', 'INCRBY', 'OVERFLOW']))],
      () => ['BITFIELD_RO', key, ...some(() => this.#operation(['GET', 'GET', 'GET', 'GET', 'OVERFLOW', 'SET']))],
      () =>
        random.below(3) === 0
          ? ['BITOP', 'NOT', random.pick(keys), key]
          : [
              'BITOP',
              random.pick(['AND', 'or', 'XOR', 'DIFF', 'DIFF1', 'andor', 'ONE']),
              random.pick(keys),
              ...some(() => [this.#key()])
            ]
    ])()
  }

  #ofStrings(): Words {
    const random = this.#random
    const [key, other] = [random.pick(keys), random.pick(keys)]
    const text = (length: number): string => random.pick(['\0', 'U', '\x7f']).repeat(length)
    return random.pick([
      ['GET', key],
      ['MGET', key, 'list', other],
      ['STRLEN', key],
      ['TYPE', key],
      ['GETRANGE', key, ...this.#range().slice(0, 2)],
      ['SETRANGE', key, `${this.#byte()}`, text(random.below(Math.min(this.#span, 3_000)))],
      ['APPEND', key, text(random.below(5))],
      ['SET', key, text(this.#byte()), ...random.pick([[], ['GET'], ['XX', 'KEEPTTL']])],
      ['GETDEL', key],
      ['DEL', key],
      ['GETEX', key, ...random.pick([['PERSIST'], ['PXAT', '4000000000000']])],
      ['INCR', key],
      ['COPY', key, other, 'REPLACE'],
      ['RENAME', key, other]
    ])
  }
}
