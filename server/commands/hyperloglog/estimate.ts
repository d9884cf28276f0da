// The number of distinct elements behind the registers of a HyperLogLog, by the improved estimator of Otmar Ertl
// (arXiv:1702.01284). The order of the operations matters, because the result has to be rounded like that of Redis.
import { rankMax, registerCount } from './sketch.ts'

/** The work of `estimateOf`, in units of about a microsecond. */
export const estimateUnits = 25

const alpha = 0.5 / Math.LN2

/** Counts four registers at a time in four tables, so that equal ranks do not wait for each other. */
function histogramOf(registers: Uint8Array): (rank: number) => number {
  const counts = new Uint16Array(4 * 64)
  const count = (slot: number): void => {
    counts[slot] = (counts[slot] as number) + 1
  }
  let zeros = 0
  for (const word of new Int32Array(registers.buffer, registers.byteOffset, registerCount / 4)) {
    if (word === 0) zeros += 4
    else for (let i = 0; i < 4; i++) count(4 * ((word >> (8 * i)) & 63) + i)
  }
  return (rank) => {
    let sum = rank === 0 ? zeros : 0
    for (let i = 0; i < 4; i++) sum += counts[4 * rank + i] as number
    return sum
  }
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
  const countOf = histogramOf(registers)
  let sum = registerCount * tau(1 - countOf(rankMax) / registerCount)
  for (let rank = rankMax - 1; rank > 0; rank--) sum = (sum + countOf(rank)) / 2
  sum += registerCount * sigma(countOf(0) / registerCount)
  const estimate = Math.round((alpha * registerCount * registerCount) / sum)
  // Only forged registers get so far. Redis overflows in the same way.
  return estimate < 2 ** 63 ? BigInt(estimate) : -(2n ** 63n)
}
