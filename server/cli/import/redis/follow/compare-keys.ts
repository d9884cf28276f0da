// Compares keys on both sides at the same offset, so that the result is exact even for a key that is written all the
// time. A script reads the keys and the offset at the source in one step. The applier stops at that offset until the
// target has been read.

import { ReplyError, type ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import { jsonTypeName } from '../../../../base/rdb/json/read-document.ts'
import { itemsIn } from '../../../../cli/connection/replies.ts'
import { temporaryExit } from '../../../../cli/connection/retry.ts'
import { type Expiring, releasedTime } from '../../../../core/store/import-record.ts'
import type { SourceConnection } from '../live/connection.ts'
import { infoIn } from '../live/nodes.ts'
import type { Applier } from './applier.ts'
import type { Attempt } from './attempt.ts'
import { type Difference, dumpedBytesMax } from './comparison.ts'
import { digestOf, documentDigestOf } from './dumps.ts'
import type { Writers } from './writers.ts'

export interface Verdict {
  readonly key: Buffer
  readonly difference: Difference | undefined
  /** Whether the length has taken the place of the value. */
  readonly isLarge: boolean
}

export interface Sides {
  readonly attempt: Attempt
  readonly applier: Applier
  /** It has selected the database. */
  readonly source: SourceConnection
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

/** The type, the expiry time, and the payload or length. At the source, the command that gave the last follows. */
type Row = readonly ReplyValue[]

/** Returns the verdicts on the first keys, at least one. */
export async function compareKeys(keys: readonly Buffer[], sides: Sides): Promise<Verdict[]> {
  const { nowMs, rows, targetRows } = await readBoth(keys, sides)
  return rows.map((row, at) => ({
    key: keys[at] as Buffer,
    difference: differenceOf(row, targetRows[at] as Row, nowMs),
    isLarge: typeof row[2] === 'number'
  }))
}

async function readBoth(keys: readonly Buffer[], { attempt, applier, source, database, writers }: Sides) {
  const { feed } = applier
  // What has been received is before the offset that the script will see.
  applier.offsetMax = feed.offset
  try {
    const reply = await source.call('EVAL_RO', script, 0, ...keys)
    if (reply instanceof ReplyError) throw source.refusal('the script of the comparison', reply)
    const [text = null, time, all] = itemsIn(reply)
    const [info, rows] = [infoIn(text), itemsIn(all).map(itemsIn)]
    const hasFailedOver = (): boolean => info.get('master_replid') !== feed.id
    applier.offsetMax = Number(info.get('master_repl_offset'))
    await attempt.until(() => hasFailedOver() || feed.storedOffset() >= applier.offsetMax)
    if (hasFailedOver()) throw temporaryExit('The source has had a failover.')
    const targetRows: Row[] = []
    const reads = writers.all.map(async (writer) => {
      const own = [...keys.slice(0, rows.length).entries()].filter(([, key]) => writers.ownerOf(key) === writer)
      const requests = own.flatMap(([at, key]) => ['TYPE', 'PEXPIRETIME', readOf(rows[at])].map((name) => [name, key]))
      const replies = await writer.group.read(database, requests)
      for (const [i, [at]] of own.entries()) targetRows[at] = replies.slice(3 * i, 3 * i + 3)
    })
    await Promise.all(reads)
    const [seconds = 0, microseconds = 0] = itemsIn(time).map((word) => Number(String(word)))
    return { nowMs: seconds * 1000 + microseconds / 1000, rows, targetRows }
  } finally {
    applier.offsetMax = Number.POSITIVE_INFINITY
  }
}

/** The source must not choose any command for the target. */
const readOf = (row: Row | undefined): string => /^((STR|[HLX])LEN|[SZ]CARD)$/.exec(String(row?.[3]))?.[0] ?? 'DUMP'

type Content = Readonly<Record<'type' | 'expiry' | 'value', string | number>> | undefined

/** What has expired by the clock of the source counts as missing, because its deletion may not have been sent yet. */
function contentOf(
  [type, time, read]: Row,
  nowMs: number,
  realTime: (ms: number, of: Expiring) => number,
  isDocument: boolean
): Content {
  const expiry = realTime(Number(time), 'key')
  if (expiry !== -1 && expiry <= nowMs) return undefined
  if (isDocument && Buffer.isBuffer(read))
    return { type: String(type).replace(jsonTypeName, 'string'), expiry, value: documentDigestOf(read) }
  const value = Buffer.isBuffer(read) ? digestOf(read, nowMs, (ms) => realTime(ms, 'field')) : String(read)
  return value === undefined ? undefined : { type: String(type), expiry, value }
}

export function differenceOf(sourceRow: Row, targetRow: Row, nowMs: number): Difference | undefined {
  const isDocument = String(sourceRow[0]) === jsonTypeName
  const source = contentOf(sourceRow, nowMs, (ms) => ms, isDocument)
  const target = contentOf(targetRow, nowMs, releasedTime, isDocument)
  if (source === undefined) return target && 'extra'
  if (target === undefined) return 'missing'
  return (['type', 'expiry', 'value'] as const).find((what) => source[what] !== target[what])
}
