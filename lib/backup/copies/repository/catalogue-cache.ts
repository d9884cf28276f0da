// CatalogueCache: what backups, prunings and audits need to know of catalogues, so that they read each only once.
//
// An entry is valid while a listing shows its file unchanged. Damage that no listing shows cannot cost a table, because
// the entry still names the tables of the intact catalogue.
//
// Successive backups share most tables. So the entries are numbered, and each table has the ranges of entries that name
// it. The memory grows with the sum of catalogues and stored tables, not with their product.

import { noop } from '../../../base/empty.ts'
import { bytesOf } from '../../../engine/tree/version.ts'
import type { Bucket } from '../../buckets/bucket.ts'
import { type Catalogue, idText } from '../catalogue.ts'
import { type Described, descentOf } from '../databases.ts'
import type { StoredFile } from './files.ts'

export interface Summary extends Omit<Described, 'id'> {
  readonly sequence: number
  readonly tables: number
  readonly bytes: number
  /** The wrapped key of an encrypted catalogue. */
  readonly wrapped: string | undefined
}

interface KnownTable {
  readonly bytes: number
  readonly checksum: number
}

/** By the identities of the stored files, as text. */
export type KnownTables = ReadonlyMap<string, KnownTable>

interface Range extends KnownTable {
  readonly first: number
  last: number
}

const stampOf = ({ name, bytes, modifiedMs, storageClass, tag }: StoredFile): string =>
  JSON.stringify([name, bytes, modifiedMs, storageClass, tag])

const caches = new WeakMap<Bucket, CatalogueCache>()

export class CatalogueCache {
  /** By stamp. */
  readonly #entries = new Map<string, { readonly number: number; readonly summary: Summary }>()
  readonly #reads = new Map<string, Promise<unknown>>()
  readonly #ranges = new Map<string, Range[]>()
  #lastNumber = 0

  /** The cache lasts as long as the open bucket, whose endpoint and key do not change. */
  static of(bucket: Bucket): CatalogueCache {
    const cache = caches.get(bucket) ?? new CatalogueCache()
    caches.set(bucket, cache)
    return cache
  }

  /** Calls `read` unless the file is known. Both resolve to undefined if the file is missing. */
  async summaryOf(file: StoredFile, read: () => Promise<Catalogue | undefined>): Promise<Summary | undefined> {
    const stamp = stampOf(file)
    // The read of another caller may be aborted, so its failure is not shared.
    while (this.#reads.has(stamp)) await this.#reads.get(stamp)?.catch(noop)
    const known = this.#entries.get(stamp)
    if (known !== undefined) return known.summary
    const reading = read()
      .then((catalogue) => catalogue && this.#add(stamp, catalogue))
      .finally(() => this.#reads.delete(stamp))
    this.#reads.set(stamp, reading)
    return reading
  }

  #add(stamp: string, catalogue: Catalogue): Summary {
    const { createdMs, location, firstId, flushed, tables, sealed } = catalogue
    const number = ++this.#lastNumber
    for (const { table, checksum } of tables) {
      const id = idText(table.id)
      const ranges = this.#ranges.get(id) ?? []
      const range = ranges.at(-1)
      const bytes = table.fileBytes
      if (range?.last === number - 1 && range.bytes === bytes && range.checksum === checksum) range.last = number
      else this.#ranges.set(id, ranges.concat({ first: number, last: number, bytes, checksum }))
    }
    const sizes = { tables: tables.length, bytes: bytesOf(tables.map(({ table }) => table)) }
    const origin = { ...descentOf(catalogue), location, firstId }
    const summary = { createdMs, ...origin, sequence: flushed.sequence, ...sizes, wrapped: sealed?.wrapped }
    this.#entries.set(stamp, { number, summary })
    return summary
  }

  /** The tables that these catalogues name; undefined if another caller has dropped one of their entries. */
  tablesOf(files: readonly StoredFile[]): KnownTables | undefined {
    const numbers = files.flatMap((file) => this.#entries.get(stampOf(file))?.number ?? [])
    if (numbers.length < files.length) return undefined
    const isNamed = includesOneOf(numbers)
    const tables = new Map<string, KnownTable>()
    for (const [id, ranges] of this.#ranges) {
      const range = ranges.findLast(isNamed)
      if (range !== undefined) tables.set(id, range)
    }
    return tables
  }

  /** Drops the entries of all other files. */
  keepOnly(files: readonly StoredFile[]): void {
    const stamps = new Set(files.map(stampOf))
    this.#drop([...this.#entries.keys()].filter((stamp) => !stamps.has(stamp)))
  }

  forget(file: StoredFile): void {
    this.#drop([stampOf(file)])
  }

  #drop(stamps: readonly string[]): void {
    if (stamps.filter((stamp) => this.#entries.delete(stamp)).length === 0) return
    const isNamed = includesOneOf([...this.#entries.values()].map(({ number }) => number))
    for (const [id, ranges] of this.#ranges) {
      const kept = ranges.filter(isNamed)
      if (kept.length === 0) this.#ranges.delete(id)
      else if (kept.length < ranges.length) this.#ranges.set(id, kept)
    }
  }
}

function includesOneOf(numbers: readonly number[]): (range: Range) => boolean {
  const sorted = numbers.toSorted((a, b) => a - b)
  return ({ first, last }) => {
    let low = 0
    for (let high = sorted.length; low < high;) {
      const middle = (low + high) >>> 1
      if ((sorted[middle] as number) < first) low = middle + 1
      else high = middle
    }
    return (sorted[low] ?? Number.POSITIVE_INFINITY) <= last
  }
}
