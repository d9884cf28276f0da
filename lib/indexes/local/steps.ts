// Steps: background work on an index, in short steps. Each step reads the latest state and writes in one synchronous
// call, so it cannot undo a concurrent write.

import { toVarveError, VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { Batch } from '../../bytes/batch.ts'
import type { TableLoad } from '../../engine/load/table-load.ts'
import { beyond } from '../model/spans.ts'
import { type IndexContext, IndexStore, type Pair, type Scan } from './store.ts'

/** The time for which one step should hold the event loop. */
const stepMs = 2
const stepKeysMax = 256

export class Steps {
  readonly store: IndexStore
  readonly #check: () => void

  /** `check` throws when the work has to end. It decides whether the work continues while the database is closing. */
  constructor(context: IndexContext, check: () => void) {
    this.#check = () => {
      context.writer.checkOpen()
      check()
    }
    this.store = new IndexStore(context, this.#check)
  }

  get mayContinue(): boolean {
    try {
      this.#check()
      return true
    } catch {
      return false
    }
  }

  /**
   * Passes all entries of a scan to `step`, and yields their number after each write. The cost of an entry depends on
   * its value and on the function of the index, so the number of entries follows the time that the last step took.
   */
  async *over(scan: Scan, step: (page: Pair[], batch: Batch) => void, load?: TableLoad): AsyncGenerator<number, void> {
    let { span } = scan
    for (let limit = 1; ; ) {
      const page = await this.store.page({ ...scan, span }, limit)
      const last = page.at(-1)
      if (last === undefined) return
      await this.write((batch) => {
        const startMs = timers.monotonicMs()
        step(page, batch)
        limit = timers.monotonicMs() - startMs > stepMs ? Math.ceil(limit / 2) : Math.min(limit * 2, stepKeysMax)
      }, load)
      await this.store.context.turn.spend(stepKeysMax)
      yield page.length
      span = beyond(span, last[0], false)
    }
  }

  /** With a `load`, the operations are added to that instead. */
  async write(each: (batch: Batch) => void, load?: TableLoad): Promise<void> {
    const { writer } = this.store.context
    await writer.drain()
    this.#check()
    writer.drainSync()
    if (load === undefined) {
      await writer.batch(each, false)
      return
    }
    const batch = new Batch()
    each(batch)
    await load.add(batch)
  }
}

/** Reports the failure of background work, unless it was only cancelled. */
export function report(context: IndexContext, what: string, cause: unknown): void {
  const error = toVarveError(cause)
  if (error instanceof VarveError && error.code === 'VARVE_CLOSED') return
  context.emit('background-error', { what, error })
}
