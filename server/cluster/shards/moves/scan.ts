// Scan: copies the stored entries of the moving slots into a batch, one page at a time (stream.ts explains its use). A
// Scan serves one batch; the next one continues at its `position`.
//
// It first reads the keys of each database. They are not ordered by slot, so it reads all and skips those of other
// slots. It then reads the subkeys of large collections, in the order of the collections' ids. It finds these
// through their owner entries (batch.ts) instead of their heads, so it also finds a collection that is renamed during
// the scan, or whose head is missing.
import { keyAfter, noBytes, type PageLimits, type Source } from '../../../../lib/internal/base.ts'
import {
  allOwners,
  allSubkeysOf,
  idOfSubkey,
  type Owner,
  ownerKey,
  ownerOf
} from '../../../../lib/internal/collections.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { fetched } from '../../../core/store/reading.ts'
import { databaseIndexes, type Key, type StoredDatabases, systemDatabase } from '../../../core/store/store.ts'
import type { BatchContent } from './batch.ts'
import type { Position } from './messages.ts'

/** Whether the scan is complete at this position. */
export const isScanned = ({ database }: Pick<Position, 'database'>): boolean => database > systemDatabase

export interface ScanContext {
  readonly snapshot: Source
  readonly databases: StoredDatabases
  /** Has a 1 at the index of each moving slot. */
  readonly mask: Uint8Array
  readonly content: BatchContent
}

/** The cost of skipping an entry and of beginning a collection. Copying one entry costs 1. */
const weights = { passed: 1 / 8, collection: 8 } as const

export class Scan {
  /** The bytes that count against the rate of the move. They include skipped keys. */
  readBytes = 0
  readonly #context: ScanContext
  /** The name of each database's space, as owner entries have it. */
  readonly #names: readonly string[]
  /** The cost of this page so far, as a sum of `weights`. */
  #work = 0
  #database: number
  #from: Uint8Array
  #scanned: number
  #keys: number

  constructor(context: ScanContext, { database, from, scanned, keys }: Position) {
    this.#context = context
    this.#names = databaseIndexes.map((index) => context.databases.nameOf(index))
    this.#database = database
    this.#from = Buffer.from(from, 'base64')
    this.#scanned = scanned
    this.#keys = keys
  }

  get position(): Omit<Position, 'sequence' | 'bytes'> {
    const from = Buffer.from(this.#from).toString('base64')
    return { database: this.#database, from, scanned: this.#scanned, keys: this.#keys }
  }

  /**
   * Whether the target may have this entry already, and so needs its changes. That holds for all entries of a
   * collection as soon as the scan has begun with it.
   */
  hasReached(database: number, key: Key): boolean {
    if (database !== this.#database) return database < this.#database
    if (database !== systemDatabase) return Buffer.compare(key, this.#from) < 0
    return Buffer.compare(idOfSubkey(key), idOfSubkey(this.#from)) <= 0
  }

  /** Returns the database of a collection, or -1 if the collection does not move. */
  databaseOf({ key, spaceName }: Owner): number {
    return this.#context.mask[slotOf(key)] === 1 ? this.#names.indexOf(spaceName) : -1
  }

  async readPage(limits: PageLimits): Promise<void> {
    while (this.#database <= systemDatabase && !this.#isFull(limits)) {
      const isAtEnd = await (this.#database === systemDatabase ? this.#readOwners(limits) : this.#readKeys(limits))
      if (!isAtEnd) continue
      this.#database++
      this.#from = noBytes
    }
  }

  #isFull({ entriesMax, bytesMax }: PageLimits): boolean {
    return this.#work >= entriesMax || this.readBytes >= bytesMax
  }

  /**
   * Copies the next keys, and returns true at the end of the database. It lists keys without values, and then looks up
   * those that move: a listing has no expiry times, and the values of other slots need not be read.
   */
  async #readKeys(limits: PageLimits): Promise<boolean> {
    const { snapshot, mask, content } = this.#context
    const range = { gte: this.#from, values: false, collections: true }
    const some = { ...limits, entriesMax: Math.ceil(limits.entriesMax / 2) }
    const { entries, rest } = await fetched(snapshot, () => snapshot.page(this.#database, range, some))
    for (const [key] of entries) {
      const entry = mask[slotOf(key)]
        ? await fetched(snapshot, () => snapshot.get(this.#database, key, true))
        : undefined
      this.#scanned++
      this.#work += entry === undefined ? weights.passed : 1
      this.readBytes += key.length + (entry?.value.length ?? 0)
      if (entry === undefined) continue
      content.put(this.#database, key, entry)
      this.#keys++
      if (!this.#isFull(limits)) continue
      this.#from = keyAfter(key)
      return false
    }
    this.#from = rest?.gte ?? noBytes
    if (rest !== undefined) await new Promise(setImmediate)
    return rest === undefined
  }

  /** Copies the subkeys of the next collections, and returns true after the last collection. */
  async #readOwners(limits: PageLimits): Promise<boolean> {
    const { snapshot } = this.#context
    // `#from` lies within the collection at which the last page ended, or at its end if that one is complete.
    const id = idOfSubkey(this.#from)
    const isPassed = id.length > 0 && Buffer.compare(this.#from, allSubkeysOf(id).lt) >= 0
    const range = { gte: isPassed ? keyAfter(ownerKey(id)) : ownerKey(id), lt: allOwners.lt }
    const { entries, rest } = await fetched(snapshot, () => snapshot.page(systemDatabase, range, limits))
    for (const [key, value] of entries) {
      const owner = ownerOf(key, value)
      if (this.databaseOf(owner) >= 0) await this.#readSubkeys(owner, limits)
      else this.#from = allSubkeysOf(owner.id).lt
      this.#work += weights.passed
      this.readBytes += key.length + value.length
      if (this.#isFull(limits)) return false
    }
    if (rest !== undefined) await new Promise(setImmediate)
    return rest === undefined
  }

  async #readSubkeys(owner: Owner, limits: PageLimits): Promise<void> {
    const { snapshot, content } = this.#context
    const { gte, lt } = allSubkeysOf(owner.id)
    if (!this.hasReached(systemDatabase, gte)) {
      // A target that was restored from a backup of the source may have old subkeys with this id.
      content.deleteCollection(owner.id)
      this.#from = gte
    }
    content.putOwner(owner.id, this.databaseOf(owner), owner.key)
    while (this.#from !== lt && !this.#isFull(limits)) {
      const left = { entriesMax: Math.ceil(limits.entriesMax - this.#work), bytesMax: limits.bytesMax - this.readBytes }
      const page = await fetched(snapshot, () => snapshot.page(systemDatabase, { gte: this.#from, lt }, left))
      for (const [key, value] of page.entries) {
        content.put(systemDatabase, key, { value })
        this.readBytes += key.length + value.length
      }
      this.#work += page.entries.length
      this.#scanned += page.entries.length
      this.#from = page.rest?.gte ?? lt
    }
    this.#work += weights.collection
  }
}
