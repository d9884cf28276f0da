// OrphanGc: starts and ends the background passes of a stand-alone database (local-passes.ts). Among the threads and
// processes that share a database, only the owner runs them.
import { toVarveError } from '../../base/errors.ts'
import { PassDriver } from '../../base/pass-driver.ts'
import { timers } from '../../base/timers.ts'
import type { CollectionsContext } from './context.ts'
import { removalPauseMs } from './field-removal.ts'
import { LocalOrphanPass, LocalRemovalPass } from './local-passes.ts'

/** The pause between two passes over the orphans. */
const passMs = 10_000
const retryMs = 10_000

export class OrphanGc {
  /** @see Database.pauseOrphanGcWhile */
  isServerBuilding: (() => boolean) | undefined
  /** The number of copies of spaces that are storing a collection in several batches. */
  copies = 0
  /** @see Database.leaveExpiredFieldsIn */
  servedSpaces: readonly string[] = []
  readonly #context: CollectionsContext
  #orphanDriver: PassDriver | undefined
  #fieldDriver: PassDriver | undefined
  #isEnded = false
  #removesFields = true

  constructor(context: CollectionsContext) {
    this.#context = context
  }

  /** Does nothing before the database has the format for collections. In a cluster, the leader deletes orphans. */
  start(): void {
    const context = this.#context
    if (this.#isEnded || context.dataFormat < 3 || context.applier !== undefined) return
    let orphans: LocalOrphanPass | undefined
    this.#orphanDriver ??= this.#drive('sweeping collections', passMs, () => {
      // Creating it earlier would make each `open` load the code of collections.
      orphans ??= this.#createOrphanPass()
      return orphans.step(passMs)
    })
    if (!this.#removesFields || context.dataFormat < 4 || this.#fieldDriver !== undefined) return
    const pass = this.#createRemovalPass()
    this.#fieldDriver = this.#drive('removing expired fields', removalPauseMs, () => pass.step())
  }

  /** Whether sub-entries without a head may belong to a collection that is being built. */
  isPaused(): boolean {
    return this.copies > 0 || this.isServerBuilding?.() === true
  }

  end(): void {
    this.#isEnded = true
    this.#orphanDriver?.end()
    this.endFieldGc()
  }

  /** Leaves expired fields to the next process that opens the database. */
  endFieldGc(): void {
    this.#removesFields = false
    this.#fieldDriver?.end()
  }

  /** Makes a whole pass over the orphans without pauses. */
  runWholePass(): Promise<void> {
    return this.#createOrphanPass().runWhole()
  }

  /** Removes the fields that have expired, beside the pass in the background. REQUIRES: the database is no member. */
  async removeExpiredFields(): Promise<void> {
    if (this.#context.dataFormat >= 4) await this.#createRemovalPass().runWhole()
  }

  /** Removes all orphans, beside the pass in the background. REQUIRES: the database is no member. */
  async removeOrphans(): Promise<void> {
    if (!this.#isEnded && this.#context.dataFormat >= 3) await this.runWholePass()
  }

  #createRemovalPass(): LocalRemovalPass {
    return new LocalRemovalPass(this.#context, {
      mayRun: () => this.#removesFields,
      isServed: (name) => this.servedSpaces.includes(name)
    })
  }

  #createOrphanPass(): LocalOrphanPass {
    return new LocalOrphanPass(this.#context, () => !this.isPaused())
  }

  #drive(what: string, firstMs: number, step: () => Promise<number>): PassDriver {
    const context = this.#context
    const driver = new PassDriver(timers, {
      step: async () => (context.writer.failure === undefined ? step() : undefined),
      retryMs,
      onError: (error) => {
        if (!context.isClosed) context.emit('background-error', { what, error: toVarveError(error) })
      },
      running: context.orphanGcPasses
    })
    driver.start(firstMs)
    return driver
  }
}
