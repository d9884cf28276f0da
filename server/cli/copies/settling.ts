// Turns the copy of a shard into the data directory of that shard, or into a database without shards.
import { ownerOf } from '../../../lib/replica/member.ts'
import { recordAt, settleDirectory } from '../../shards/copies/directory.ts'
import { type Living, nameOf, obstacleTo, type Settled, settleInto } from '../../shards/copies/settle.ts'
import { slotsIn } from '../../topology/shards/map.ts'
import type { ShardRecord } from '../../topology/shards/record.ts'
import { slotsText } from '../../topology/shards/slot-set.ts'
import { type ClientFlags, withClient } from '../support/address.ts'
import { type JsonFlag, plural } from '../support/copying.ts'
import { databaseExit, exit, exitCodes } from '../support/exit.ts'
import { print, printJson, say } from '../support/output.ts'
import { Progress } from '../support/progress.ts'
import { textIn } from '../support/replies.ts'

export interface RejoinFlags extends ClientFlags {
  readonly acceptLoss?: boolean
}

export async function settleWithProgress(
  dir: string,
  settled: Parameters<typeof settleDirectory>[1],
  signal?: AbortSignal
): Promise<number> {
  const progress = new Progress('check keys')
  const onProgress = (done: number, total: number): void => progress.update({ done, total })
  try {
    return await settleDirectory(dir, settled, { onProgress, ...(signal && { signal }) })
  } catch (error) {
    throw databaseExit(error)
  } finally {
    progress.end()
  }
}

async function recordOfCopy(dir: string): Promise<ShardRecord> {
  const fail = (error: unknown) => Promise.reject(databaseExit(error))
  const record = await recordAt(dir).catch(fail)
  if (record === undefined) throw exit(exitCodes.usage, `${dir} is not a copy of a shard.`)
  if ((await ownerOf(dir).catch(fail))?.member === undefined) return record
  throw exit(exitCodes.usage, `${dir} belongs to a member. Use a copy of it: "varve checkpoint ${dir} <target>".`)
}

const lossAdvice =
  'Use a later copy. With --accept-loss these slots are empty; an earlier copy of their former shard has their older keys.'

const lineOf = (dir: string, slots: string, deletedKeys: number): string =>
  `${dir} has ${slots === '' ? 'no slots' : `the slots ${slots}`}; deleted ${plural(deletedKeys, 'key')} of other slots.`

export async function rejoin(dirs: readonly string[], flags: RejoinFlags): Promise<void> {
  const records: ShardRecord[] = []
  for (const dir of dirs) records.push(await recordOfCopy(dir))
  const text = textIn(await withClient(flags, (wire) => wire.call('VARVE.SHARDS', 'STATUS')))
  if (text === undefined)
    throw exit(exitCodes.failed, 'That server is no shard. Name a member of a running shard with --host and --port.')
  const living = JSON.parse(text) as Living
  const obstacle = obstacleTo(records, living)
  if (obstacle !== undefined) throw exit(exitCodes.failed, obstacle)
  const { shards, faults } = settleInto(records, living)
  if (faults.length > 0 && !flags.acceptLoss) throw exit(exitCodes.failed, [...faults, lossAdvice].join('\n'))
  for (const fault of faults) say(`Warning: ${fault}`)
  const done = []
  for (const [at, dir] of dirs.entries()) {
    const settled = shards[at] as Settled
    const deletedKeys = await settleWithProgress(dir, settled)
    done.push({ name: nameOf(settled.record), dir, slots: slotsText(slotsIn(settled.record.owned)), deletedKeys })
  }
  if (flags.json) return printJson({ shards: done })
  for (const { dir, slots, deletedKeys } of done) print(lineOf(dir, slots, deletedKeys))
  print(
    'Start one member of the shard with its directory, and the others with empty ones. Never start the old directories again.'
  )
}

export async function detach(dir: string, { json }: JsonFlag): Promise<void> {
  const kept = slotsIn((await recordOfCopy(dir)).owned)
  const deletedKeys = await settleWithProgress(dir, { record: undefined, kept })
  if (json) printJson({ dir, slots: slotsText(kept), deletedKeys })
  else print(`${lineOf(dir, slotsText(kept), deletedKeys)} It is a database without shards.`)
}
