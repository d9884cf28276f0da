// The conversions of numbers that C makes on x86-64. Bytes are big-endian, in latin1 strings.

/** A number out of range becomes the smallest integer. */
export const int64Of = (value: number): bigint => (Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n))

export const uint64Of = (value: number): bigint =>
  value >= 2 ** 64 ? 0n : BigInt.asUintN(64, value > 0 ? BigInt(Math.trunc(value)) : int64Of(value))

export function integerBytes(value: number, size: number): string {
  const whole = size <= 4 && Math.abs(value) < 2 ** 53 ? undefined : uint64Of(value)
  let bytes = ''
  for (let bits = 8 * size - 8; bits >= 0; bits -= 8)
    bytes += String.fromCharCode(whole === undefined ? (value >> bits) & 0xff : Number((whole >> BigInt(bits)) & 0xffn))
  return bytes
}

/** Only the last 8 bytes count. */
export function integerFrom(bytes: string, isSigned = false): number {
  let [high, low] = isSigned && bytes.charCodeAt(0) >= 0x80 ? [-1, -1] : [0, 0]
  for (let i = 0; i < bytes.length; i++) {
    high = (high << 8) | (low >>> 24)
    low = (low << 8) | bytes.charCodeAt(i)
  }
  return (isSigned ? high : high >>> 0) * 2 ** 32 + (low >>> 0)
}

const scratch = Buffer.alloc(8)

export const floatBytes = (value: number, size: number): string =>
  scratch.toString('latin1', 0, size === 4 ? scratch.writeFloatBE(value) : scratch.writeDoubleBE(value))

export function floatFrom(bytes: string): number {
  for (let i = 0; i < bytes.length; i++) scratch[i] = bytes.charCodeAt(i)
  return bytes.length === 4 ? scratch.readFloatBE() : scratch.readDoubleBE()
}
