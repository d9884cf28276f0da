// Build: drives the steps of a build (write/build.ts) in an open database.
//
// A large index is built by a bulk load. A write to the space meanwhile makes the collected entries outdated, and a
// duplicate has to be recorded. In both cases the build begins again with ordinary writes.

import { VarveError, withoutFrames } from '../../base/errors.ts'
import type { WorkCounter } from '../../base/slices.ts'
import { mayBypassLog, TableLoad } from '../../engine/load/table-load.ts'
import { buildStateIn } from '../model/catalog.ts'
import type { BuildState } from '../model/records.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import { addDocuments, type BuildOptions, type BuildStep, buildStep } from '../write/build.ts'
import { rangeOf } from '../write/slices.ts'
import { workOn } from '../write/work.ts'
import { Forecast } from './forecast.ts'
import type { StepRunner } from './steps.ts'

/** The approximate size of an index entry in a memtable. A bulk load pays only for an index that would fill one. */
const memtableEntryBytes = 64

export class Build {
  /** The error of the first document that the index has refused. */
  refusal: Error | undefined
  readonly #index: StoredIndex
  readonly #runner: StepRunner
  readonly #writes: () => number
  #total: number | undefined
  #reported = 0

  /** `writes` returns a number that changes with each write to the space. */
  constructor(index: StoredIndex, runner: StepRunner, writes: () => number) {
    this.#writes = writes
    this.#index = index
    this.#runner = runner
  }

  /** `isAwaited` tells whether writes wait for the build. After an error, a further call continues the build. */
  async run(isAwaited: () => boolean): Promise<void> {
    const { store } = this.#runner
    const forecast = new Forecast(store, this.#index.record.spaceId, () => store.context.shortRun.buildMs)
    let step = await this.#step({ loaded: await this.#load() })
    for (; !step.isDone; step = await this.#step({ unfinished: step.unfinished })) {
      const { state } = step
      await this.#report(state)
      // The next run continues the build of an index by field, so its steps are not in vain.
      if (store.context.isClosed && this.#index.definition.declaration === undefined && !isAwaited())
        await forecast.check(state.done, { start: state.next, end: state.end })
    }
    const { done, failure } = step.state
    if (failure !== undefined) this.refusal ??= new VarveError('VARVE_TOO_LARGE', failure)
    this.#index.definition.onProgress?.(done, done)
  }

  #step(from: Pick<BuildOptions, 'loaded' | 'unfinished'>): Promise<BuildStep> {
    return this.#runner.write((at, sink, counter) => {
      const step = buildStep(this.#index, at, sink, { ...this.#optionsWith(counter), ...from })
      // The very next write has to use the new form of the index entries.
      Object.assign(this.#index.record, step.record)
      return step
    })
  }

  #optionsWith(counter: WorkCounter): BuildOptions {
    const onRefusal = (error: Error): void => {
      const { isUnique, declaration } = this.#index.definition
      if (!isUnique && declaration === undefined) throw error
      this.refusal ??= withoutFrames(error)
    }
    const work = workOn(this.#runner.store.context.crashGuard, 'build', this.#index.record)
    return { counter, work, total: this.#total, onRefusal }
  }

  async #report({ done, total }: BuildState): Promise<void> {
    const { onProgress, declaration } = this.#index.definition
    if ((onProgress ?? declaration) === undefined || done <= this.#reported) return
    this.#reported = done
    this.#total ??= total ?? (await this.#count(2 ** 40))
    if (done < this.#total) onProgress?.(done, this.#total)
  }

  /** Counts the keys that the build visits. It may stop counting after `max`. */
  async #count(max: number): Promise<number> {
    const { store } = this.#runner
    const { definition, record } = this.#index
    let count = 0
    for (const span of definition.keys) {
      if (!definition.coversHashes) count += await store.count(record.spaceId, span, max)
      else if (!store.context.isClosed) count += await store.countKeys(record.spaceId, rangeOf(span))
    }
    return count
  }

  /** Indexes the remaining documents, or as many as fit, by a bulk load. Returns undefined if it has loaded nothing. */
  async #load(): Promise<BuildState | undefined> {
    const { context } = this.#runner.store
    const entriesMin = Math.ceil(context.settings.memtableBytes / memtableEntryBytes)
    const isLarge = mayBypassLog(context) && (await this.#count(entriesMin)) > entriesMin
    if (!isLarge || !mayBypassLog(context)) return undefined
    const load = new TableLoad(context)
    const { refusal } = this
    try {
      const state = await this.#fill(load)
      if (state === undefined) this.refusal = refusal
      return state
    } catch (error) {
      this.refusal = refusal
      // The steps decide whether the build continues while the database is closing.
      if (context.isClosed) return undefined
      throw error
    } finally {
      await load.close()
    }
  }

  async #fill(load: TableLoad): Promise<BuildState | undefined> {
    const index = this.#index
    const writes = this.#writes()
    const isCurrent = (): boolean => this.#writes() === writes && this.#runner.mayContinue
    let step: BuildStep | undefined
    do {
      step = await this.#runner.write((at, sink, counter) => {
        const from: BuildState | undefined = step?.state ?? buildStateIn(at.source, at.system, index.record.id)
        return (
          from && addDocuments(index, at, sink, from, { ...this.#optionsWith(counter), unfinished: step?.unfinished })
        )
      }, load)
      if (step === undefined || !isCurrent()) return undefined
      await this.#report(step.state)
    } while (!step.isDone && !load.isFull)
    return (await load.install((hasDuplicates) => !hasDuplicates && isCurrent())) ? step.state : undefined
  }
}
