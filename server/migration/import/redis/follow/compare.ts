// Compares the source with the target. It takes the keys of the source, and those of the target that the source seems
// to lack.
//
// Both sides are read at the same offset, so the result is exact even for a key that is written all the time. A script
// reads the keys and the offset at the source in one step. The applier stops at that offset until the target has been
// read.

import { ReplyError, type ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import { allSlots, maskOf, parseSlots } from '../../../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../../../base/topology/slots.ts'
import { printable } from '../../../../tooling/connection/range.ts'
import { itemsIn } from '../../../../tooling/connection/replies.ts'
import { temporaryExit } from '../../../../tooling/connection/retry.ts'
import { plural, sizeText } from '../../../../tooling/terminal/output.ts'
import { SourceConnection } from '../live/connection.ts'
import { keyCountsOf, pagesOfKeys } from '../live/keys.ts'
import { infoIn } from '../live/nodes.ts'
import type { Applier } from './apply.ts'
import type { FollowAttempt } from './attempt.ts'
import type { Display } from './display.ts'
import { type Deviation, type Difference, differenceOf, isDeviation, type Row } from './meaning.ts'
import type { TargetConnection, Writers } from './target.ts'

export type Extent = 'sample' | 'full'

interface Example {
  readonly database: number
  readonly key: string
  readonly difference: Difference | Deviation
}

interface Comparison {
  readonly extent: Extent
  keys: number
  /** The number of keys for which only the type, the length and the expiry time were compared. */
  largeKeys: number
  differences: number
  /** The first differences. */
  readonly examples: Example[]
  /** The number of keys that deviate as they may on a replica of Redis, and the first of them. */
  deviations: number
  readonly deviationExamples: Example[]
}

/** The size of the largest key whose value is compared. DUMP of a larger one would block the source for too long. */
const dumpedBytesMax: number = 16 * 2 ** 20

/** The number of keys in a sample, for each database of each master and each shard. */
const sampleKeys = 1_000
const pageKeys = 250
const examplesMax = 10

export async function compare(
  extent: Extent,
  appliers: readonly Applier[],
  writers: Writers,
  attempt: FollowAttempt
): Promise<Comparison> {
  const result: Comparison = {
    extent,
    keys: 0,
    largeKeys: 0,
    differences: 0,
    examples: [],
    deviations: 0,
    deviationExamples: []
  }
  const masters: (Pick<Sides, 'applier' | 'source' | 'hasSorted'> & { counts: ReadonlyMap<number, number> })[] = []
  const connections: SourceConnection[] = []
  try {
    for (const applier of appliers) {
      const source = await SourceConnection.open(applier.feed.master.source)
      connections.push(source)
      // The reads should not change what the source evicts. Redis 7.0 refuses this.
      await source.call('CLIENT', 'NO-TOUCH', 'ON')
      const counts = keyCountsOf(infoIn(await ask(source, 'INFO', 'keyspace')))
      const hasSorted = infoIn(await source.call('INFO', 'commandstats')).has('cmdstat_sort')
      masters.push({ applier, source, counts, hasSorted })
    }
    const filled = await Promise.all(writers.all.map(({ connection }) => connection.filledDatabases()))
    for (const database of new Set([...masters.flatMap(({ counts }) => [...counts.keys()]), ...filled.flat()])) {
      const all = masters.map((master) => ({ ...master, attempt, database, writers }))
      for (const sides of all) {
        await ask(sides.source, 'SELECT', database)
        const isWhole = extent === 'full' || (sides.counts.get(database) ?? 0) <= sampleKeys
        const pages = isWhole ? pagesOfKeys(sides.source, pageKeys) : [await randomKeys(sides.source)]
        for await (const keys of pages) await addKeys(result, keys, sides)
      }
      for (const { connection } of writers.all)
        await addExtraKeys(result, keysOfTarget(connection, database, extent), all)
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

async function* keysOfTarget(
  connection: TargetConnection,
  database: number,
  extent: Extent
): AsyncGenerator<readonly Buffer[]> {
  const [random] = extent === 'sample' ? await connection.read(database, [['RANDOMKEY']]) : []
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
    for (let hasMore = true; hasMore && left > 0;) {
      const [reply] = await connection.read(database, [['PAGE', from, to, 'KEYS', 'COLLECTIONS', 'WITHSLOTS']])
      const [more, ...items] = itemsIn(reply).slice(0, -1)
      const keys = items.map((item) => (Array.isArray(item) ? item[0] : item) as Buffer)
      yield keys
      left -= keys.length
      hasMore = more === 1
      from = Buffer.concat([...keys.slice(-1), Buffer.of(0)])
    }
  }
}

/** Compares the keys of the target that the source does not have. */
async function addExtraKeys(result: Comparison, pages: AsyncIterable<readonly Buffer[]>, all: readonly Sides[]) {
  const masks = all.map(({ applier: { feed } }) =>
    maskOf(feed.master.isInCluster ? parseSlots(feed.master.name) : allSlots)
  )
  for await (const page of pages) {
    for (const [at, sides] of all.entries()) {
      const keys = page.filter((key) => masks[at]?.[slotOf(key)])
      const replies = await sides.source.callAll(keys.map((key) => ['EXISTS', key]))
      await addKeys(
        result,
        keys.filter((_, i) => replies[i] !== 1),
        sides
      )
    }
  }
}

async function addKeys(result: Comparison, keys: readonly Buffer[], sides: Sides): Promise<void> {
  for (let at = 0; at < keys.length;) {
    for (const { key, difference, isLarge } of await compareKeys(keys.slice(at, at + 2 * pageKeys), sides)) {
      at++
      result.keys++
      if (isLarge) result.largeKeys++
      if (difference === undefined) continue
      const [count, examples] = isDeviation(difference)
        ? [result.deviations++, result.deviationExamples]
        : [result.differences++, result.examples]
      if (count < examplesMax) examples.push({ database: sides.database, key: printable(key), difference })
    }
  }
}

const clauses: Readonly<Record<Difference | Deviation, string>> = {
  missing: 'is missing in the target',
  extra: 'is only in the target',
  type: 'has another type',
  expiry: 'has another expiry time',
  value: 'has another value',
  rounding: 'has scores with other last digits',
  order: 'has the same elements in another order, as after SORT',
  padding: 'has zero bytes that the target lacks'
}

const lineOf = ({ key, database, difference }: Example): string =>
  `  "${key}" in database ${database} ${clauses[difference]}.`

export function showComparison(comparison: Comparison, display: Display): void {
  const { extent, keys, largeKeys, differences, examples, deviations, deviationExamples } = comparison
  const none = largeKeys === 0 ? 'no differences' : 'no differences in the parts that were read'
  const outcome = differences === 0 ? none : plural(differences, 'difference')
  const lines = [`Compared ${extent === 'full' ? 'all' : 'a sample of'} ${plural(keys, 'key')}: ${outcome}.`]
  lines.push(...examples.map(lineOf))
  if (deviations > 0)
    lines.push(
      `Accepted ${plural(deviations, 'deviation')}, which a replica of Redis may have too:`,
      ...deviationExamples.map(lineOf)
    )
  if (largeKeys > 0)
    lines.push(
      `Of ${plural(largeKeys, 'key')} over ${sizeText(dumpedBytesMax)}, only type, length and expiry were compared.`
    )
  display.notice('compared', lines.join('\n'), comparison)
}

interface Verdict {
  readonly key: Buffer
  readonly difference: Difference | Deviation | undefined
  readonly isLarge: boolean
}

interface Sides {
  readonly attempt: FollowAttempt
  readonly applier: Applier
  /** A connection to the master, on which `database` is selected. */
  readonly source: SourceConnection
  /** Whether the statistics of the master have SORT. */
  readonly hasSorted: boolean
  readonly database: number
  readonly writers: Writers
}

const pageBytes = 2 ** 20

// The keys are passed as arguments, because Redis Cluster refuses declared keys of different slots.
const script = `
local lengths = {string = 'STRLEN', hash = 'HLEN', list = 'LLEN', set = 'SCARD', zset = 'ZCARD', stream = 'XLEN'}
local rows, bytes = {}, 0
for i, key in ipairs(ARGV) do
  local kind, size = redis.call('TYPE', key).ok, redis.call('MEMORY', 'USAGE', key) or 0
  local read = size > ${dumpedBytesMax} and lengths[kind] or 'DUMP'
  rows[i] = {kind, math.min(redis.call('PEXPIRETIME', key), ${Number.MAX_SAFE_INTEGER}), redis.call(read, key), read}
  bytes = bytes + size
  if bytes > ${pageBytes} then break end
end
return {redis.call('INFO', 'replication'), redis.call('TIME'), rows}`

/** Compares as many of the first keys as fit into one reply, and at least one. */
async function compareKeys(keys: readonly Buffer[], sides: Sides): Promise<Verdict[]> {
  const { nowMs, rows, targetRows } = await readBoth(keys, sides)
  return rows.map((row, at) => ({
    key: keys[at] as Buffer,
    difference: differenceOf(row, targetRows[at] as Row, nowMs, sides.hasSorted),
    isLarge: typeof row[2] === 'number'
  }))
}

async function readBoth(keys: readonly Buffer[], { attempt, applier, source, database, writers }: Sides) {
  const { feed } = applier
  // The applier may apply what has been received, because the script will see a later or equal offset.
  applier.offsetMax = feed.offset
  try {
    const reply = await source.call('EVAL_RO', script, 0, ...keys)
    if (reply instanceof ReplyError) throw source.refusal('the script of the comparison', reply)
    const [text = null, time, all] = itemsIn(reply)
    const info = infoIn(text)
    const rows = itemsIn(all).map(itemsIn)
    const hasFailedOver = (): boolean => info.get('master_replid') !== feed.id
    applier.offsetMax = Number(info.get('master_repl_offset'))
    await attempt.until(() => hasFailedOver() || feed.storedOffset() >= applier.offsetMax)
    if (hasFailedOver()) throw temporaryExit('The source has had a failover.')
    const targetRows: Row[] = []
    const reads = writers.all.map(async (writer) => {
      const own = [...keys.slice(0, rows.length).entries()].filter(([, key]) => writers.ownerOf(key) === writer)
      const requests = own.flatMap(([at, key]) => ['TYPE', 'PEXPIRETIME', readOf(rows[at])].map((name) => [name, key]))
      const replies = await writer.connection.read(database, requests)
      for (const [i, [at]] of own.entries()) targetRows[at] = replies.slice(3 * i, 3 * i + 3)
    })
    await Promise.all(reads)
    const [seconds = 0, microseconds = 0] = itemsIn(time).map((word) => Number(String(word)))
    return { nowMs: seconds * 1000 + microseconds / 1000, rows, targetRows }
  } finally {
    applier.offsetMax = Number.POSITIVE_INFINITY
  }
}

/** The command that has read the key at the source. Only known names pass, because the target has to run it too. */
const readOf = (row: Row | undefined): string => /^((STR|[HLX])LEN|[SZ]CARD)$/.exec(String(row?.[3]))?.[0] ?? 'DUMP'
