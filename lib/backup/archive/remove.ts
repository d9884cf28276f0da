// Removes all objects of an archive. It needs no key.
//
//   bases → tables → leases → the log, from its beginning
//
// The last log object goes last. So an interruption leaves an archive that is recognised as one, and a restore of it gives
// the newest moment or fails, but never gives an older one.

import { isCorruption, VarveError } from '../../base/errors.ts'
import { type Disk, isNotFound } from '../../disk/fs.ts'
import { readIdentity } from '../../disk/identity.ts'
import { type ArchiveOptions, archiveSettingsOf } from '../../options/archive.ts'
import { parseLocation } from '../../options/bucket.ts'
import { type Bucket, openBucket, probeName } from '../buckets/bucket.ts'
import { removeEmptyStore } from '../buckets/file-store.ts'
import { OutageWait } from '../buckets/outage.ts'
import { inParallel } from '../copies/parallel.ts'
import { cataloguePattern } from '../copies/repository/files.ts'
import { leasePattern } from '../copies/repository/lease.ts'
import { isUnreadable, removablePattern } from '../copies/repository/repository.ts'
import { Chain, logObjectName, requestsMax } from './log/chain.ts'
import { checkMounted } from './restore/missing.ts'

/**
 * Rejects with VARVE_INVALID_ARGUMENT if the URL has plain backups, and with VARVE_ARCHIVE_CONFLICT if `directory` has a
 * database that does not own the archive. Objects of other programs stay.
 */
export async function removeArchive(disk: Disk, directory: string, options: ArchiveOptions): Promise<void> {
  const { url } = archiveSettingsOf(options)
  const bucket = openBucket(url, options).waitingWith(new OutageWait(options))
  const signal = options.signal ?? new AbortController().signal
  const remove = (names: AsyncIterator<string>): Promise<void> =>
    inParallel(names, requestsMax, (name) => bucket.delete(name, { signal }))
  try {
    const chain = new Chain(bucket, signal)
    const { number: last } = await chain.findEnd()
    if (last === 0) await checkMounted(disk, url)
    else await checkOwner(disk, directory, chain, last)
    // Tables without a log are those of an unfinished plain backup.
    for (const folder of last === 0 ? [] : ['backups', 'tables', 'locks'])
      await remove(ownNamesIn(bucket, folder, signal))
    await bucket.delete(probeName, { signal })
    // The first log object may stand for an empty base.
    if (last > 1) await bucket.delete(logObjectName(1), { signal })
    await remove(logNamesBefore(chain, last))
    await bucket.delete(logObjectName(last), { signal })
  } finally {
    bucket.close()
  }
  const location = parseLocation(url)
  if (location.kind === 'file') await removeEmptyStore(disk, location.path)
}

// A database or an archive that is damaged has to stay removable.
async function checkOwner(disk: Disk, directory: string, chain: Chain, last: number): Promise<void> {
  const identity = await readIdentity(disk, directory).catch((error) => {
    if (!isNotFound(error) && !isCorruption(error)) throw error
  })
  if (identity === undefined) return
  const end = await chain.read(last).catch((error) => {
    if (!isUnreadable(error)) throw error
  })
  if (end === undefined || end.link.database === identity) return
  throw new VarveError(
    'VARVE_ARCHIVE_CONFLICT',
    `The archive ${chain.bucket.url} belongs to another database than ${directory}, so nothing was removed. ` +
      'To remove both, call destroy without the option archive, and then with it.'
  )
}

async function* ownNamesIn(bucket: Bucket, folder: string, signal: AbortSignal): AsyncGenerator<string> {
  for await (const { name } of bucket.list(folder, { signal })) {
    const path = `${folder}/${name}`
    if (cataloguePattern.test(path) || removablePattern.test(path) || leasePattern.test(name)) yield path
  }
}

async function* logNamesBefore(chain: Chain, last: number): AsyncGenerator<string> {
  for await (const { number } of chain.list(1, last - 1)) yield logObjectName(number)
}
