// IndexOrphanGc: removes the index entries of large deleted ranges in the background. A snapshot from before each
// delete shows the deleted entries, and so their terms. Where a crash has lost that snapshot, the orphan GC passes over
// the whole index. The ranges come first and keep up with the writes (SweepPace), because their snapshots hold disk space.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { isCorruption, VarveError } from '../../base/errors.ts'
import type { Range } from '../../base/source.ts'
import type { Work } from '../../disk/crash-guard.ts'
import { isTransientIoError, Retry } from '../../disk/retries.ts'
import { Snapshot } from '../../engine/read/snapshot.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { SweepPace } from '../../engine/write/sweep-pace.ts'
import { noteOnlyRanges, noteSwept } from '../model/records.ts'
import { everything, type Span } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import { RangeSweep, rangesMax } from '../write/range-sweep.ts'
import { spanOf } from '../write/slices.ts'
import { sweepEntries } from '../write/sweep.ts'
import { SweptTerms } from '../write/swept-terms.ts'
import { workOn } from '../write/work.ts'
import { Forecast } from './forecast.ts'
import { report, type Step, StepRunner } from './steps.ts'
import type { IndexStore } from './store.ts'

type OpenIndex = StoredIndex & { readonly store: IndexStore; readonly space: KnownSpace }

/** A deleted range with a snapshot from before the delete. */
interface Deleted {
  /** The part that is not swept yet. */
  span: Span
  readonly snapshot: Snapshot
  sweep?: RangeSweep
}

/** A pass over the whole index. */
interface Pass {
  start: string
  entries: number
  readonly terms: SweptTerms
  readonly work: Work
  readonly forecast: Forecast
}

/** The most deleted entries that are swept while the database closes, to spare the next open a whole sweep. */
const closingEntriesMax = 50_000

export class IndexOrphanGc {
  /** A promise that resolves when the orphan GC has ended, even after an error; undefined if it is not running. */
  running: Promise<void> | undefined
  /** Whether the deletes of all steps are stored, and no further step is needed. */
  isDone = true
  readonly #index: OpenIndex
  readonly #runner: StepRunner
  readonly #ranges: Deleted[] = []
  #pass: Pass | undefined
  /** Whether a pass has to begin. One that is under way may have passed the new orphans. */
  #needsPass = false
  /** The number of steps whose writes have not ended, and a promise of their end. */
  #unwritten = 0
  #written = Promise.resolve()
  /** The error of a step that `#run` has not awaited. */
  #failure: unknown
  #closingEntries = 0
  readonly #retry: Retry

  /** `check` throws if the index was dropped. */
  constructor(index: OpenIndex, check: () => void) {
    const { context } = index.store
    this.#index = index
    this.#retry = new Retry(index.store.context, () => this.#start())
    this.#runner = new StepRunner(context, index.space, () => {
      const isOver =
        this.#ranges.length === 0 && this.#hasPass
          ? context.shortRun.remainingMs === 0
          : this.#closingEntries >= closingEntriesMax || context.closeDeadline.hasPassed
      if (isOver) context.checkOpen()
      check()
      if (this.#failure !== undefined) throw this.#failure
    })
  }

  get #hasPass(): boolean {
    return this.#needsPass || this.#pass !== undefined
  }

  get #pace(): SweepPace {
    return this.#index.store.context.orphanGc.paceSweeps()
  }

  /** Schedules the sweep of a range, and takes its snapshot. REQUIRES: the delete of the range is not applied yet. */
  addRange(range: Range, nowMs: number): void {
    const span = spanOf(range)
    const { engine, pins } = this.#index.store.context
    const sequence = native.visibleSequence(engine)
    const last = this.#ranges.at(-1)
    // A batch that needs the disk is derived several times.
    if (last?.snapshot.sequence === sequence && last.span.start === span.start && last.span.end === span.end) return
    if (this.#ranges.length === rangesMax) this.#replaceRanges()
    this.#ranges.push({ span, snapshot: new Snapshot(pins, { sequence, timeMs: nowMs }, this.addRange) })
    this.#pace.add(this, this.#stepNow)
    this.#start()
  }

  addWholeIndex(): void {
    this.#needsPass = true
    this.#start()
  }

  #replaceRanges(): void {
    for (const { snapshot } of this.#ranges.splice(0)) snapshot.close()
    this.#pace.delete(this)
    this.#pass = undefined
    this.#needsPass = true
  }

  #start(): void {
    const { orphanGcPasses, activation } = this.#index.store.context
    this.isDone = false
    activation.whenActive(() => {
      if (this.running !== undefined) return
      // The orphan GC must not begin inside the write that asks for it.
      this.running = Promise.resolve().then(() => this.#run())
      orphanGcPasses.add(this.running)
    })
  }

  async #run(): Promise<void> {
    const { record, store } = this.#index
    try {
      while (!this.isDone) {
        if (this.#ranges.length > 0) await this.#advanceRanges()
        else if (this.#hasPass) await this.#advancePass()
        else await this.#end()
      }
      this.#retry.reset()
    } catch (error) {
      // The sweep of the whole index does not read the deleted documents.
      const isInDeleted = isCorruption(error) && this.#ranges.length > 0
      if (!this.isDone) this.#replaceRanges()
      this.#failure = undefined
      if (isTransientIoError(error) || isInDeleted) this.#retry.schedule()
      report(store.context, `sweeping the index '${record.name}'`, error)
    } finally {
      store.context.orphanGcPasses.delete(this.running as Promise<void>)
      this.running = undefined
    }
  }

  async #end(): Promise<void> {
    await this.#unlessBehind(this.#written)
    if (this.#unwritten > 0) return
    const { written } = await this.#runner.begin(({ system }, sink) => {
      this.isDone = this.#ranges.length === 0 && !this.#hasPass
      if (this.isDone) noteSwept(sink, system, this.#index.record.id)
    })
    await this.#unlessBehind(written)
  }

  async #advanceRanges(): Promise<void> {
    await this.#follow((await this.#runner.begin(this.#rangeStep)).written)
  }

  #follow(written: Promise<void>): Promise<void> {
    this.#unwritten++
    const ended = written.catch(this.#fail).then(() => void this.#unwritten--)
    this.#written = this.#written.then(() => ended)
    return this.#unlessBehind(ended)
  }

  // While writers wait for the sweep of a range, the write of a step waits with them. So the next step must not wait for it.
  #unlessBehind(written: Promise<void>): Promise<void> {
    const pace = this.#pace
    let stopListening: () => void = noop
    return new Promise<void>((resolve, reject) => {
      const check = (): void => {
        if (this.#ranges.length > 0 && pace.isBehind) resolve()
      }
      stopListening = pace.fellBehind.listen(check)
      written.then(resolve, reject)
      check()
    }).finally(() => stopListening())
  }

  readonly #stepNow = (): boolean => {
    try {
      return this.#runner.writeSync(this.#rangeStep)
    } catch (error) {
      this.#fail(error)
      return false
    }
  }

  readonly #fail = (error: unknown): void => {
    this.#failure ??= error
  }

  readonly #rangeStep: Step<void> = (at, sink, counter, mayBlock) => {
    const { store } = this.#index
    const pace = this.#pace
    const first = this.#ranges[0]
    if (first === undefined) return
    if (first.sweep === undefined) this.#work()
    first.sweep ??= new RangeSweep(this.#index, {
      onDocument: (units) => {
        if (store.context.isClosed) this.#closingEntries++
        pace.noteSwept(units)
      },
      onUnknownTerms: () => this.addWholeIndex()
    })
    const before = store.sourceOf(at.documents, mayBlock, first.snapshot)
    const next = first.sweep.step(first.span, { before, at, sink, counter })
    if (next === undefined) this.#ranges.shift()?.snapshot.close()
    else first.span = { ...first.span, start: next }
    if (this.#ranges.length === 0) pace.delete(this)
  }

  async #advancePass(): Promise<void> {
    const { store, record } = this.#index
    if (this.#pass === undefined) {
      const forecast = new Forecast(store, record.id, () => store.context.shortRun.remainingMs)
      this.#pass = { start: '', entries: 0, terms: new SweptTerms(), work: this.#work(), forecast }
      this.#needsPass = false
    }
    const pass = this.#pass
    const { start, terms, work } = pass
    const onEntry = (): void => void pass.entries++
    await pass.forecast.check(pass.entries, { ...everything, start })
    const { result: next, written } = await this.#runner.begin((at, sink, counter) => {
      // This pass finds all orphans so far, so the later ranges of a server need no further one.
      if (start === '') noteOnlyRanges(sink, at.system, record.id)
      return sweepEntries(this.#index, at, sink, { start, terms, work, onEntry }, counter)
    })
    if (next === undefined) this.#pass = undefined
    else pass.start = next
    await this.#follow(written)
  }

  /** Throws if the sweep keeps ending the process. */
  #work(): Work {
    const { store, record } = this.#index
    const work = workOn(store.context.crashGuard, 'sweep', record)
    const stopReason = work.stopReason()
    if (stopReason !== undefined) throw new VarveError('VARVE_TOO_LARGE', stopReason)
    return work
  }
}
