// ValueWords: the arguments of `redis.call` in a compiled script. A string that has a buffer passes it on, and the words
// of recent numbers are shared.
import { bytesOfDigits, bytesOfText } from '../../../base/protocol/number-text.ts'
import type { WordReader } from '../libraries/redis.ts'
import type { Stack } from '../stack.ts'
import { argumentText } from '../words.ts'
import { burn, burnBytes } from './fuel.ts'
import { Bytes, type Value } from './values.ts'

const keptCount = 256
/** A loop copies this many bytes faster than a native call does. */
const shortBytes = 32

export class ValueWords implements WordReader {
  /** Recent numbers, and the word for each of them. */
  readonly #numbers = new Float64Array(keptCount).fill(Number.NaN)
  readonly #digits: Buffer[] = new Array<Buffer>(keptCount).fill(Buffer.alloc(0))

  at(_stack: Stack, slot: Value): Buffer | undefined {
    if (slot instanceof Bytes) {
      burnBytes(slot.length)
      return slot.buffer
    }
    if (typeof slot === 'number') return this.#digitsOf(slot)
    if (typeof slot !== 'string') return undefined
    burnBytes(512 + slot.length)
    return slot.length > shortBytes ? Buffer.from(slot, 'latin1') : bytesOfText(slot)
  }

  #digitsOf(number: number): Buffer {
    const place = number & (keptCount - 1)
    burn(2)
    if (!Object.is(this.#numbers[place], number)) {
      burn(Number.isSafeInteger(number) ? 20 : 200)
      this.#numbers[place] = number
      this.#digits[place] =
        number > 0 && Number.isSafeInteger(number) ? bytesOfDigits(number) : bytesOfText(argumentText(number))
    }
    return this.#digits[place] as Buffer
  }
}
