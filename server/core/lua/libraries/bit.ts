// The library `bit` (LuaBitOp): operations on signed 32-bit integers.
import type { Library, LibraryFunction, Stack } from '../stack.ts'

/** Adding this number rounds to the nearest even integer, and leaves the low 32 bits as they are. */
const rounding = 2 ** 52 + 2 ** 51

const bitsAt = (stack: Stack, index: number): number => (stack.number(index) + rounding) | 0

type Operator = (a: number, b: number) => number

const unary =
  (operator: (a: number) => number): LibraryFunction =>
  (stack) => [operator(bitsAt(stack, 1))]

const binary =
  (operator: Operator): LibraryFunction =>
  (stack) => [operator(bitsAt(stack, 1), bitsAt(stack, 2)) | 0]

const variadic =
  (operator: Operator): LibraryFunction =>
  (stack) => [
    stack
      .eachArgument((index) => bitsAt(stack, index))
      .slice(1)
      .reduce(operator, bitsAt(stack, 1))
  ]

export const bit: Library = {
  tobit: unary((a) => a),
  bnot: unary((a) => ~a),
  bswap: unary((a) => (a >>> 24) | ((a >>> 8) & 0xff00) | ((a & 0xff00) << 8) | (a << 24)),
  band: variadic((a, b) => a & b),
  bor: variadic((a, b) => a | b),
  bxor: variadic((a, b) => a ^ b),
  lshift: binary((a, n) => a << n),
  rshift: binary((a, n) => a >>> n),
  arshift: binary((a, n) => a >> n),
  rol: binary((a, n) => (a << n) | (a >>> -n)),
  ror: binary((a, n) => (a >>> n) | (a << -n)),
  tohex: (stack) => {
    const all = (bitsAt(stack, 1) >>> 0).toString(16).padStart(8, '0')
    const count = stack.count < 2 ? 8 : bitsAt(stack, 2)
    const digits = all.slice(8 - Math.min(8, Math.abs(count)))
    return [count < 0 ? digits.toUpperCase() : digits]
  }
}
