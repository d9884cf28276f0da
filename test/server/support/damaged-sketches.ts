// Values that look like HyperLogLogs: sparse and dense ones with any ranks, most of them with damage.
import type { Random } from './random.ts'

function sparseRuns(random: Random): number[] {
  const codes: number[] = []
  for (let left = 2 ** 14; left > 0;) {
    const kind = random.below(8)
    const length = 1 + random.below(Math.min(left, kind < 5 ? 4 : kind < 7 ? 64 : 2_000))
    if (kind < 5) codes.push(0x80 | (random.below(random.pick([2, 32])) << 2) | (length - 1))
    else codes.push(...(kind < 7 ? [length - 1] : [0x40 | ((length - 1) >> 8), (length - 1) & 255]))
    left -= length
  }
  return codes
}

export function damaged(random: Random): Buffer {
  const isDense = random.below(4) === 0
  const pattern = Buffer.from(
    Array.from({ length: random.pick([1, 3, 101]) }, () => random.pick([255, random.below(256)]))
  )
  const header = Buffer.from(`HYLL${isDense ? '\0' : '\x01'}${'\0'.repeat(10)}\x80`, 'latin1')
  const value = Buffer.concat([header, isDense ? Buffer.alloc(12_288, pattern) : Buffer.from(sparseRuns(random))])
  for (let count = random.below(3); count > 0; count--)
    value[random.below(random.pick([16, value.length, value.length]))] = random.below(256)
  return random.pick([value, value, value.subarray(0, random.below(value.length)), Buffer.concat([value, pattern])])
}
