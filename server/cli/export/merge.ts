// Merges the pages of several shards in ascending key order.
import type { PageEntry } from '../../cli/connection/range.ts'

export async function* mergedPages(
  sources: readonly AsyncIterable<readonly PageEntry[]>[],
  limit: number
): AsyncGenerator<readonly PageEntry[]> {
  let readers = sources.map((source) => ({ pages: source[Symbol.asyncIterator](), held: [] as PageEntry[] }))
  for (let left = limit; left > 0; ) {
    await Promise.all(
      readers.map(async ({ pages, held }) => {
        while (held.length === 0) {
          const next = await pages.next()
          if (next.done) return
          held.push(...next.value)
        }
      })
    )
    readers = readers.filter(({ held }) => held.length > 0)
    const [bound] = readers.map(({ held }) => (held.at(-1) as PageEntry).key).sort(Buffer.compare)
    if (bound === undefined) return
    const ready = readers.flatMap(({ held }) =>
      held.splice(0, held.findLastIndex(({ key }) => key.compare(bound) <= 0) + 1)
    )
    yield ready.sort((a, b) => a.key.compare(b.key)).slice(0, left)
    left -= ready.length
  }
}
