// Restores the copies of all shards as a new sharded cluster. It reads their records first, so a set is refused before
// its data is copied, and each machine can restore only its own shard.

import { createHash, randomBytes } from 'node:crypto'
import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { join, relative } from 'node:path'
import {
  archiveSpans,
  type BackupInfo,
  backups,
  type ListBackupsOptions,
  open,
  type Restored,
  type RestoreOptions,
  restore
} from '../../../lib/index.ts'
import { isIgnorable, restoreSystemRecord } from '../../../lib/internal/tools.ts'
import { syncDirectory } from '../../base/files/sync-directory.ts'
import { mergeMaps, slotsIn } from '../../base/topology/shards/map.ts'
import { type ShardRecord, shardRecordKey } from '../../base/topology/shards/record.ts'
import { slotsText } from '../../base/topology/shards/slot-set.ts'
import { type Assignment, assignSlotsInSet, shardNameOf } from '../../cluster/shards/copies/assign-slots.ts'
import { recordAt, stagingName } from '../../cluster/shards/copies/directory.ts'
import { fileNameOf } from '../../cluster/shards/copies/folders.ts'
import { keyFor, keysOfRestore } from '../../tooling/local/storage-key.ts'
import { codeOf, exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'
import { applyWithProgress } from './assign-slots.ts'
import { shardPlacesOf, unlessMissing } from './places.ts'
import { hasTables, keepOnly, lockName, reopenRestore } from './staging.ts'

export interface SetFlags {
  readonly time?: number
  readonly shard?: string
  readonly clusterId?: string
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

const removal = { recursive: true, force: true } as const

const advice =
  'Add the folder of a missing shard, or choose a moment without a move with --time; "varve backups" lists the copies. ' +
  'If the cluster runs, make a new set with "varve backup". With --accept-loss, a slot goes to its later owner, and one ' +
  'without an owner is empty.'

/** After a failure, `dir` has at most the tables with which the next call continues. */
export async function restoreSet(
  set: string,
  dir: string,
  flags: SetFlags,
  options: ListBackupsOptions
): Promise<RestoredShard[]> {
  const isNew = (await mkdir(dir, { recursive: true, mode: 0o700 })) !== undefined
  const names = async () => (await readdir(dir)).filter((name) => !isIgnorable(name))
  const [other] = await names()
  if (other !== undefined)
    throw exit(exitCodes.usage, `${dir} is not empty: it holds ${other}. Empty it, or restore into a new directory.`)
  const staging = join(dir, stagingName)
  // The lock of an empty database tells a running restore from the remains of a killed one.
  const lock = await open(join(staging, lockName))
  const removeStaging = () => lock.close().finally(() => rm(staging, removal))
  let hasBegun = false
  try {
    await rm(join(staging, '.record'), removal)
    const copies = await copiesOf(set, join(staging, '.record'), flags, options)
    const assignments = assignmentsOf(copies, flags)
    hasBegun = true
    const restored = await restoreCopies(copies, assignments, staging, flags, options)
    await moveEntries(staging, dir)
    await removeStaging()
    await syncDirectory(dir)
    return restored.map((shard) => ({ ...shard, dir: join(dir, relative(staging, shard.dir)) }))
  } catch (error) {
    for (const name of await names()) await rm(join(dir, name), removal)
    const mayContinue = !options.signal?.aborted && (!hasBegun || codeOf(error) === 'VARVE_BUCKET')
    if (mayContinue && (await hasTables(staging))) {
      await lock.close()
      throw error
    }
    await removeStaging()
    if (isNew) await rm(dir, removal)
    throw error
  }
}

/** With --shard, the entries are the files of one database. It exists from CURRENT on, so that comes last. */
async function moveEntries(from: string, to: string): Promise<void> {
  const names = (await readdir(from)).sort((a, b) => Number(a === 'CURRENT') - Number(b === 'CURRENT'))
  for (const name of names) if (name !== lockName) await rename(join(from, name), join(to, name))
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
    await rm(scratch, removal)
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
  const backup = isArchive ? undefined : backupAt(await backups(place, options), time)
  if (!isArchive && backup === undefined) return undefined
  const asked = backup === undefined ? { time } : { backup: backup.id }
  const { sequence, timeMs = backup?.createdMs ?? 0 } = await restoreSystemRecord(place, scratch, shardRecordKey, {
    ...options,
    ...(await keysOfRestore()),
    ...asked
  })
  const record = await recordAt(scratch, await keyFor(scratch))
  return record && { place, moment: isArchive ? { sequence } : asked, timeMs, record }
}

/** A damaged backup has no time. It is passed over only if the user has asked for an earlier state. */
function backupAt(listed: readonly BackupInfo[], time: number | undefined): BackupInfo | undefined {
  const at = listed.findLastIndex(({ createdMs, error }) => error === undefined && createdMs <= (time ?? createdMs))
  for (const { error } of listed.slice(at + 1)) {
    if (error === undefined) break
    if (time === undefined) throw exit(exitCodes.damaged, `${error} Choose earlier backups with --time.`)
    say(`Warning: ${error}`)
  }
  const later = listed.find(({ createdMs }, i) => i < at && createdMs > (time ?? createdMs))
  if (later !== undefined) {
    const order = `Backup ${listed[at]?.id} has an earlier date than backup ${later.id}, so a clock was wrong.`
    say(`Warning: ${order} It may have writes from after this time.`)
  }
  return listed[at]
}

/**
 * The first half is random, because two restores of the same copies must not meet in etcd or in an archive. The second
 * half shows whether shards that are restored one by one get their slots from the same copies.
 */
function idOf(copies: readonly Copy[], given: string | undefined): string {
  const random = given?.slice(0, 16) ?? randomBytes(8).toString('hex')
  const content = JSON.stringify([random, copies.map(({ record, moment }) => [record.map.id, record.shardId, moment])])
  const id = random + createHash('sha256').update(content).digest('hex').slice(0, 16)
  if (id === (given ?? id)) return id
  throw exit(
    exitCodes.failed,
    `The cluster ${given} was restored from other copies. Check the id, and restore all shards with the same absolute --time in the past.`
  )
}

/** The slots of each copy in the new cluster. It throws if the copies or the flags do not fit. */
function assignmentsOf(copies: readonly Copy[], { shard, clusterId, acceptLoss }: SetFlags): readonly Assignment[] {
  const records = copies.map(({ record }) => record)
  const { shards, faults } = assignSlotsInSet(records, idOf(copies, clusterId))
  if (faults.length > 0 && !acceptLoss) throw exit(exitCodes.failed, [...faults, advice].join('\n'))
  if (shard !== undefined && !records.map(shardNameOf).includes(shard))
    throw exit(exitCodes.usage, `The set has no shard "${shard}". It has ${records.map(shardNameOf).join(', ')}.`)
  for (const fault of faults) say(`Warning: ${fault}`)
  for (const { id, name } of records.map(({ map }) => map).reduce(mergeMaps).shards) {
    if (!records.some(({ shardId }) => shardId === id))
      say(`Warning: The set has no copy of "${name}" for this moment. The new cluster lacks that shard and its writes.`)
  }
  return shards
}

async function restoreCopies(
  copies: readonly Copy[],
  assignments: readonly Assignment[],
  dir: string,
  { shard }: SetFlags,
  options: ListBackupsOptions
): Promise<RestoredShard[]> {
  await keepOnly(dir, shard === undefined ? copies.map(({ record }) => fileNameOf(record)) : 'files')
  const restored = new Map<Assignment, RestoredShard>()
  for (const [at, copy] of copies.entries()) {
    if (shard !== undefined && shard !== shardNameOf(copy.record)) continue
    const path = shard === undefined ? join(dir, fileNameOf(copy.record)) : dir
    const assignment = assignments[at] as Assignment
    restored.set(assignment, await restoreShard(copy, assignment, path, options))
  }
  // This comes last, because its compactions replace tables with which an interrupted restore could continue.
  for (const [assignment, one] of restored) await applyWithProgress(one.dir, assignment, options.signal)
  return [...restored.values()]
}

async function restoreShard(
  { place, moment, timeMs }: Copy,
  assignment: Assignment,
  dir: string,
  options: ListBackupsOptions
): Promise<RestoredShard> {
  const { record } = assignment
  const name = shardNameOf(record)
  const progress = new Progress(`restore ${name}`)
  const onProgress = (done: number, total: number): void => progress.update({ done, total, isBytes: true })
  const asked = { ...options, ...(await keysOfRestore()), ...moment, onProgress }
  await reopenRestore(dir)
  const restored = await restore(place, dir, asked).finally(() => progress.end())
  return { name, dir, clusterId: record.map.id, slots: slotsText(slotsIn(record.owned)), ...restored, timeMs }
}
