// IndexOrphanGc: removes the index entries of large deleted ranges in the background. A snapshot from before each
// delete shows the deleted entries, and so their terms. Where a crash has lost that snapshot, the orphan GC passes over
// the whole index.

import native from '#native'
import { bytesOf, textOf } from '../../base/key-text.ts'
import type { Batch } from '../../bytes/batch.ts'
import { Snapshot } from '../../engine/read/snapshot.ts'
import { putMark } from '../model/records.ts'
import { everything, type Span } from '../model/spans.ts'
import { isBacked, storedKeyOf, type Target } from '../model/target.ts'
import { report, Steps } from './steps.ts'
import type { Pair } from './store.ts'

/** A deleted range; without a snapshot, the whole index. */
interface Task {
  readonly span: Span
  readonly snapshot?: Snapshot
}

/** Closing the database waits for this many deleted entries, which spares the next open a pass over the whole index. */
const closingEntriesMax = 50_000
const wholeIndex: Task = { span: everything }

export class IndexOrphanGc {
  /** Resolves when the orphan GC has ended, whether it has succeeded or not; undefined if it is not running. */
  running: Promise<void> | undefined
  readonly #target: Target
  readonly #steps: Steps
  #tasks: Task[] = []
  #closingEntries = 0

  /** `check` throws if the index was dropped. */
  constructor(target: Target, check: () => void) {
    const { context } = target.store
    this.#target = target
    this.#steps = new Steps(context, () => {
      if (this.#tasks[0] === wholeIndex || this.#closingEntries >= closingEntriesMax) context.checkOpen()
      check()
    })
  }

  get isDone(): boolean {
    return this.#tasks.length === 0
  }

  /** REQUIRES: the delete of the range is not applied yet. */
  addRange(span: Span, nowMs: number): void {
    const { engine, pins } = this.#target.store.context
    const sequence = native.visibleSequence(engine)
    const last = this.#tasks.at(-1)
    // A batch that needs the disk is derived several times.
    if (last?.snapshot?.sequence === sequence && last.span.start === span.start && last.span.end === span.end) return
    this.#add({ span, snapshot: new Snapshot(pins, { sequence, timeMs: nowMs }, this.addRange) })
  }

  addWholeIndex(): void {
    this.#add(wholeIndex)
  }

  #add(task: Task): void {
    const { orphanGcPasses } = this.#target.store.context
    this.#tasks.push(task)
    if (this.running !== undefined) return
    // The orphan GC must not begin inside the write that asks for it.
    this.running = Promise.resolve().then(() => this.#run())
    orphanGcPasses.add(this.running)
  }

  async #run(): Promise<void> {
    const { record, store } = this.#target
    try {
      for (let task = this.#tasks[0]; task !== undefined; task = this.#tasks[0]) {
        for await (const count of this.#stepsOf(task)) if (store.context.isClosed) this.#closingEntries += count
        await this.#steps.write((batch) => {
          this.#tasks.shift()?.snapshot?.close()
          if (this.isDone) putMark(batch, record.id, 'swept')
        })
      }
    } catch (error) {
      for (const { snapshot } of this.#tasks) snapshot?.close()
      if (!this.isDone) this.#tasks = [wholeIndex]
      report(store.context, `sweeping the index '${record.name}'`, error)
    } finally {
      store.context.orphanGcPasses.delete(this.running as Promise<void>)
      this.running = undefined
    }
  }

  #stepsOf({ span, snapshot }: Task): AsyncGenerator<number, void> {
    const target = this.#target
    const { record } = target
    const ofIndex = (page: Pair[], batch: Batch): void => {
      for (const [key] of page) this.#removeIfLeftOver(key, batch)
    }
    const ofRange = (page: Pair[], batch: Batch): void => {
      for (const [primary, value] of page) {
        for (const term of target.definition.indexedTermsOf(primary, { value: bytesOf(value) }))
          this.#removeIfLeftOver(storedKeyOf(target, term, primary), batch)
      }
    }
    if (snapshot === undefined) return this.#steps.over({ space: record.id, span, values: false }, ofIndex)
    return this.#steps.over({ space: record.spaceId, span, snapshot }, ofRange)
  }

  #removeIfLeftOver(key: string, batch: Batch): void {
    const { store, record } = this.#target
    const entry = store.entryNow(record.id, key)
    if (entry !== undefined && !isBacked(this.#target, key, textOf(entry.value))) batch.del(record.id, bytesOf(key))
  }
}
