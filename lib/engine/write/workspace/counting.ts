// Counts the keys of a source that may be a workspace. A snapshot knows the number of its own keys, and the writes on top
// of it correct that.

import { checkHeapAt, heapCosts } from '../../../base/heap.ts'
import { textOf } from '../../../base/key-text.ts'
import type { WorkCounter } from '../../../base/slices.ts'
import { CacheMiss, type Range, type Source, type Steps } from '../../../base/source.ts'
import { compareKeys } from './key-index.ts'
import { Workspace } from './workspace.ts'
import { hasSpace } from './write-set.ts'

const prefetchedKeys = 32

const isIn = ({ gte, lt }: Range, key: Uint8Array): boolean =>
  (gte === undefined || compareKeys(key, gte) >= 0) && (lt === undefined || compareKeys(key, lt) < 0)

/** Returns undefined if only reading all keys can tell their number. REQUIRES: the ranges are disjoint. */
export function* countRanges(
  top: Source,
  topSpace: number,
  ranges: readonly Range[],
  counter: WorkCounter
): Steps<number | undefined> {
  const { source, space } = top instanceof Workspace ? top.beneath(topSpace) : { source: top, space: topSpace }
  if (source.count === undefined) return undefined
  const written = new Map<string, Buffer>()
  for (const write of top instanceof Workspace ? top.writes : []) {
    counter.spend(1)
    if (counter.isSliceOver) yield
    if (!hasSpace(write, space)) continue
    if (write.type === 'deleteRange' || write.type === 'run') return undefined
    if (!ranges.some((range) => isIn(range, write.key))) continue
    checkHeapAt('request', written.set(textOf(write.key), Buffer.from(write.key)).size, heapCosts.write)
  }
  let count = 0
  yield new CacheMiss(async () => {
    for (const range of ranges) count += (await source.count?.(space, range)) as number
  }, true)
  const keys = [...written.values()]
  for (let at = 0; at < keys.length;) {
    const key = keys[at] as Buffer
    try {
      count += Number(top.get(topSpace, key, false) !== undefined) - Number(source.get(space, key, false) !== undefined)
      source.forget()
      at++
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      const ahead = keys.slice(at + 1, at + prefetchedKeys)
      yield new CacheMiss(() => Promise.all([error.fetch(), source.prefetch(space, ahead)]), error.isLong)
    }
    counter.spend(2)
    if (counter.isSliceOver) yield
  }
  return count
}
