// OrphanGc: starts and ends the background passes of a stand-alone database (local-passes.ts). Among the threads and
// processes that share a database, only the owner runs them.

import { WakeSignal } from '../../base/clock.ts'
import { toVarveError } from '../../base/errors.ts'
import { PassDriver } from '../../base/pass-driver.ts'
import { rest } from '../../base/rest.ts'
import { timers } from '../../base/timers.ts'
import { totalsOf } from '../../engine/tree/totals.ts'
import type { CollectionPresence } from '../../engine/write/collection-presence.ts'
import { SweepPace } from '../../engine/write/sweep-pace.ts'
import type { DatabaseSize } from '../structures/orphan-pace.ts'
import type { CollectionsContext } from './context.ts'
import { removalPauseMs } from './field-removal.ts'
import { LocalOrphanPass, LocalRemovalPass } from './local-passes.ts'

/** The pause between two passes over the orphans. */
const passMs = 10_000
const retryMs = 10_000
/** Writes ask for no step before this, so that a short program does not load the code of collections. */
const unpacedBytes = 2 ** 20

export class OrphanGc {
  /** @see Database.leaveExpiredFieldsIn */
  servedSpaces: readonly string[] = []
  /** Undefined until an index is swept. */
  sweeps: SweepPace | undefined
  readonly #context: CollectionsContext
  #orphans: LocalOrphanPass | undefined
  #orphanDriver: PassDriver | undefined
  #fieldDriver: PassDriver | undefined
  /**
   * What earlier processes count as having written without a step. It follows from the size of the data, so that the
   * data cannot grow without steps even if each process writes little.
   */
  #inheritedBytes: number | undefined
  #pauses = 0
  /** Is woken when the last pause ends, and by `end`. */
  readonly #resumed = new WakeSignal()
  #isEnded = false
  #removesFields = true

  constructor(context: CollectionsContext) {
    this.#context = context
  }

  /** Starts the passes that the data needs, also those that later writes need. In a cluster, the leader runs them. */
  start(): void {
    if (this.#context.applier !== undefined) return
    this.#presence.onChange = () => this.#startPasses()
    this.#startPasses()
  }

  get #presence(): CollectionPresence {
    return this.#context.writer.observers.presence
  }

  #startPasses(): void {
    const context = this.#context
    if (this.#isEnded || !this.#presence.hasSubkeys) return
    this.#inheritedBytes ??= this.writtenBytes() === 0 ? this.size().dataBytes % unpacedBytes : 0
    context.writer.backpressure.keepUpWithOrphans = this.#keepUpUnlessPaused
    this.#orphanDriver ??= this.#drive('sweeping collections', passMs, () => {
      // Creating it earlier would make each `open` load the code of collections.
      this.#orphans ??= this.#createOrphanPass()
      return this.#orphans
    })
    if (!this.#removesFields || !this.#presence.hasExpiringFields || this.#fieldDriver !== undefined) return
    let pass: LocalRemovalPass | undefined
    this.#fieldDriver = this.#drive('removing expired fields', removalPauseMs, () => {
      pass ??= this.#createRemovalPass()
      return pass
    })
  }

  /** Returns the pace of the sweeps of indexes, to which the writers keep from then on. */
  paceSweeps(): SweepPace {
    if (this.sweeps !== undefined) return this.sweeps
    const pace = new SweepPace(() => this.size().dataBytes)
    const { backpressure } = this.#context.writer
    this.sweeps = pace
    backpressure.keepUpWithOrphans = this.#keepUpUnlessPaused
    backpressure.keepUpNow = () => pace.keepUpNow()
    return pace
  }

  /** Has to follow writes. Returns what the writers have to wait for, if a removal of orphans is behind. */
  keepUp(): Promise<void> | undefined {
    const collections = this.#keepUpWithCollections()
    return this.sweeps?.keepUp()?.then(() => collections) ?? collections
  }

  // The write may be that of the caller of `pause`, which ends the pause only afterwards.
  readonly #keepUpUnlessPaused = (): Promise<void> | undefined => (this.isPaused() ? undefined : this.keepUp())

  #keepUpWithCollections(): Promise<void> | undefined {
    if (this.#isEnded || this.#orphanDriver === undefined || this.writtenBytes() < unpacedBytes) return undefined
    try {
      this.#orphans ??= this.#createOrphanPass()
    } catch {
      // The code cannot be loaded. That must not fail a write, and the driver reports it.
      return undefined
    }
    return this.#orphans.keepUp()
  }

  readonly writtenBytes = (): number =>
    this.#context.applier?.counts.payloadBytes ??
    this.#context.writer.backpressure.writtenBytes + (this.#inheritedBytes ?? 0)

  readonly size = (): DatabaseSize => {
    const { tree, writer } = this.#context
    let dataBytes = tree.unflushedBytes()
    for (const level of tree.version.levels) dataBytes += totalsOf(level).plainBytes
    return { dataBytes, hasCache: writer.observers.meter !== undefined }
  }

  /**
   * Keeps the subkeys without a head, because they may belong to a collection that is being built. The returned
   * function ends the pause, and has to be called once.
   */
  pause(): () => void {
    this.#pauses++
    return () => {
      if (--this.#pauses === 0) this.#resumed.wake()
    }
  }

  isPaused(): boolean {
    return this.#pauses > 0
  }

  end(): void {
    this.#isEnded = true
    this.#resumed.wake()
    this.#orphanDriver?.end()
    this.endFieldGc()
  }

  /** Leaves expired fields to the next process that opens the database. */
  endFieldGc(): void {
    this.#removesFields = false
    this.#fieldDriver?.end()
  }

  /** Makes a whole pass over the orphans without pauses. */
  async runWholePass(): Promise<void> {
    await this.#createOrphanPass().runWhole()
  }

  /** Removes the fields that have expired, beside the pass in the background. REQUIRES: the database is no member. */
  async removeExpiredFields(): Promise<void> {
    if (this.#presence.hasExpiringFields) await this.#createRemovalPass().runWhole()
  }

  /** A short run is closing: makes some steps of both passes. REQUIRES: the database is no member. */
  async finish(stepsMax: number): Promise<void> {
    if (this.#fieldDriver !== undefined) await this.#createRemovalPass().runWhole(stepsMax)
    if (this.#orphanDriver !== undefined) await this.#createOrphanPass().runWhileFruitful(stepsMax)
  }

  /** Removes all orphans, beside the pass in the background. REQUIRES: the database is no member. */
  async removeOrphans(): Promise<void> {
    if (this.#isEnded || !this.#presence.hasSubkeys) return
    const pass = this.#createOrphanPass()
    while (!(await pass.runWhole()) && !this.#context.isClosed && !this.#isEnded) {
      if (this.isPaused()) await this.#resumed.next()
    }
  }

  #createRemovalPass(): LocalRemovalPass {
    return new LocalRemovalPass(this.#context, {
      mayRun: () => this.#removesFields,
      isServed: (name) => this.servedSpaces.includes(name)
    })
  }

  #createOrphanPass(): LocalOrphanPass {
    const { writtenBytes, size } = this
    return new LocalOrphanPass(this.#context, { mayRun: () => !this.isPaused(), writtenBytes, size })
  }

  #drive(what: string, firstMs: number, passOf: () => LocalOrphanPass | LocalRemovalPass): PassDriver {
    const context = this.#context
    let pass: LocalOrphanPass | LocalRemovalPass | undefined
    const driver = new PassDriver(timers, {
      step: async () => {
        if (context.writer.failure !== undefined) return undefined
        pass = passOf()
        return pass.step(firstMs)
      },
      rest: (wake) => {
        const idleUntilMs = pass?.idleUntilMs
        return idleUntilMs === undefined
          ? undefined
          : rest(context.restClock, idleUntilMs, context.log.changes, wake, firstMs)
      },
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
