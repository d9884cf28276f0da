// LZF, with which Redis compresses strings. A control byte below 32 begins literal bytes, any other a reference to
// earlier output.
import { allocatePage } from '../../lib/collections/memory.ts'
import { bytesPerStep } from './checksum.ts'
import { malformed } from './fault.ts'

/** Three bytes stand for at most 264. */
const expansionMax = 88
const damaged = 'a compressed string is damaged'

export function checkExpansion(storedBytes: number, length: number): void {
  if (length > storedBytes * expansionMax) malformed(damaged)
}

export class Decompression {
  readonly output: Buffer
  readonly #input: Buffer
  #at = 0
  #end = 0

  constructor(input: Buffer, length: number) {
    this.#input = input
    this.output = allocatePage(length)
  }

  /** Does about a millisecond of work. Returns whether more is left. @throws RdbFault */
  step(): boolean {
    const [input, output] = [this.#input, this.output]
    let [at, end] = [this.#at, this.#end]
    for (const pauseAt = end + bytesPerStep; at < input.length && end < pauseAt; ) {
      const control = input[at++] as number
      if (control < 32) {
        const stop = at + control + 1
        if (stop > input.length || end + control >= output.length) malformed(damaged)
        while (at < stop) output[end++] = input[at++] as number
        continue
      }
      if (at + (control >= 224 ? 2 : 1) > input.length) malformed(damaged)
      const stop = end + (control >> 5) + 2 + (control >= 224 ? (input[at++] as number) : 0)
      let from = end - ((control & 31) << 8) - (input[at++] as number) - 1
      if (from < 0 || stop > output.length) malformed(damaged)
      while (end < stop) output[end++] = output[from++] as number
    }
    this.#at = at
    this.#end = end
    if (at === input.length && end < output.length) malformed(damaged)
    return at < input.length
  }
}
