// The archive of a server: its options from the configuration, and the restore with which a new cluster begins.

import { type ArchiveOptions, archiveSpans, type Database, open } from '../../lib/index.ts'
import { invalid, messageOf } from '../../lib/internal/base.ts'
import { checkArchiveUnused, type KeyOption } from '../../lib/internal/tools.ts'
import type { Effective } from '../base/config/load.ts'
import { foldersIn, hasCopies, isSet } from '../cluster/shards/copies/folders.ts'
import type { Log } from '../core/logging/log.ts'
import { codeOf } from './errors.ts'

export interface ArchiveContext {
  readonly effective: Effective
  readonly log: Log
  /** Ends a restore, and the wait for the other members. */
  readonly signal?: AbortSignal | undefined
  /** Receives the share of a restore that is done, from 0 to 1. */
  readonly onRestoring?: (share: number) => void
}

/** A stopping leader waits at most this long for its last upload. */
const lastUploadMs = 2_000
const spansMsMax = 30_000

/** The option `onWait` of a server's transfers. */
export const logWaits =
  (log: Log) =>
  (error: Error | undefined): void => {
    if (error === undefined) log.info({ event: 'bucket-answering' }, 'the bucket answers again')
    else log.warn({ event: 'bucket-waiting' }, `a transfer waits up to five minutes for the bucket: ${error.message}`)
  }

/** Undefined if the server has no archive. */
export function archiveOptionsOf({ effective, log, signal, onRestoring }: ArchiveContext): ArchiveOptions | undefined {
  const { url, bucket, ...others } = effective.config.archive
  if (url === undefined) return undefined
  let isLogged = false
  const onProgress = (done: number, total: number): void => {
    if (!isLogged) log.info({ event: 'archive-restoring', url }, 'there is no data, so the archive is restored')
    isLogged = true
    onRestoring?.(done < total ? done / total : 1)
  }
  return { url, ...bucket, ...others, onProgress, onWait: logWaits(log), keepOnAbort: true, ...(signal && { signal }) }
}

/** Leaves the directory without a database if the archive is empty. A new shard must not take the archive of another group. */
export async function restoreMissing(
  directory: string,
  archive: ArchiveOptions,
  mayBeShard: boolean,
  key: KeyOption = {}
): Promise<void> {
  const folders = await foldersIn(archive.url, archive)
  if (folders.some(isSet) || (mayBeShard && hasCopies(folders))) {
    throw invalid(
      `This group has no data, and cannot tell whether it is a new shard or has a copy in ${archive.url}. ` +
        'If it has lost its data, use "varve restore --take-over-archive". If it is new, start it once without archive.restore_if_missing.'
    )
  }
  try {
    await (await open(directory, { ...key, archive, createIfMissing: false })).close()
  } catch (error) {
    if (codeOf(error) !== 'VARVE_NOT_FOUND') throw error
  }
}

/**
 * Resolves with the reason why a new cluster must not begin without data beside this archive. A group that may become a
 * shard is never refused, because it shares the archive's URL with the shards that it joins.
 */
export async function objectionToEmpty(
  directory: string,
  { url, bucket, restoreIfMissing }: Effective['config']['archive'],
  mayBeShard: boolean
): Promise<string | undefined> {
  if (url === undefined || restoreIfMissing || mayBeShard) return undefined
  const objection = await checkArchiveUnused(url, directory, bucket).then(() => undefined, messageOf)
  if (objection === undefined) return undefined
  // A server that was never written to has an archive, and its directory counts as empty when it becomes a member.
  const spans = await archiveSpans(url, { ...bucket, signal: AbortSignal.timeout(spansMsMax) }).catch(() => [])
  return spans.length === 1 && spans[0]?.last.sequence === 0 ? undefined : objection
}

/** For a leader that stops. Its successor may be stopping, too, and would then upload nothing. */
export function uploadRest(database: Pick<Database, 'stats' | 'flushArchive'>): Promise<void> {
  const { state, series } = database.stats().archive ?? {}
  if (state !== 'ok' && !(state === 'starting' && series !== 0)) return Promise.resolve()
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, lastUploadMs)
    void database
      .flushArchive()
      .then(resolve, resolve)
      .finally(() => clearTimeout(timer))
  })
}
