// MemberReads: the reads of a member's applied state.
//
// Linearizable reads wait for the leader's commit index. Local reads do so only if the applied state may be older than
// their bound. Once half of the bound has passed, the index is requested in advance, so that frequent reads seldom wait.

import type { Source, Spans } from '../../../../lib/internal/base.ts'
import type { Member } from '../../../../lib/internal/member.ts'
import { isIoError } from '../../../../lib/internal/store.ts'
import { deadlines } from '../../../base/topology/deadlines.ts'
import { servedEnd } from '../../../core/store/shard-state.ts'
import type { Reads, RespOutput, Snapshot } from '../../../core/store/store.ts'
import { type LogIndex, none } from '../../raft/types.ts'
import type { MemberDatabases } from '../databases.ts'
import type { Leadership } from '../leadership.ts'
import { isDamage } from '../table-repair.ts'
import type { LogTime } from '../time/log-time.ts'
import { TimedSource } from '../time/timed-source.ts'

export interface MemberReadsContext {
  readonly member: Member
  readonly databases: MemberDatabases
  readonly time: LogTime
  readonly leadership: Leadership
  readonly applied: () => LogIndex
  /** The maximum age of the applied state. */
  readonly stalenessMs: () => number
  /** Whether the applied state has an index that lacks writes, and is not marked as such yet. */
  readonly hasUnmaintainedIndexes: () => boolean
  /** Resolves with the leader's commit index once that entry is applied and neither a table nor an index is faulty. */
  readonly refresh: () => Promise<LogIndex>
}

const due = new Error('The read depends on an entry whose expiry is not committed yet.')

function refuseDue(): never {
  throw due
}

export class MemberReads implements Reads {
  readonly #context: MemberReadsContext
  readonly #stalenessMsMax: number | undefined
  #isRefreshing = false

  /** Without `stalenessMsMax`, the reads are linearizable. */
  constructor(context: MemberReadsContext, stalenessMsMax?: number) {
    this.#context = context
    this.#stalenessMsMax = stalenessMsMax
  }

  barrier(): Promise<LogIndex> | undefined {
    const { member, stalenessMs, hasUnmaintainedIndexes, refresh } = this.#context
    const boundMs = this.#stalenessMsMax
    if (boundMs === undefined || member.damage !== undefined || hasUnmaintainedIndexes()) return refresh()
    if (boundMs === Number.POSITIVE_INFINITY) return undefined
    const ageMs = stalenessMs()
    if (ageMs > boundMs / 2) this.#refreshAhead()
    return ageMs > boundMs ? refresh() : undefined
  }

  getRespEncoded(keys: Spans, respOutput: RespOutput): number | undefined {
    const { databases } = this.#context
    const { ownership } = databases
    const served = ownership === undefined ? keys : { ...keys, count: servedEnd(keys, 2, ownership) }
    const next = served.count === keys.from ? undefined : this.#getRespEncoded(served, respOutput)
    return databases.ownership === ownership ? next : undefined
  }

  /**
   * Undefined also if an entry is due. A value that exists at a later time exists in the applied state too, so only
   * missing keys cost a second lookup.
   */
  #getRespEncoded(keys: Spans, respOutput: RespOutput): number | undefined {
    const { member, databases, time } = this.#context
    if (member.damage !== undefined) return undefined
    const read = () => databases.spaceOf(0).getRespEncoded(keys, respOutput)
    const dueMs = time.dueMs()
    const next = member.readAt(dueMs, read)
    const count = (next ?? 0) - keys.from
    if (!hasMissing(respOutput, count) || !member.mayExpireBy(dueMs)) return next
    const end = respOutput.ends[count - 1]
    return read() === next && respOutput.ends[count - 1] === end ? next : undefined
  }

  latest(isShortOnly = false): Source {
    const { member, databases, time } = this.#context
    const dueMs = time.dueMs()
    const open = () => this.#whole(databases).source(false, isShortOnly ? 'short' : 'bounded')
    return new TimedSource(open, time, { dueMs, mayBeDue: () => member.mayExpireBy(dueMs), onDue: refuseDue })
  }

  snapshot(): Snapshot {
    const { member, databases, time } = this.#context
    const dueMs = time.dueMs()
    const mayBeDue = member.mayExpireBy(dueMs)
    const source = this.#whole(databases).source(true, 'bounded')
    return new TimedSource(() => source, time, { dueMs, mayBeDue: () => mayBeDue, onDue: refuseDue })
  }

  /** The snapshot is taken at once, and again if it turns out to lack committed entries or expiries. */
  async pin(): Promise<Snapshot> {
    const { member, databases, time } = this.#context
    const applied = this.#context.applied()
    const dueMs = time.dueMs()
    // The tables do not know when the fields of hashes expire.
    const mayExpire = (): boolean => databases.hasExpiringFields || member.mayExpireBy(dueMs)
    const isDue = (): boolean => !time.isSet || mayExpire()
    const wasDue = isDue()
    let source = wasDue || member.damage !== undefined ? undefined : databases.source(true)
    try {
      const isCurrent = ((await this.barrier()) ?? applied) <= applied
      if (wasDue || isDue()) await this.#reach(time.isSet || mayExpire() ? dueMs : 0)
      else if (source !== undefined && isCurrent) return this.#withoutDueEntries(source)
    } catch (error) {
      source?.close()
      throw error
    }
    source?.close()
    source = this.#whole(databases).source(true)
    return this.#withoutDueEntries(source)
  }

  async recover(error: unknown): Promise<boolean> {
    if (!isDamage(error) && !isIoError(error)) return error === due
    const { member } = this.#context
    await member.damageChecked()
    // A known bad sector would only fail again.
    return member.damage !== undefined || !member.isUnreadable
  }

  /** A source whose due entries are committed. */
  #withoutDueEntries(source: Snapshot): Snapshot {
    return new TimedSource(() => source, this.#context.time, { dueMs: 0, mayBeDue: () => false, onDue: () => {} })
  }

  /** Damaged tables may lack entries, however recent they are. */
  #whole(databases: MemberDatabases): MemberDatabases {
    const { damage } = this.#context.member
    if (damage !== undefined) throw damage
    return databases
  }

  async #reach(timeMs: number): Promise<void> {
    const { time, leadership } = this.#context
    if (this.#stalenessMsMax === undefined) return time.reach(timeMs)
    // Without a leader, log time stands still and local reads return the applied state.
    if (leadership.leader !== none) await time.reach(timeMs, deadlines.briefLogTime).catch(() => undefined)
  }

  /** An error is ignored here: reads that must wait make a call of their own. */
  #refreshAhead(): void {
    if (this.#isRefreshing) return
    this.#isRefreshing = true
    const done = () => {
      this.#isRefreshing = false
    }
    this.#context.refresh().then(done, done)
  }
}

/** The reply for a missing key is shorter than that for any value. */
function hasMissing({ ends, missing }: RespOutput, count: number): boolean {
  for (let i = 0, start = 0; i < count; start = ends[i++] as number) if (ends[i] === start + missing.length) return true
  return false
}
