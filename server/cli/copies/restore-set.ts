// Restores the copies of all shards as a new sharded cluster. It reads their records first, so a set is refused before
// its data is copied, and each machine can restore only its own shard.
import { createHash, randomUUID } from 'node:crypto'
import { mkdir, readdir, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { restoreSystemRecord } from '../../../lib/database/backups.ts'
import {
  archiveSpans,
  backups,
  type ListBackupsOptions,
  type Restored,
  type RestoreOptions,
  restore
} from '../../../lib/index.ts'
import { recordAt } from '../../shards/copies/directory.ts'
import { fileNameOf } from '../../shards/copies/folders.ts'
import { nameOf, type Settled, settleSet } from '../../shards/copies/settle.ts'
import { slotsIn } from '../../topology/shards/map.ts'
import { type ShardRecord, shardRecordKey } from '../../topology/shards/record.ts'
import { slotsText } from '../../topology/shards/slot-set.ts'
import { exit, exitCodes } from '../support/exit.ts'
import { say } from '../support/output.ts'
import { Progress } from '../support/progress.ts'
import { shardPlacesOf, unlessMissing } from './places.ts'
import { settleWithProgress } from './settling.ts'

export interface SetFlags {
  readonly time?: number
  readonly shard?: string
  readonly acceptLoss?: boolean
}

export interface RestoredShard extends Restored {
  readonly name: string
  readonly dir: string
  readonly clusterId: string
  readonly slots: string
  readonly timeMs: number
}

interface Copy {
  readonly place: string
  /** Names the same state again, although the shard goes on writing. */
  readonly moment: RestoreOptions
  readonly timeMs: number
  readonly record: ShardRecord
}

const advice =
  'Choose a moment without a move with --time; "varve backups" lists the copies. If the cluster runs, make a new set with ' +
  '"varve backup". With --accept-loss, a slot goes to its later owner, and one without an owner is empty.'

/** `dir` is empty again after a failure. */
export async function restoreSet(
  set: string,
  dir: string,
  flags: SetFlags,
  options: ListBackupsOptions
): Promise<RestoredShard[]> {
  const isNew = (await mkdir(dir, { recursive: true, mode: 0o700 })) !== undefined
  const names = async () => (await readdir(dir)).filter((name) => name !== 'lost+found')
  if ((await names()).length > 0) throw exit(exitCodes.usage, `${dir} is not empty. Restore into a new directory.`)
  try {
    return await restoreCopies(await copiesOf(set, join(dir, '.record'), flags, options), dir, flags, options)
  } catch (error) {
    for (const name of await names()) await rm(join(dir, name), { recursive: true, force: true })
    if (isNew) await rmdir(dir)
    throw error
  }
}

async function copiesOf(
  set: string,
  scratch: string,
  { time }: SetFlags,
  options: ListBackupsOptions
): Promise<Copy[]> {
  const copies: Copy[] = []
  for (const place of await shardPlacesOf(set, options)) {
    const copy = await copyAt(place, scratch, time, options).catch(unlessMissing)
    await rm(scratch, { recursive: true, force: true })
    if (copy === undefined) continue
    const twin = copies.find(
      ({ record }) => record.shardId === copy.record.shardId || record.map.id !== copy.record.map.id
    )
    if (twin !== undefined)
      throw exit(exitCodes.failed, `${twin.place} and ${place} are not two shards of one cluster. Move one away.`)
    copies.push(copy)
  }
  const removedIds = copies.flatMap(({ record }) => record.map.removedIds)
  const present = copies.filter(({ record }) => !removedIds.includes(record.shardId))
  if (present.length > 0) return present
  throw exit(
    exitCodes.failed,
    `${set} has no copy of a shard${time === undefined ? '' : ` for ${new Date(time).toISOString()}`}. ` +
      '"varve backups" lists the copies, and --unsharded restores those from before "varve shards init".'
  )
}

async function copyAt(
  place: string,
  scratch: string,
  time: number | undefined,
  options: ListBackupsOptions
): Promise<Copy | undefined> {
  const isArchive = (await archiveSpans(place, options)).length > 0
  const backup = isArchive
    ? undefined
    : (await backups(place, options)).findLast(({ createdMs }) => time === undefined || createdMs <= time)
  if (!isArchive && backup === undefined) return undefined
  const asked = backup === undefined ? { time } : { backup: backup.id }
  const { sequence, timeMs = backup?.createdMs ?? 0 } = await restoreSystemRecord(place, scratch, shardRecordKey, {
    ...options,
    ...asked
  })
  const record = await recordAt(scratch)
  return record && { place, moment: isArchive ? { sequence } : asked, timeMs, record }
}

/** Shards that are restored one by one get the same id only if they were settled with the same copies. */
const idOf = (copies: readonly Copy[]): string =>
  createHash('sha256')
    .update(JSON.stringify(copies.map(({ record, moment }) => [record.map.id, record.shardId, moment])))
    .digest('hex')
    .slice(0, 32)

async function restoreCopies(
  copies: readonly Copy[],
  dir: string,
  { shard, acceptLoss }: SetFlags,
  options: ListBackupsOptions
): Promise<RestoredShard[]> {
  const records = copies.map(({ record }) => record)
  const id = shard === undefined ? randomUUID() : idOf(copies)
  const { shards, faults } = settleSet(records, id)
  if (faults.length > 0 && !acceptLoss) throw exit(exitCodes.failed, [...faults, advice].join('\n'))
  if (shard !== undefined && !records.map(nameOf).includes(shard))
    throw exit(exitCodes.usage, `The set has no shard "${shard}". It has ${records.map(nameOf).join(', ')}.`)
  for (const fault of faults) say(`Warning: ${fault}`)
  const restored: RestoredShard[] = []
  for (const [at, copy] of copies.entries()) {
    if (shard !== undefined && shard !== nameOf(copy.record)) continue
    const path = shard === undefined ? join(dir, fileNameOf(copy.record)) : dir
    restored.push(await restoreShard(copy, shards[at] as Settled, path, options))
  }
  return restored
}

async function restoreShard(
  { place, moment, timeMs }: Copy,
  settled: Settled,
  dir: string,
  options: ListBackupsOptions
): Promise<RestoredShard> {
  const { record } = settled
  const name = nameOf(record)
  const progress = new Progress(`restore ${name}`)
  const onProgress = (done: number, total: number): void => progress.update({ done, total, isBytes: true })
  const restored = await restore(place, dir, { ...options, ...moment, onProgress }).finally(() => progress.end())
  await settleWithProgress(dir, settled, options.signal)
  return { name, dir, clusterId: record.map.id, slots: slotsText(slotsIn(record.owned)), ...restored, timeMs }
}
