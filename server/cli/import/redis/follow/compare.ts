// Chooses the keys for a comparison: those of the source, and those of the target that the source seems to lack.

import { ReplyError, type ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import { allSlots, maskOf, parseSlots } from '../../../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../../../base/topology/slots.ts'
import { printable } from '../../../../cli/connection/range.ts'
import { itemsIn } from '../../../../cli/connection/replies.ts'
import { SourceConnection } from '../live/connection.ts'
import { keyCountsOf, pagesOfKeys } from '../live/keys.ts'
import { infoIn } from '../live/nodes.ts'
import type { Applier } from './applier.ts'
import type { Attempt } from './attempt.ts'
import { compareKeys, type Sides } from './compare-keys.ts'
import type { Comparison, Extent } from './comparison.ts'
import type { Group } from './group.ts'
import type { Writers } from './writers.ts'

/** For each database of each master and each shard. */
const sampleKeys = 1_000
const pageKeys = 250
const examplesMax = 10

export async function compare(
  extent: Extent,
  appliers: readonly Applier[],
  writers: Writers,
  attempt: Attempt
): Promise<Comparison> {
  const result: Comparison = { extent, keys: 0, largeKeys: 0, differences: 0, examples: [] }
  const masters: { applier: Applier; source: SourceConnection; counts: ReadonlyMap<number, number> }[] = []
  const connections: SourceConnection[] = []
  try {
    for (const applier of appliers) {
      const source = await SourceConnection.open(applier.feed.master.source)
      connections.push(source)
      // The reads should not change what the source evicts. Redis 7.0 refuses this.
      await source.call('CLIENT', 'NO-TOUCH', 'ON')
      masters.push({ applier, source, counts: keyCountsOf(infoIn(await ask(source, 'INFO', 'keyspace'))) })
    }
    const filled = await Promise.all(writers.all.map(({ group }) => group.filledDatabases()))
    for (const database of new Set([...masters.flatMap(({ counts }) => [...counts.keys()]), ...filled.flat()])) {
      const all = masters.map((master) => ({ ...master, attempt, database, writers }))
      for (const sides of all) {
        await ask(sides.source, 'SELECT', database)
        const isWhole = extent === 'full' || (sides.counts.get(database) ?? 0) <= sampleKeys
        const pages = isWhole ? pagesOfKeys(sides.source, pageKeys) : [await randomKeys(sides.source)]
        for await (const keys of pages) await add(result, keys, sides)
      }
      for (const { group } of writers.all) await addExtraKeys(result, keysOfTarget(group, database, extent), all)
    }
    return result
  } finally {
    for (const connection of connections) connection.close()
  }
}

async function ask(source: SourceConnection, name: string, word: string | number): Promise<ReplyValue> {
  const reply = await source.call(name, word)
  if (reply instanceof ReplyError) throw source.refusal(`${name} ${word}`, reply)
  return reply
}

async function randomKeys(source: SourceConnection): Promise<Buffer[]> {
  const replies = await source.callAll(Array.from({ length: sampleKeys }, () => ['RANDOMKEY']))
  if (replies[0] instanceof ReplyError) throw source.refusal('RANDOMKEY', replies[0])
  return [...new Map(replies.filter(Buffer.isBuffer).map((key) => [key.toString('latin1'), key])).values()]
}

async function* keysOfTarget(group: Group, database: number, extent: Extent): AsyncGenerator<readonly Buffer[]> {
  const [random] = extent === 'sample' ? await group.read(database, [['RANDOMKEY']]) : []
  // A sample is the page after a random key, filled up with the first keys. A key as the cursor is valid on any member.
  let left = extent === 'sample' ? sampleKeys : Number.POSITIVE_INFINITY
  const ranges =
    Buffer.isBuffer(random) && random.length > 0
      ? [
          [random, ''],
          ['', random]
        ]
      : [['', '']]
  for (let [from = '', to = ''] of ranges) {
    for (let hasMore = true; hasMore && left > 0; ) {
      const [reply] = await group.read(database, [['PAGE', from, to, 'KEYS', 'COLLECTIONS', 'WITHSLOTS']])
      const [more, ...items] = itemsIn(reply).slice(0, -1)
      const keys = items.map((item) => (Array.isArray(item) ? item[0] : item) as Buffer)
      yield keys
      left -= keys.length
      hasMore = more === 1
      from = Buffer.concat([...keys.slice(-1), Buffer.of(0)])
    }
  }
}

async function addExtraKeys(result: Comparison, pages: AsyncIterable<readonly Buffer[]>, all: readonly Sides[]) {
  const masks = all.map(({ applier: { feed } }) =>
    maskOf(feed.master.isInCluster ? parseSlots(feed.master.name) : allSlots)
  )
  for await (const page of pages) {
    for (const [at, sides] of all.entries()) {
      const keys = page.filter((key) => masks[at]?.[slotOf(key)])
      const replies = await sides.source.callAll(keys.map((key) => ['EXISTS', key]))
      await add(
        result,
        keys.filter((_, i) => replies[i] !== 1),
        sides
      )
    }
  }
}

async function add(result: Comparison, keys: readonly Buffer[], sides: Sides): Promise<void> {
  for (let at = 0; at < keys.length; ) {
    for (const { key, difference, isLarge } of await compareKeys(keys.slice(at, at + 2 * pageKeys), sides)) {
      at++
      result.keys++
      if (isLarge) result.largeKeys++
      if (difference !== undefined && result.differences++ < examplesMax)
        result.examples.push({ database: sides.database, key: printable(key), difference })
    }
  }
}
