// Measures native.crc32c, the checksum of every log record and block. The call into the addon takes about 50 ns, which
// is most of the time for 64 bytes.

import native from '#native'
import { about } from '../../support/core.mjs'

export function suite() {
  const bytes = Buffer.alloc(1 << 20, 'varve')
  const sizes = { '64 bytes': 64, 'a block, 4 KiB': 4096, '1 MiB': 1 << 20 }
  let sum = 0
  const cases = Object.entries(sizes).map(([title, size]) => {
    const part = bytes.subarray(0, size)
    const call = () => {
      sum ^= native.crc32c(part)
    }
    return { name: `${title}, ${about.crc32c}`, units: size, unit: 'byte', call }
  })
  return { cases, close: () => sum }
}
