// The calls that take plain backups or an archive. A place with a log is an archive, also if it is named by a path.

import { invalid, VarveError } from '../../base/errors.ts'
import { isCount } from '../../base/fields.ts'
import { isUrl } from '../../base/urls.ts'
import { checkPath } from '../../disk/directory.ts'
import { join } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { bytesOf } from '../../engine/tree/version.ts'
import { bucketOptionNames, parseLocation } from '../../options/bucket.ts'
import { realEnvironment } from '../../options/options.ts'
import { OutageWait } from '../buckets/outage.ts'
import {
  type BackupInfo,
  backupsIn,
  catalogueOf,
  checkPruneOptions,
  type ListBackupsOptions,
  type Pruned,
  type PruneOptions,
  pruneBackupsIn,
  type VerifiedBackup,
  type VerifyBackupOptions,
  verifyBackupIn
} from '../copies/backups.ts'
import { Cancellation, checkOptions } from '../copies/cancellation.ts'
import { type Catalogue, openCatalogue } from '../copies/catalogue.ts'
import { withDisk } from '../copies/environment.ts'
import { KeyCheck } from '../copies/key-check.ts'
import { Keyring, storageKeyOptionNames } from '../copies/keyring.ts'
import { type BackupRepository, withRepository } from '../copies/repository/repository.ts'
import { type Restored, type RestoreOptions, restoreIn } from '../copies/restore.ts'
import { checkTakeover } from '../copies/takeover.ts'
import { mayContinueAfter, Target } from '../copies/target.ts'
import { type Archive, withArchive } from './archive.ts'
import { type ChainKeys, isDamagedOrCold } from './log/chain.ts'
import { pruneArchive } from './prune.ts'
import { baseOf, momentOf, Restoration } from './restore/restore.ts'
import { listSpans, routeTo } from './restore/spans.ts'
import type { ArchiveSpan } from './types.ts'
import { verifyArchive } from './verify.ts'

interface Call<Result> {
  /** Begins the message if the call is aborted. */
  readonly what: string
  readonly plain: (place: string) => Promise<Result>
  readonly archive: (archive: Archive, cancellation: Cancellation) => Promise<Result>
}

async function dispatch<Result>(
  disk: Disk,
  dest: string,
  options: ListBackupsOptions & { readonly keys?: ChainKeys; readonly outage?: OutageWait },
  call: Call<Result>
): Promise<Result> {
  const cancellation = new Cancellation(call.what, options.signal)
  cancellation.check()
  const place = isUrl(dest) ? dest : disk.absolute(dest)
  const location = isUrl(dest) ? parseLocation(dest) : ({ kind: 'file', path: place } as const)
  const hasLog =
    location.kind === 's3' || (await disk.stat(join(location.path, 'log')).catch(() => undefined))?.isDirectory
  if (!hasLog) return call.plain(place)
  return withArchive(disk, place, options, cancellation, async (archive) =>
    (await archive.repository.isArchive()) ? call.archive(archive, cancellation) : call.plain(place)
  )
}

const withoutLog = (place: string): Error =>
  invalid(`${place} holds backups without a log, so it cannot restore a time or sequence. Choose a backup.`)

/** With `onlyKey`, a stored key, the result is valid only for that key. */
export function restoreAny(
  dest: string,
  directory: string,
  options: RestoreOptions,
  onlyKey?: Buffer
): Promise<Restored> {
  checkPath('restore', dest)
  checkPath('restore', directory)
  const ownNames = ['backup', 'time', 'sequence', 'takeOverArchive']
  checkOptions('restore', options, [...ownNames, ...storageKeyOptionNames, ...bucketOptionNames])
  checkTakeover(options)
  const moment = momentOf(options)
  const keyring = new Keyring(options)
  const { time, sequence, ...ofPlain } = options
  return withDisk((disk, { random }) => {
    const path = disk.absolute(directory)
    const outage = new OutageWait(options)
    const withKeys = { ...options, outage, keys: { keyring, disk } }
    return dispatch(disk, dest, withKeys, {
      what: 'The restore',
      plain: async (place) => {
        if (time === undefined && sequence === undefined)
          return restoreIn(place, path, ofPlain, realEnvironment, onlyKey, outage)
        const { storageKey, allowPlain, takeOverArchive, ...ofBucket } = ofPlain
        await backupsIn(place, realEnvironment, ofBucket)
        throw withoutLog(place)
      },
      archive: async (archive, cancellation) => {
        if (options.backup !== undefined)
          return restoreIn(archive.chain.bucket, path, ofPlain, realEnvironment, onlyKey, outage)
        const route = await routeTo(archive, moment)
        const keys = { keyring, catalogue: baseOf(route, archive, keyring), random }
        const target = await Target.forRestore(disk, path, keys, archive.repository.accessOf('log'))
        try {
          const { onProgress } = options
          const restoration = new Restoration(
            { archive, keyring, moment, target, random, cancellation, onProgress, onlyKey },
            route
          )
          await restoration.load()
          await target.finish(restoration.version, random(16), options)
          return restoration.result
        } catch (error) {
          await target.discard(mayContinueAfter(cancellation.reason(error)))
          throw error
        }
      }
    })
  })
}

/** Finds and opens the catalogue with which `restoreAny` would begin. */
export async function planOfAny(dest: string, options: RestoreOptions): Promise<Pick<Restored, 'id' | 'bytes'>> {
  checkPath('restore', dest)
  const moment = momentOf(options)
  const keyring = new Keyring(options)
  const backupIn = async (repository: BackupRepository): Promise<Catalogue> =>
    openCatalogue(await catalogueOf(repository, options.backup), keyring, repository.place)
  const { id, tables } = await withDisk((disk) => {
    const withKeys = { ...options, keys: { keyring, disk } }
    return dispatch(disk, dest, withKeys, {
      what: 'The restore',
      plain: async (place) => {
        const catalogue = await withRepository(disk, place, 'read', options, backupIn)
        if ((options.time ?? options.sequence) !== undefined) throw withoutLog(place)
        return catalogue
      },
      archive: async (archive) =>
        options.backup === undefined
          ? baseOf(await routeTo(archive, moment), archive, keyring)
          : backupIn(archive.repository)
    })
  })
  return { id, bytes: bytesOf(tables.map(({ table }) => table)) }
}

export function listAny(dest: string, options: ListBackupsOptions): Promise<BackupInfo[]> {
  checkPath('backups', dest)
  // `map` passes an index.
  if (!isCount(options)) checkOptions('backups', options, bucketOptionNames)
  return withDisk((disk) =>
    dispatch(disk, dest, options, {
      what: 'The listing',
      plain: (place) => backupsIn(place, realEnvironment, options),
      archive: ({ chain }) => backupsIn(chain.bucket, realEnvironment, options)
    })
  )
}

/** What the database has encrypted of its copies in a place. The key of a bucket does not count. */
export interface CopiesEncryption {
  /** Whether the newest copy is encrypted. */
  readonly isEncrypted: boolean
  /** When the newest copy was made, in milliseconds since 1970. */
  readonly createdMs: number
  readonly hasPlain: boolean
}

type Copy = Omit<CopiesEncryption, 'hasPlain'>

/** Judges the backups, and both ends of an archive's log. */
export async function encryptionOfAny(
  dest: string,
  options: ListBackupsOptions
): Promise<CopiesEncryption | undefined> {
  const ofBackups = (listed: readonly BackupInfo[]): Copy[] =>
    listed.flatMap(({ error, isEncrypted = false, createdMs }) =>
      error === undefined ? { isEncrypted, createdMs } : []
    )
  const ofArchive = async ({ chain }: Archive): Promise<Copy[]> => {
    const ofObject = (number: number): Promise<Copy[]> =>
      chain.read(number).then(
        ({ link }) => [{ isEncrypted: link.key !== undefined, createdMs: link.createdMs }],
        (error: unknown) => (isDamagedOrCold(error) ? [] : Promise.reject(error))
      )
    return [
      ...(await ofObject((await chain.firstNumber()) ?? 1)),
      ...ofBackups(await backupsIn(chain.bucket, realEnvironment, options)),
      ...(await ofObject((await chain.findEnd()).number))
    ]
  }
  const plain = (place: string): Promise<Copy[]> => backupsIn(place, realEnvironment, options).then(ofBackups)
  const oldestFirst = await withDisk((disk) =>
    dispatch(disk, dest, options, { what: 'The listing', plain, archive: ofArchive })
  ).catch((error: unknown): Copy[] => {
    if (error instanceof VarveError && error.code === 'VARVE_NOT_FOUND') return []
    throw error
  })
  const newest = oldestFirst.at(-1)
  return newest && { ...newest, hasPlain: oldestFirst.some(({ isEncrypted }) => !isEncrypted) }
}

export function spansOfAny(dest: string, options: ListBackupsOptions): Promise<ArchiveSpan[]> {
  checkPath('archiveSpans', dest)
  checkOptions('archiveSpans', options, bucketOptionNames)
  return withDisk((disk) =>
    dispatch(disk, dest, options, {
      what: 'The listing',
      plain: (place) => backupsIn(place, realEnvironment, options).then(() => []),
      archive: listSpans
    })
  )
}

export function verifyAny(dest: string, options: VerifyBackupOptions): Promise<VerifiedBackup> {
  checkPath('verifyBackup', dest)
  checkOptions('verifyBackup', options, ['backup', ...storageKeyOptionNames, ...bucketOptionNames])
  const check = new KeyCheck(options)
  const { keyring } = check
  const outage = new OutageWait(options)
  return withDisk((disk) =>
    dispatch(
      disk,
      dest,
      { ...options, outage, ...(keyring && { keys: { keyring, disk } }) },
      {
        what: 'The verification',
        plain: (place) => verifyBackupIn(place, options, realEnvironment, outage),
        archive: async (archive, cancellation) =>
          options.backup === undefined
            ? check.conclude(await verifyArchive(archive, disk.executor, check, options, cancellation))
            : verifyBackupIn(archive.chain.bucket, options, realEnvironment, outage)
      }
    )
  )
}

export function pruneAny(dest: string, options: PruneOptions): Promise<Pruned> {
  checkPruneOptions(dest, options)
  return withDisk((disk) =>
    dispatch(disk, dest, options, {
      what: 'The pruning',
      plain: (place) => pruneBackupsIn(place, options, realEnvironment),
      archive: (archive) => pruneArchive(archive, options)
    })
  )
}
