// OrphanGc: deletes the sub-entries of collections that have no head any more (structures/orphans.ts). It runs in the
// owner of a stand-alone database, once that has the format for collections.
import { toVarveError } from '../../base/errors.ts'
import { CacheMiss } from '../../base/source.ts'
import { timers } from '../../base/timers.ts'
import { tiers } from '../../engine/read/reader.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { addWrite } from '../../engine/write/workspace/write-set.ts'
import { type OrphanStep, orphanGcStep } from '../structures/orphans.ts'
import type { CollectionsContext } from './context.ts'
import { LocalStore, sourceOf } from './store.ts'

const passMs = 10_000
const ownersPerStep = 64
/** The pause after a step is this many times as long as the step. */
const pauseFactor = 30
const pauseMsMax = 1_000

export class OrphanGc {
  /** While this returns true, sub-entries without a head may belong to a collection that a server is building. */
  isPaused: (() => boolean) | undefined
  readonly #parts: CollectionsContext
  readonly #alarm = new Alarm(() => {
    const { sweeps } = this.#parts
    const sweep: Promise<void> = this.#ring().then(() => void sweeps.delete(sweep))
    sweeps.add(sweep)
  })
  #isStarted = false
  /** The position of the running pass. */
  #next: Uint8Array | undefined
  /** The number of records at the beginning of the last pass. */
  #records = -1
  /** When the first collection of the last pass expires. */
  #expiresAt = Number.POSITIVE_INFINITY

  constructor(parts: CollectionsContext) {
    this.#parts = parts
  }

  /** Does nothing before the database has the format for collections. In a cluster, the leader deletes orphans. */
  start(): void {
    if (this.#isStarted || !this.#parts.allowsCollections || this.#parts.applier !== undefined) return
    this.#alarm.set(passMs)
    this.#isStarted = true
  }

  end(): void {
    this.#alarm.end()
  }

  /** Makes a whole pass without pauses. REQUIRES: `end` was called before the first step. */
  async runWholePass(): Promise<void> {
    do await this.#step()
    while (this.#next !== undefined)
  }

  async #ring(): Promise<void> {
    const { writer, time, emit } = this.#parts
    if (writer.failure !== undefined) return
    let pauseMs = passMs
    try {
      if (this.#next !== undefined || writer.counts.records !== this.#records || time.now() >= this.#expiresAt)
        pauseMs = await this.#step()
    } catch (error) {
      this.#next = undefined
      this.#records = -1
      if (!this.#parts.isClosed) emit('background-error', { what: 'sweeping collections', error: toVarveError(error) })
    }
    this.#alarm.set(pauseMs)
  }

  /** Resolves to the pause before the next step. */
  async #step(): Promise<number> {
    const { decisions, writer } = this.#parts
    let spentMs = 0
    const step = await decisions.run([], (tier) => {
      if (this.#parts.isClosed || this.isPaused?.() === true) return undefined
      const [startMs, { records }] = [timers.monotonicMs(), writer.counts]
      try {
        return { records, ...this.#decide(tier === tiers.mayBlock) }
      } catch (error) {
        if (error instanceof CacheMiss) return error
        throw error
      } finally {
        spentMs += timers.monotonicMs() - startMs
      }
    })
    if (step === undefined) return pauseMsMax
    await step.written
    const isFirst = this.#next === undefined
    if (isFirst) this.#records = step.records
    this.#expiresAt = isFirst ? step.expiresAt : Math.min(this.#expiresAt, step.expiresAt)
    this.#next = step.next
    return step.next === undefined ? passMs : Math.min(pauseMsMax, 1 + spentMs * pauseFactor)
  }

  #decide(mayBlock: boolean): OrphanStep & { readonly written: Promise<void> | undefined } {
    const parts = this.#parts
    const { spaces } = parts
    const workspace = new Workspace(sourceOf(parts, undefined, mayBlock ? 'blocking' : undefined))
    const step = orphanGcStep(
      Object.assign(new LocalStore(parts, spaces.system, workspace), {
        entryIn: (name: string, key: Buffer, wantsValue: boolean) => {
          const id = spaces.idOf(name)
          return typeof id === 'number' ? workspace.get(id, key, wantsValue) : id
        }
      }),
      this.#next,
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
