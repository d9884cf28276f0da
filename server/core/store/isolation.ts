// Isolation: detects conflicts between a sliced execution and a program that shares its database with the server. The
// write lock stops other clients, but not the writes that this program makes through the library.
//
// It wraps the snapshot of the execution and records what is read from it. library-writes.ts tells it what the program
// writes. If the two do not overlap at the commit, the request has the same result as if it had run at that moment.
// Otherwise the commit throws a Conflict.
//
// Reads of the system database need no record, because a change of subkeys also writes their head.
//
// To bound its memory it may report a false conflict, but it never misses a real one.

import {
  type Entry,
  type Neighbourhood,
  type Neighbours,
  type Page,
  type PageLimits,
  type PageRange,
  type Range,
  type Source,
  type TableShare,
  textOf
} from '../../../lib/internal/base.ts'
import { catalogKey } from '../../../lib/internal/indexes.ts'
import { type LoggedOperation, systemSpace } from '../../../lib/internal/store.ts'
import type { Change } from './changes.ts'
import { indexSpaceOf, systemDatabase } from './space-numbers.ts'

/** The limit for the size of the keys that a footprint lists. */
const listedBytesMax = 4 * 2 ** 20
const keyOverheadBytes = 64

export class Conflict extends Error {
  /** Whether nothing of the request is stored, so that it can run again. */
  readonly isClean: boolean

  constructor(isClean: boolean) {
    const outcome = isClean ? 'Nothing was written. Send it again' : 'A part of it is written. Check the keys'
    super(`The program that shares this database changed keys that the request had read. ${outcome}, or shorten it.`)
    this.isClean = isClean
  }
}

/**
 * The keys of one database that were read, or written, as latin1 text. It lists single keys up to a limit. All further
 * keys and all ranges widen one span, which also covers the keys between them.
 */
class Footprint {
  readonly #keys = new Set<string>()
  #bytes = 0
  /** `end` undefined: no bound. */
  #span: { readonly start: string; readonly end: string | undefined } | undefined

  addKey(key: string): void {
    if (this.has(key)) return
    this.#bytes += key.length + keyOverheadBytes
    if (this.#bytes <= listedBytesMax) this.#keys.add(key)
    else this.#cover(key, `${key}\0`)
  }

  addRange({ gte, lt }: Range): void {
    this.#cover(gte === undefined ? '' : textOf(gte), lt && textOf(lt))
  }

  has(key: string): boolean {
    const span = this.#span
    return this.#keys.has(key) || (span !== undefined && key >= span.start && isBefore(key, span.end))
  }

  meets(other: Footprint): boolean {
    const a = this.#span
    const b = other.#span
    if (a !== undefined && b !== undefined && isBefore(a.start, b.end) && isBefore(b.start, a.end)) return true
    for (const key of this.#keys) if (other.has(key)) return true
    if (a !== undefined) for (const key of other.#keys) if (this.has(key)) return true
    return false
  }

  #cover(start: string, end: string | undefined): void {
    const span = this.#span ?? { start, end }
    this.#span = {
      start: start < span.start ? start : span.start,
      end: end !== undefined && isBefore(end, span.end) ? span.end : end
    }
  }
}

const isBefore = (key: string, end: string | undefined): boolean => end === undefined || key < end

function footprintAt(footprints: Map<number, Footprint>, database: number): Footprint {
  const footprint = footprints.get(database) ?? new Footprint()
  footprints.set(database, footprint)
  return footprint
}

export class Isolation implements Source {
  /** A request that stores its result in several batches sets a new snapshot after each. Earlier reads still count. */
  snapshot: Source
  readonly #read = new Map<number, Footprint>()
  readonly #written = new Map<number, Footprint>()
  #isCatalogChanged = false

  constructor(snapshot: Source) {
    this.snapshot = snapshot
  }

  get nowMs(): number {
    return this.snapshot.nowMs
  }

  get hasConflict(): boolean {
    if (this.#isCatalogChanged) return true
    return [...this.#written].some(([database, written]) => this.#read.get(database)?.meets(written))
  }

  /** Records writes of the program. */
  written(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.type === 'deleteRange') footprintAt(this.#written, change.database).addRange(change.range)
      else if (change.type !== 'reset') footprintAt(this.#written, change.database).addKey(textOf(change.key))
    }
  }

  /** Records what the program's writes do to indexes. Any space may be that of an index. */
  indexesWritten(operations: readonly LoggedOperation[]): void {
    for (const operation of operations) {
      if (operation.space !== systemSpace) this.written([{ ...operation, database: indexSpaceOf(operation.space) }])
      else if (operation.type === 'put' && Buffer.compare(operation.key, catalogKey) === 0)
        this.#isCatalogChanged = true
    }
  }

  get(database: number, key: Uint8Array, wantsValue: boolean): Entry | undefined {
    if (database !== systemDatabase) footprintAt(this.#read, database).addKey(textOf(key))
    return this.snapshot.get(database, key, wantsValue)
  }

  page(database: number, range: PageRange, limits: PageLimits): Page {
    if (database !== systemDatabase) footprintAt(this.#read, database).addRange(range)
    return this.snapshot.page(database, range, limits)
  }

  tableShare(database: number, range: Range): TableShare | undefined {
    return this.snapshot.tableShare?.(database, range)
  }

  tableBound(database: number, range: Range, entries: number): Uint8Array | undefined {
    return this.snapshot.tableBound?.(database, range, entries)
  }

  boundNear(database: number, range: Range, rank: number): Uint8Array | undefined {
    return this.snapshot.boundNear?.(database, range, rank)
  }

  count(database: number, range: Range): Promise<number> {
    footprintAt(this.#read, database).addRange(range)
    return (this.snapshot as Required<Source>).count(database, range)
  }

  nearest(database: number, range: Range, around: Neighbourhood): Promise<Neighbours> | undefined {
    footprintAt(this.#read, database).addRange(range)
    return this.snapshot.nearest?.(database, range, around)
  }

  prefetch(database: number, keys: readonly Uint8Array[], valueBytesMax?: number): Promise<unknown> {
    return this.snapshot.prefetch(database, keys, valueBytesMax)
  }

  forget(): void {
    this.snapshot.forget()
  }
}
