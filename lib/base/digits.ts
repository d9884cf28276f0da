// Writes integers as decimal digits, without making a string. All numbers are safe integers that are not negative.

const zero = 0x30

export function digitCountOf(number: number): number {
  if (number < 1_000) return number < 10 ? 1 : number < 100 ? 2 : 3
  let count = 4
  for (let limit = 10_000; number >= limit; limit *= 10) count++
  return count
}

/** Returns the position after the digits. A greater `count` adds leading zeros. */
export function writeDigits(target: Uint8Array, start: number, number: number, count = digitCountOf(number)): number {
  if (count <= 3) return writeFewDigits(target, start, number | 0, count)
  // V8 divides integers of 31 bits several times faster, so the last nine digits are split from the others.
  const high = count > 9 ? Math.floor(number / 1e9) : 0
  const end = start + count
  for (let at = end - 1, rest = (number - high * 1e9) | 0; at >= start; at--) {
    target[at] = zero + (rest % 10)
    rest = at === end - 9 ? high | 0 : (rest / 10) | 0
  }
  return end
}

/** Most lengths and counts have up to three digits, which need no loop. */
function writeFewDigits(target: Uint8Array, start: number, number: number, count: number): number {
  const tens = (number / 10) | 0
  const hundreds = (number / 100) | 0
  const end = start + count
  if (count === 3) target[start] = zero + hundreds
  if (count >= 2) target[end - 2] = zero + tens - 10 * hundreds
  target[end - 1] = zero + number - 10 * tens
  return end
}
