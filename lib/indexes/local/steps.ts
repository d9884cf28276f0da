// StepRunner: runs the short steps of background work on an index. Each step reads the latest state and writes in one
// synchronous call, so it cannot undo a concurrent write.

import { sleep } from '../../base/clock.ts'
import { toVarveError, VarveError } from '../../base/errors.ts'
import { SliceCounter, type WorkCounter } from '../../base/slices.ts'
import { CacheMiss, type Steps } from '../../base/source.ts'
import { runSteps } from '../../base/steps.ts'
import { timers } from '../../base/timers.ts'
import { Batch } from '../../bytes/batch.ts'
import type { TableLoad } from '../../engine/load/table-load.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import { fetchesMax } from '../../engine/write/decisions.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { IndexSource } from '../model/document.ts'
import { type Sink, sinkOf } from '../model/sink.ts'
import { type IndexContext, IndexStore } from './store.ts'

/** The time for which one step should hold the event loop. */
const stepMs = 2
const stepUnitsMax = 2_500
/** The cost of a step in point reads. */
const stepWeight = 256

/** A counter whose slice also ends by the clock, because the function of an index may take any time. */
class TimedCounter implements WorkCounter {
  readonly #counter = new SliceCounter(stepUnitsMax)
  #startMs = timers.monotonicMs()

  get isSliceOver(): boolean {
    return this.#counter.isSliceOver || timers.monotonicMs() - this.#startMs > stepMs
  }

  spend(units: number): void {
    this.#counter.spend(units)
  }

  renew(): void {
    this.#counter.renew()
    this.#startMs = timers.monotonicMs()
  }
}

export type Step<Result> = (at: IndexSource, sink: Sink, counter: WorkCounter, mayBlock: boolean) => Result

interface Begun<Result> {
  readonly result: Result
  readonly written: Promise<void>
}

export class StepRunner {
  readonly store: IndexStore
  readonly #space: KnownSpace
  readonly #check: () => void

  /** `check` throws when the work has to end. It decides whether the work continues while the database is closing. */
  constructor(context: IndexContext, space: KnownSpace, check: () => void) {
    this.#space = space
    this.#check = () => {
      context.writer.checkOpen()
      check()
    }
    this.store = new IndexStore(context, this.#check)
  }

  get mayContinue(): boolean {
    try {
      this.#check()
      return !this.#isPaused
    } catch {
      return false
    }
  }

  // Whether steps have to wait for a long request of a server. That request derives its index entries on a snapshot,
  // which a step would make outdated. Steps continue if writes wait for a build in this space, because the request may
  // be among them.
  get #isPaused(): boolean {
    const { orphanGc, spaces, isClosed } = this.store.context
    return orphanGc.isPaused?.() === true && !isClosed && spaces.blocked.guardOf([this.#space]) === undefined
  }

  /** Runs a step, and repeats it after a CacheMiss. With a `load`, its writes go there and not to the log. */
  async write<Result>(step: Step<Result>, load?: TableLoad): Promise<Result> {
    const { result, written } = await this.begin(step, load)
    await written
    return result
  }

  /** `write` that leaves it to the caller to await the writes of the step. */
  async begin<Result>(step: Step<Result>, load?: TableLoad): Promise<Begun<Result>> {
    const { writer, turn } = this.store.context
    for (let fetches = 0; ; fetches++) {
      await turn.spend(stepWeight)
      await writer.drain()
      while (this.#isPaused) await sleep(timers, 1)
      this.#check()
      writer.drainSync()
      // One of these writes may have passed the index.
      this.#check()
      let made: { result: Result } | undefined
      const fill = (batch: Batch): Batch => {
        made = { result: this.#run(step, batch, fetches >= fetchesMax) }
        return batch
      }
      try {
        const written = load === undefined ? writer.batch(fill, false) : load.add(fill(new Batch()))
        // A writer that refuses all writes does not run the step.
        if (made === undefined) await written
        return { result: made?.result as Result, written: Promise.resolve(written) }
      } catch (error) {
        if (!(error instanceof CacheMiss)) throw error
        await error.fetch()
      }
    }
  }

  /** Runs a step as a synchronous write. Returns false if steps have to wait. */
  writeSync(step: Step<void>): boolean {
    if (this.#isPaused) return false
    this.#check()
    this.store.context.writer.batchSync((batch) => void this.#run(step, batch, true), false)
    return true
  }

  #run<Result>(step: Step<Result>, batch: Batch, mayBlock: boolean): Result {
    const at = this.store.sourceOf(this.#space.id, mayBlock)
    return this.store.context.crashGuard.run(() => step(at, sinkOf(batch), new TimedCounter(), mayBlock))
  }
}

/** Runs a long read of a space at a snapshot. `check` throws to end it. */
export async function readInSlices<Result>(
  store: IndexStore,
  space: number,
  snapshot: Snapshot,
  read: (at: IndexSource, counter: WorkCounter) => Steps<Result>,
  check?: () => void
): Promise<Result> {
  await store.context.writer.drain()
  const counter = new TimedCounter()
  const steps = read(store.sourceOf(space, false, snapshot), counter)
  const beginSlice = (): void => {
    counter.renew()
    store.context.checkNotClosed()
    check?.()
  }
  beginSlice()
  return runSteps(steps, () => store.context.turn.spend(stepWeight), beginSlice)
}

/** Reports the failure of background work, unless it was only cancelled. */
export function report(context: IndexContext, what: string, cause: unknown): void {
  const error = toVarveError(cause)
  if (error instanceof VarveError && error.code === 'VARVE_CLOSED') return
  context.emit('background-error', { what, error })
}
