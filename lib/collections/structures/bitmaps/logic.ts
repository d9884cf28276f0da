// AND, OR, XOR and NOT of bitmaps, a window at a time. Where no operand has stored bytes, it skips ahead.
import type { Steps } from '../../../base/source.ts'
import { fetched } from '../store.ts'
import { Bitmap, windowBytes } from './bitmap.ts'

export const operators = ['AND', 'OR', 'XOR', 'NOT'] as const
export type Operator = (typeof operators)[number]

/** Plain operands are whole in memory. Above this size they are combined into one. */
const plainBytesMax = 16 * 2 ** 20

/** A word has four bytes, and the memory of a window is its own, so that it is aligned. */
const newWindow = (bytes: number): Buffer => Buffer.from(new ArrayBuffer(4 * Math.ceil(bytes / 4)))

function apply(operator: Operator, result: Buffer, operand: Buffer): void {
  const [a, b] = [new Int32Array(result.buffer), new Int32Array(operand.buffer)]
  if (operator === 'AND') for (let i = 0; i < a.length; i++) a[i] = (a[i] as number) & (b[i] as number)
  else if (operator === 'OR') for (let i = 0; i < a.length; i++) a[i] = (a[i] as number) | (b[i] as number)
  else if (operator === 'XOR') for (let i = 0; i < a.length; i++) a[i] = (a[i] as number) ^ (b[i] as number)
  else for (let i = 0; i < a.length; i++) a[i] = ~(b[i] as number)
}

export class BitOperation {
  /** That of the longest operand, and so of the result. */
  length = 0
  readonly #operator: Operator
  readonly #paged: Bitmap[] = []
  #plain: Bitmap[] = []
  #plainBytes = 0

  constructor(operator: Operator) {
    this.#operator = operator
  }

  *add(operand: Bitmap): Steps<void> {
    this.length = Math.max(this.length, operand.length)
    if (operand.id !== undefined) {
      this.#paged.push(operand)
      return
    }
    this.#plainBytes += operand.length
    if (this.#plain.push(operand) === 1 || this.#plainBytes <= plainBytesMax) return
    const combined = new Bitmap(operand.store, operand.key, undefined)
    yield* combined.prepare(
      this.#plain.reduce((longest, { length }) => Math.max(longest, length), 0),
      false
    )
    yield* combine(this.#operator, this.#plain, combined)
    this.#plain = [combined]
    this.#plainBytes = 0
  }

  /** REQUIRES: `prepare` has made the target, with the length of the result. */
  into(target: Bitmap): Steps<void> {
    return combine(this.#operator, [...this.#plain, ...this.#paged], target)
  }
}

function* combine(operator: Operator, operands: readonly Bitmap[], target: Bitmap): Steps<void> {
  const { store, length } = target
  const other = newWindow(Math.min(length, windowBytes))
  // Before these positions the operands have only zeros.
  const nexts = operands.map(() => 0)
  for (let at = 0; at < length; ) {
    const result = newWindow(other.length)
    let next = operator === 'AND' ? 0 : length
    for (const [i, operand] of operands.entries()) {
      const end = at + result.length
      const isFirst = i === 0 && operator !== 'NOT'
      const isStored = (nexts[i] as number) < end && (yield* operand.copyInto(isFirst ? result : other, at))
      if (!isStored && (nexts[i] as number) < end)
        nexts[i] = yield* fetched(store, () => nextStored(operand, end, length))
      if (!isFirst && (isStored || operator === 'AND' || operator === 'NOT')) {
        apply(operator, result, other)
        other.fill(0)
        store.spend(result.length >>> 11)
      }
      next = (operator === 'AND' ? Math.max : Math.min)(next, nexts[i] as number)
      store.spend(1)
      if (store.isSliceOver) yield
    }
    yield* target.fill(at, result.subarray(0, length - at))
    at = Math.max(at + windowBytes, operator === 'NOT' ? 0 : next === length ? length : next - (next % windowBytes))
  }
}

/** A position up to which there are only zeros. */
function nextStored(bitmap: Bitmap, start: number, end: number): number {
  const stretch = bitmap.stretch(start, end, 1)
  return stretch.segments[0]?.at ?? stretch.end
}
