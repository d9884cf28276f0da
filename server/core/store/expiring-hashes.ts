// Counts the hashes in which fields expire, by their timers (lib/collections/structures/subkeys.ts).
import { setImmediate } from 'node:timers/promises'
import type { PageRange, Source } from '../../../lib/internal/base.ts'
import { allTimers, ownerOf, trailerOf } from '../../../lib/internal/collections.ts'
import { fetched } from './reading.ts'
import { systemDatabase } from './store.ts'

const pageLimits = { entriesMax: 128, bytesMax: 2 ** 18 }
const pagesMax = 8

/** One count for each of the named spaces of a snapshot. Many timers are not read, but estimated. */
export async function countExpiringHashes(
  source: Source,
  names: readonly string[],
  estimate: (range: PageRange) => number
): Promise<number[]> {
  const counts = names.map(() => 0)
  let read = 0
  // The earliest timers lie among tombstones.
  let rest: PageRange | undefined = { ...allTimers, reverse: true }
  for (let pages = 0; rest !== undefined && pages < pagesMax; pages++) {
    const range: PageRange = rest
    const page = await fetched(source, () => source.page(systemDatabase, range, pageLimits))
    for (const [timer, value] of page.entries) {
      const { spaceName, key } = ownerOf(timer, value)
      const database = names.indexOf(spaceName)
      if (database < 0) continue
      const head = await fetched(
        source,
        () => source.get(database, key, false)?.isTyped && source.get(database, key, true)
      )
      if (trailerOf(head ?? {})?.timer.equals(timer) === true) counts[database] = (counts[database] as number) + 1
    }
    read += page.entries.length
    rest = page.rest
    if (rest !== undefined) await setImmediate()
  }
  const factor = rest === undefined || read < pageLimits.entriesMax ? 1 : 1 + estimate(rest) / read
  return counts.map((count) => Math.round(count * factor))
}
