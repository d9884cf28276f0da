// Turns the copy of a shard into the data directory of that shard, or into a database without shards.

import { readdir } from 'node:fs/promises'
import { open } from '../../../lib/index.ts'
import { ownerOf } from '../../../lib/internal/member.ts'
import { isIgnorable } from '../../../lib/internal/tools.ts'
import { slotsIn } from '../../base/topology/shards/map.ts'
import type { ShardRecord } from '../../base/topology/shards/record.ts'
import { slotsText } from '../../base/topology/shards/slot-set.ts'
import {
  type Assignment,
  assignSlotsInCluster,
  type Living,
  obstacleTo,
  shardNameOf
} from '../../cluster/shards/copies/assign-slots.ts'
import { applyAssignment, recordAt } from '../../cluster/shards/copies/directory.ts'
import { type ClientFlags, withClient } from '../../tooling/connection/address.ts'
import { textIn } from '../../tooling/connection/replies.ts'
import type { JsonFlag } from '../../tooling/local/copying.ts'
import { databaseExit } from '../../tooling/local/database-errors.ts'
import { keyFor } from '../../tooling/local/storage-key.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { plural, print, printJson, say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'

export interface RejoinFlags extends ClientFlags {
  readonly acceptLoss?: boolean
  readonly empty?: readonly string[]
}

export async function applyWithProgress(
  dir: string,
  assignment: Parameters<typeof applyAssignment>[1],
  signal?: AbortSignal
): Promise<number> {
  const progress = new Progress('check keys')
  const onProgress = (done: number, total: number): void => progress.update({ done, total })
  try {
    return await applyAssignment(dir, assignment, { ...(await keyFor(dir)), onProgress, ...(signal && { signal }) })
  } catch (error) {
    throw databaseExit(error)
  } finally {
    progress.end()
  }
}

async function recordOfCopy(dir: string, adviceIfUnsharded: string): Promise<ShardRecord> {
  const fail = (error: unknown) => Promise.reject(databaseExit(error))
  const key = await keyFor(dir)
  const record = await recordAt(dir, key).catch(fail)
  if (record === undefined) throw exit(exitCodes.usage, `${dir} is not a copy of a shard. ${adviceIfUnsharded}`)
  if ((await ownerOf(dir, undefined, key).catch(fail))?.member === undefined) return record
  throw exit(exitCodes.usage, `${dir} belongs to a member. Use a copy of it: "varve checkpoint ${dir} <target>".`)
}

const unshardedAdvice = (dir: string): string =>
  'It may be from before "varve shards init" or "add". Use a later copy from the folder of the shard, which "varve backups" lists.\n' +
  'If there is none, run "varve shards rejoin <new dir> --empty <name> --accept-loss". ' +
  `"varve export --dir ${dir}" then gives you the old keys. Import only those that were lost, because the other shards have newer values.`

const lossAdvice =
  'Use a later copy. With --accept-loss these slots are empty; an earlier copy of their former shard has their older keys.'

const lineOf = (dir: string, slots: string, deletedKeys: number): string =>
  `${dir} has ${slots === '' ? 'no slots' : `the slots ${slots}`}; deleted ${plural(deletedKeys, 'key')} of other slots.`

/** Stands for a copy from before the shard had any slots. */
function emptyRecordOf(name: string, { map, shards }: Living, { acceptLoss }: RejoinFlags): ShardRecord {
  const shard = shards.find((each) => each.name === name)
  if (shard === undefined)
    throw exit(
      exitCodes.failed,
      `There is no shard ${name}. The cluster has ${shards.map((each) => each.name).join(', ')}.`
    )
  if (!acceptLoss) throw exit(exitCodes.usage, `--empty gives up all keys of ${name}. Confirm that with --accept-loss.`)
  return { formatVersion: 1, shardId: shard.id, owned: [], ended: [], map }
}

/** The directories for the shards of --empty. */
async function newDirsIn(dirs: readonly string[], { empty = [] }: RejoinFlags): Promise<readonly string[]> {
  if (empty.length > dirs.length) throw exit(exitCodes.usage, 'Name a new directory for each shard of --empty.')
  const newDirs = dirs.slice(dirs.length - empty.length)
  for (const dir of newDirs) {
    if (!(await readdir(dir).catch(() => [])).every(isIgnorable))
      throw exit(exitCodes.usage, `${dir} is not empty. --empty needs a new directory.`)
  }
  return newDirs
}

export async function rejoin(dirs: readonly string[], flags: RejoinFlags): Promise<void> {
  const records: ShardRecord[] = []
  const newDirs = await newDirsIn(dirs, flags)
  for (const dir of dirs.slice(0, dirs.length - newDirs.length))
    records.push(await recordOfCopy(dir, unshardedAdvice(dir)))
  const text = textIn(await withClient(flags, (wire) => wire.call('VARVE.SHARDS', 'STATUS')))
  if (text === undefined)
    throw exit(exitCodes.failed, 'That server is no shard. Name a member of a running shard with --host and --port.')
  const living = JSON.parse(text) as Living
  records.push(...(flags.empty ?? []).map((name) => emptyRecordOf(name, living, flags)))
  const obstacle = obstacleTo(records, living)
  if (obstacle !== undefined) throw exit(exitCodes.failed, obstacle)
  const { shards, faults } = assignSlotsInCluster(records, living, flags.empty)
  if (faults.length > 0 && !flags.acceptLoss) throw exit(exitCodes.failed, [...faults, lossAdvice].join('\n'))
  for (const fault of faults) say(`Warning: ${fault}`)
  for (const dir of newDirs)
    await (await open(dir, await keyFor(dir)).catch((error) => Promise.reject(databaseExit(error)))).close()
  const done = []
  for (const [at, dir] of dirs.entries()) {
    const assignment = shards[at] as Assignment
    const deletedKeys = await applyWithProgress(dir, { ...assignment, takeOverArchive: true })
    done.push({
      name: shardNameOf(assignment.record),
      dir,
      slots: slotsText(slotsIn(assignment.record.owned)),
      deletedKeys
    })
  }
  if (flags.json) return printJson({ shards: done })
  for (const { dir, slots, deletedKeys } of done) print(lineOf(dir, slots, deletedKeys))
  print(
    'Start one member of the shard with its directory, and the others with empty ones. Never start the old directories again.'
  )
  if (newDirs.length > 0)
    print('If an empty shard has an old archive, it refuses writes until "varve backup --take-over-archive".')
}

export async function detach(dir: string, { json }: JsonFlag): Promise<void> {
  const kept = slotsIn((await recordOfCopy(dir, 'It can be used without shards as it is.')).owned)
  const deletedKeys = await applyWithProgress(dir, { record: undefined, kept })
  if (json) printJson({ dir, slots: slotsText(kept), deletedKeys })
  else print(`${lineOf(dir, slotsText(kept), deletedKeys)} It is a database without shards.`)
}
