// Reads floating-point numbers as C's strtod does, which Redis uses for scores.

const decimal = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i
const hexadecimal = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i
const infinity = /^[+-]?inf(inity)?$/i
/** No number needs this many digits. */
export const textBytesMax = 5_120

/** Undefined unless the whole text is a number. */
export function strtod(text: string): number | undefined {
  if (decimal.test(text)) return Number(text)
  if (infinity.test(text)) return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
  const [, sign, whole, fraction = '', power = '0'] = hexadecimal.exec(text) ?? []
  if (sign === undefined) return undefined
  const mantissa = Number(BigInt(`0x${whole}${fraction}`))
  // Two factors, because one power of two may be out of range where the product is not.
  const half = (Number(power) - 4 * fraction.length) / 2
  const size = mantissa === 0 ? 0 : mantissa * 2 ** Math.floor(half) * 2 ** Math.ceil(half)
  return sign === '-' ? -size : size
}

/** Whether the number is too large or too small for a double. */
export const isOutOfRange = (text: string, number: number): boolean =>
  number === 0 ? /^[+-]?(0x[0.]*[1-9a-f]|[0.]*[1-9])/i.test(text) : !Number.isFinite(number) && !infinity.test(text)

/** For the places where Redis is lenient: the text ends at a zero byte, may begin with spaces, and is 0 if it is empty. */
export function numberTextOf(bytes: Buffer): string {
  const text = bytes.length > textBytesMax ? '?' : bytes.toString('latin1').replace(/\0.*/s, '')
  return text === '' ? '0' : text.replace(/^[ \t-\r]+/, '')
}

const exactDigitsMax = 16
const powersOfTen = Array.from({ length: exactDigitsMax }, (_, power) => Number(`1e${power}`))

/**
 * The value of a few digits with an optional minus and point; undefined for any other bytes. Doubles hold the digits
 * and the power of ten exactly, so their quotient is rounded correctly.
 */
export function digitsOf(bytes: Buffer): number | undefined {
  const start = bytes[0] === 0x2d ? 1 : 0
  if (bytes.length === start || bytes.length > exactDigitsMax) return undefined
  let number = 0
  let places = -1
  for (let i = start; i < bytes.length; i++) {
    const digit = (bytes[i] as number) - 0x30
    if (digit >= 0 && digit <= 9) number = 10 * number + digit
    else if (bytes[i] === 0x2e && places < 0 && i > start) places = bytes.length - 1 - i
    else return undefined
  }
  if (!Number.isSafeInteger(number)) return undefined
  const size = places > 0 ? number / (powersOfTen[places] as number) : number
  return start === 0 ? size : -size
}
