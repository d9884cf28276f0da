// The prefixes of CLIENT TRACKING BCAST, as a sorted array of latin1 texts. Only the empty prefix may overlap with others.
// A connection may have millions, so the functions that visit all of them yield between slices.
import type { Steps } from '../../../../lib/internal/base.ts'

/** About a millisecond of work. */
export const prefixesPerSlice = 2_000

/** The number of prefixes that are not above the text. */
function rankOf(prefixes: readonly string[], text: string): number {
  let low = 0
  let high = prefixes.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((prefixes[middle] as string) <= text) low = middle + 1
    else high = middle
  }
  return low
}

export function matchingPrefixes(prefixes: readonly string[], key: string): string[] {
  const last = prefixes[rankOf(prefixes, key) - 1]
  const found = prefixes[0] === '' ? [''] : []
  return last && key.startsWith(last) ? [...found, last] : found
}

/** The first of the prefixes that overlaps with another one. */
export function firstOverlapping(prefixes: readonly string[], other: string): string | undefined {
  const next = prefixes[rankOf(prefixes, other)]
  return matchingPrefixes(prefixes, other)[0] ?? (next?.startsWith(other) ? next : undefined)
}

/** Returns a sorted array of both. `added` has any order, and its overlaps stay in the result. */
export function* withPrefixes(prefixes: readonly string[], added: readonly string[]): Steps<string[]> {
  return yield* merged(prefixes, yield* sorted(added, 0, added.length))
}

function* sorted(texts: readonly string[], start: number, end: number): Steps<string[]> {
  if (end - start <= prefixesPerSlice) return texts.slice(start, end).sort()
  const middle = (start + end) >>> 1
  const left = yield* sorted(texts, start, middle)
  yield
  return yield* merged(left, yield* sorted(texts, middle, end))
}

function* merged(left: readonly string[], right: readonly string[]): Steps<string[]> {
  const all: string[] = []
  for (let i = 0, j = 0; i < left.length || j < right.length;) {
    const isLeft = j === right.length || (i < left.length && (left[i] as string) <= (right[j] as string))
    if (all.push((isLeft ? left[i++] : right[j++]) as string) % prefixesPerSlice === 0) yield
  }
  return all
}
