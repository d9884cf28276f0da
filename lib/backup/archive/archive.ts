// Archive: the two parts of an archive, for the calls that read or prune it.
//
// log/ has the stored format, writer/ the work of an open database, and restore/ the way back to a database. history/
// turns log objects into the log of a restored database.

import { pathToFileURL } from 'node:url'
import type native from '#native'
import { isUrl } from '../../base/urls.ts'
import type { Disk } from '../../disk/fs.ts'
import type { BucketOptions } from '../../options/bucket.ts'
import { openBucket } from '../buckets/bucket.ts'
import type { OutageWait } from '../buckets/outage.ts'
import type { Cancellation } from '../copies/cancellation.ts'
import { type BackupRepository, withRepository } from '../copies/repository/repository.ts'
import { Chain, type ChainKeys } from './log/chain.ts'

export interface Archive {
  readonly chain: Chain
  readonly executor: native.Executor
  readonly repository: BackupRepository
}

/** `place` is a URL or an absolute path. Requests that are still running at the end are aborted. */
export async function withArchive<Result>(
  disk: Disk,
  place: string,
  options: BucketOptions & { readonly keys?: ChainKeys; readonly outage?: OutageWait },
  cancellation: Cancellation,
  use: (archive: Archive) => Promise<Result>
): Promise<Result> {
  const { signal } = cancellation
  const bucket = openBucket(isUrl(place) ? place : pathToFileURL(place).href, options).waitingWith(options.outage)
  try {
    return await withRepository(disk, bucket, 'read', { signal }, (repository) =>
      use({ chain: new Chain(bucket, signal, options.keys), repository, executor: disk.executor })
    )
  } catch (error) {
    throw cancellation.reason(error)
  } finally {
    bucket.close()
  }
}
