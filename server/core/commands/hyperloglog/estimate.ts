// The number of distinct elements behind the registers of a HyperLogLog, by the improved estimator of Otmar Ertl
// (arXiv:1702.01284). The order of the operations matters, because the result has to be rounded like that of Redis.
import { rankMax, registerCount } from './sketch.ts'

/** The work of `estimateOf`, in units of about a microsecond. */
export const estimateUnits = 30

const alpha = 0.5 / Math.LN2

/** The number of registers with each rank. */
function histogramOf(registers: Uint8Array): Int32Array {
  const counts = new Int32Array(64)
  const words = new Int32Array(registers.buffer, registers.byteOffset, registerCount / 4)
  let zeros = registerCount
  for (let i = 0; i < registerCount / 4; i++) {
    for (let word = words[i] as number; word !== 0; word >>= 8) {
      counts[word & 63] = (counts[word & 63] as number) + 1
      zeros--
    }
  }
  counts[0] = (counts[0] as number) + zeros
  return counts
}

/** The correction for the share of registers that are still 0. */
function sigma(share: number): number {
  if (share === 1) return Number.POSITIVE_INFINITY
  let sum = share
  for (let power = share * share, weight = 1; sum + power * weight !== sum; power *= power, weight *= 2)
    sum += power * weight
  return sum
}

/** The correction for the share of registers that are below the highest rank. */
function tau(share: number): number {
  if (share === 0 || share === 1) return 0
  let sum = 1 - share
  for (let root = Math.sqrt(share), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) * (1 - root) * weight
    if (next === sum) return sum / 3
    sum = next
  }
}

export function estimateOf(registers: Uint8Array): bigint {
  const counts = histogramOf(registers)
  const countOf = (rank: number): number => counts[rank] as number
  let sum = registerCount * tau(1 - countOf(rankMax) / registerCount)
  for (let rank = rankMax - 1; rank > 0; rank--) sum = (sum + countOf(rank)) / 2
  sum += registerCount * sigma(countOf(0) / registerCount)
  const estimate = Math.round((alpha * registerCount * registerCount) / sum)
  // Only forged registers get so far. Redis overflows in the same way.
  return estimate < 2 ** 63 ? BigInt(estimate) : -(2n ** 63n)
}
