// What an export reads from a sharded cluster: a snapshot of each shard, with the slots that it had at that moment.
import { isDeepStrictEqual } from 'node:util'
import { maskOf } from '../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { betweenHandovers } from '../../tooling/connection/handovers.ts'
import type { KeyRange, PageEntry } from '../../tooling/connection/range.ts'
import type { ShardWire } from '../../tooling/connection/shards.ts'
import type { Wire } from '../../tooling/connection/wire.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import type { Dataset } from './dataset.ts'
import type { Pages } from './sources.ts'

const attemptsMax = 20
/** A server closes a snapshot that is not used for some minutes, as that of a shard with few keys would be. */
const touchMs = 60_000

export async function withDatasetOfShards<T>(
  shards: readonly ShardWire[],
  { from, to }: KeyRange,
  pin: (wire: Wire) => Promise<Dataset>,
  use: (dataset: Dataset) => Promise<T>
): Promise<T> {
  const { taken, slots } = await betweenHandovers(shards, { attempts: attemptsMax }, () =>
    Promise.all(shards.map(({ wire }) => pin(wire)))
  )
  const { databases, libraries } = taken[0] as Dataset
  const other = shards.find((_, at) => !isDeepStrictEqual(new Set(taken[at]?.libraries), new Set(libraries)))
  if (other !== undefined) {
    const names = `"${shards[0]?.shard.name}" and "${other.shard.name}"`
    throw exit(
      exitCodes.failed,
      `The shards ${names} have different libraries of functions. Load the same into all shards.`
    )
  }
  const open = async (database: number): Promise<Pages> => {
    const sources = await Promise.all(taken.map((dataset) => dataset.open(database)))
    return (range) =>
      mergedPages(
        sources.map((source, at) => within(source, range, maskOf(slots[at] ?? []))),
        range.limit
      )
  }
  const touch = ({ wire }: ShardWire) => wire.call('PAGE', from, to, 'KEYS', 'PINNED', 'COUNT', 1)
  const timer = setInterval(() => Promise.allSettled(shards.map(touch)), touchMs)
  const estimatedKeys = taken.reduce((sum, { estimatedKeys = 0 }) => sum + estimatedKeys, 0) || undefined
  const mayExpireFields = taken.some((dataset) => dataset.mayExpireFields)
  return use({ databases, libraries, estimatedKeys, mayExpireFields, open }).finally(() => clearInterval(timer))
}

/** The snapshot of a target can show a takeover shortly before the member reports it. */
async function* within(source: Pages, range: KeyRange, mask: Uint8Array): ReturnType<Pages> {
  for await (const page of source({ ...range, limit: Number.POSITIVE_INFINITY }))
    yield page.filter(({ key }) => mask[slotOf(key)] === 1)
}

/** Merges the pages of several shards in ascending key order. */
async function* mergedPages(
  sources: readonly AsyncIterable<readonly PageEntry[]>[],
  limit: number
): AsyncGenerator<readonly PageEntry[]> {
  let readers = sources.map((source) => ({ pages: source[Symbol.asyncIterator](), held: [] as PageEntry[] }))
  for (let left = limit; left > 0;) {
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
