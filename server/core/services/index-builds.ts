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

  /** The indexes take turns, so a write of a client waits for one step at most. */
  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    while (this.#tasks.size > 0) {
      for (const [id, task] of this.#tasks) {
        const decision = { keys: [], units: stepUnits, decide: (view: DecisionView) => this.#step(view, id, task) }
        const fail = (): false => {
          this.#store.indexes.deletedRanges?.drop(id)
          return false
        }
        const goesOn = this.#mayWrite && (await this.#store.decide(decision).catch(fail))
        task.unfinished = typeof goesOn === 'object' ? goesOn : undefined
        if (!goesOn) this.#tasks.delete(id)
        else if (task.uncounted !== undefined) this.#count(task.uncounted, task).catch(noop)
      }
    }
    this.#isRunning = false
  }

  /** Returns false if the index needs no work, or is not in this database any more. */
  #step({ workspace }: DecisionView, id: number, { database, total, unfinished, terms }: Task): Unfinished | boolean {
    const { deletedRanges } = this.#store.indexes
    const indexes = this.#store.indexes.catalogIn(workspace).of(database)
    const index = indexes.find(({ record }) => record.id === id)
    if (index === undefined || !hasWork(index)) return false
    const at = indexSourceOf(workspace, database)
    const counter = stepCounter()
    const work = workOn(this.#store.databases.crashGuard, needsBuild(index) ? 'build' : 'sweep', index.record)
    if (needsBuild(index))
      return buildStep(index, at, new WorkspaceSink(workspace), { counter, work, total, unfinished }).unfinished ?? true
    if (work.stopReason() !== undefined) {
      deletedRanges?.drop(id)
      return false
    }
    if (deletedRanges?.step(id, at, workspace, counter) !== true)
      sweepStep(index, at, workspace, { terms, work }, counter)
    return true
  }
}
