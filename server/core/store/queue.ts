// DecisionQueue: puts the writes of all clients into one order, and stores them in batches.
//
// A *decision* is a synchronous function that reads and writes atomically, usually the job of one connection. The queue
// collects the decisions of one turn of the event loop, and runs them in order on one workspace, so each sees the writes
// of those before it. Consecutive jobs run together (execute/attempt.ts). The queue stores the workspace as one batch,
// and then resolves their promises. Bursts of plain SETs read nothing, and usually skip the workspace.
//
//   decide ─▶ #waiting ─▶ (end of the turn) run each on the workspace ─▶ write the batch ─▶ resolve
//                                             └─▶ #carriedOver, if the batch ends early ─▶ the next batch
//
// 1. Decisions take effect in the order of their calls, whether they are synced or not.
// 2. While a synced batch is being written, further synced writes gather for the next one (group commit). They would
//    have to wait for another sync anyway. After `hurry`, batches are written at once, and the log combines their syncs. A leader
//    whose followers are far away writes several batches at a time (`batchesMax`), because their round trips can overlap.
// 3. A batch ends early when it is too large, after a swap of databases, and before a decision that needs the disk. The
//    remaining decisions are *carried over* until it is written and the fetch has ended, and all later calls wait
//    behind them. Only the server's own decisions wait for the disk like that: a client's job leaves the queue (execute/job.ts).
// 4. A batch also ends after a few milliseconds of work. The remaining decisions then wait only for the next turn.
// 5. While a sliced execution holds the write lock, all other calls wait outside of the queue (write-lock.ts).
// 6. An observer may insert an *urgent* decision ahead of those that wait, except under the write lock. Clients that
//    are blocked in a command such as BLPOP are served in this way, before a later request can take their element.
//
// For example, n is 5, and two clients send `INCR n` in one turn. The first decision puts 6 into the workspace, where the
// second reads it and puts 7. The log gets both puts as one batch, and only then do the clients get their replies.

import { assert, CacheMiss, noop, type Source, type Spans } from '../../../lib/internal/base.ts'
import { fetchesMax } from '../../../lib/internal/store.ts'
import { Workspace, type Write } from '../../../lib/internal/workspace.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import { writesAt } from './databases.ts'
import { bytesOf, runDecision, View, writeDecision } from './decisions.ts'
import type { Indexes } from './indexes/types.ts'
import { keysAheadMax, loadEntries } from './load-ahead.ts'
import { checkServed, ownershipIn } from './shard-state.ts'
import { needsRequests } from './signals.ts'
import { eachSlice, isLong, writtenInSlices } from './sliced-commit.ts'
import {
  type Decided,
  type Decision,
  type DecisionOutcome,
  databaseIndexes,
  StoreError,
  type StoreOperation,
  systemDatabase,
  type WriteObserver
} from './store.ts'
import type { WriteLock } from './write-lock.ts'

/** The operations that the queue needs of a database. */
export interface QueuedDatabase {
  readonly indexes?: Indexes
  /** Puts of keys and values that lie in chunks of bytes, each of them a write of its own. */
  putZeroCopy(bursts: readonly Spans[]): Promise<unknown>
  /**
   * Calls `run` once, on a source that shows all earlier batches, and writes the result. With `mayBlock`, the reads of
   * the source wait for the disk.
   */
  decide(
    run: (source: Source) => DecidedBatch,
    options: { readonly sync: boolean; readonly mayBlock: boolean }
  ): Promise<unknown>
  /**
   * Encodes a long workspace in slices, calls `check` when all earlier batches are visible, and writes it unless that
   * throws.
   */
  commitInSlices(workspace: Workspace, check: () => void, sync: boolean): Promise<unknown>
  /** The error for puts of this total size; undefined if the disk has room for them. Removals are never refused. */
  refusalOf(bytes: number, usesReserve?: boolean): Error | undefined
  /** The error for all writes while the archive has another writer. */
  conflict?(): Error | undefined
  /** Once a batch has this size, further decisions are carried over. */
  roomBytes(): number
  /** The hash slots of this shard after all earlier batches. */
  ownership?(): Ownership | undefined
}

export interface DecidedBatch {
  /** The writes for the log, if the batch is stored as one atomic unit. */
  readonly writes: readonly Write[]
  /** An upper bound for the size of `writes` in the log. */
  readonly bytes: number
  /** The writes for the log, divided by decision or attempt, for a database that stores each of them separately. */
  byDecision(): (readonly Write[])[]
  /** After the writes, database `i` gets the content of database `order[i]`. Undefined if there was no swap. */
  readonly order: readonly number[] | undefined
  /** False if all decisions failed or were carried over, so that no client depends on what they read. */
  readonly hasResults: boolean
  /** Whether `Decision.hasTriedWrite` holds for a decision with a result. */
  readonly hasTriedWrite: boolean
  /** Whether a reply may refer to the value of a write. If so, the memory of the values must not be freed early. */
  readonly isRead: boolean
}

interface Waiting {
  readonly decision: Decision
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
  readonly isUrgent?: true
}

type ZeroCopyPuts = Omit<Waiting, 'decision'> & { readonly puts: Spans }

export interface QueueOptions {
  /** Calls back at the end of this turn of the event loop, when all its requests have arrived. */
  readonly atEnd?: (call: () => void) => void
  /** The database resolves writes only after they are synced to disk. */
  readonly isAlwaysSynced?: boolean
  /** How many synced batches may be written at a time; by default one. */
  readonly batchesMax?: () => number
  readonly observers?: Iterable<WriteObserver>
  /** Is called when the write lock is taken. The function that it returns is called at the release. */
  readonly onLock?: () => () => void
}

/** A batch of this size is executed without waiting for the end of the turn. */
const countMax = 1_000
const bytesMax = 256 * 2 ** 10
/** A batch of this size is executed in a turn of its own. */
const veryLongBytes = 2 ** 20
/** A batch ends after this much work, in units of about a microsecond. */
const unitsMax = 4_000

export class DecisionQueue {
  /** The size of all calls that have not been passed to the database, also of those that wait for the lock. */
  bytes = 0
  readonly #database: QueuedDatabase
  readonly #atEnd: (call: () => void) => void
  readonly #isAlwaysSynced: boolean
  readonly #batchesMax: () => number
  readonly #observers: Iterable<WriteObserver>
  readonly #onLock: QueueOptions['onLock']
  /**
   * Bursts of plain SETs. They are written before `#waiting`, so a burst that arrives after a decision is turned into a
   * decision, to keep the order.
   */
  #zeroCopy: ZeroCopyPuts[] = []
  #waiting: Waiting[] = []
  #carriedOver: Waiting[] = []
  /** The number and size of the writes in `#zeroCopy` and `#waiting`. */
  #batchCount = 0
  #batchBytes = 0
  /** The batch has to be on disk before its calls resolve. */
  #sync = false
  /** Decisions are running or carried over, and nothing may overtake them. */
  #isBlocked = false
  #lock: WriteLock | undefined
  #isScheduled = false
  /** The number of synced batches that are being written. */
  #syncing = 0
  /** Resolves when all synced batches so far have ended. */
  #allSynced: Promise<unknown> | undefined
  /** The calls of `hurry` that have not ended, and whether one has ended since the last batch. */
  #hurries = 0
  #wasHurried = false
  readonly #running = new Set<Promise<unknown>>()

  constructor(database: QueuedDatabase, options: QueueOptions = {}) {
    this.#database = database
    this.#atEnd = options.atEnd ?? setImmediate
    this.#isAlwaysSynced = options.isAlwaysSynced ?? false
    this.#batchesMax = options.batchesMax ?? (() => 1)
    this.#observers = options.observers ?? []
    this.#onLock = options.onLock
    assert(
      this.#isAlwaysSynced || database.ownership === undefined,
      'a burst would be written without a check of its slots'
    )
  }

  get isLocked(): boolean {
    return this.#lock?.isReleased === false
  }

  /** Whether the decision carries the lock that is held. */
  isLockedBy({ lock }: Decision): boolean {
    return lock !== undefined && lock === this.#lock && !lock.isReleased
  }

  /** If the queue is empty, the database executes the puts at once. */
  putZeroCopy(puts: Spans): Promise<void> {
    if (this.#lock?.isReleased === false)
      return this.#after(this.#lock, bytesOf(puts), true, () => this.putZeroCopy(puts))
    if (this.#waiting.length > 0 || this.#database.indexes?.mayExistIn(0) === true)
      return this.decide(placedDecision(puts, this.#database), false)
    if (!this.#isAlwaysSynced && !this.#isBlocked && this.#zeroCopy.length === 0) {
      for (const observer of this.#observers) observer.written(puts)
      return this.#database.putZeroCopy([puts]) as Promise<void>
    }
    this.#separate(false)
    return new Promise((resolve, reject) => {
      this.#zeroCopy.push({ puts, resolve: resolve as () => void, reject })
      this.#added(puts.count - puts.from, puts.source.length)
    })
  }

  /** Resolves to the result of the decision when its batch is stored. */
  decide<Result>(decision: Decision<Result>, sync: boolean): Promise<Result> {
    if (this.#lock?.isReleased === false && decision.lock !== this.#lock)
      return this.#after(this.#lock, decision.bytes ?? 0, decision.isRefusable === true, () =>
        this.decide(decision, sync)
      )
    if (decision.lock !== this.#lock) this.#take(decision.lock)
    if (decision.workspace !== undefined && isLong(decision.workspace))
      return this.#track(this.#commitInSlices(decision, decision.workspace, sync))
    this.#separate(sync)
    return new Promise((resolve, reject) => {
      this.#waiting.push({ decision, resolve: resolve as (result: unknown) => void, reject })
      this.#added(decision.count ?? 1, decision.bytes ?? 0)
    })
  }

  /**
   * Lets batches begin during a sync, because a request waits for a decision to run. The result ends this after one more
   * batch, which is that of the request.
   */
  hurry(): () => void {
    this.#hurries++
    if (this.#batchCount > 0) this.#schedule()
    return () => {
      this.#hurries--
      this.#wasHurried = true
    }
  }

  /** Rejects the carried-over decisions. They have not run. */
  rejectCarriedOver(error: unknown, count = this.#carriedOver.length): void {
    const rejected = this.#carriedOver.splice(0, count)
    this.bytes -= bytesIn(rejected)
    for (const { reject } of rejected) reject(error)
  }

  /** Resolves when the queue is empty and all batches are complete. */
  async idle(): Promise<void> {
    for (;;) {
      this.#run(true)
      if (this.#running.size === 0) return
      await Promise.allSettled([...this.#running])
    }
  }

  /** Like `idle`, but it also waits for the owner of the write lock, and for the calls behind it. */
  async idleAndUnlocked(): Promise<void> {
    for (;;) {
      await this.idle()
      if (this.#lock?.isReleased !== false) return
      await this.#lock.after(async () => {}, false)
    }
  }

  #take(lock: WriteLock | undefined): void {
    this.#lock = lock
    const onRelease = this.isLocked ? this.#onLock?.() : undefined
    if (onRelease !== undefined) void lock?.after(async () => onRelease(), false)
  }

  /** Repeats a call when the lock is released. */
  #after<Result>(lock: WriteLock, bytes: number, isRefusable: boolean, call: () => Promise<Result>): Promise<Result> {
    this.bytes += bytes
    return lock.after((refusal) => {
      this.bytes -= bytes
      if (refusal !== undefined) throw refusal
      return call()
    }, isRefusable)
  }

  /** Synced and unsynced writes go into separate batches. While `#isBlocked`, they gather in one synced batch. */
  #separate(sync: boolean): void {
    if (sync !== this.#sync) this.#run(true)
    this.#sync = this.#zeroCopy.length + this.#waiting.length > 0 ? this.#sync || sync : sync
  }

  /** Counts a new call, and schedules the batch: for the end of the turn, or earlier if it is full. */
  #added(count: number, bytes: number): void {
    this.#batchCount += count
    this.#batchBytes += bytes
    this.bytes += bytes
    const isFull = this.#batchCount >= countMax || this.#batchBytes >= bytesMax
    // A very long value took several turns to arrive and takes time to write. Other clients are served in between.
    if (isFull && this.#batchBytes < veryLongBytes) this.#run(true)
    else if (isFull) setImmediate(() => this.#run(true))
    else this.#schedule()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#atEnd(() => {
      this.#isScheduled = false
      this.#run(this.#hurries > 0 || this.#wasHurried)
    })
  }

  /** Executes the batch. A synced batch waits, and grows, while `batchesMax` are being written, unless `isForced`. */
  #run(isForced = false): void {
    const zeroCopy = this.#zeroCopy
    const waiting = this.#waiting
    const sync = this.#sync
    if (this.#isBlocked || zeroCopy.length + waiting.length === 0) return
    if ((sync || this.#isAlwaysSynced) && this.#syncing >= this.#batchesMax() && !isForced) return
    this.#wasHurried = false
    this.#zeroCopy = []
    this.#waiting = []
    this.#batchCount = this.#batchBytes = 0
    if (zeroCopy.length > 0) void this.#track(this.#writeZeroCopy(zeroCopy))
    if (waiting.length > 0) void this.#track(this.#decideAll(waiting, sync))
  }

  async #writeZeroCopy(all: readonly ZeroCopyPuts[]): Promise<void> {
    const checkRoom = roomCheckOf(this.#database)
    let bytes = 0
    const zeroCopy = all.filter(({ puts, reject }) => {
      this.bytes -= puts.source.length
      try {
        checkUnindexed(this.#database)
        checkServed(puts, this.#database.ownership?.())
        checkRoom(bytes + bytesOf(puts))
      } catch (error) {
        reject(error)
        return false
      }
      bytes += bytesOf(puts)
      for (const observer of this.#observers) observer.written(puts)
      return true
    })
    try {
      if (zeroCopy.length > 0) await this.#counted(this.#database.putZeroCopy(zeroCopy.map(({ puts }) => puts)), false)
      for (const { resolve } of zeroCopy) resolve(undefined)
    } catch (error) {
      for (const { reject } of zeroCopy) reject(error)
    }
  }

  /** Stores the large workspace of a sliced execution as a batch by itself (sliced-commit.ts). */
  async #commitInSlices<Result>(decision: Decision<Result>, workspace: Workspace, sync: boolean): Promise<Result> {
    assert(this.isLockedBy(decision) && this.#waiting.length === 0, 'a long workspace is stored beside other writes')
    const { grows, usesReserve, bytes } = workspace
    const refusal = grows || usesReserve ? this.#database.refusalOf(bytes, !grows) : undefined
    if (refusal !== undefined) throw refusal
    let decided: { readonly result: Result } | undefined
    const check = (): void => {
      decided = { result: decision.decide(new View(workspace, decision.database ?? 0)) }
    }
    try {
      await this.#database.commitInSlices(workspace, check, sync)
    } finally {
      if (decided !== undefined) await eachSlice(workspace, (start, end) => this.#show(workspace.writes, start, end))
    }
    await writtenInSlices(workspace)
    return decided?.result as Result
  }

  /**
   * Runs decisions as one batch, writes it, answers them, and continues with those that were carried over. `fetches`
   * counts how often the first decision has needed the disk. From `fetchesMax` on its reads block, so that it is sure
   * to end.
   */
  async #decideAll(waiting: Waiting[], sync: boolean, fetches = 0): Promise<void> {
    // No other batch may begin until the database has called `run`. It usually does so within `decide`, but later
    // (`isLate`) if earlier writes are not applied yet. `blocks`: the queue stays blocked until this batch is written.
    this.#isBlocked = true
    let blocks = true
    let isLate = false
    let ran: Ran | undefined
    const run = (source: Source): DecidedBatch => {
      // Reads that wait for the disk take an unknown time, so such a batch has one decision.
      ran = this.#runAll(source, waiting, fetches >= fetchesMax ? 0 : unitsMax)
      this.#carriedOver = waiting.splice(ran.outcomes.length)
      this.bytes -= bytesIn(waiting)
      blocks = !ran.isSpent && (ran.batch.order !== undefined || this.#carriedOver.length > 0)
      this.#isBlocked = blocks || ran.isSpent
      if (ran.isSpent) void this.#track(this.#resumeNextTurn(sync))
      // Schedules the calls that have arrived meanwhile. Without the microtask, a full batch of them would run at once
      // and be written before this one.
      if (isLate) queueMicrotask(() => this.#added(0, 0))
      return ran.batch
    }
    try {
      const written = this.#database.decide(run, { sync, mayBlock: fetches >= fetchesMax })
      isLate = true
      await this.#counted(written, sync, () => ran?.batch.hasResults === true)
      ran?.workspace.written()
      for (const [i, outcome] of ran?.outcomes.entries() ?? []) {
        if ('error' in outcome) waiting[i]?.reject(outcome.error)
        else waiting[i]?.resolve(outcome.result)
      }
    } catch (error) {
      if (ran === undefined) this.bytes -= bytesIn(waiting)
      ran?.workspace.failed(error)
      for (const { reject } of waiting) reject(error)
    }
    if (!blocks) return
    const fault = await ran?.fetched
    // If the fetch has failed with a StoreError, all carried-over decisions would fail in the same way. Any other
    // error, such as a damaged block, concerns only the decision that made the read.
    if (fault !== undefined) this.rejectCarriedOver(fault.error, fault.error instanceof StoreError ? undefined : 1)
    const isSame = waiting.length === 0 && fault === undefined
    return this.#resume(sync, isSame ? fetches + 1 : 0)
  }

  /** Unblocks the queue. The carried-over decisions run first. */
  #resume(sync: boolean, fetches: number): Promise<void> | undefined {
    this.#isBlocked = false
    const work = this.#carriedOver.length > 0 ? this.#decideAll(this.#carriedOver.splice(0), sync, fetches) : undefined
    // Schedules the calls that have arrived while the queue was blocked.
    this.#added(0, 0)
    return work
  }

  async #resumeNextTurn(sync: boolean): Promise<void> {
    // Leaves the current callback first. Called from within it, `atEnd` could call back in the same turn.
    await undefined
    await new Promise<void>((resolve) => this.#atEnd(resolve))
    return this.#resume(sync, 0)
  }

  /** Runs decisions until the batch has to end. It inserts the urgent ones into `waiting`. */
  #runAll(source: Source, waiting: Waiting[], unitsLeft: number): Ran {
    const workspace = new Workspace(source, {
      checkRoom: roomCheckOf(this.#database),
      checkReserve: roomCheckOf(this.#database, true),
      refusal: this.#database.conflict?.()
    })
    const roomBytes = this.#database.roomBytes()
    const outcomes: DecisionOutcome[] = []
    const ends: number[] = []
    let fetched: Ran['fetched']
    let isSpent = false
    const decisionAt = (index: number) => waiting[outcomes.length + index]?.decision
    this.#database.indexes?.beginBatch(workspace, this.isLocked)
    this.#insertUrgent(waiting, 0)
    for (let decision = decisionAt(0); decision !== undefined; decision = decisionAt(0)) {
      const from = workspace.writes.length
      const limits = { units: unitsLeft, bytes: roomBytes, share: unitsLeft / (waiting.length - outcomes.length) }
      const decided = decision.decideAll?.({ workspace, limits, decisionAt }) ?? this.#runOne(decision, workspace)
      if (decided instanceof CacheMiss) {
        fetched = fetchFor(decided, workspace, waiting.slice(outcomes.length))
        break
      }
      for (const outcome of decided.outcomes) outcomes.push(outcome)
      if (workspace.writes.length > from) {
        ends.push(workspace.writes.length)
        this.#show(workspace.writes, from, workspace.writes.length)
      }
      unitsLeft -= decided.units
      if (decision.lock === undefined) this.#insertUrgent(waiting, outcomes.length)
      if (workspace.order !== undefined || workspace.bytes >= roomBytes) break
      isSpent = unitsLeft <= 0
      if (isSpent) break
    }
    const { bytes, isRead } = workspace
    const byDecision = () => ends.map((end, i) => workspace.logged(ends[i - 1] ?? 0, end))
    const order = workspace.order && databaseIndexes.map((database) => workspace.order?.[database] ?? database)
    if (order !== undefined) for (const observer of this.#observers) observer.reordered?.(order)
    const hasResults = outcomes.some((outcome) => 'result' in outcome)
    const hasTriedWrite = outcomes.some((outcome, i) => 'result' in outcome && waiting[i]?.decision.hasTriedWrite)
    const batch = { writes: workspace.logged(), bytes, byDecision, order, hasResults, hasTriedWrite, isRead }
    return { workspace, outcomes, fetched, isSpent, batch }
  }

  #runOne(decision: Decision, workspace: Workspace): Decided | CacheMiss {
    const { indexes } = this.#database
    const before = indexes?.units ?? 0
    const outcome = runDecision(workspace, decision, indexes)
    if (outcome instanceof CacheMiss) return outcome
    return { outcomes: [outcome], units: (decision.units ?? decision.count ?? 1) + (indexes?.units ?? 0) - before }
  }

  #insertUrgent(waiting: Waiting[], at: number): void {
    const next = waiting[at]
    if (next?.isUrgent === true || next?.decision.workspace !== undefined) return
    for (const observer of this.#observers) {
      const decision = observer.urgent?.()
      if (decision !== undefined) waiting.splice(at, 0, { decision, resolve: noop, reject: noop, isUrgent: true })
    }
  }

  /** Reports writes to the observers, except those of the system space and of indexes. */
  #show(writes: readonly Write[], start: number, end: number): void {
    const shown: Write[] = []
    for (let at = start; at < end; at++)
      if ((writes[at] as Write).space < systemDatabase) shown.push(writes[at] as Write)
    if (shown.length > 0) for (const observer of this.#observers) observer.written(shown)
  }

  /**
   * Counts a synced batch until it is written. The next batch begins before the calls of this batch resolve, to keep
   * the disk busy. Synced batches resolve in the order in which they began, so their messages are published in that order.
   * A batch that fails or has no results publishes nothing, and waits for no other.
   */
  #counted(written: Promise<unknown>, sync: boolean, hasResults = (): boolean => true): Promise<unknown> {
    if (!sync && !this.#isAlwaysSynced) return written
    const earlier = this.#allSynced
    this.#syncing++
    const ended = written.finally(() => {
      this.#syncing--
      this.#run()
    })
    const inOrder = ended.then(() => (hasResults() ? earlier : undefined))
    this.#allSynced = inOrder.catch(noop).then(() => earlier)
    return inOrder
  }

  #track<Result>(work: Promise<Result>): Promise<Result> {
    const end = () => this.#running.delete(work)
    this.#running.add(work)
    work.then(end, end)
    return work
  }
}

/** The result of running the decisions of a batch, before the batch is written. */
interface Ran {
  readonly workspace: Workspace
  readonly batch: DecidedBatch
  /** One for each decision that has run, in their order. The decisions after these are carried over. */
  readonly outcomes: readonly DecisionOutcome[]
  /** The batch has ended only because it has done enough work for one turn. */
  readonly isSpent: boolean
  /** Resolves when the next decision has what it needs from the disk, or with the reason why it does not. */
  readonly fetched: Promise<{ readonly error: unknown } | undefined> | undefined
}

/** An index may have been declared, or have come with a swap, while a burst has waited. */
function checkUnindexed({ indexes }: QueuedDatabase): void {
  if (indexes?.mayExistIn(0) === true) throw needsRequests
}

function placedDecision(puts: Spans, database: QueuedDatabase): Decision<void> {
  const decision = writeDecision(writesAt(puts) as readonly StoreOperation[])
  return {
    ...decision,
    decide: (view) => {
      checkUnindexed(database)
      checkServed(puts, ownershipIn(view.workspace))
      decision.decide(view)
    }
  }
}

const bytesIn = (waiting: readonly Waiting[]): number =>
  waiting.reduce((sum, { decision }) => sum + (decision.bytes ?? 0), 0)

/** Loads what a decision has missed, and with it the keys of the carried-over decisions. Never rejects. */
async function fetchFor(
  { fetch }: CacheMiss,
  source: Source,
  rest: readonly Waiting[]
): Promise<Awaited<Ran['fetched']>> {
  const loads: Promise<unknown>[] = []
  try {
    loads.push(fetch())
    let left = keysAheadMax
    for (const { decision } of rest) {
      const keys = left > 0 ? decision.keys.slice(0, left) : []
      left -= keys.length
      if (keys.length > 0) loads.push(loadEntries(source, decision.database ?? 0, keys))
    }
    await Promise.all(loads)
    return undefined
  } catch (error) {
    return { error }
  }
}

/**
 * Returns a check that throws if the disk has no room for a batch of the given size. It is called as the batch grows,
 * so only the call that does not fit fails.
 */
function roomCheckOf(database: QueuedDatabase, usesReserve = false): (bytes: number) => void {
  // This size is known to fit. It grows in large steps, because a check may have to measure the disk.
  let checkedBytes = 0
  return (bytes) => {
    if (bytes <= checkedBytes) return
    const isAmple = database.refusalOf(4 * bytes, usesReserve) === undefined
    const refusal = isAmple ? undefined : database.refusalOf(bytes, usesReserve)
    if (refusal !== undefined) throw refusal
    checkedBytes = isAmple ? 4 * bytes : bytes
  }
}
