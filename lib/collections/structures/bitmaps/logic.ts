// The bitwise operations of bitmaps, a window at a time. Where no operand has stored bytes, it skips ahead.
import type { Steps } from '../../../base/source.ts'
import { fetched } from '../store.ts'
import { Bitmap, windowBytes } from './bitmap.ts'

/** ONE keeps the bits that exactly one operand has. */
export const operators = ['AND', 'OR', 'XOR', 'NOT', 'ONE', 'DIFF', 'DIFF1', 'ANDOR'] as const
export type Operator = (typeof operators)[number]

/** These compare the first operand with the OR of the others. They keep the bits of only it, of only those, or of both. */
export const comparesFirst = (operator: Operator): boolean =>
  operator === 'DIFF' || operator === 'DIFF1' || operator === 'ANDOR'

/** Plain operands are whole in memory. Above this size or number they are combined into one. */
const plainMax = { bytes: 16 * 2 ** 20, count: 1_024 } as const

/** A word has four bytes, and the memory of a window is its own, so that it is aligned. */
const newWindow = (bytes: number): Buffer => Buffer.from(new ArrayBuffer(4 * Math.ceil(bytes / 4)))

/** For the operators of `comparesFirst`, `operand` is the first one. */
function apply(operator: Operator, result: Buffer, operand: Buffer): void {
  const a = new Int32Array(result.buffer)
  const b = new Int32Array(operand.buffer)
  if (operator === 'AND' || operator === 'ANDOR')
    for (let i = 0; i < a.length; i++) a[i] = (a[i] as number) & (b[i] as number)
  else if (operator === 'OR') for (let i = 0; i < a.length; i++) a[i] = (a[i] as number) | (b[i] as number)
  else if (operator === 'XOR') for (let i = 0; i < a.length; i++) a[i] = (a[i] as number) ^ (b[i] as number)
  else if (operator === 'DIFF') for (let i = 0; i < a.length; i++) a[i] = ~(a[i] as number) & (b[i] as number)
  else if (operator === 'DIFF1') for (let i = 0; i < a.length; i++) a[i] = (a[i] as number) & ~(b[i] as number)
  else for (let i = 0; i < a.length; i++) a[i] = ~(b[i] as number)
}

/** `apply` for ONE. `repeated` has the bits that several operands had so far. */
function applyOne(result: Buffer, operand: Buffer, repeated: Int32Array): void {
  const a = new Int32Array(result.buffer)
  const b = new Int32Array(operand.buffer)
  for (let i = 0; i < a.length; i++) {
    repeated[i] = (repeated[i] as number) | ((a[i] as number) & (b[i] as number))
    a[i] = ((a[i] as number) | (b[i] as number)) & ~(repeated[i] as number)
  }
}

export class BitOperation {
  /** That of the longest operand, and so of the result. */
  length = 0
  readonly #operator: Operator
  readonly #paged: Bitmap[] = []
  /** Set only if the operator `comparesFirst`. */
  #first: Bitmap | undefined
  #plain: Bitmap[] = []
  #plainBytes = 0

  constructor(operator: Operator) {
    this.#operator = operator
  }

  *add(operand: Bitmap): Steps<void> {
    this.length = Math.max(this.length, operand.length)
    if (this.#first === undefined && comparesFirst(this.#operator)) {
      this.#first = operand
      return
    }
    if (operand.id !== undefined) {
      this.#paged.push(operand)
      return
    }
    this.#plainBytes += operand.length
    const count = this.#plain.push(operand)
    if (count === 1 || (this.#plainBytes <= plainMax.bytes && count <= plainMax.count)) return
    this.#plain = yield* reduced(this.#operator, this.#plain)
    this.#plainBytes = 0
  }

  /** REQUIRES: `prepare` has made the target, with the length of the result. */
  into(target: Bitmap): Steps<void> {
    return combine(this.#operator, [...this.#plain, ...this.#paged, ...(this.#first ? [this.#first] : [])], target)
  }
}

/** One or two plain operands that have the same effect as these. */
function* reduced(operator: Operator, operands: readonly Bitmap[]): Steps<Bitmap[]> {
  if (operator !== 'ONE') return [yield* combined(comparesFirst(operator) ? 'OR' : operator, operands)]
  const any = yield* combined('OR', operands)
  return [any, yield* combined('XOR', [any, yield* combined('ONE', operands)])]
}

function* combined(operator: Operator, operands: readonly Bitmap[]): Steps<Bitmap> {
  const { store, key } = operands[0] as Bitmap
  const result = new Bitmap(store, key, undefined)
  yield* result.prepare(
    operands.reduce((longest, { length }) => Math.max(longest, length), 0),
    false
  )
  yield* combine(operator, operands, result)
  return result
}

/** With these, an operand of zeros changes the result. */
const needsZeros: readonly Operator[] = ['AND', 'NOT', 'DIFF', 'ANDOR']

/** If the operator `comparesFirst`, that operand is the last of `operands`. */
function* combine(operator: Operator, operands: readonly Bitmap[], target: Bitmap): Steps<void> {
  const { store, length } = target
  const other = newWindow(Math.min(length, windowBytes))
  // Before these positions the operands have only zeros.
  const nexts = operands.map(() => 0)
  for (let at = 0; at < length;) {
    const result = newWindow(other.length)
    const repeated = operator === 'ONE' ? new Int32Array(other.length / 4) : undefined
    let next = operator === 'AND' ? 0 : length
    for (const [i, operand] of operands.entries()) {
      const end = at + result.length
      const isFirst = i === 0 && operator !== 'NOT'
      const isStored = (nexts[i] as number) < end && (yield* operand.copyInto(isFirst ? result : other, at))
      if (!isStored && (nexts[i] as number) < end)
        nexts[i] = yield* fetched(store, () => nextStored(operand, end, length))
      const step = comparesFirst(operator) && i < operands.length - 1 ? 'OR' : operator
      if (!isFirst && (isStored || needsZeros.includes(step))) {
        if (repeated === undefined) apply(step, result, other)
        else applyOne(result, other, repeated)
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
