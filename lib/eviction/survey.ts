// Survey: adds the entries to a sample that it has not seen being written: those of a whole space, or the sub-entries
// of a collection. Writes go on meanwhile, and what they have changed since a page was read is left out of that page.

import { bytesOf } from '../base/key-text.ts'
import { allSubEntriesOf } from '../collections/structures/sub-entries.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { readPage } from './entries.ts'
import { nameOf, type Sample, type SampledCollection, type TextRange, takeRange } from './sample.ts'
import type { EvictionContext, SizedEntry } from './types.ts'

/** Most collections have one short page, so several are read at once. */
const collectionsAtOnce = 8

export class Survey {
  readonly #context: EvictionContext
  readonly #sample: Sample
  /** What is left to read, each with the start of its next page. */
  readonly #spaces = new Map<number, Uint8Array | null>()
  readonly #collections = new Map<SampledCollection, Uint8Array | null>()
  /** The number of collections that precede the next page of a space. Later ones must not starve it. */
  #collectionsFirst = 0
  #written: { readonly keys: Set<number>; readonly ranges: TextRange[] } | undefined

  constructor(context: EvictionContext, sample: Sample) {
    this.#context = context
    this.#sample = sample
  }

  get isDone(): boolean {
    return this.#spaces.size + this.#collections.size === 0
  }

  get hasSpaces(): boolean {
    return this.#spaces.size > 0
  }

  addSpace(id: number): void {
    this.#spaces.set(id, null)
  }

  addCollection(collection: SampledCollection): void {
    if (collection.state !== 'new') return
    collection.state = 'queued'
    this.#collections.set(collection, null)
  }

  noteWritten({ space, hash }: SizedEntry): void {
    this.#written?.keys.add(hash ^ space)
  }

  noteDeleted(range: TextRange): void {
    this.#written?.ranges.push(range)
  }

  /** Reads a few pages. REQUIRES: it is not done, and no other step is running. */
  async step(): Promise<void> {
    this.#written = { keys: new Set(), ranges: [] }
    const [space] = this.#spaces
    const reads: Promise<void>[] = []
    if (space !== undefined && this.#collectionsFirst <= 0) reads.push(this.#readSpace(...space))
    else
      for (const collection of this.#collections)
        if (reads.push(this.#readCollection(...collection)) === collectionsAtOnce) break
    await Promise.allSettled(reads)
    this.#written = undefined
    await Promise.all(reads)
  }

  async #readSpace(id: number, start: Uint8Array | null): Promise<void> {
    const { entries, next } = await readPage(this.#context, id, start, null)
    for (const entry of this.#unchanged(id, entries)) {
      const collection = this.#sample.put(entry)
      if (collection !== undefined) this.addCollection(collection)
    }
    if (next === null) this.#spaces.delete(id)
    else this.#spaces.set(id, next)
    this.#collectionsFirst = this.#collections.size
  }

  async #readCollection(collection: SampledCollection, start: Uint8Array | null): Promise<void> {
    const { gte, lt } = allSubEntriesOf(bytesOf(collection.id))
    const { entries, next } = await readPage(this.#context, systemSpace, start ?? gte, lt)
    for (const entry of this.#unchanged(systemSpace, entries)) this.#sample.putSubEntry(collection, entry)
    if (next !== null && collection.head !== undefined) return void this.#collections.set(collection, next)
    this.#collections.delete(collection)
    this.#collectionsFirst--
    this.#sample.complete(collection)
  }

  #unchanged(space: number, page: readonly SizedEntry[]): SizedEntry[] {
    const unwritten = page.filter(({ hash }) => this.#written?.keys.has(hash ^ space) === false)
    const ranges = this.#written?.ranges.filter((range) => range.space === space) ?? []
    if (ranges.length === 0) return unwritten
    const names = unwritten.map(nameOf).sort()
    const deleted = new Set(ranges.flatMap((range) => takeRange(names, range)))
    return unwritten.filter((entry) => !deleted.has(nameOf(entry)))
  }
}
