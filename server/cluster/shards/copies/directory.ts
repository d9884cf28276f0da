// The data directory of a shard, or a copy of it, outside a running member.
//
// A copy has the slots and addresses of its moment, so no server starts with it until its slots are assigned. The mark
// for that is a file and not a record, because later copies must not inherit it.
import { existsSync } from 'node:fs'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type CopyOptions, open, type TakeoverOption } from '../../../../lib/index.ts'
import { invalid, VarveError } from '../../../../lib/internal/base.ts'
import { markKey, recordPrefix } from '../../../../lib/internal/indexes.ts'
import { allowTakeover, Database, type KeyOption, keyOption } from '../../../../lib/internal/tools.ts'
import { slotsIn } from '../../../base/topology/shards/map.ts'
import { parseRecord, type ShardRecord, shardRecordKey } from '../../../base/topology/shards/record.ts'
import { maskOf, type Slots, without } from '../../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { Databases } from '../../../core/store/databases.ts'
import { restoredKey } from '../../../core/store/shard-indexes.ts'
import { databaseIndexes } from '../../../core/store/store.ts'
import { shardNameOf } from './assign-slots.ts'

const markName = 'shard.settled'
/** Holds restored shards until all are complete, so that a killed restore leaves no part of a cluster to start. */
export const stagingName = '.incomplete'
const batchKeys = 4_096

export async function recordIn(db: Pick<Database, 'system' | 'path'>): Promise<ShardRecord | undefined> {
  const stored = await db.system.get(shardRecordKey)
  try {
    return stored === undefined ? undefined : parseRecord(stored)
  } catch (error) {
    const text = `The slots of ${db.path} cannot be read. ${(error as Error).message} Upgrade varve.`
    throw new VarveError('VARVE_UNSUPPORTED', text)
  }
}

export async function recordAt(directory: string, key: KeyOption = {}): Promise<ShardRecord | undefined> {
  await using db = await open(directory, { ...key, readOnly: true })
  return await recordIn(db)
}

export const copyAdvice = (directory: string, record: ShardRecord): string =>
  `${directory} is a copy of the shard "${shardNameOf(record)}". To replace that shard in its cluster, run ` +
  `"varve shards rejoin ${directory}". To use its keys without shards, run "varve shards detach ${directory}".`

/** For a directory with which a new group is about to be founded. */
export async function refuseUnassigned(directory: string, key: KeyOption = {}): Promise<void> {
  const record = existsSync(join(directory, markName)) ? undefined : await recordAt(directory, key)
  if (record !== undefined) throw invalid(copyAdvice(directory, record))
}

/** A server would begin an empty database beside the restored shards. */
export async function refuseRestoredSet(directory: string): Promise<void> {
  const names = existsSync(join(directory, 'CURRENT')) ? [] : await readdir(directory).catch(() => [])
  if (names.includes(stagingName))
    throw invalid(`A restore into ${directory} is running or was interrupted. If it has ended, repeat it.`)
  const shard = names.map((name) => join(directory, name)).find((path) => existsSync(join(path, markName)))
  if (shard !== undefined)
    throw invalid(
      `${directory} is not empty: it has a directory for each shard. A member needs one of them, such as ${shard}.`
    )
}

/** A server without a cluster would show hidden keys. It would also write keys of all slots, as would an import. */
export async function refuseShard(db: Pick<Database, 'system' | 'path'>): Promise<void> {
  const record = await recordIn(db)
  if (record !== undefined)
    throw invalid(`Only the members of a shard can serve or change its keys. ${copyAdvice(db.path, record)}`)
}

/** Leaves all other errors and warnings to the code that opens the directory for writing. */
export async function refuseShardAt(directory: string, key: KeyOption): Promise<void> {
  await using db = await open(directory, { ...key, readOnly: true, events: { 'time-ahead': () => {} } }).catch(
    () => undefined
  )
  if (db !== undefined) await refuseShard(db)
}

/**
 * Deletes the keys of the slots that are not kept, and replaces the record, or removes it. Returns the number of deleted
 * keys. After an interruption the directory is still a copy, and the call can be repeated.
 */
export async function applyAssignment(
  directory: string,
  {
    record,
    kept,
    takeOverArchive
  }: { readonly record: ShardRecord | undefined; readonly kept: Slots } & TakeoverOption,
  { encryptionKey, ...options }: CopyOptions & KeyOption = {}
): Promise<number> {
  const bytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
  await using db = await open(directory, {
    ...bytes,
    ...keyOption(encryptionKey),
    createIfMissing: false,
    durability: 'os'
  })
  db.skipUnbuiltIndexes()
  await rm(join(directory, markName), { force: true })
  const before = await recordIn(db)
  const hasOthers =
    (before?.move ?? before?.outdated) !== undefined || without(slotsIn(before?.owned ?? []), kept).length > 0
  const deleted = hasOthers ? await deleteOthers(db, maskOf(kept), options) : 0
  if (before?.move !== undefined && before.move.targetId === before.shardId) await askForSweeps(db)
  await (record === undefined ? db.system.del(restoredKey) : db.system.put(restoredKey, true))
  await (record === undefined ? db.system.del(shardRecordKey) : db.system.put(shardRecordKey, record))
  await db.flush()
  if (takeOverArchive) await allowTakeover(db as Database<unknown, unknown>)
  if (record !== undefined) await writeFile(join(directory, markName), '', { flush: true })
  return deleted
}

/** The hashes of an unfinished move can leave orphans in indexes (moves/moved-hashes.ts). */
async function askForSweeps({ system }: Pick<Database, 'system'>): Promise<void> {
  for await (const key of system.keys({ prefix: recordPrefix })) {
    const id = Number(key.slice(recordPrefix.length))
    await system.batch([markKey(id, 'swept'), markKey(id, 'sweep')].map((mark) => ({ type: 'del', key: mark })))
  }
}

async function deleteOthers(db: Database<Buffer, Buffer>, kept: Uint8Array, options: CopyOptions): Promise<number> {
  const { orphanGc } = Database.componentsOf(db as Database<unknown, unknown>)
  orphanGc.end()
  const databases = new Databases(db, () => false)
  const spaces = databaseIndexes.flatMap((one) =>
    databases.storedIdOf(one) === undefined ? [] : [databases.spaceOf(one)]
  )
  const total = spaces.reduce((sum, space) => sum + space.estimateCount({ collections: true }), 0)
  let read = 0
  let deleted = 0
  for (const space of spaces) {
    const batch: { type: 'del'; key: Buffer }[] = []
    const write = async (): Promise<void> => {
      options.signal?.throwIfAborted()
      deleted += batch.length
      await space.batch(batch.splice(0))
      options.onProgress?.(Math.min(read, total), total)
    }
    for await (const key of space.keys({ collections: true })) {
      if (kept[slotOf(key)] === 0) batch.push({ type: 'del', key })
      if (++read % batchKeys === 0) await write()
    }
    await write()
  }
  // A later move may bring these collections again, and must not meet their old parts.
  await orphanGc.runWholePass()
  return deleted
}
