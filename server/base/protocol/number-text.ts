// Floating-point numbers as Redis prints them.
import { allocateKey, digitCountOf, writeDigits } from '../../../lib/internal/base.ts'

/** `printf('%.*g', precision, value)` */
export function numberText(value: number, precision: number): string {
  const size = Math.abs(value)
  if (Number.isSafeInteger(value) && size < (precision === 17 ? 1e17 : precision === 14 ? 1e14 : 10)) {
    if (size < 1e9) return Object.is(value, -0) ? '-0' : String(value)
    // V8 is several times faster for integers of 31 bits.
    const high = Math.trunc(value / 1e9)
    return (high | 0) + String((size - Math.abs(high) * 1e9) | 0).padStart(9, '0')
  }
  // With over 22 binary places a number has too many digits for a tie, and with up to 4 it has too few.
  if (
    precision === 17 &&
    size >= 1e-3 &&
    size < 1e12 &&
    (!Number.isInteger(size * 2 ** 22) || Number.isInteger(size * 16))
  )
    return withoutZeros(value.toPrecision(17))
  const sign = (size > 0 ? value < 0 : hasSignBit(value)) ? '-' : ''
  if (!Number.isFinite(value)) return sign + (Number.isNaN(value) ? 'nan' : 'inf')
  // JavaScript rounds a tie up, and C to the even digit.
  const longer = size.toExponential(precision)
  const isTie = /[02468]\.?5e/.test(longer) && /^0*e/.test(size.toExponential(100).slice(precision + 2))
  const [mantissa = '', power] = (isTie ? longer.replace('5e', 'e') : size.toExponential(precision - 1)).split('e')
  const exponent = Number(power)
  const isFixed = exponent >= -4 && exponent < precision
  const digits = '0'.repeat(isFixed ? Math.max(0, -exponent) : 0) + mantissa.replace('.', '')
  const point = isFixed ? Math.max(0, exponent) + 1 : 1
  const text = withoutZeros(`${sign}${digits.slice(0, point)}.${digits.slice(point)}`)
  return isFixed ? text : `${text}e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`
}

/** Removes the zeros at the end of a number that has a point, and the point if nothing follows it. */
export function withoutZeros(text: string): string {
  let end = text.length
  while (text[end - 1] === '0') end--
  return text.slice(0, text[end - 1] === '.' ? end - 1 : end)
}

/** `printf('%.*f', places, value)`. REQUIRES: `places` is at least 1, and the value is not NaN. */
export function fixedText(value: number, places: number): string {
  const size = Math.abs(value)
  const sign = hasSignBit(value) ? '-' : ''
  if (size >= 1e21) return sign + (Number.isFinite(size) ? `${BigInt(size)}.${'0'.repeat(places)}` : 'inf')
  // JavaScript rounds a tie up, and C to the even digit.
  const isTie = (size * 2 ** (places + 1)) % 2 === 1 && /[02468]5$/.test(size.toFixed(places + 1))
  return sign + (isTie ? size.toFixed(places + 1).slice(0, -1) : size.toFixed(places))
}

const scratch = new DataView(new ArrayBuffer(8))

/** Zero and NaN have a sign, too. */
function hasSignBit(value: number): boolean {
  scratch.setFloat64(0, value)
  return scratch.getInt8(0) < 0
}

/** The digits of small numbers, which counters and lengths usually are. They are made at their first use. */
const smallNumbers = new Array<Buffer | undefined>(1_024)

/** The bytes must not be changed. REQUIRES: the number is a safe integer, and not negative. */
export function bytesOfDigits(number: number): Buffer {
  if (number < smallNumbers.length) {
    smallNumbers[number] ??= Buffer.allocUnsafeSlow(digitCountOf(number)).fill(String(number))
    return smallNumbers[number]
  }
  const bytes = allocateKey(digitCountOf(number))
  writeDigits(bytes, 0, number, bytes.length)
  return bytes
}

/** For a short ASCII text, such as a number, this is faster than `Buffer.from`. */
export function bytesOfText(text: string): Buffer {
  const bytes = allocateKey(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}
