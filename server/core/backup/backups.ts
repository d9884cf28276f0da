// Backups: the backups that a running server makes of its own data, on request and on a schedule. One runs at a time.
// Requests that arrive meanwhile share the next run, so a backup always contains what was acknowledged before its request.
import { readFile, stat } from 'node:fs/promises'
import { dirname, join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type Backup,
  type BackupInfo,
  type BucketOptions,
  backups,
  type Database,
  type ListBackupsOptions,
  pruneBackups
} from '../../../lib/index.ts'
import { messageOf, VarveError } from '../../../lib/internal/base.ts'
import { backupsOfDatabase, checkedBackup } from '../../../lib/internal/store.ts'
import { diskSpaceAt } from '../../base/files/free-bytes.ts'
import { replaceDataFile } from '../../base/files/replace-file.ts'
import { BaseRequests } from './base-requests.ts'

/** The database of a server. */
export interface BackupSource {
  readonly database: Database<unknown, unknown>
  /** Resolves when the database has every acknowledged write. A member of a cluster has to ask the leader for that. */
  catchUp(): Promise<unknown>
  /** The folder for the copies of a shard; undefined if the database is none. */
  readonly shardFolder?: (() => Promise<string | undefined>) | undefined
}

/** `folder` is the place of this server in the configured `dir`. */
export type PlaceCheck = (dir: string, folder: string, options: ListBackupsOptions) => Promise<void>

export interface BackupsOptions {
  readonly source: BackupSource
  /** A path, or the URL of a bucket. */
  readonly dir: string
  readonly bucket?: BucketOptions
  /** Where in `dir` the next backup goes. Default: into `dir` itself. */
  readonly placeIn?: ((dir: string) => Promise<string>) | undefined
  /** Rejects if no backup may be written to that place. */
  readonly checkPlace?: PlaceCheck | undefined
  /** The number of this database's backups that stay after each new one. */
  readonly keep: number
  /** Undefined: backups are only made on request. */
  readonly everyMs?: number | undefined
  readonly onEnd?: (outcome: BackupOutcome, place: string) => void
  readonly onWarning?: (sentence: string) => void
}

/** The result of an attempt to make a backup. Attempts are numbered from 1 in each process. */
export type BackupOutcome = { readonly run: number; readonly durationMs: number } & (
  | { readonly backup: Backup; readonly error?: undefined }
  | { readonly backup?: undefined; readonly error: string }
)

export interface BackupStatus {
  readonly dir: string
  readonly everyMs: number | undefined
  /** The progress of the current run in bytes; undefined if there is none. */
  readonly running: { readonly done: number; readonly total: number } | undefined
  /** When the current run began; undefined if none has. */
  readonly beganMs?: number | undefined
  /** The same by `performance.now`. */
  readonly beganAtMs?: number | undefined
  /** The newest backup contains the writes up to this sequence; undefined if there is none. */
  readonly newestSequence?: number | undefined
  readonly last: BackupOutcome | undefined
  /** When the newest backup of this database in `dir` was completed; undefined if there is none. */
  readonly newestMs: number | undefined
  /** The same by `performance.now`, so that its age does not depend on the date. */
  readonly newestAtMs?: number | undefined
  readonly successes: number
  readonly failures: number
}

/** The folders and URLs of an encrypted server that have data in plain text, and those that could not be read yet. */
export interface PlainPlaces {
  readonly plain: readonly string[]
  readonly unchecked: readonly string[]
}

export interface BackupRun {
  readonly run: number
  /** Never rejects. */
  readonly ended: Promise<BackupOutcome>
}

/** A scheduled backup that failed is repeated after this time at the latest. */
const retryMs = 5 * 60_000

/** The least time between the listings of `recheck`. Those of a bucket cost money. */
const recheckMs = { directory: 2_000, bucket: 60_000 }

/** A bucket that does not answer delays the start of the server at most this long. */
const listingMs = 5_000

/** The backups of another copy of this database stay until it has made none for this long. */
const otherWriterMs = 7 * 86_400_000

const otherWriter = (place: string, others: readonly BackupInfo[]): string =>
  `The backups ${others.map(({ id }) => id).join(', ')} in ${place} come from a copy of this database on another host or ` +
  'path, and are kept. Unless this server has moved, give the copy its own backup.dir.'

const otherDatabase = (place: string, numbers: string): string =>
  `The backups ${numbers} in ${place} are of another database, and are kept. If this server has lost its data, stop it and ` +
  `restore one with --backup. If they are not needed, run: varve backups ${place} --remove ${numbers}`

export const changedShardText =
  'The server has become a shard, or has ceased to be one, so its data belongs in another folder. Make the copy again.'

export class Backups {
  readonly bases: BaseRequests
  readonly #options: BackupsOptions
  #status: BackupStatus
  #latest: BackupRun | undefined
  /** The options of `#latest` as long as it has not begun. */
  #waiting: { isFull: boolean } | undefined
  #abort = new AbortController()
  #timer: NodeJS.Timeout | undefined
  #isClosed = false
  #recheckAtMs = 0

  private constructor(options: BackupsOptions, newestMs: number | undefined) {
    const { dir, everyMs } = options
    this.#options = options
    this.bases = new BaseRequests(async (kind) => {
      await options.source.catchUp()
      const { database } = options.source
      return kind === 'take-over'
        ? database.takeOverArchive()
        : database.backupToArchive({ incremental: kind !== 'full' })
    })
    this.#status = { dir, everyMs, newestMs, running: undefined, last: undefined, successes: 0, failures: 0 }
  }

  /** The schedule continues from the newest backup of this database, so frequent restarts do not delay it. */
  static async open(options: BackupsOptions): Promise<Backups> {
    // If the directory cannot be read, the first run reports the reason.
    const dir = (await options.placeIn?.(options.dir).catch(() => undefined)) ?? options.dir
    const access = { ...options.bucket, signal: AbortSignal.timeout(listingMs) }
    const { newest, rivals } =
      (await backupsOfDatabase(options.source.database, dir, access).catch(() => undefined)) ?? {}
    if (rivals) options.onWarning?.(otherDatabase(dir, rivals))
    const newestMs = newest?.createdMs
    const opened = new Backups(options, newestMs)
    const passedMs = Date.now() - (newestMs ?? 0)
    const everyMs = options.everyMs ?? 0
    // The age of a backup with a date in the future is unknown, so the next one is due.
    const ageMs = passedMs < 0 ? everyMs : passedMs
    opened.#update({ dir, newestSequence: newest?.sequence, newestAtMs: newest && performance.now() - ageMs })
    opened.#schedule(everyMs - ageMs)
    return opened
  }

  get status(): BackupStatus {
    return this.#status
  }

  /** Updates `status` if backups were removed or brought back from outside. It never rejects, and may be called often. */
  async recheck(): Promise<void> {
    const before = this.#status
    const startMs = performance.now()
    if (startMs < this.#recheckAtMs || before.running !== undefined || this.#isClosed) return
    this.#recheckAtMs = Number.POSITIVE_INFINITY
    const found = await this.#newestIn(before.dir).catch((error: unknown) =>
      error instanceof VarveError && error.code === 'VARVE_NOT_FOUND' ? undefined : ('unknown' as const)
    )
    const nowMs = performance.now()
    const pauseMs = /^s3:/i.test(before.dir) ? recheckMs.bucket : recheckMs.directory
    this.#recheckAtMs = nowMs + Math.max(pauseMs, 20 * (nowMs - startMs))
    if (found === 'unknown' || this.#status !== before || found?.sequence === before.newestSequence) return
    const newestAtMs = found && nowMs - Math.max(0, Date.now() - found.createdMs)
    this.#update({ newestMs: found?.createdMs, newestSequence: found?.sequence, newestAtMs })
  }

  async #newestIn(dir: string): Promise<{ createdMs: number; sequence: number } | undefined> {
    const { bucket, source } = this.#options
    const access = { ...bucket, signal: AbortSignal.timeout(listingMs) }
    const { newest } = await backupsOfDatabase(source.database, dir, access)
    return newest
  }

  /** Requests a backup. A full one also copies the tables that earlier backups have stored. */
  start(isFull = false): BackupRun {
    if (this.#waiting !== undefined && this.#latest !== undefined) {
      this.#waiting.isFull ||= isFull
      return this.#latest
    }
    const waiting = { isFull }
    const run = (this.#latest?.run ?? 0) + 1
    this.#waiting = waiting
    this.#update({ running: this.#status.running ?? { done: 0, total: 0 } })
    this.#latest = { run, ended: Promise.resolve(this.#latest?.ended).then(() => this.#run(run, waiting.isFull)) }
    return this.#latest
  }

  /** Cancels the current run, and ends the schedule. A bucket keeps the tables of that run for the next one. */
  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#abort.abort(new Error('The server stopped before the backup was complete.'))
    await this.#latest?.ended
  }

  #update(change: Partial<BackupStatus>): void {
    this.#status = { ...this.#status, ...change }
  }

  #schedule(delayMs: number): void {
    const { everyMs } = this.#options
    if (everyMs === undefined || this.#isClosed) return
    this.#timer = setTimeout(() => this.start(), Math.max(0, Math.min(delayMs, everyMs))).unref()
  }

  async #run(run: number, isFull: boolean): Promise<BackupOutcome> {
    this.#waiting = undefined
    clearTimeout(this.#timer)
    if (!this.#isClosed) this.#abort = new AbortController()
    const { signal } = this.#abort
    const start = performance.now()
    this.#update({ beganMs: Date.now(), beganAtMs: start })
    const result = await this.#copy(isFull, this.#abort).then(
      (backup) => ({ backup }),
      (error: unknown) => ({ error: messageOf(signal.aborted ? signal.reason : error) })
    )
    const last: BackupOutcome = { run, durationMs: Math.round(performance.now() - start), ...result }
    const { successes, failures } = this.#status
    const isMade = last.error === undefined
    this.#update(isMade ? { successes: successes + 1, newestMs: Date.now() } : { failures: failures + 1 })
    if (last.backup !== undefined) this.#update({ newestSequence: last.backup.sequence, newestAtMs: performance.now() })
    this.#update({ beganMs: undefined, beganAtMs: undefined })
    this.#update({ last, running: this.#waiting === undefined ? undefined : { done: 0, total: 0 } })
    this.#schedule(isMade ? Number.POSITIVE_INFINITY : retryMs)
    this.#options.onEnd?.(last, this.#status.dir)
    return last
  }

  async #copy(isFull: boolean, abort: AbortController): Promise<Backup> {
    const { source, dir: root, bucket, placeIn, checkPlace } = this.#options
    await source.catchUp()
    const dir = (await placeIn?.(root)) ?? root
    this.#update({ dir })
    await checkPlace?.(root, dir, { ...bucket, signal: abort.signal })
    await checkSpace(source, dir)
    const onProgress = (done: number, total: number): void => {
      this.#update({ running: { done, total } })
      if (done < total) checkSpace(source, dir).catch((error: unknown) => abort.abort(error))
    }
    const options = { ...bucket, incremental: !isFull, onProgress, signal: abort.signal }
    const backup = await checkedBackup(source.database, dir, options, async () => {
      if (((await placeIn?.(root)) ?? root) !== dir) throw new Error(changedShardText)
    })
    await this.#prune(dir, backup).catch((error: unknown) => {
      throw new Error(`Backup ${backup.id} was made, but older ones cannot be removed: ${messageOf(error)}`)
    })
    return backup
  }

  async #prune(place: string, newest: Backup): Promise<unknown> {
    const { bucket, keep, source, everyMs = 0, onWarning } = this.#options
    const pruneOwn = () => pruneBackups(place, { ...bucket, keep, databaseOf: newest.id })
    // A clone has its own copy of a folder in the data directory.
    if (place.startsWith(source.database.path + sep)) return pruneOwn()
    const listed = (await backups(place, bucket)).filter(({ error }) => error === undefined)
    const own = listed.find(({ id }) => id === newest.id)
    const made = await noteOwnBackups(source.database.path, listed, own?.location)
    const elsewhere = listed.filter(
      ({ database, location }) => database === own?.database && (location ?? own.location) !== own.location
    )
    const others = elsewhere.filter((one) => !made.has(one))
    const candidates = listed.filter(({ database }) => database === own?.database)
    if (others.some((one) => one === candidates.at(-2))) onWarning?.(otherWriter(place, others))
    const sinceMs = Date.now() - Math.max(otherWriterMs, 2 * everyMs)
    const active = new Set(others.flatMap(({ location, createdMs }) => (createdMs > sinceMs ? [location] : [])))
    if (active.size === 0) return pruneOwn()
    // The backups from before a disk snapshot belong to both sides.
    for (const one of elsewhere) if (made.has(one)) active.add(one.location)
    const remove = candidates.flatMap(({ id, location }) => (active.has(location) ? [] : id)).slice(0, -keep)
    return pruneBackups(place, { ...bucket, remove })
  }
}

/** Rejects if backups share the disk of the data and are about to take the space that writes need. */
async function checkSpace({ database }: BackupSource, dir: string): Promise<void> {
  if (/^s3:/i.test(dir)) return
  let existing = /^file:/i.test(dir) ? fileURLToPath(dir) : dir
  while (!(await stat(existing).catch(() => false)) && existing !== dirname(existing)) existing = dirname(existing)
  const [data, copies, space] = await Promise.all([stat(database.path), stat(existing), diskSpaceAt(existing)])
  const { disk, levels, memory } = database.stats()
  const neededBytes = 2 * (disk.reserveBytes + memory.memtableBytes) + (levels[0]?.bytes ?? 0)
  if (data.dev !== copies.dev || space === undefined || space.freeBytes >= neededBytes) return
  throw new Error(
    `The backup would fill the disk of the data. Free some space, or move backup.dir (${dir}) to another disk.`
  )
}

/**
 * This file lists the backups that a data directory has made, so it recognizes them under a new host name. Each line
 * has the inode number of IDENTITY, which makes the list void in a copy of the files. A disk snapshot keeps that
 * number, but lacks the lines of the original's later backups.
 */
const ownBackupsFile = 'own-backups'

/** Returns the backups that the directory has made at its present `location` or an earlier one, and saves that list. */
async function noteOwnBackups(
  directory: string,
  listed: readonly BackupInfo[],
  location: string | undefined
): Promise<ReadonlySet<BackupInfo>> {
  const { ino } = await stat(join(directory, 'IDENTITY'), { bigint: true })
  const lineOf = ({ id, createdMs }: BackupInfo): string => `${ino} ${id} ${createdMs}`
  const noted = new Set((await readFile(join(directory, ownBackupsFile), 'utf8').catch(() => '')).split('\n'))
  const own = listed.filter((one) => one.location === location || noted.has(lineOf(one)))
  // A full disk must not prevent pruning. The next backup saves the list again.
  await replaceDataFile(directory, ownBackupsFile, own.map(lineOf).join('\n')).catch(() => undefined)
  return new Set(own)
}
