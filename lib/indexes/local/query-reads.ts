// QueryReads: what one query of a transaction has read, on its way into the read set.
//
// A query may examine far more entries than it returns. Only those of its result count towards the limit of the
// transaction. The others are checked one by one too if they are few. Otherwise ranges stand for them:
//
// - A scan of the keys is checked anyway, and that check notices each change of an entry in it.
// - With one condition and no order, the checked range of the index decides the result. For example, an entry that
//   comes behind the limit of `{ where: { seen: { lt: 5 } }, limit: 10 }` stays there, whatever its value becomes.
// - Otherwise all entries between the first and the last examined key have to stay unchanged.
//
// A query that looks up very many single index entries gives up its scans too, and depends on the whole space.

import { bytesOf } from '../../base/key-text.ts'
import type { Entry } from '../../base/source.ts'
import type { TransactionAttempt } from '../../engine/write/transactions/attempt.ts'
import { everything, type Span } from '../model/spans.ts'
import type { IndexStore } from './store.ts'
import { TrackedScan } from './tracked-scan.ts'

/** The most scans that a query keeps, as a multiple of the entries that its transaction may read. */
const scansFactor = 8
/**
 * The most keys besides the result that are noted although ranges stand for them. They only tell which writes disturb the
 * transaction (recent-reads.ts), and the commit checks all of them in one step.
 */
const coveredKeysMax = 256

type Version = Pick<Entry, 'sequence' | 'expiresAt'>

export class QueryReads {
  readonly #attempt: TransactionAttempt
  readonly #space: number
  /** It stops growing at the limit of the transaction. */
  readonly #examined = new Map<string, Version | undefined>()
  #isCut = false
  #results = 0
  /** The span of all examined keys. */
  #span: Span | undefined
  /** Undefined if they were too many. */
  #scans: TrackedScan[] | undefined = []

  constructor(attempt: TransactionAttempt, space: number) {
    this.#attempt = attempt
    this.#space = space
  }

  noteExamined(key: string, entry: Entry | undefined): void {
    const { start = key, end = '' } = this.#span ?? {}
    this.#span = { start: key < start ? key : start, end: key < end ? end : `${key}\0` }
    if (this.#examined.size < this.#attempt.readSet.entriesMax)
      this.#examined.set(key, entry && { sequence: entry.sequence, expiresAt: entry.expiresAt })
    else this.#isCut ||= !this.#examined.has(key)
  }

  noteScan(scan: TrackedScan): void {
    if ((this.#scans?.push(scan) ?? 0) > scansFactor * this.#attempt.readSet.entriesMax) this.#scans = undefined
  }

  /** `read` looks the entry up again, and may throw a CacheMiss. */
  noteResult(key: string, read: () => Version | undefined): void {
    const entry = this.#examined.get(key) ?? read()
    this.#results++
    this.#attempt.readSet.noteKey(this.#space, key, bytesOf(key), entry?.sequence, entry?.expiresAt !== undefined)
  }

  /** The result does not depend on the reads of a plan that was given up. */
  forget(): void {
    this.#examined.clear()
    this.#isCut = false
    this.#span = undefined
    this.#scans = []
  }

  /** Adds the scans and the examined keys to the read set. `isDecidedByIndex`: the second case above. */
  async end(
    store: IndexStore,
    query: { readonly isDecidedByIndex: boolean; readonly withHeads: boolean }
  ): Promise<void> {
    const { readSet, snapshot } = this.#attempt
    const space = this.#space
    const scans = this.#scans
    for (const scan of scans ?? []) readSet.noteScan(scan)
    const isCovered = scans !== undefined && (query.isDecidedByIndex || scans.some(({ index }) => index === undefined))
    if (isCovered && this.#examined.size > this.#results + coveredKeysMax) return
    const keys = [...this.#examined].filter(([key]) => !readSet.hasKey(space, key))
    if (scans !== undefined && !this.#isCut && keys.length <= readSet.uncountedRoom) {
      for (const [key, entry] of keys)
        readSet.noteUncounted(space, key, bytesOf(key), entry?.sequence, entry?.expiresAt !== undefined)
      return
    }
    if (isCovered) return
    const all = {
      space,
      span: scans === undefined ? everything : (this.#span as Span),
      snapshot,
      collections: query.withHeads
    }
    const scan = new TrackedScan(all, snapshot.sequence, undefined)
    // Until its entries are counted, the check fails.
    scan.end()
    readSet.noteScan(scan)
    scan.end(await store.countAt(space, all.span, snapshot, undefined, query.withHeads))
  }
}
