// TextWords: the arguments of `redis.call` in a compiled script. A string that has a buffer passes it on. For the others,
// recent buffers are shared as in ../words.ts.
import { bytesOfText } from '../../protocol/number-text.ts'
import type { WordReader } from '../libraries/redis.ts'
import type { Stack } from '../stack.ts'
import { argumentText } from '../words.ts'
import { burn, burnBytes } from './fuel.ts'
import { Bytes, type Value } from './values.ts'

const keptBits = 8
const keptBytesMax = 64
/** The keys of one script tend to differ at their ends, so only so many last bytes are hashed. */
const hashedBytes = 6

export class TextWords implements WordReader {
  readonly #kept: Buffer[] = new Array<Buffer>(1 << keptBits).fill(Buffer.alloc(0))

  at(_stack: Stack, slot: Value): Buffer | undefined {
    if (slot instanceof Bytes) {
      burnBytes(256 + slot.buffer.length)
      return slot.buffer
    }
    if (typeof slot === 'string') return this.#bufferOf(slot)
    if (typeof slot !== 'number') return undefined
    burn(Number.isSafeInteger(slot) ? 10 : 200)
    return this.#bufferOf(argumentText(slot))
  }

  #bufferOf(text: string): Buffer {
    const { length } = text
    burnBytes(512 + length)
    if (length > keptBytesMax) return Buffer.from(text, 'latin1')
    let hash = length
    for (let i = Math.max(0, length - hashedBytes); i < length; i++)
      hash = Math.imul(hash ^ text.charCodeAt(i), 0x9e3779b1)
    const place = hash >>> (32 - keptBits)
    if (!spells(this.#kept[place] as Buffer, text)) this.#kept[place] = bytesOfText(text)
    return this.#kept[place] as Buffer
  }
}

function spells(bytes: Buffer, text: string): boolean {
  if (bytes.length !== text.length) return false
  for (let i = text.length - 1; i >= 0; i--) if (bytes[i] !== text.charCodeAt(i)) return false
  return true
}
