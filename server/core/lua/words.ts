// Words: the arguments of `redis.call` as buffers. A script passes the same names of commands, keys and fields again and again,
// and to compare their bytes is several times faster than to allocate a buffer. So recent words are shared, and must never change.
import { allocatorOf } from '../../../lib/internal/base.ts'
import { bytesOfText, numberText } from '../../base/protocol/number-text.ts'
import type { CommandName } from './host.ts'
import type { WordReader } from './libraries/redis.ts'
import { types } from './stack.ts'
import { copyOf, type WasmStack } from './wasm-stack.ts'

const keptMax = 1_024
const keptBytesMax = 48
/** Each kept word may keep its slab in memory, so the slabs are far smaller than Node's pool. */
const allocateWord = allocatorOf(4 * 2 ** 10)

/** As since Redis 7.2, a large integer gets no exponent, with which commands would refuse it. */
export function argumentText(value: number): string {
  const size = Math.abs(value)
  return size >= 1e17 && size <= 2 ** 62 ? String(BigInt(value)) : numberText(value, 17)
}

export class Words implements WordReader {
  /** By the hash that Lua has for the string. */
  readonly #kept: Buffer[] = new Array<Buffer>(keptMax).fill(Buffer.alloc(0))
  /** The same bytes in rows, in which they are compared four at a time. */
  readonly #rows = new Int32Array((keptMax * keptBytesMax) / 4)

  at(stack: WasmStack, slot: number): Buffer | undefined {
    const type = stack.typeAt(slot)
    if (type === types.number) return bytesOfText(argumentText(stack.valueAt(slot) as number))
    if (type !== types.string) return undefined
    const string = stack.word(slot)
    const length = stack.word(string + 12)
    if (length > keptBytesMax) return stack.bytesAt(slot)
    const index = stack.word(string + 8) & (keptMax - 1)
    stack.charge(length, 32)
    const { bytes, words } = stack.sandbox
    const isSame = this.#store(index, words, (string + 16) >> 2, length)
    if (!isSame || this.#kept[index]?.length !== length)
      this.#kept[index] = copyOf(bytes, string + 16, length, allocateWord(length))
    return this.#kept[index]
  }

  nameAt(stack: WasmStack, slot: number): CommandName | undefined {
    const buffer = this.at(stack, slot)
    return buffer && { buffer, meaning: undefined }
  }

  /** Copies a string into its row. Returns whether it was there already. */
  #store(index: number, memory: Int32Array, from: number, length: number): boolean {
    const rows = this.#rows
    let differences = 0
    for (let at = index * (keptBytesMax / 4), next = from, left = length; left > 0; left -= 4) {
      const four = (memory[next++] as number) << (left < 4 ? 32 - 8 * left : 0)
      differences |= four ^ (rows[at] as number)
      rows[at++] = four
    }
    return differences === 0
  }
}
