// Runs the requests of a copy side by side, because one connection carries far less than a disk does.

import { availableMemoryBytes } from '../../base/memory.ts'

/**
 * Each transfer holds a part of 8 MiB. `unused` is what it needs of the memory that is free at the start, and `quiet` of the
 * limit. Beside requests it needs `busy`, because the cache, the memtables and the uploads of the log grow meanwhile.
 */
const memoryPerTransfer = { unused: 14 << 20, quiet: 32 << 20, busy: 80 << 20 } as const
const transfersMax = 8

export interface TransferCounts {
  readonly quiet: number
  readonly busy: number
}

/** How many tables travel to or from a bucket at once, without requests to the database and beside them. */
export function transfersAtOnce(
  limitBytes: number = availableMemoryBytes(),
  usedBytes: number = residentBytes()
): TransferCounts {
  const most = Math.min(transfersMax, (limitBytes - usedBytes) / memoryPerTransfer.unused)
  const countFor = (bytes: number): number => Math.max(1, Math.floor(Math.min(most, limitBytes / bytes)))
  return { quiet: countFor(memoryPerTransfer.quiet), busy: countFor(memoryPerTransfer.busy) }
}

// On Linux this needs /proc and a free descriptor.
function residentBytes(): number {
  try {
    return process.memoryUsage.rss()
  } catch {
    return 0
  }
}

/**
 * Takes each item only when it can begin. After a failure it begins no other, and rejects when the running ones end. A
 * function for `countMax` may lower the count on the way.
 */
export async function inParallel<Item>(
  items: Iterator<Item> | AsyncIterator<Item>,
  countMax: number | (() => number),
  work: (item: Item) => Promise<unknown>
): Promise<void> {
  const errors: unknown[] = []
  const count = (): number => (typeof countMax === 'number' ? countMax : countMax())
  const run = async (worker: number): Promise<void> => {
    while (errors.length === 0 && worker < count()) {
      const next = await items.next()
      if (next.done === true || errors.length > 0) return
      await work(next.value)
    }
  }
  await Promise.all(Array.from({ length: count() }, (_, worker) => run(worker).catch((error) => errors.push(error))))
  if (errors.length > 0) throw errors[0]
}
