// ReadSet: records the keys and ranges that a transaction has read, so that the commit can check that their entries
// have not changed.

import { assert } from '../../../base/assert.ts'
import { VarveError } from '../../../base/errors.ts'
import type { Check, KeyCheck, RangeCheck } from '../checks.ts'
import type { Blockable } from '../claims.ts'
import type { DeletedRange } from './pending.ts'

/** A scan that may still continue. It returns one check for each consumed part of the range. */
export interface Scanned {
  checks(): readonly RangeCheck[]
  readonly index?: ScannedIndex | undefined
}

export interface ScannedIndex {
  /** The space whose entries it indexes. */
  readonly space: Blockable
  /** Resolves to the keys of that space, as latin1 text, to which a part of the index leads at present. */
  keysIn(part: RangeCheck): Promise<string[]>
  /** Whether a put of this value would make an entry in a part of the index. */
  wouldList(key: string, value: string | Uint8Array, part: DeletedRange): boolean
  /** Whether the entry with this key was in a part of the index at the snapshot of the transaction. */
  hasListed(key: string, part: DeletedRange): Promise<boolean>
}

export class ReadSet {
  readonly entriesMax: number
  readonly #keys = new Map<string, KeyCheck>()
  readonly #scans: Scanned[] = []
  #entries = 0
  #uncounted = 0
  #hasExpiring = false

  constructor(entriesMax: number) {
    this.entriesMax = entriesMax
  }

  /** Number of entries and absent keys that were read. */
  get entries(): number {
    return this.#entries
  }

  /** Number of keys and scans. */
  get size(): number {
    return this.#keys.size + this.#scans.length
  }

  /** Whether the passing of time cannot change any result: nothing with an expiry was read, and no range. */
  get isTimeless(): boolean {
    return !this.#hasExpiring && this.#scans.length === 0
  }

  /** Records the lookup of a key. `sequence` is that of its entry, or undefined if there was none. */
  noteKey(space: number, text: string, key: Uint8Array, sequence: number | undefined, isExpiring: boolean): void {
    const name = `${space}:${text}`
    if (this.#keys.has(name)) return
    this.noteEntries(1)
    this.#add(name, space, key, sequence, isExpiring)
  }

  /** The number of further keys that callers should pass to `noteUncounted`. */
  get uncountedRoom(): number {
    return Math.max(0, this.entriesMax - this.#uncounted)
  }

  /** `noteKey` for an entry that a query has read but does not return. */
  noteUncounted(space: number, text: string, key: Uint8Array, sequence: number | undefined, isExpiring: boolean): void {
    const name = `${space}:${text}`
    assert(!this.#keys.has(name), 'a key enters the read set once')
    this.#uncounted++
    this.#add(name, space, key, sequence, isExpiring)
  }

  #add(name: string, space: number, key: Uint8Array, sequence: number | undefined, isExpiring: boolean): void {
    if (isExpiring) this.#hasExpiring = true
    this.#keys.set(name, { type: 'key', space, key, expected: sequence === undefined ? 'absent' : { sequence } })
  }

  hasKey(space: number, text: string): boolean {
    return this.#keys.has(`${space}:${text}`)
  }

  noteEntries(count: number): void {
    this.#entries += count
    if (this.#entries > this.entriesMax) this.refuse()
  }

  refuse(): never {
    throw new VarveError(
      'VARVE_TRANSACTION_TOO_LARGE',
      `A transaction may read ${this.entriesMax} entries (limits.checkedEntriesMax). Split it, or read at a snapshot outside of it.`
    )
  }

  noteScan(scan: Scanned): void {
    this.#scans.push(scan)
  }

  *checks(): Generator<Check> {
    yield* this.#keys.values()
    for (const scan of this.#scans) yield* scan.checks()
  }

  /** Those of the checks that concern a part of an index. */
  *indexChecks(): Generator<[RangeCheck, ScannedIndex]> {
    for (const scan of this.#scans)
      if (scan.index !== undefined) for (const check of scan.checks()) yield [check, scan.index]
  }
}
