// The items of a sorted set: score (8 bytes) · member. Their bytes compare like the elements, except that -0 equals 0.

import type { Probe } from './b-tree.ts'
import { copy } from './items.ts'
import { allocateKey, viewOf } from './memory.ts'

export interface Scored {
  readonly member: Buffer
  readonly score: number
}

export const scoreBytes = 8

const number = new DataView(new ArrayBuffer(scoreBytes))

/** A big-endian double with its sign bit inverted, or with all bits inverted if it is negative. */
function writeScore(target: Uint8Array, score: number): void {
  number.setFloat64(0, score)
  const mask = number.getInt8(0) >> 7
  for (let i = 0; i < scoreBytes; i++) target[i] = number.getUint8(i) ^ mask
  if (mask === 0) target[0] = (target[0] as number) ^ 128
}

export function scoreAt(bytes: Uint8Array, at: number): number {
  const mask = (bytes[at] as number) < 128 ? 255 : 0
  for (let i = 0; i < scoreBytes; i++) number.setUint8(i, (bytes[at + i] as number) ^ mask)
  if (mask === 0) number.setUint8(0, (bytes[at] as number) ^ 128)
  return number.getFloat64(0)
}

export function itemOf(score: number, member: Uint8Array): Buffer {
  const item = allocateKey(scoreBytes + member.length)
  writeScore(item, score)
  copy(member, 0, member.length, item, scoreBytes)
  return item
}

export const scoredOf = (item: Buffer): Scored => ({ member: viewOf(item, scoreBytes), score: scoreAt(item, 0) })

export class Position implements Probe {
  readonly #item: Buffer
  readonly #by: 'score' | 'member' | 'both'
  readonly #isAfterEqual: boolean
  readonly #isZero: boolean
  /** The first half of the score; undefined if it decides nothing. */
  readonly #start: number | undefined

  /** `by`: the parts of items that are compared. */
  constructor(item: Buffer, by: 'score' | 'member' | 'both', isAfterEqual: boolean) {
    this.#item = item
    this.#by = by
    this.#isAfterEqual = isAfterEqual
    this.#isZero = scoreAt(item, 0) === 0
    this.#start = by === 'member' || this.#isZero ? undefined : highAt(item, 0)
  }

  compareStart(bytes: Buffer, start: number): number {
    return this.#start === undefined ? 0 : highAt(bytes, start) - this.#start
  }

  isAfter(bytes: Buffer, start: number, end: number, isWhole: boolean): boolean | undefined {
    const item = this.#item
    if (this.#by !== 'member' && !(this.#isZero && scoreAt(bytes, start) === 0)) {
      for (let i = 0; i < scoreBytes; i++)
        if (bytes[start + i] !== item[i]) return (bytes[start + i] as number) < (item[i] as number)
    }
    if (this.#by === 'score') return this.#isAfterEqual
    const length = Math.min(end - start, item.length)
    if (length > comparedInLoopMax) {
      const order = bytes.compare(item, scoreBytes, length, start + scoreBytes, start + length)
      if (order !== 0) return order < 0
    } else {
      for (let i = scoreBytes; i < length; i++)
        if (bytes[start + i] !== item[i]) return (bytes[start + i] as number) < (item[i] as number)
    }
    if (!isWhole) return item.length > length ? undefined : false
    return end - start === item.length ? this.#isAfterEqual : end - start < item.length
  }
}

const comparedInLoopMax = 128

/** 30 bits, which V8 keeps without allocating. */
const highAt = (bytes: Buffer, at: number): number =>
  ((bytes[at] as number) << 22) |
  ((bytes[at + 1] as number) << 14) |
  ((bytes[at + 2] as number) << 6) |
  ((bytes[at + 3] as number) >> 2)
