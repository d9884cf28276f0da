// Decides whether the number of log objects justifies a base before its time. A restore needs a request for each log
// object since its base. But after random writes, a base stores nearly the whole database again.

import { filesOf, type Version } from '../../../engine/tree/version.ts'
import { idText } from '../../copies/catalogue.ts'
import type { KnownTables } from '../../copies/repository/catalogue-cache.ts'
import { pageObjects, requestsMax } from '../log/chain.ts'

/** A request takes about 50 ms, and tables travel at 110 MiB/s. So this many bytes take as long as one log object. */
const tableBytesPerObject = (0.05 / requestsMax) * (110 << 20)
const logObjects = {
  /** A replay of half a minute justifies a base that stores no more than that log does. */
  forCheapBase: 10_000,
  /** A replay of five minutes justifies a base that uploads as quickly. One log object a second makes 86 400 a day. */
  forQuickBase: 100_000,
  /** An audit holds the listing of the log in memory. */
  forAnyBase: 250_000
} as const
/** With this many calls of `flushArchive`, a cheap base keeps the log within one page of their listings. */
const flushesMin = 100
/** Approximate sizes: of a log object without its records, and of an entry in a listing or a catalogue. */
const headerBytes = 1000
const entryBytes = 300

export class BaseCost {
  #flushes = 0
  /** What the listings of those calls have had beyond their first pages. */
  #listedBytes = 0
  #estimate: { readonly version: Version; readonly stored: KnownTables | undefined; readonly bytes: number } | undefined

  /** `flushArchive` has listed this many log objects. */
  noteFlush(objects: number): void {
    this.#flushes++
    this.#listedBytes += Math.max(0, objects - pageObjects) * entryBytes
  }

  /** `objects` and `logBytes` are the log since the last base, and `stored` has the tables of that base. */
  isJustified(objects: number, logBytes: number, version: Version, stored: KnownTables | undefined): boolean {
    if (objects < (this.#flushes >= flushesMin ? pageObjects : logObjects.forCheapBase)) return false
    if (objects >= logObjects.forAnyBase) return true
    if (this.#estimate?.version !== version || this.#estimate.stored !== stored)
      this.#estimate = { version, stored, bytes: bytesOfBase(version, stored) }
    const bytesPerObject = objects >= logObjects.forQuickBase ? tableBytesPerObject : headerBytes
    return this.#estimate.bytes <= logBytes + objects * bytesPerObject + this.#listedBytes
  }
}

// The stored identity of an encrypted table differs from its own in the first half (copies/tables.ts).
function bytesOfBase({ levels }: Version, stored: KnownTables | undefined): number {
  const halfOf = (id: string): string => id.slice(id.length / 2)
  const halves = new Set([...(stored?.keys() ?? [])].map(halfOf))
  return filesOf(levels).reduce(
    (sum, { id, fileBytes }) => sum + entryBytes + (halves.has(halfOf(idText(id))) ? 0 : fileBytes),
    0
  )
}
