// OrphanGc: runs the OrphanPass (structures/orphans.ts) of a stand-alone database on a timer. The pass deletes the
// sub-entries of collections whose head is gone. Among the threads and processes that share a database, only the owner
// runs it. It also starts and ends the FieldGc.
import { toVarveError } from '../../base/errors.ts'
import { CacheMiss } from '../../base/source.ts'
import { timers } from '../../base/timers.ts'
import { tiers } from '../../engine/read/reader.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { addWrite } from '../../engine/write/workspace/write-set.ts'
import { OrphanPass, type OrphanStep, orphanGcStep } from '../structures/orphans.ts'
import type { CollectionsContext } from './context.ts'
import { FieldGc } from './field-gc.ts'
import { LocalStore, sourceOf } from './store.ts'

/** The pause between two passes. */
const passMs = 10_000
const ownersPerStep = 64
/** The pause after a step is this many times as long as the step. */
const pauseFactor = 30
const pauseMsMax = 1_000

export class OrphanGc {
  /** While this returns true, sub-entries without a head may belong to a collection that a server is building. */
  isPaused: (() => boolean) | undefined
  /** @see Database.leaveExpiredFieldsIn */
  servedSpaces: readonly string[] = []
  readonly #context: CollectionsContext
  readonly #alarm = new Alarm(() => {
    const { orphanGcPasses } = this.#context
    const running: Promise<void> = this.#ring().then(() => void orphanGcPasses.delete(running))
    orphanGcPasses.add(running)
  })
  #isStarted = false
  #removesFields = true
  #fieldGc: FieldGc | undefined
  #pass: OrphanPass | undefined
  /** For how long the last step has occupied the event loop. */
  #spentMs = 0

  constructor(context: CollectionsContext) {
    this.#context = context
  }

  /** Does nothing before the database has the format for collections. In a cluster, the leader deletes orphans. */
  start(): void {
    if (this.#context.dataFormat < 3 || this.#context.applier !== undefined) return
    if (!this.#isStarted) this.#alarm.set(passMs)
    this.#isStarted = true
    if (this.#removesFields && this.#context.dataFormat >= 4)
      this.#fieldGc ??= new FieldGc(this.#context, (name) => this.servedSpaces.includes(name))
  }

  end(): void {
    this.#alarm.end()
    this.endFieldGc()
  }

  /** Leaves expired fields to the next process that opens the database. */
  endFieldGc(): void {
    this.#removesFields = false
    this.#fieldGc?.end()
  }

  /** Makes a whole pass without pauses. REQUIRES: `end` was called before the first step. */
  async runWholePass(): Promise<void> {
    const pass = this.#createPass()
    do await pass.step()
    while (pass.isRunning)
  }

  #createPass(): OrphanPass {
    const { writer, time } = this.#context
    return new OrphanPass({
      decide: (from) => this.#decide(from),
      logPosition: () => writer.counts.records,
      nowMs: time.now
    })
  }

  /** Makes a step if one is due, and sets the alarm for the next. */
  async #ring(): Promise<void> {
    const { writer, emit } = this.#context
    if (writer.failure !== undefined) return
    let pauseMs = passMs
    try {
      // Creating it earlier would make each `open` load the code of collections.
      this.#pass ??= this.#createPass()
      if (this.#pass.isDue && !(await this.#pass.step())) pauseMs = pauseMsMax
      else if (this.#pass.isRunning) pauseMs = Math.min(pauseMsMax, 1 + this.#spentMs * pauseFactor)
    } catch (error) {
      if (!this.#context.isClosed)
        emit('background-error', { what: 'sweeping collections', error: toVarveError(error) })
    }
    this.#alarm.set(pauseMs)
  }

  /** @see OrphanPassHost.decide */
  async #decide(from: Uint8Array | undefined): Promise<OrphanStep | undefined> {
    this.#spentMs = 0
    const step = await this.#context.decisions.run([], (tier) => {
      if (this.#context.isClosed || this.isPaused?.() === true) return undefined
      const startMs = timers.monotonicMs()
      try {
        return this.#deleteOrphans(from, tier === tiers.mayBlock)
      } catch (error) {
        if (error instanceof CacheMiss) return error
        throw error
      } finally {
        this.#spentMs += timers.monotonicMs() - startMs
      }
    })
    await step?.written
    return step
  }

  #deleteOrphans(
    from: Uint8Array | undefined,
    mayBlock: boolean
  ): OrphanStep & { readonly written: Promise<void> | undefined } {
    const context = this.#context
    const { spaces } = context
    const workspace = new Workspace(sourceOf(context, undefined, mayBlock ? 'blocking' : undefined))
    const step = orphanGcStep(
      Object.assign(new LocalStore(context, spaces.system, workspace), {
        timersDueMs: workspace.nowMs,
        entryIn: (name: string, key: Buffer, wantsValue: boolean) => {
          const id = spaces.idOf(name)
          return typeof id === 'number' ? workspace.get(id, key, wantsValue) : id
        }
      }),
      from,
      // Reads that wait for the disk take an unknown time.
      mayBlock ? 1 : ownersPerStep
    )
    if (step.orphans === 0) return { ...step, written: undefined }
    const written = spaces.write((batch) => {
      for (const write of workspace.writes) addWrite(batch, write.space, write)
    }, false)
    return { ...step, written }
  }
}
