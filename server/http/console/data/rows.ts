// Rows: one page of the elements of a collection. It bounds their number, their bytes and the work of a search.
import type { Steps } from '../../../../lib/internal/base.ts'
import { type CollectionStore, type Reader, visitEach } from '../../../../lib/internal/collections.ts'
import type { Glob } from '../../../base/protocol/glob.ts'

/** Bytes in base64. They are only the beginning if there are fewer than `length`. */
export interface Cell {
  readonly bytes: string
  readonly length: number
}

export interface RowsPage {
  readonly rows: readonly object[]
  /** The `from` of the next call. */
  readonly next: string | undefined
  readonly examined: number
}

/** Longer values are shown in part, and cannot be edited. */
export const cellBytesMax = 256 * 2 ** 10
const pageBytesMax = 512 * 2 ** 10
const cutBytes = 256
const rowsMax = 100
const unitsMax = 100_000

export class Rows {
  readonly #store: CollectionStore
  readonly #glob: Glob | undefined
  readonly #rows: object[] = []
  #bytes = 0
  #units = 0
  #examined = 0

  constructor(store: CollectionStore, glob?: Glob) {
    this.#store = store
    this.#glob = glob
  }

  get isFiltered(): boolean {
    return this.#glob !== undefined
  }

  get isDone(): boolean {
    return this.#rows.length >= rowsMax || this.#bytes >= pageBytesMax || this.#units >= unitsMax
  }

  matches(name: Buffer): boolean {
    this.#examined++
    this.spend(2 + (name.length >>> 6))
    // A pattern sees as much of a name as the page does.
    return this.#glob?.matches(name.subarray(0, cellBytesMax)) ?? true
  }

  /** The last rows may exceed the limit of a page, but only up to twice its size. */
  cell(bytes: Buffer): Cell {
    const end = Math.min(bytes.length, this.#bytes < 2 * pageBytesMax ? cellBytesMax : cutBytes)
    this.#bytes += end + 32
    this.#store.spend(1 + (end >>> 10))
    return { bytes: bytes.toString('base64', 0, end), length: bytes.length }
  }

  add(row: object): void {
    this.#rows.push(row)
  }

  spend(units: number): void {
    this.#units += units
    this.#store.spend(units)
  }

  /** Visits elements until the page is done. A visit may read the store before it has an effect. */
  fill<Element>(reader: Reader<Element>, visit: (element: Element) => unknown): Steps<void> {
    return visitEach(this.#store, reader, (element) => {
      visit(element)
      return !this.isDone
    })
  }

  page(next: number | string | undefined): RowsPage {
    return { rows: this.#rows, next: next?.toString(), examined: this.#examined }
  }
}
