// IndexBuilds: the leader of a cluster builds and sweeps the indexes. Each step is a decision that stores its position,
// so the next leader continues there. Only the sweep of a deleted range stores none (store/indexes/deleted-ranges.ts).
// Under a single server the library does this work.
import { noop } from '../../../lib/internal/base.ts'
import {
  buildStep,
  type IndexRecord,
  needsBuild,
  rangeOf,
  type StoredIndex,
  SweptTerms,
  stepCounter,
  stepUnits,
  sweepStep,
  type Unfinished,
  workOn
} from '../../../lib/internal/indexes.ts'
import { leads } from '../../base/topology/view.ts'
import { indexSourceOf, WorkspaceSink } from '../store/indexes/catalog.ts'
import { type DecisionView, databaseIndexes, type Store } from '../store/store.ts'
import type { Pause } from './pause.ts'

interface Task {
  readonly database: number
  /** The index, until the count begins. That follows the first step, so a full disk causes no count at every tick. */
  uncounted: StoredIndex | undefined
  /** The number of keys that the build visits, once they are counted. */
  total?: number
  /** The document within which the last step has ended. */
  unfinished?: Unfinished | undefined
  readonly terms: SweptTerms
}

/** While the sweeps are behind, so many steps are queued together, because each would otherwise wait for its own commit. */
const queuedStepsMax = 16

const hasWork = (index: StoredIndex): boolean => needsBuild(index) || !index.isOrphanFree

export class IndexBuilds {
  readonly #store: Store
  readonly #pause: Pause
  /** By the id of the index. */
  readonly #tasks = new Map<number, Task>()
  #isRunning = false
  #isClosed = false

  constructor(store: Store, pause: Pause) {
    this.#store = store
    this.#pause = pause
  }

  /** Looks for work. The store itself reports a lost leadership, a full disk and a damaged table; a later tick tries again. */
  tick(): void {
    if (this.#mayWrite) void this.#findTasks().then(() => this.#run(), noop)
    else if (this.#pause.mode === undefined) this.#dropRanges()
  }

  /** Has to follow writes. Starts the sweeps that they have made due, and returns what their replies have to wait for. */
  keepUp(): Promise<void> | undefined {
    const { deletedRanges } = this.#store.indexes
    if (deletedRanges?.pace.isDue !== true || !this.#mayWrite) return undefined
    if ([...deletedRanges.ids].some((id) => !this.#tasks.has(id))) this.tick()
    return deletedRanges.pace.keepUp()
  }

  close(): void {
    this.#isClosed = true
    this.#dropRanges()
  }

  #dropRanges(kept: readonly IndexRecord[] = []): void {
    const { deletedRanges } = this.#store.indexes
    for (const id of deletedRanges?.ids ?? []) if (!kept.some((record) => record.id === id)) deletedRanges?.drop(id)
  }

  get #mayWrite(): boolean {
    const { cluster, indexes } = this.#store
    return (
      cluster !== undefined && !this.#isClosed && this.#pause.mode === undefined && leads(cluster) && indexes.mayExist
    )
  }

  async #findTasks(): Promise<void> {
    const catalog = this.#store.indexes.applied()
    this.#dropRanges(catalog.records)
    for (const database of databaseIndexes) {
      for (const index of catalog.of(database).filter(hasWork)) {
        if (this.#tasks.has(index.record.id)) continue
        const needsTotal = needsBuild(index) && index.progress?.total === undefined
        this.#tasks.set(index.record.id, {
          database,
          uncounted: needsTotal ? index : undefined,
          terms: new SweptTerms()
        })
      }
    }
  }

  async #count({ definition }: StoredIndex, task: Task): Promise<void> {
    task.uncounted = undefined
    const snapshot = await this.#store.reads.pin()
    try {
      let total = 0
      for (const span of definition.keys) total += (await snapshot.count?.(task.database, rangeOf(span))) ?? 0
      task.total = total
    } finally {
      snapshot.close()
    }
  }

  /** The indexes take turns, so a write of a client waits for one step at most, unless the sweeps are behind. */
  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    while (this.#tasks.size > 0) {
      for (const [id, task] of this.#tasks) {
        const goesOn = this.#mayWrite && (await this.#advance(id, task))
        task.unfinished = typeof goesOn === 'object' ? goesOn : undefined
        if (!goesOn) this.#tasks.delete(id)
        else if (task.uncounted !== undefined) this.#count(task.uncounted, task).catch(noop)
      }
    }
    this.#isRunning = false
  }

  async #advance(id: number, task: Task): Promise<Unfinished | boolean> {
    const { deletedRanges } = this.#store.indexes
    const fail = (): false => {
      deletedRanges?.drop(id)
      return false
    }
    const decide = (step: (view: DecisionView) => Unfinished | boolean) =>
      this.#store.decide({ keys: [], units: stepUnits, decide: step }).catch(fail)
    const furtherSteps = deletedRanges?.pace.isBehind === true && deletedRanges.has(id) ? queuedStepsMax - 1 : 0
    const further = Array.from({ length: furtherSteps }, () => decide((view) => this.#rangeStep(view, id, task)))
    const [goesOn] = await Promise.all([decide((view) => this.#step(view, id, task)), ...further])
    return goesOn
  }

  /** Returns false if the index has no range to sweep. */
  #rangeStep({ workspace }: DecisionView, id: number, { database }: Task): boolean {
    const { indexes, databases } = this.#store
    const { deletedRanges } = indexes
    if (deletedRanges?.has(id) !== true) return false
    const index = indexes
      .catalogIn(workspace)
      .of(database)
      .find(({ record }) => record.id === id)
    if (index === undefined) return false
    if (workOn(databases.crashGuard, 'sweep', index.record).stopReason() !== undefined) deletedRanges.drop(id)
    const hasStepped = deletedRanges.step(id, indexSourceOf(workspace, database), workspace, stepCounter())
    // A step that is queued behind this one must not end the sweep without these deletes.
    if (hasStepped) workspace.afterWrite(noop, () => deletedRanges.drop(id))
    return hasStepped
  }

  /** Returns false if the index needs no work, or is not in this database any more. */
  #step(view: DecisionView, id: number, task: Task): Unfinished | boolean {
    const { workspace } = view
    const { database, total, unfinished, terms } = task
    if (this.#rangeStep(view, id, task)) return unfinished ?? true
    const indexes = this.#store.indexes.catalogIn(workspace).of(database)
    const index = indexes.find(({ record }) => record.id === id)
    if (index === undefined || !hasWork(index)) return false
    const at = indexSourceOf(workspace, database)
    const counter = stepCounter()
    const work = workOn(this.#store.databases.crashGuard, needsBuild(index) ? 'build' : 'sweep', index.record)
    if (needsBuild(index))
      return buildStep(index, at, new WorkspaceSink(workspace), { counter, work, total, unfinished }).unfinished ?? true
    if (work.stopReason() !== undefined) return false
    sweepStep(index, at, workspace, { terms, work }, counter)
    return true
  }
}
