// Random numbers from a seed, and random fragmentation of bytes.
import * as seeded from '../../support/random.mjs'

export interface Random {
  /** An integer from 0 to `end - 1`. */
  below(end: number): number
  pick<T>(items: readonly T[]): T
}

export function randomOf(seed: number): Random {
  const random = seeded.randomOf(seed)
  // Uses all 32 bits for every range, so that seeds that were printed earlier still reproduce their run.
  const below = (end: number): number => (random() * 2 ** 32) % end
  return { below, pick: (items) => items[below(items.length)] as (typeof items)[number] }
}

/** Splits bytes into fragments of random lengths. */
export function fragments(bytes: Buffer, random: Random, lengthMax: number): Buffer[] {
  const pieces: Buffer[] = []
  for (let at = 0; at < bytes.length;) {
    const end = Math.min(at + 1 + random.below(lengthMax), bytes.length)
    pieces.push(bytes.subarray(at, end))
    at = end
  }
  return pieces
}
