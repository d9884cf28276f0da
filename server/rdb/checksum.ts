// The CRC-64/Jones with which RDB files and the payloads of DUMP end. It is little-endian, and begins with zeros.
import type { Steps } from '../../lib/base/source.ts'

/** About a millisecond of work on bytes. */
export const bytesPerStep = 2 ** 19

/** The low and the high half of the remainder of each byte. */
const remainders = Int32Array.from({ length: 512 }, (_, i) => {
  let crc = BigInt(i >> 1)
  for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ ((crc & 1n) * 0x95ac9329ac4bc9b5n)
  return Number(BigInt.asIntN(32, i % 2 === 0 ? crc : crc >> 32n))
})

export function* checksumOf(bytes: Buffer): Steps<Buffer> {
  const crc = Buffer.alloc(8)
  for (let at = 0; at < bytes.length; at += bytesPerStep) {
    if (at > 0) yield
    extend(crc, bytes.subarray(at, at + bytesPerStep))
  }
  return crc
}

function extend(crc: Buffer, bytes: Buffer): void {
  let low = crc.readInt32LE(0)
  let high = crc.readInt32LE(4)
  for (let i = 0; i < bytes.length; i++) {
    const at = 2 * ((low ^ (bytes[i] as number)) & 255)
    low = ((low >>> 8) | (high << 24)) ^ (remainders[at] as number)
    high = (high >>> 8) ^ (remainders[at + 1] as number)
  }
  crc.writeInt32LE(low, 0)
  crc.writeInt32LE(high, 4)
}
