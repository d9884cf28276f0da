// Writes integers as decimal digits, without making a string. All numbers are safe integers that are not negative.

const zero = 0x30

export function digitCountOf(number: number): number {
  let count = 1
  for (let limit = 10; number >= limit; limit *= 10) count++
  return count
}

/** Returns the position after the digits. A greater `count` adds leading zeros. */
export function writeDigits(target: Uint8Array, start: number, number: number, count = digitCountOf(number)): number {
  // V8 divides integers of 31 bits several times faster, so the last nine digits are split from the others.
  const high = count > 9 ? Math.floor(number / 1e9) : 0
  const end = start + count
  for (let at = end - 1, rest = (number - high * 1e9) | 0; at >= start; at--) {
    target[at] = zero + (rest % 10)
    rest = at === end - 9 ? high | 0 : (rest / 10) | 0
  }
  return end
}
