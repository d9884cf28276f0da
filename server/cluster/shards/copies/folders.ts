// Where a group keeps its backups or its archive below the configured place, which all groups may share:
//
//   shards-<cluster id>/<name>-<shard id>   a shard; the folders of one sharded cluster are a *set*
//   empty-<id>                              a group with `shards.*` and no keys, before it is added or after its removal
//   suspended-<time>                        a suspended group, which must not write to the folder of its original
//   the place itself                        any other group
//
// A restored set has a new cluster id, so it never writes to the folders of its original.
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { BucketOptions, Database } from '../../../../lib/index.ts'
import { isUrl } from '../../../../lib/internal/base.ts'
import { openBucket } from '../../../../lib/internal/tools.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { Databases } from '../../../core/store/databases.ts'
import { databaseIndexes } from '../../../core/store/store.ts'
import { shardNameOf } from './assign-slots.ts'
import { recordIn } from './directory.ts'

const short = (id: string): string => id.replace(/\W/g, '').slice(0, 12)

export const fileNameOf = (record: ShardRecord): string => shardNameOf(record).replace(/^\.|[^\w.-]/g, '_')

export const folderOfShard = (record: ShardRecord): string =>
  record.map.removedIds.includes(record.shardId)
    ? `empty-${short(record.shardId)}`
    : `shards-${short(record.map.id)}/${fileNameOf(record)}-${short(record.shardId)}`

export async function shardFolderOf(db: Database<Buffer, Buffer>): Promise<string | undefined> {
  const record = await recordIn(db)
  return record && folderOfShard(record)
}

export function below(place: string, folder: string): string {
  return isUrl(place) ? `${place.trim().replace(/\/+$/, '')}/${folder}` : join(place, folder)
}

/** Returns a function that tells where the group keeps its copies at present. */
export function groupPlace(
  db: Database<Buffer, Buffer>,
  groupId: string,
  mayJoin: boolean
): (place: string) => Promise<string> {
  let hadKeys = false
  return async (place) => {
    const record = await recordIn(db)
    hadKeys = record === undefined && (hadKeys || !mayJoin || (await hasKeys(db)))
    if (record?.suspension !== undefined) return below(place, `suspended-${record.suspension.sinceMs}`)
    if (record !== undefined) return below(place, folderOfShard(record))
    return hadKeys ? place : below(place, `empty-${short(groupId)}`)
  }
}

async function hasKeys(db: Database<Buffer, Buffer>): Promise<boolean> {
  const databases = new Databases(db, () => false)
  for (const database of databaseIndexes) {
    if (databases.storedIdOf(database) === undefined) continue
    if ((await databases.spaceOf(database).keys({ limit: 1, collections: true }).all()).length > 0) return true
  }
  return false
}

/**
 * The folders directly in a directory or below a URL. Beside `backups` it looks only for sets, because S3 would have to
 * pass all delete markers of an archive to find its folder `log`.
 */
export async function foldersIn(
  place: string,
  options: BucketOptions & { signal?: AbortSignal | undefined }
): Promise<string[]> {
  const bucket = openBucket(isUrl(place) ? place : pathToFileURL(resolve(place)).href, options)
  try {
    const named = (startsWith: string): Promise<string[]> => bucket.folders('', { startsWith, signal: options.signal })
    return (await named('backups')).includes('backups') ? ['backups', ...(await named('shards-'))] : await named('')
  } finally {
    bucket.close()
  }
}

export const isSet = (place: string): boolean => /(^|[\\/])shards-\w{12}[\\/]*$/.test(place.trim())

export const hasCopies = (folders: readonly string[]): boolean => folders.includes('backups') || folders.includes('log')

export const isShardFolder = (name: string): boolean => /-[\da-f]{12}$/.test(name)
