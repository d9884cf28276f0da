// Random commands for HyperLogLogs, each followed by a GET, so that the bytes of the values are compared too.
import { damaged } from '../../server/support/damaged-sketches.ts'
import type { Random } from '../../server/support/random.ts'

type Words = string[]

export class HyperLogLogRound {
  readonly #random: Random
  readonly #elementsMax: number
  readonly #sparseBytesMax: number

  constructor(random: Random, elementsMax: number, sparseBytesMax: number) {
    this.#random = random
    this.#elementsMax = elementsMax
    this.#sparseBytesMax = sparseBytesMax
  }

  start(): Words[] {
    return [
      ['CONFIG', 'SET', 'hll-sparse-max-bytes', String(this.#sparseBytesMax)],
      ['CONFIG', 'GET', 'hll-*'],
      ['RPUSH', 'list', 'a']
    ]
  }

  next(): Words[] {
    const random = this.#random
    const key = this.#key()
    if (random.below(8) === 0) return this.#damage()
    const elements = Array.from({ length: random.below(random.pick([3, this.#elementsMax])) }, this.#element)
    const others = Array.from({ length: random.below(4) }, this.#key)
    const rare = [
      ['DEL', `h${random.below(4)}`],
      ['EXPIREAT', key, '9999999999'],
      ['PFDEBUG', random.pick(['GETREG', 'TODENSE', 'decode', 'DECODE', 'ENCODING', 'other']), key]
    ]
    const words = random.pick([
      ['PFADD', key, ...elements],
      ['PFADD', key, ...elements],
      ['PFCOUNT', key],
      ['PFCOUNT', key, ...others],
      random.pick([['PFMERGE', key, ...others], ...rare])
    ])
    return [
      words,
      ['GET', key],
      ...(random.below(4) > 0
        ? []
        : [
            ['EXPIRETIME', key],
            ['OBJECT', 'ENCODING', key]
          ])
    ]
  }

  #key = (): string =>
    this.#random.below(20) === 0 ? this.#random.pick(['string', 'list']) : `h${this.#random.below(4)}`

  #element = (): string => {
    const length = this.#random.below(this.#random.pick([3, 20, 20, 70]))
    return String.fromCharCode(...Array.from({ length }, () => this.#random.below(256)))
  }

  /** A PFADD that fails in Redis keeps its earlier elements, so this one has only one. */
  #damage(): Words[] {
    const commands = [
      ['PFADD', 'bad', this.#element()],
      ['PFCOUNT', 'bad'],
      ['PFCOUNT', 'bad', 'h0'],
      ['PFMERGE', 'bad', 'h0'],
      ['PFDEBUG', this.#random.pick(['TODENSE', 'DECODE']), 'bad']
    ]
    const [value, command] = [damaged(this.#random), this.#random.pick(commands)]
    // If a value ends within a run of two bytes, PFADD of Redis reads the byte after the value, and varve refuses it.
    if (command[0] === 'PFADD' && (value.at(-1) ?? 0) >> 6 === 1) return []
    return [['SET', 'bad', value.toString('latin1')], command, ['GET', 'bad']]
  }
}
