// IndexOrphanGc: removes the index entries of large deleted ranges in the background. A snapshot from before each
// delete shows the deleted entries, and so their terms. Where a crash has lost that snapshot, the orphan GC passes over
// the whole index.

import native from '#native'
import { isCorruption, VarveError } from '../../base/errors.ts'
import type { Range } from '../../base/source.ts'
import { isTransientIoError, Retry } from '../../disk/retries.ts'
import { Snapshot } from '../../engine/read/snapshot.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { noteSwept } from '../model/records.ts'
import { everything, type Span } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import { RangeSweep } from '../write/range-sweep.ts'
import { spanOf } from '../write/slices.ts'
import { sweepEntries } from '../write/sweep.ts'
import { SweptTerms } from '../write/swept-terms.ts'
import { workOn } from '../write/work.ts'
import { Forecast } from './forecast.ts'
import { report, StepRunner } from './steps.ts'
import type { IndexStore } from './store.ts'

type OpenIndex = StoredIndex & { readonly store: IndexStore; readonly space: KnownSpace }

/** A deleted range with a snapshot from before the delete. A task without a snapshot sweeps the whole index. */
interface Task {
  readonly span: Span
  readonly snapshot?: Snapshot
}

/** The most deleted entries that are swept while the database closes, to spare the next open a whole sweep. */
const closingEntriesMax = 50_000
const wholeIndex: Task = { span: everything }

export class IndexOrphanGc {
  /** A promise that resolves when the orphan GC has ended, even after an error; undefined if it is not running. */
  running: Promise<void> | undefined
  readonly #index: OpenIndex
  readonly #runner: StepRunner
  #tasks: Task[] = []
  #closingEntries = 0
  readonly #retry: Retry

  /** `check` throws if the index was dropped. */
  constructor(index: OpenIndex, check: () => void) {
    const { context } = index.store
    this.#index = index
    this.#retry = new Retry(index.store.context, () => this.#start())
    this.#runner = new StepRunner(context, index.space, () => {
      const isOver =
        this.#tasks[0] === wholeIndex
          ? context.shortRun.remainingMs === 0
          : this.#closingEntries >= closingEntriesMax || context.closeDeadline.hasPassed
      if (isOver) context.checkOpen()
      check()
    })
  }

  get isDone(): boolean {
    return this.#tasks.length === 0
  }

  /** Schedules the sweep of a range, and takes its snapshot. REQUIRES: the delete of the range is not applied yet. */
  addRange(range: Range, nowMs: number): void {
    const span = spanOf(range)
    const { engine, pins } = this.#index.store.context
    const sequence = native.visibleSequence(engine)
    const last = this.#tasks.at(-1)
    // A batch that needs the disk is derived several times.
    if (last?.snapshot?.sequence === sequence && last.span.start === span.start && last.span.end === span.end) return
    this.#add({ span, snapshot: new Snapshot(pins, { sequence, timeMs: nowMs }, this.addRange) })
  }

  addWholeIndex(): void {
    // The first task may have passed the new orphans.
    if (!this.#tasks.includes(wholeIndex, 1)) this.#add(wholeIndex)
  }

  #add(task: Task): void {
    this.#tasks.push(task)
    this.#start()
  }

  #start(): void {
    const { orphanGcPasses } = this.#index.store.context
    if (this.running !== undefined) return
    // The orphan GC must not begin inside the write that asks for it.
    this.running = Promise.resolve().then(() => this.#run())
    orphanGcPasses.add(this.running)
  }

  async #run(): Promise<void> {
    const { record, store } = this.#index
    try {
      for (let task = this.#tasks[0]; task !== undefined; task = this.#tasks[0]) {
        await this.#sweep(task)
        await this.#runner.write(({ system }, sink) => {
          this.#tasks.shift()?.snapshot?.close()
          if (this.isDone) noteSwept(sink, system, record.id)
        })
      }
      this.#retry.reset()
    } catch (error) {
      // The sweep of the whole index does not read the deleted documents.
      const isInDeleted = isCorruption(error) && this.#tasks[0]?.snapshot !== undefined
      for (const { snapshot } of this.#tasks) snapshot?.close()
      if (!this.isDone) this.#tasks = [wholeIndex]
      if (isTransientIoError(error) || isInDeleted) this.#retry.schedule()
      report(store.context, `sweeping the index '${record.name}'`, error)
    } finally {
      store.context.orphanGcPasses.delete(this.running as Promise<void>)
      this.running = undefined
    }
  }

  async #sweep({ span, snapshot }: Task): Promise<void> {
    const { store, record } = this.#index
    const work = workOn(store.context.crashGuard, 'sweep', record)
    const stopReason = work.stopReason()
    if (stopReason !== undefined) throw new VarveError('VARVE_TOO_LARGE', stopReason)
    const onDocument = (): void => {
      if (store.context.isClosed) this.#closingEntries++
    }
    const forecast = new Forecast(store, record.id)
    let entries = 0
    const onEntry = (): void => void entries++
    const terms = new SweptTerms()
    const range = new RangeSweep(this.#index, { onDocument, onUnknownTerms: () => this.addWholeIndex() })
    for (let next: string | undefined = span.start; next !== undefined; ) {
      const start: string = next
      if (snapshot === undefined) await forecast.check(entries, { ...span, start })
      next = await this.#runner.write((at, sink, counter, mayBlock) => {
        if (snapshot === undefined) return sweepEntries(this.#index, at, sink, { start, terms, work, onEntry }, counter)
        const before = store.sourceOf(at.documents, mayBlock, snapshot)
        return range.step({ ...span, start }, { before, at, sink, counter })
      })
    }
  }
}
