// Build: adds the entries that existed before an index was declared.
//
// A large index is built by a bulk load. A write to the space meanwhile makes the collected entries outdated, and a
// duplicate has to be recorded. In both cases the build begins again with ordinary writes.

import { bytesOf, textOf } from '../../base/key-text.ts'
import type { Batch } from '../../bytes/batch.ts'
import { mayBypassLog } from '../../engine/load/context.ts'
import { TableLoad } from '../../engine/load/table-load.ts'
import { noteDuplicates } from '../model/records.ts'
import { beyond, everything, type Span } from '../model/spans.ts'
import { isBacked, isKeyedByTerm, storedKeyOf, type Target } from '../model/target.ts'
import type { Steps } from './steps.ts'
import type { Pair } from './store.ts'

/** About the size of an index entry in a memtable. A bulk load pays only for an index that would fill one. */
const memtableEntryBytes = 64

interface Loaded {
  readonly count: number
  readonly rest: Span
}

export class Build {
  /** The error of the first entry that a unique index has refused. The build continues, so that the constraint holds. */
  refusal: Error | undefined
  readonly #target: Target
  readonly #steps: Steps
  readonly #writes: () => number
  #total: number | undefined
  #reported = 0

  /** `writes` returns a number that changes with each write to the space. */
  constructor(target: Target, steps: Steps, writes: () => number) {
    this.#writes = writes
    this.#target = target
    this.#steps = steps
  }

  async run(): Promise<void> {
    const target = this.#target
    const { store } = this.#steps
    const space = target.record.spaceId
    const { duplicates } = target.record
    // The build ends at the present last key, so it ends even if keys are appended all the time.
    const [last] = await store.page({ space, span: everything, reverse: true, values: false }, 1)
    const span = { start: '', end: `${last?.[0] ?? ''}\0` }
    const loaded = await this.#load(span)
    let done = loaded.count
    for await (const count of this.#steps.over({ space, span: loaded.rest, values: false }, this.#add)) {
      if (target.record.duplicates !== duplicates) return this.run()
      done += count
      await this.#report(done, span)
    }
    target.definition.onProgress?.(done, done)
  }

  async #report(done: number, span: Span): Promise<void> {
    const { definition, record } = this.#target
    const { onProgress } = definition
    if (onProgress === undefined || done <= this.#reported) return
    this.#reported = done
    this.#total ??= await this.#steps.store.count(record.spaceId, span, 2 ** 40)
    if (done < this.#total) onProgress(done, this.#total)
  }

  /** Indexes the first entries of the span, usually all or none, by a bulk load. */
  async #load(span: Span): Promise<Loaded> {
    const { store } = this.#steps
    const { context } = store
    const nothing = { count: 0, rest: span }
    const entriesMin = Math.ceil(context.settings.memtableBytes / memtableEntryBytes)
    const isLarge =
      mayBypassLog(context) && (await store.count(this.#target.record.spaceId, span, entriesMin)) > entriesMin
    if (!isLarge || !mayBypassLog(context)) return nothing
    const load = new TableLoad(context)
    try {
      return (await this.#fill(load, span)) ?? nothing
    } catch (error) {
      // The steps decide whether the build continues while the database is closing.
      if (context.isClosed) return nothing
      throw error
    } finally {
      await load.close()
    }
  }

  async #fill(load: TableLoad, span: Span): Promise<Loaded | undefined> {
    const target = this.#target
    const { store, record } = target
    const writes = this.#writes()
    const isCurrent = (): boolean => this.#writes() === writes && this.#steps.mayContinue
    const loaded = { count: 0, rest: span }
    const add = (page: readonly Pair[], batch: Batch): void => {
      const nowMs = store.context.time.now()
      for (const [primary] of page) {
        const entry = store.entryNow(record.spaceId, primary, nowMs)
        for (const term of this.#termsOf(primary, entry)) this.#put(batch, term, primary, entry?.expiresAt)
      }
      loaded.rest = beyond(span, (page.at(-1) as Pair)[0], false)
    }
    for await (const count of this.#steps.over({ space: record.spaceId, span, values: false }, add, load)) {
      loaded.count += count
      await this.#report(loaded.count, span)
      if (load.isFull || !isCurrent()) break
    }
    return (await load.install((hasDuplicates) => !hasDuplicates && isCurrent())) ? loaded : undefined
  }

  #put(batch: Batch, term: string, primary: string, expiresAt: number | undefined): void {
    batch.put(this.#target.record.id, bytesOf(storedKeyOf(this.#target, term, primary)), bytesOf(primary), expiresAt)
  }

  // At the first duplicate, the index is emptied and changes to the keys that allow duplicates.
  readonly #add = (page: readonly Pair[], batch: Batch): void => {
    const target = this.#target
    const { store, record } = target
    const nowMs = store.context.time.now()
    const claimed = new Set<string>()
    for (const [primary] of page) {
      const entry = store.entryNow(record.spaceId, primary, nowMs)
      for (const term of this.#termsOf(primary, entry)) {
        if (isKeyedByTerm(target) && (claimed.has(term) || this.#isTaken(term, primary, nowMs))) {
          batch.deleteRange(record.id, '', null)
          noteDuplicates(batch, record, 'found')
          return
        }
        claimed.add(term)
        this.#put(batch, term, primary, entry?.expiresAt)
      }
    }
  }

  #termsOf(primary: string, entry: { readonly value: Buffer } | undefined): Iterable<string> {
    const { definition } = this.#target
    try {
      return definition.storedTermsOf(primary, entry)
    } catch (error) {
      if (!definition.isUnique) throw error
      this.refusal ??= error as Error
      return []
    }
  }

  #isTaken(term: string, primary: string, nowMs: number): boolean {
    const { store, record } = this.#target
    const holder = store.entryNow(record.id, term, nowMs)?.value
    return holder !== undefined && textOf(holder) !== primary && isBacked(this.#target, term, textOf(holder), nowMs)
  }
}
