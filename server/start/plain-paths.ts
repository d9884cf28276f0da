// PlainPaths: the places of an encrypted server that have data in plain text: what a repair or a former member has set
// aside, and earlier backups and archives.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ArchiveStats, BucketOptions, Database } from '../../lib/index.ts'
import { isUrl } from '../../lib/internal/base.ts'
import { encryptionOfCopies, leftoversOf } from '../../lib/internal/tools.ts'
import type { PlainPlaces } from '../core/backup/backups.ts'

export interface PlainPathsOptions {
  readonly database: Pick<Database, 'path' | 'stats'>
  /** The configured archive. A shard writes to a folder in it. Its bucket is also that of the backups. */
  readonly archive: { readonly url: string | undefined; readonly bucket: BucketOptions }
  readonly onFound: (sentence: string) => void
}

interface Place {
  state: 'plain' | 'encrypted' | 'unchecked'
  /** When it is listed again, by `performance.now`. Only a new backup can make an encrypted place plain. */
  dueAtMs: number
  listing?: Promise<void> | undefined
}

const tickMs = 60_000
/** The pause between two listings of a place that is plain or has not answered. Those of a bucket cost money. */
const pauseMs = { disk: 1_000, plainBucket: 600_000, silentBucket: 10_000 } as const
/** On a disk it lasts at least this many times as long as the listing, so that frequent calls of INFO cause little work. */
const pauseFactor = 20
const isInBucket = (place: string): boolean => /^s3:/i.test(place)

export class PlainPaths {
  readonly #options: PlainPathsOptions
  readonly #closing = new AbortController()
  readonly #places = new Map<string, Place>()
  #leftovers: readonly string[] = []
  #newestBase = ''
  /** Is set while an encrypted server runs. */
  #timer: NodeJS.Timeout | undefined

  constructor(options: PlainPathsOptions) {
    this.#options = options
  }

  /** Does not wait for buckets, and never rejects. A directory whose folders cannot be read counts as plain. */
  async start(backupDirs: readonly string[]): Promise<void> {
    const { database, archive, onFound } = this.#options
    if (!database.stats().encryption.isEncrypted) return
    this.#timer = setInterval(() => this.#refresh(), tickMs).unref()
    this.#leftovers = await leftoversOf(database.path).then(
      (found) => found.flatMap((one) => (one.isPlain ? one.path : [])),
      () => [database.path]
    )
    for (const path of this.#leftovers) onFound(`${path} has data in plain text. Remove it if you do not need it.`)
    for (const place of [join(database.path, 'backup'), ...backupDirs, archive.url]) if (place) this.#expire(place)
    this.#refresh()
    await Promise.all([...this.#places].map(([name, { listing }]) => (isInBucket(name) ? undefined : listing)))
  }

  close(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#closing.abort()
  }

  readonly list = (): PlainPlaces => {
    this.#refresh()
    const inState = (state: Place['state']): string[] =>
      [...this.#places].flatMap(([name, place]) => (place.state === state ? name : []))
    const plain = [...this.#leftovers, ...inState('plain')].filter((name) => isUrl(name) || existsSync(name))
    return { plain, unchecked: inState('unchecked') }
  }

  /** A backup has ended, and may have pruned the last plain one. */
  noteBackup(place: string): void {
    if (this.#timer === undefined || this.#places.get(place)?.state === 'encrypted') return
    this.#expire(place)
    this.#refresh()
  }

  #expire(given: string): void {
    const name = isUrl(given) ? given.trim().replace(/\/+$/, '') : given
    // The key of a bucket also protects the copies of a plain database.
    if (isUrl(name) && this.#options.archive.bucket.encryptionKey !== undefined) return
    const place = this.#places.get(name)
    if (place === undefined) this.#places.set(name, { state: 'unchecked', dueAtMs: 0 })
    else place.dueAtMs = 0
  }

  #refresh(): void {
    if (this.#timer === undefined) return
    const archive = this.#archive()
    // Another member may have made that base.
    const newestBase = `${archive?.url} ${archive?.lastBaseMs}`
    if (archive !== undefined && newestBase !== this.#newestBase) {
      // Only the program that has opened the database knows the endpoint and the credentials of its own bucket.
      if (this.#options.archive.url === undefined && isInBucket(archive.url))
        this.#places.set(archive.url, { state: 'unchecked', dueAtMs: Number.POSITIVE_INFINITY })
      else this.#expire(archive.url)
    }
    this.#newestBase = newestBase
    for (const [name, place] of this.#places)
      if (performance.now() >= place.dueAtMs) place.listing ??= this.#look(name, place)
  }

  #archive(): ArchiveStats | undefined {
    try {
      return this.#options.database.stats().archive
    } catch {
      // The database was closed, and the server is about to stop.
      return undefined
    }
  }

  async #look(name: string, place: Place): Promise<void> {
    const { archive, onFound } = this.#options
    place.dueAtMs = Number.POSITIVE_INFINITY
    const options = { ...(isUrl(name) && archive.bucket), signal: this.#closing.signal }
    const beganMs = performance.now()
    const state = await encryptionOfCopies(name, options).then(
      (found) => (found?.hasPlain ? 'plain' : 'encrypted'),
      () => (place.state === 'plain' ? 'plain' : 'unchecked')
    )
    if (state === 'plain' && place.state !== 'plain')
      onFound(`${name} has copies in plain text. They stay until they are pruned or removed.`)
    const ms = isInBucket(name)
      ? pauseMs[state === 'plain' ? 'plainBucket' : 'silentBucket']
      : Math.max(pauseMs.disk, pauseFactor * (performance.now() - beganMs))
    if (state !== 'encrypted') place.dueAtMs = Math.min(place.dueAtMs, performance.now() + ms)
    place.state = state
    place.listing = undefined
  }
}
