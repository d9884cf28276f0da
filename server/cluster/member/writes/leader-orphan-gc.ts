// LeaderOrphanGc: the leader deletes the subkeys of collections that have no head any more
// (lib/collections/structures/orphans.ts). A decision waits for the write lock, so it never sees a collection that is
// being built. It leaves out keys that are in transit between shards: their heads may be yet to come, or may not have
// expired in the other shard.

import { type Cancel, PassDriver } from '../../../../lib/internal/base.ts'
import { OrphanPass, type OrphanStep, orphanGcStep, type SubkeyStore } from '../../../../lib/internal/collections.ts'
import type { Member } from '../../../../lib/internal/member.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { isInTransit } from '../../../base/topology/shards/move-steps.ts'
import type { ShardState } from '../../../core/store/shard-state.ts'
import { type Decision, type DecisionView, databaseIndexes, systemDatabase } from '../../../core/store/store.ts'
import type { MemberDatabases } from '../databases.ts'
import type { Leadership } from '../leadership.ts'
import type { LogTime } from '../time/log-time.ts'
import { tickMs } from '../timing.ts'

export interface LeaderOrphanGcContext {
  readonly database: Pick<Member['database'], 'orphanPacing'>
  readonly databases: MemberDatabases
  readonly leadership: Leadership
  readonly shard: ShardState
  readonly time: LogTime
  decide<Result>(decision: Decision<Result>): Promise<Result>
}

/** The pause between two passes. */
const passMs = 10_000
/** One step in each tick takes a few percent of a core. */
const ownersPerStep = 128

export const subkeysIn = (workspace: Workspace): SubkeyStore => ({
  pageSubkeys: (range, limits) => workspace.page(systemDatabase, range, limits),
  deleteSubkeys: (range) => workspace.deleteRange(systemDatabase, range),
  delSubkey: (key) => workspace.del(systemDatabase, key)
})

export class LeaderOrphanGc {
  readonly #context: LeaderOrphanGcContext
  readonly #pass = new OrphanPass({
    decide: (from) =>
      this.#context.decide({ keys: [], count: 4 * ownersPerStep, decide: (view) => this.#deleteOrphans(view, from) }),
    logPosition: () => this.#context.databases.lastApplying,
    nowMs: () => this.#context.time.nowMs(),
    mayRun: () => this.#mayRun,
    writtenBytes: () => this.#context.database.orphanPacing.writtenBytes(),
    size: () => this.#context.database.orphanPacing.size(),
    after: (ms, call) => this.#after(ms, call)
  })
  /** They count the ticks of the member, so they stop with them. */
  readonly #timers = new Set<{ leftMs: number; call(): void }>()

  constructor(context: LeaderOrphanGcContext) {
    this.#context = context
    const after = this.#after.bind(this)
    // The member reports a lost leadership, a full disk and a damaged table itself.
    new PassDriver({ after }, { step: () => this.#step(), retryMs: passMs }).start(passMs)
  }

  tick(): void {
    if (!this.#mayRun) this.#pass.pace.reset()
    for (const timer of [...this.#timers]) {
      timer.leftMs -= tickMs
      if (timer.leftMs <= 0 && this.#timers.delete(timer)) timer.call()
    }
  }

  /** @see OrphanPace.keepUp */
  keepUp(): Promise<void> | undefined {
    return this.#pass.pace.keepUp()
  }

  #after(leftMs: number, call: () => void): Cancel {
    const timer = { leftMs, call }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  get #mayRun(): boolean {
    const { databases, leadership, time } = this.#context
    return databases.hasSubkeys && leadership.isReady && time.isSet
  }

  async #step(): Promise<number> {
    if (!this.#mayRun) this.#pass.restart()
    else if (this.#pass.isDue) await this.#pass.step()
    return this.#pass.isRunning ? tickMs : passMs
  }

  #deleteOrphans({ workspace, nowMs }: DecisionView, from: Uint8Array | undefined): OrphanStep {
    const names = databaseIndexes.map((index) => this.#context.databases.nameOf(workspace.order?.[index] ?? index))
    const record = this.#context.shard.recordIn(workspace)
    const step = orphanGcStep(
      {
        ...subkeysIn(workspace),
        timersDueMs: this.#context.time.nowMs(),
        // Other spaces date from the time before the cluster, and never change.
        entryIn: (name, key, wantsValue) =>
          names.includes(name) && !isInTransit(record, key)
            ? workspace.get(names.indexOf(name), key, wantsValue)
            : 'unknown'
      },
      from,
      ownersPerStep
    )
    // The time of a decision may differ from the time of the log, with which the pass compares.
    return { ...step, expiresAt: step.expiresAt + this.#context.time.nowMs() - nowMs }
  }
}
