// LZF, with which Redis compresses strings. A control byte below 32 begins literal bytes, any other a reference to
// earlier output.
import { allocatePage, viewOf } from '../../../lib/internal/collections.ts'
import { bytesPerStep } from './checksum.ts'
import { malformed } from './fault.ts'

/** Three bytes stand for at most 264. */
const expansionMax = 88
/** Bytes are copied eight at a time, so up to this many more than needed. */
const surplusBytes = 8
const damaged = 'a compressed string is damaged'

/** A literal byte needs a control byte at worst. */
export function checkLengths(storedBytes: number, length: number): void {
  if (length > storedBytes * expansionMax || storedBytes > 2 * length) malformed(damaged)
}

/** Fails if a decompression would. */
export function checkCompressed(input: Buffer, length: number): void {
  let at = 0
  let end = 0
  while (at < input.length) {
    const control = input[at++] as number
    if (control < 32) {
      at += control + 1
      end += control + 1
      continue
    }
    if (at + (control >= 224 ? 2 : 1) > input.length) malformed(damaged)
    const count = (control >> 5) + 2 + (control >= 224 ? (input[at++] as number) : 0)
    if (((control & 31) << 8) + (input[at++] as number) >= end) malformed(damaged)
    end += count
  }
  if (at > input.length || end !== length) malformed(damaged)
}

export class Decompression {
  readonly output: Buffer
  readonly #input: Buffer
  #at = 0
  #end = 0

  constructor(input: Buffer, length: number) {
    this.#input = input
    this.output = viewOf(allocatePage(length + surplusBytes), 0, length)
  }

  /** Does about a millisecond of work. Returns whether more is left. @throws RdbFault */
  step(): boolean {
    const input = this.#input
    const output = this.output
    const stored = input.length
    const length = output.length
    const source = new DataView(input.buffer, input.byteOffset, stored)
    const target = new DataView(output.buffer, output.byteOffset, length + surplusBytes)
    let at = this.#at | 0
    let end = this.#end | 0
    for (const pauseAt = end + bytesPerStep; at < stored && end < pauseAt;) {
      const control = input[at++] as number
      if (control < 32) {
        const stop = at + control + 1
        if (stop > stored || end + control >= length) malformed(damaged)
        if (stop + surplusBytes > stored) while (at < stop) output[end++] = input[at++] as number
        else {
          for (let to = end; at < stop; at += 8, to += 8) {
            target.setInt32(to, source.getInt32(at, true), true)
            target.setInt32(to + 4, source.getInt32(at + 4, true), true)
          }
          at = stop
          end += control + 1
        }
        continue
      }
      if (at + (control >= 224 ? 2 : 1) > stored) malformed(damaged)
      const stop = end + (control >> 5) + 2 + (control >= 224 ? (input[at++] as number) : 0)
      let from = end - ((control & 31) << 8) - (input[at++] as number) - 1
      if (from < 0 || stop > length) malformed(damaged)
      if (end - from < 4) while (end < stop) output[end++] = output[from++] as number
      for (; end < stop; end += 8, from += 8) {
        target.setInt32(end, target.getInt32(from, true), true)
        target.setInt32(end + 4, target.getInt32(from + 4, true), true)
      }
      end = stop
    }
    this.#at = at
    this.#end = end
    if (at === stored && end < length) malformed(damaged)
    return at < stored
  }
}
