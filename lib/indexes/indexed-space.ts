// IndexedSpace: the indexes of one space. The functions of indexes cannot be stored, so a stored index may not be
// declared in this process. A write then marks it as incomplete, and its next declaration builds it again.

import { invalid, VarveError } from '../base/errors.ts'
import type { Batch } from '../bytes/batch.ts'
import type { LoggedOperation } from '../bytes/batch-reader.ts'
import type { Derived, Fetches } from '../write/derived.ts'
import type { KnownSpace } from '../write/spaces.ts'
import type { Definition } from './definition.ts'
import { type Effect, effectOf } from './derive.ts'
import { LiveIndex } from './live-index.ts'
import { deleteMark, eraseIndex, hasMark, type IndexRecord, putRecord, readRecords, recordsNow } from './records.ts'
import { type IndexContext, IndexStore } from './store.ts'

export class IndexedSpace implements Derived {
  readonly store: IndexStore
  readonly space: KnownSpace
  readonly #records = new Map<string, IndexRecord>()
  readonly #live = new Map<string, LiveIndex>()

  private constructor(context: IndexContext, space: KnownSpace) {
    this.store = new IndexStore(context)
    this.space = space
  }

  static of(context: IndexContext, space: KnownSpace): IndexedSpace {
    return space.derived instanceof IndexedSpace ? space.derived : new IndexedSpace(context, space)
  }

  /** Attaches the stored indexes to their spaces when a database is opened. */
  static async load(context: IndexContext): Promise<void> {
    if (context.spaces.hasAllocated) IndexedSpace.#addAll(context, await readRecords(new IndexStore(context)))
  }

  /** Updates the indexes of all spaces from the records that another thread or process has stored. */
  static follow(context: IndexContext): void {
    const { spaces } = context
    const records = recordsNow(new IndexStore(context))
    const ids = new Set(records.map(({ id }) => id))
    for (const { derived } of [spaces.default, ...spaces.some(spaces.count)]) {
      if (!(derived instanceof IndexedSpace)) continue
      for (const { id, name } of derived.#records.values()) if (!ids.has(id)) derived.#remove(name)
      for (const live of derived.#live.values()) live.follow()
    }
    IndexedSpace.#addAll(context, records)
  }

  static #addAll(context: IndexContext, records: readonly IndexRecord[]): void {
    const { spaces } = context
    for (const record of records) {
      const space = record.space === '' ? spaces.default : spaces.of(record.space)
      // The ids differ if a version of varve without indexes has dropped the space.
      if (space.id === record.spaceId) IndexedSpace.of(context, space).#add(record)
    }
  }

  #add(record: IndexRecord): void {
    this.#records.set(record.name, record)
    this.space.owner.setDerived(this.space, this)
  }

  #remove(name: string): void {
    const live = this.#live.get(name)
    if (live !== undefined)
      live.failure ??= new VarveError('VARVE_CLOSED', `The index '${name}' was dropped or replaced.`)
    this.#live.delete(name)
    this.#records.delete(name)
    if (this.#records.size === 0) this.space.owner.setDerived(this.space, undefined)
  }

  names(): string[] {
    return [...this.#records.keys()].sort()
  }

  named(name: string): LiveIndex {
    const live = this.#live.get(name)
    if (live !== undefined) return live
    throw invalid(`The index '${name}' is not declared. Call index('${name}', …) on this space after each open.`)
  }

  declare(definition: Definition): LiveIndex {
    const { store, space } = this
    const { name, fingerprint } = definition
    const record = this.#records.get(name)
    const known = this.#live.get(name)
    if (record?.fingerprint !== fingerprint || known?.failure !== undefined) return this.#create(definition)
    if (known !== undefined) return known
    store.context.writer.settleSync()
    if (!hasMark(store, record.id, 'complete')) return this.#create(definition)
    const live = new LiveIndex(store, space, record, definition)
    const { readOnly, attach } = store.context.settings
    if (readOnly || attach) live.follow()
    else if (!hasMark(store, record.id, 'swept')) live.sweepSoon()
    this.#live.set(name, live)
    return live
  }

  #create(definition: Definition): LiveIndex {
    const { store, space } = this
    const { name, fingerprint } = definition
    if (store.context.settings.attach) {
      const text = `The owner has not built the index '${name}'. Declare it there with the same function or version, and wait for its ready.`
      throw new VarveError('VARVE_OWNER_ONLY', text)
    }
    const old = this.#records.get(name)
    const record = { id: 0, space: space.name, spaceId: space.id, name, fingerprint }
    const { isWritten, done } = store.writeNow((batch, into) => {
      into(space)
      if (old !== undefined) eraseIndex(batch, old.id)
      record.id = space.owner.allocate(batch)
      putRecord(batch, record)
    })
    const live = new LiveIndex(store, space, record, definition)
    live.build(done)
    if (!isWritten) return live
    this.#remove(name)
    this.#add(record)
    this.#live.set(name, live)
    return live
  }

  async drop(name: string): Promise<void> {
    const record = this.#records.get(name)
    if (record === undefined) return
    const { isWritten, done } = this.store.writeNow((batch) => eraseIndex(batch, record.id))
    if (isWritten) this.#remove(name)
    await done
  }

  derive(operations: readonly LoggedOperation[], batch: Batch, fetches: Fetches | undefined): void {
    this.store.fetches = fetches
    try {
      this.#derive(operations, batch)
    } finally {
      this.store.fetches = undefined
    }
  }

  #derive(operations: readonly LoggedOperation[], batch: Batch): void {
    let effect: Effect | undefined
    for (const { name, id } of this.#records.values()) {
      const live = this.#live.get(name)
      if (live !== undefined && live.failure === undefined) {
        effect ??= effectOf(this.store, this.space.id, operations)
        live.apply(effect, batch)
      } else if (hasMark(this.store, id, 'complete')) deleteMark(batch, id, 'complete')
    }
  }

  erase(batch: Batch): void {
    for (const { id } of this.#records.values()) eraseIndex(batch, id)
  }
}
