// LeaderWrites: proposes writes and decisions to the Raft log, and answers them once they are applied on this
// member.
//
//   write, decide ─▶ Backlog ─▶ DecisionQueue ─▶ Driver ─▶ log and peers ─▶ committed ─▶ applied ─▶ answered
//
// 1. Only the leader decides, once the first entry of its term is applied. A decision sees the applied entries and, on
//    top of them, the writes that this leader has proposed itself. These are dropped when leadership is lost.
// 2. If leadership is lost before a proposed write is applied, the write rejects with OUTCOME_UNKNOWN. Any other error
//    means that nothing was proposed.
// 3. A decision that writes nothing is answered once the writes that it saw are committed and a quorum has confirmed
//    that this member still led when it decided. The commit of a later entry confirms that too. If the decision saw a
//    key as expired, an empty record first commits the leader's time, so that no later leader sees the key as alive.
//
// As an example of the last rule, `SET lock me NX` finds the key, and writes nothing. But this member may have been
// replaced without knowing it, and the new leader may have deleted the key. So the reply waits for the quorum.

import { CacheMiss, noop, type Source, type Spans } from '../../../../lib/internal/base.ts'
import {
  appliedInConflict,
  type Batch,
  batchesOf,
  bodyOfBatch,
  emptyBody,
  type Member
} from '../../../../lib/internal/member.ts'
import { addWrite, type Workspace, type Write } from '../../../../lib/internal/workspace.ts'
import { noLeaderTexts } from '../../../base/protocol/not-executed.ts'
import type { Ownership } from '../../../base/topology/shards/ownership.ts'
import { type IdOf, systemSpace, type Writes } from '../../../core/store/databases.ts'
import { bytesOf } from '../../../core/store/decisions.ts'
import type { StoreIndexes } from '../../../core/store/indexes/store-indexes.ts'
import { type DecidedBatch, DecisionQueue, type QueuedDatabase } from '../../../core/store/queue.ts'
import { ownershipAfter } from '../../../core/store/shard-state.ts'
import { type Decision, StoreError, type WriteObserver } from '../../../core/store/store.ts'
import type { LogIndex, Entry as RaftEntry, Role } from '../../raft/types.ts'
import type { MemberDatabases } from '../databases.ts'
import type { DiskSpace } from '../disk-space.ts'
import type { Driver } from '../driver.ts'
import type { Leadership } from '../leadership.ts'
import type { ReadIndex } from '../reads/read-index.ts'
import { shiftExpiries } from '../time/conversion.ts'
import type { LogTime } from '../time/log-time.ts'
import { TimedSource } from '../time/timed-source.ts'
import { Backlog, entryWritesBytesMax, splitIntoEntries } from './backlog.ts'
import { Proposals } from './proposals.ts'
import { ProposedWrites } from './proposed-writes.ts'

export interface LeaderWritesContext {
  readonly member: Member
  readonly databases: MemberDatabases
  readonly indexes: StoreIndexes
  readonly driver: Driver
  readonly leadership: Leadership
  readonly reads: ReadIndex
  readonly time: LogTime
  readonly disks: DiskSpace
  readonly observers: Iterable<WriteObserver>
  readonly nowMs: () => number
  /** How long the syncs take that a commit waits for. */
  readonly syncMs: () => number
  readonly applied: LogIndex
  /** Calls back at the end of this turn of the event loop. */
  readonly atEnd: (call: () => void) => void
}

/**
 * One batch for each millisecond of the round trip. Near members get one at a time, because further entries would cost
 * processor time and then wait for the same sync.
 */
const batchesInFlightAt = (roundTripMs: number): number => Math.max(1, Math.min(Math.round(roundTripMs), 64))

const isNotEmpty = (writes: Writes): boolean => 'spans' in writes || writes.length > 0

export class LeaderWrites {
  readonly #member: Member
  readonly #time: LogTime
  readonly #disks: DiskSpace
  readonly #backlog: Backlog
  readonly #syncMs: () => number
  readonly #databases: MemberDatabases
  readonly #driver: Driver
  readonly #leadership: Leadership
  readonly #reads: ReadIndex
  readonly #proposals = new Proposals()
  readonly #unapplied = new ProposedWrites()
  readonly #queue: DecisionQueue
  #applied: LogIndex
  /** The last entry that this leader has proposed in its term. */
  #proposed: LogIndex = 0
  /** The commit of the next entry calls these, to confirm earlier decisions without writes. */
  readonly #unconfirmed = new Set<() => void>()
  #isClosing = false

  constructor(context: LeaderWritesContext) {
    const { member, databases, driver, leadership, reads, time, disks, observers, applied, nowMs, atEnd } = context
    this.#member = member
    this.#time = time
    this.#syncMs = context.syncMs
    this.#disks = disks
    this.#databases = databases
    this.#driver = driver
    this.#leadership = leadership
    this.#reads = reads
    this.#applied = applied
    const deciding: QueuedDatabase = {
      indexes: context.indexes,
      putZeroCopy: (runs) => this.#propose(runs),
      decide: (run, { mayBlock }) => this.#decide(run, mayBlock),
      commitInSlices: (workspace, check) => this.#commitInSlices(workspace, check),
      refusalOf: (bytes, usesReserve) =>
        member.database.archiveConflict ??
        (usesReserve === true ? disks.reserveRefusalOf(bytes) : disks.refusal) ??
        disks.refusalOf(bytes),
      conflict: () => member.database.archiveConflict,
      ownership: this.#ownership,
      roomBytes: () => this.#backlog.roomBytes
    }
    const batchesMax = (): number => batchesInFlightAt(time.roundTrips.quorumMs)
    this.#queue = new DecisionQueue(deciding, { atEnd, isAlwaysSynced: true, batchesMax, observers })
    this.#backlog = new Backlog(nowMs, this.#queue)
  }

  readonly #ownership = (): Ownership | undefined => {
    const { record } = this.#unapplied
    return record === undefined ? this.#databases.ownership : ownershipAfter(record)
  }

  get isLocked(): boolean {
    return this.#queue.isLocked
  }

  hurry(): () => void {
    return this.#queue.hurry()
  }

  putZeroCopy(puts: Spans): Promise<void> {
    return this.#whenReady(() => this.#queue.putZeroCopy(puts))
  }

  writeSystem(write: Write): Promise<void> {
    return this.#whenReady(async () => {
      await this.#proposals.wait(this.#append((batch) => addWrite(batch, systemSpace, write)))
    })
  }

  decide<Result>(decision: Decision<Result>): Promise<Result> {
    // The writes that wait for a lock may fill the backlog, and only the owner of the lock can let them go on.
    if (this.#queue.isLockedBy(decision) && !this.#isClosing && this.#leadership.isReady)
      return this.#queue.decide(decision, false)
    return this.#whenReady(() => this.#queue.decide(decision, false))
  }

  /** Goes before the calls that wait for the raise of the cluster version. */
  decideFirst<Result>(decision: Decision<Result>): Promise<Result> {
    return this.#isClosing ? Promise.reject(new StoreError('NO_LEADER', stopping)) : this.#queue.decide(decision, false)
  }

  roleChanged(role: Role): void {
    this.#databases.roleChanged()
    if (role !== 'leader') {
      this.#unapplied.release(Number.POSITIVE_INFINITY)
      this.#proposals.leadershipLost()
      this.#backlog.release(Number.POSITIVE_INFINITY)
    } else this.#proposed = 0
  }

  entriesApplied(entries: readonly RaftEntry[]): void {
    this.#proposals.applied(entries)
  }

  /** The database holds every entry up to `index`, applied one by one or installed with a snapshot. */
  appliedUpTo(index: LogIndex): void {
    this.#applied = index
    this.#unapplied.release(index)
    this.#backlog.release(index)
  }

  tick(): void {
    this.#backlog.tick(this.#syncMs())
  }

  /** Resolves once the accepted calls are answered. */
  async idle(): Promise<void> {
    await this.#queue.idleAndUnlocked()
    // Writes to the system space do not pass through the queue.
    if (this.#leadership.isReady && this.#proposed > this.#applied)
      await this.#proposals.wait(this.#proposed).catch(() => undefined)
  }

  /** Refuses new calls, and resolves once the accepted ones are answered. */
  finish(): Promise<void> {
    this.#isClosing = true
    this.#backlog.close(new StoreError('NO_LEADER', stopping))
    return this.#queue.idle()
  }

  /** Refuses new calls, and rejects the writes that are not applied. */
  close(): void {
    this.#isClosing = true
    this.#backlog.close(new StoreError('NO_LEADER', stopping))
    this.#proposals.leadershipLost()
  }

  /**
   * Resolves once the writes are applied. An entry with the time of its decisions tells all members which of the entries
   * that they read had expired.
   */
  async #propose(writes: readonly Writes[], order?: readonly number[], decidedMs?: number): Promise<void> {
    const entries = writes.length > 1 ? splitIntoEntries(writes) : [writes]
    // A refusal after the first entry would leave the outcome unknown.
    if (entries.length > 1) this.#disks.checkFits(writes.reduce((sum, write) => sum + bytesOf(write), 0))
    let index = 0
    try {
      for (const entryWrites of entries) {
        index = this.#append(
          (batch) => this.#databases.encodeEntry(batch, entryWrites, order),
          index === 0 ? decidedMs : undefined
        )
        this.#unapplied.add(index, entryWrites)
      }
    } catch (error) {
      throw index === 0 ? error : new StoreError('OUTCOME_UNKNOWN', 'Only some of the writes of a batch were proposed.')
    }
    await this.#proposals.wait(index)
    if (order !== undefined || writes.some(isNotEmpty)) this.#checkArchived()
  }

  /** The leader may have lost its archive while an entry was committed. */
  #checkArchived(): void {
    const conflict = this.#member.database.archiveConflict
    if (conflict !== undefined) throw appliedInConflict(conflict)
  }

  /** The lock is held until the entry is applied, so no decision needs its writes before that. */
  async #commitInSlices(workspace: Workspace, check: () => void): Promise<void> {
    const { term } = this.#driver.status
    const { leadMs } = this.#time
    const idOfIn = (batch: Batch): IdOf => {
      this.#checkLeads(term)
      return this.#databases.idOfIn(batch)
    }
    const batch = await this.#databases.encodeInSlices(workspace, idOfIn, (writes) => shiftExpiries(writes, leadMs))
    this.#checkLeads(term)
    if (this.#member.database.archiveConflict !== undefined) throw this.#member.database.archiveConflict
    check()
    await this.#proposals.wait(this.#append(batch, this.#time.isSet ? this.#time.dueMs() : undefined))
    this.#checkArchived()
  }

  /** Returns the index of the new entry. Throws if nothing was proposed. */
  #append(content: Batch | ((batch: Batch) => void), timeMs = this.#time.nowMs()): LogIndex {
    if (!this.#leadership.isReady) throw this.#notReady()
    const body = typeof content === 'function' ? batchesOf(content, timeMs) : bodyOfBatch(content, timeMs)
    if (this.#driver.isStopped) throw this.#notReady()
    this.#disks.checkFits(body.payload.length)
    const result = this.#driver.propose(body.operations > 0 ? body : { ...emptyBody, timeMs: body.timeMs })
    // The member has failed during the call, so the entry may be in the log.
    if (this.#driver.isStopped) throw new StoreError('OUTCOME_UNKNOWN', 'This member failed during the write.')
    if (result?.status !== 'appended') throw this.#notReady()
    this.#proposed = result.lastIndex
    this.#backlog.proposed(result.lastIndex, body.payload.length)
    for (const confirm of this.#unconfirmed) this.#proposals.wait(result.lastIndex).then(confirm, noop)
    this.#unconfirmed.clear()
    return result.lastIndex
  }

  /** Runs `work` once this member may decide. Calls keep their order. */
  #whenReady<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#isClosing) return Promise.reject(new StoreError('NO_LEADER', stopping))
    const ready = this.#leadership.whenReady()
    return ready === undefined ? this.#backlog.admit(work) : ready.then(() => this.#backlog.admit(work))
  }

  #notReady(): StoreError {
    if (this.#leadership.leader !== 0 && !this.#leadership.isLeader) return this.#leadership.notLeader()
    return new StoreError('NO_LEADER', noLeaderTexts.none)
  }

  async #decide(run: (source: Source) => DecidedBatch, mayBlock: boolean): Promise<void> {
    const time = this.#time
    const { term } = this.#driver.status
    this.#checkLeads(term)
    const dueMs = time.dueMs()
    const { leadMs } = time
    let hasExpired = false
    const open = () => this.#unapplied.over(this.#databases.source(false, mayBlock ? 'blocking' : undefined, dueMs))
    const due = {
      dueMs,
      mayBeDue: () => !this.#unapplied.isEmpty || this.#member.mayExpireBy(dueMs),
      onDue: () => {
        if (!time.isSet) throw new CacheMiss(() => time.reach(0))
        hasExpired = true
      }
    }
    const source = new TimedSource(open, time, due, this.#ownership)
    const { writes, bytes, byDecision, order, hasResults } = run(source)
    if (!hasResults) return
    if (writes.length > 0 || order !== undefined || hasExpired) {
      // A later entry may be lost, so its writes must not replace the merged puts of an earlier one.
      const atomic = bytes <= entryWritesBytesMax || order !== undefined ? [writes] : byDecision()
      const logged = atomic.map((each) => shiftExpiries(each, leadMs))
      return this.#propose(logged, order, time.isSet ? dueMs : undefined)
    }
    // Without a write, the result is valid only if the entries read are committed and this member still led.
    const seen = this.#proposed > this.#applied ? this.#proposals.wait(this.#proposed) : undefined
    await Promise.all([seen, this.#confirmed()])
    this.#checkLeads(term)
  }

  /** Resolves when a quorum has confirmed the leader after this call. A read barrier may have to wait for an earlier one. */
  #confirmed(): Promise<unknown> {
    return new Promise<unknown>((resolve, reject) => {
      const confirm = (): void => resolve(undefined)
      this.#unconfirmed.add(confirm)
      void this.#reads
        .wait()
        .then(resolve, reject)
        .then(() => this.#unconfirmed.delete(confirm))
    })
  }

  #checkLeads(term: number): void {
    if (!this.#leadership.isReady || this.#driver.status.term !== term) throw this.#notReady()
  }
}

/** The error message of calls to a member that is closing. */
export const stopping = 'This member is stopping.'
