// Runs the requests of a copy side by side, because one connection carries far less than a disk does.

import { availableMemoryBytes } from '../../base/memory.ts'

/** Each transfer holds a part of 8 MiB, so together they take at most a quarter of the memory. */
const memoryPerTransfer = 32 << 20
const transfersMax = 8

/** How many tables travel to or from a bucket at once. */
export const transfersAtOnce = (): number =>
  Math.max(1, Math.min(transfersMax, Math.floor(availableMemoryBytes() / memoryPerTransfer)))

/** Takes each item only when it can begin. After a failure it begins no other, and rejects when the running ones end. */
export async function inParallel<Item>(
  items: Iterator<Item> | AsyncIterator<Item>,
  countMax: number,
  work: (item: Item) => Promise<unknown>
): Promise<void> {
  const errors: unknown[] = []
  const run = async (): Promise<void> => {
    while (errors.length === 0) {
      const next = await items.next()
      if (next.done === true || errors.length > 0) return
      await work(next.value)
    }
  }
  await Promise.all(Array.from({ length: countMax }, () => run().catch((error) => errors.push(error))))
  if (errors.length > 0) throw errors[0]
}
