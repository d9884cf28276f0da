// Audit: checks that the bucket has what a restore of the newest moment reads: the newest catalogue, its tables, and the
// log since then. It compares listings, so it finds missing, truncated and cold objects. Only verify.ts reads every byte.

import native from '#native'
import { VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import type { ListedObject as StoredObject } from '../../buckets/store.ts'
import { decodeCatalogue } from '../../copies/catalogue.ts'
import { CatalogueCache, type KnownTables } from '../../copies/repository/catalogue-cache.ts'
import { cataloguePattern } from '../../copies/repository/files.ts'
import { catalogueName, isUnreadable, storedNameOfId } from '../../copies/repository/repository.ts'
import { type Chain, type ListedObject, logObjectName, pageObjects, requestsMax } from '../log/chain.ts'
import type { Link, LogSize } from '../log/log-object.ts'

export interface Finding {
  /** The newest base backup; 0 if there is none. */
  readonly base: number
  /** Whether the log ends with the writer's last log object. */
  readonly endsAtTail: boolean
  /** The first object that a restore could not use. */
  readonly damage?: VarveError
  /** The size of the log since the base, if that is intact. */
  readonly size?: LogSize
}

/** The pause after an audit, for each of its listings. So the cost of a month does not grow with the archive. */
const pauseMs = { busy: 10_000, idle: 200_000 } as const
/** How much an audit reads of the log objects whose sizes the writer does not know. */
const readBytesMax = 20 << 20

/** Changes when the object is replaced. */
export const stampOf = (listed: ListedObject): string => JSON.stringify(listed)

const idOf = (catalogue: StoredObject | undefined): number =>
  Number(cataloguePattern.exec(`backups/${catalogue?.name}`)?.[1] ?? 0)

const damaged = (what: string, file: string): VarveError =>
  new VarveError('VARVE_CORRUPTION', `${what} (${file}).`, { file })

export class Audit {
  /** When the last audit has ended; undefined if its result is out of date. */
  #endedMs: number | undefined
  #listings = 0
  /** The catalogue that was checked last. `wrapped` is its wrapped key, unless it is plain. */
  catalogue: { readonly wrapped: string | undefined; readonly tables: KnownTables } | undefined

  expire(): void {
    this.#endedMs = undefined
  }

  /** The listings of a directory cost no money, so it always counts as busy. */
  isDue({ bucket }: Chain, isBusy: boolean): boolean {
    const ms = isBusy || bucket.url.startsWith('file:') ? pauseMs.busy : pauseMs.idle
    return this.#endedMs === undefined || timers.monotonicMs() - this.#endedMs >= ms * Math.max(3, this.#listings)
  }

  /** `knownBase` and `size` are what the writer has stored or seen before. */
  async run(chain: Chain, tail: Link, knownBase: number, size: LogSize | undefined): Promise<Finding> {
    this.expire()
    this.#listings = 0
    const catalogue = await this.#newestCatalogue(chain)
    const base = idOf(catalogue)
    const isCovered = base >= tail.basesFrom && base <= tail.number
    const first = isCovered ? Math.max(1, base) : tail.number
    const log = this.#counted(await Array.fromAsync(chain.list(first)))
    let finding: Finding = { base, endsAtTail: log.at(-1)?.number === tail.number }
    try {
      if (base < knownBase) throw missingCatalogue(chain, knownBase)
      if (isCovered && catalogue !== undefined) await this.#checkBase(chain, catalogue)
      if (isCovered) finding = { ...finding, size: await checkLog(chain, log, first, tail.number, size) }
    } catch (error) {
      if (!isUnreadable(error)) throw error
      // A newer base may have been completed meanwhile, and this one pruned.
      if ((await chain.newestBase()) > base) return this.run(chain, tail, knownBase, size)
      finding = { ...finding, damage: error }
    }
    this.#endedMs = timers.monotonicMs()
    return finding
  }

  #counted<Listed>(listed: Listed[]): Listed[] {
    this.#listings += 1 + Math.floor(listed.length / pageObjects)
    return listed
  }

  async #newestCatalogue({ bucket, signal }: Chain): Promise<StoredObject | undefined> {
    let newest: StoredObject | undefined
    for (const one of this.#counted(await Array.fromAsync(bucket.list('backups', { signal })))) {
      if (idOf(one) > idOf(newest)) newest = one
    }
    return newest
  }

  async #checkBase(chain: Chain, catalogue: StoredObject): Promise<void> {
    const { bucket, signal } = chain
    const tables = await this.#tablesOf(chain, catalogue)
    if (tables.size === 0) return
    const listed = this.#counted(await Array.fromAsync(bucket.list('tables', { signal })))
    const stored = new Map(listed.map((one) => [`tables/${one.name}`, one]))
    for (const [id, { bytes }] of tables) {
      const name = storedNameOfId(id)
      const found = stored.get(name)
      if (found?.bytes !== bytes) {
        const fault = found === undefined ? 'is missing' : `has ${found.bytes} bytes instead of ${bytes}`
        throw damaged(`A table of the base backup ${fault}`, bucket.urlOf(name))
      }
      await bucket.refuseCold(name, found.storageClass, { signal })
    }
  }

  async #tablesOf(chain: Chain, catalogue: StoredObject): Promise<KnownTables> {
    const { bucket, signal } = chain
    const name = `backups/${catalogue.name}`
    const file = { ...catalogue, name }
    const cache = CatalogueCache.of(bucket)
    await bucket.refuseCold(name, catalogue.storageClass, { signal })
    const summary = await cache.summaryOf(file, async () => {
      const bytes = await bucket.get(name, { signal })
      return bytes && decodeCatalogue(bucket.urlOf(name), bytes)
    })
    if (summary === undefined) throw missingCatalogue(chain, idOf(catalogue))
    const tables = cache.tablesOf([file])
    if (tables === undefined) return this.#tablesOf(chain, catalogue)
    this.catalogue = { wrapped: summary.wrapped, tables }
    return tables
  }
}

const missingCatalogue = ({ bucket }: Chain, id: number): VarveError =>
  damaged('The catalogue of the base backup is missing', bucket.urlOf(catalogueName(id)))

// `log` is the listing from `first` on.
async function checkLog(
  chain: Chain,
  log: readonly ListedObject[],
  first: number,
  last: number,
  known: LogSize | undefined
): Promise<LogSize> {
  const { bucket, signal } = chain
  const bytesOf = (from: number, to: number): number =>
    log.slice(from - first, to - first + 1).reduce((sum, { bytes }) => sum + bytes, 0)
  for (let number = first; number <= last; number++) {
    const one = log[number - first]
    if (one?.number !== number) throw chain.damage(number, 'is missing')
    if (one.bytes === 0) throw chain.damage(number, 'is empty')
    if (one.storageClass !== undefined) await bucket.refuseCold(logObjectName(number), one.storageClass, { signal })
  }
  const sized = known?.first === first ? known : { last: first - 1, bytes: 0 }
  const bytes = bytesOf(first, sized.last)
  // After a mismatch, the reads may find the object that has caused it.
  let from = Math.max(bytes === sized.bytes ? sized.last + 1 : first, last - requestsMax + 1)
  while (bytesOf(from, last) > readBytesMax) from++
  const unknown = log.slice(from - first, last - first + 1)
  for (const [{ number }, read] of chain.readAhead(unknown)) {
    const { link, body } = await read
    if (link.records !== undefined && link.key === undefined && native.crc32c(body) >>> 0 !== link.records.bodyCrc)
      throw chain.damage(number, 'does not match its checksum')
  }
  if (bytes === sized.bytes) return { first, last, bytes: bytesOf(first, last) }
  const what = `The log objects ${first} to ${sized.last} have ${bytes} bytes instead of ${sized.bytes}`
  throw damaged(what, bucket.urlOf('log'))
}
