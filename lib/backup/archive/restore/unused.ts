// Keeps a new database from beginning beside the archive of another one. That usually means that its disk is lost or not
// mounted, and that the operator wants the data of the archive.

import { VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import type { ArchiveOptions } from '../../../options/archive.ts'
import { type Bucket, openBucket } from '../../buckets/bucket.ts'
import { cataloguePattern } from '../../copies/repository/files.ts'
import { logNamePattern } from '../log/chain.ts'

const answerMsMax = 3_000

/**
 * Rejects with VARVE_ARCHIVE_CONFLICT if the archive has a backup or a log object. A bucket that fails or is silent stops
 * no creation: the database then gets its conflict from the first upload.
 */
export async function checkUnused(archive: ArchiveOptions, directory: string): Promise<void> {
  const bucket = openBucket(archive.url, archive)
  const cancel = timers.after(answerMsMax, () => bucket.close())
  const isUsed = await hasObjects(bucket).catch(() => false)
  cancel()
  bucket.close()
  if (!isUsed) return
  throw new VarveError(
    'VARVE_ARCHIVE_CONFLICT',
    `${directory} has no database, but its archive ${bucket.url} has the data of one. If a disk is missing, mount it. ` +
      'To restore that data, set restoreIfMissing, which is archive.restore_if_missing for a server. ' +
      'To begin without it, choose another URL.'
  )
}

// The bases come first, because S3 would have to pass the delete markers of all pruned log objects. Other names
// may belong to another program that uses the same prefix.
async function hasObjects(bucket: Bucket): Promise<boolean> {
  const options = { attempts: 1 }
  for await (const { name } of bucket.list('backups', options))
    if (cataloguePattern.test(`backups/${name}`)) return true
  for await (const { name } of bucket.list('log', options)) if (logNamePattern.test(name)) return true
  return false
}
