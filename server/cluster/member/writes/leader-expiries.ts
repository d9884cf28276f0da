// LeaderExpiries: the leader writes an operation to the log for each entry that expires (`storage.log_expiries`), so an
// expiry has the same sequence in the change feeds of all members. The schedule (lib/changes/expiry-schedule.ts) is
// replicated, and the next leader continues it.

import type { Member } from '../../../../lib/internal/member.ts'
import {
  Cursor,
  changesSchedule,
  type Due,
  dueOf,
  dueSpan,
  note,
  positionKey,
  reschedule,
  takeDue
} from '../../../../lib/internal/store.ts'
import { isInTransit, ownsKey } from '../../../base/topology/shards/move-steps.ts'
import type { ShardState } from '../../../core/store/shard-state.ts'
import { type Decision, StoreError, systemDatabase } from '../../../core/store/store.ts'
import type { MemberDatabases } from '../databases.ts'
import type { Leadership } from '../leadership.ts'
import type { LogTime } from '../time/log-time.ts'

export interface LeaderExpiriesContext {
  readonly database: Member['database']
  readonly databases: MemberDatabases
  readonly indexes: { appliedIds(): readonly number[] }
  readonly leadership: Leadership
  readonly shard: ShardState
  readonly time: LogTime
  readonly raftStatus: { readonly term: number }
  decide(decision: Decision): Promise<unknown>
}

const stepEntries = 128
const pollTicks = 2
const retryTicks = 40
/** The expiry of a key in transit is logged by the shard that ends up with it. */
const transitMs = 500

export class LeaderExpiries {
  readonly #context: LeaderExpiriesContext
  #cursor: Cursor | undefined
  /** The term in which the cursor was opened. */
  #term = 0
  #ticksLeft = 0

  constructor(context: LeaderExpiriesContext) {
    this.#context = context
  }

  tick(): void {
    if (--this.#ticksLeft > 0) return
    const { leadership, raftStatus, time } = this.#context
    if (!leadership.isReady || raftStatus.term !== this.#term) this.#closeCursor()
    if (!leadership.isReady || !time.isSet) return
    this.#term = raftStatus.term
    void this.#run()
  }

  async #run(): Promise<void> {
    this.#ticksLeft = Number.POSITIVE_INFINITY
    try {
      const { sequence, timeMs } = this.#context.database.history.end
      await this.#noteUpTo(sequence)
      await this.#expireUpTo(timeMs)
      this.#ticksLeft = pollTicks
    } catch {
      // The member reports a lost leadership, a full disk and a damaged table itself. The stored position is still valid.
      this.#closeCursor()
      this.#ticksLeft = retryTicks
    }
  }

  async #noteUpTo(sequence: number): Promise<void> {
    const { history, system } = this.#context.database
    this.#cursor ??= new Cursor(history, Math.max(Number((await system.get(positionKey)) ?? 0), history.start))
    // No feed shows the entries of an index.
    const indexIds = this.#context.indexes.appliedIds()
    for (const cursor = this.#cursor; cursor.sequence < sequence && !cursor.isAtEnd;) {
      history.context.checkOpen()
      const slice = [...cursor.take(), ...cursor.take()].filter(
        (one) => changesSchedule(one) && !indexIds.includes(one.operation.space)
      )
      if (slice.length === 0) await new Promise(setImmediate)
      else await this.#decide({ keys: [], decide: (view) => note(slice, view.in(systemDatabase)) })
    }
  }

  /** REQUIRES: the schedule covers the log up to this time, so it lacks no delete that came before an expiry. */
  async #expireUpTo(timeMs: number): Promise<void> {
    const { database, time } = this.#context
    const { start, end } = dueSpan(time.nowMs())
    const range = { gte: Buffer.from(start), lt: Buffer.from(end), limit: stepEntries }
    for (;;) {
      const found = (await database.systemBytes.iterator(range).all()).map(([key, value]) => dueOf(key, value))
      const due = found.filter(({ atMs }) => atMs <= timeMs)
      if (due.length < found.length) time.advance(time.nowMs())
      await Promise.all(due.map((one) => this.#expire(one)))
      if (due.length < stepEntries) return
    }
  }

  async #expire(due: Due): Promise<void> {
    const { latestKey, space, key, atMs } = due
    const { databases, shard, time } = this.#context
    const database = databases.databaseOf(space)
    await this.#decide({
      database: Math.max(database, 0),
      keys: [key],
      decide: (view) => {
        const system = view.in(systemDatabase)
        if (!takeDue(due, system.get(latestKey)?.value, system)) return
        if (database < 0 || view.get(key) !== undefined) return
        const record = shard.recordIn(view.workspace)
        if (isInTransit(record, key)) reschedule(due, time.nowMs() + transitMs, system)
        else if (ownsKey(record, key)) view.workspace.expire(database, key, atMs)
      }
    })
  }

  #decide(decision: Decision): Promise<unknown> {
    const term = this.#term
    return this.#context.decide({
      ...decision,
      decide: (view) => {
        if (this.#context.raftStatus.term === term) return decision.decide(view)
        throw new StoreError('NO_LEADER', 'Another leader may have changed the schedule of expiries.')
      }
    })
  }

  #closeCursor(): void {
    this.#cursor?.close()
    this.#cursor = undefined
  }
}
