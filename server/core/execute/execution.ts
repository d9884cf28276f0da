// Execution: the state that the commands on one workspace share: the open collections, and the work that they have done.
//
// Work is counted in *units* of about a microsecond, and is never timed, so the course of a request does not depend on
// the speed of the machine. A *slice* is 1 000 units. A command that may take long is a generator (`Steps`), which
// yields after each slice. In a short attempt (attempt.ts) a job gives up after four slices. A sliced execution
// (sliced-execution.ts) lets the event loop continue after each.
//
// For example, SMEMBERS of 100 members ends within its first slice. With 100 000 members it reaches the limit of the
// attempt, throws `tooLong`, and starts again as a sliced execution.

import { CacheMiss, DiskMiss, fillsHeap, fullHeapText, sliceUnits, tableHash } from '../../../lib/internal/base.ts'
import { type Collection, isPaged } from '../../../lib/internal/collections.ts'
import type { Savepoint, Workspace } from '../../../lib/internal/workspace.ts'
import type { CommandRequest } from '../../base/protocol/description.ts'
import { HeldItems } from '../../base/protocol/held-items.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, isQuery } from '../commands/base/command.ts'
import type { Keyspace, ReplyOrSteps, Steps, Wait } from '../commands/base/keyspace.ts'
import type { Invocation } from '../lua/host.ts'
import type { CrossSlots, UsedSlots } from '../services/cross-slots.ts'
import type { ActiveObservers } from '../services/observers.ts'
import { ownershipIn } from '../store/shard-state.ts'
import { tooLong } from '../store/signals.ts'
import { checkCommitSize } from '../store/sliced-commit.ts'
import { type Entry, type Key, StoreError } from '../store/store.ts'
import { isLongPaged, WholeStrings } from '../store/whole-strings.ts'
import type { AtomicSections } from './atomic-sections.ts'
import { type Fetched, nothingFetched } from './fetch.ts'
import { OpenCollections } from './open-collections.ts'
import { letsScriptGoOn, removesOrMoves, reserveFlagsOf } from './reserve.ts'

/**
 * How the commands run. All but the first are modes of a sliced execution.
 * - `short`: synchronously, on the latest state or on the workspace of a batch.
 * - `snapshot`: it only reads, from a snapshot.
 * - `streaming`: like `snapshot`, and it sends its reply in chunks while it runs.
 * - `locked`: it holds the write lock, and may write.
 * - `dry-run`: like `locked`, but without the lock, and its writes are discarded (dry-run.ts).
 */
export type Mode = 'short' | 'snapshot' | 'streaming' | 'locked' | 'dry-run'

export const shortUnitsMax: number = 4 * sliceUnits
/** A query runs many functions, so its slices take long until V8 has optimized them. */
const shortQueryUnitsMax = 2 * sliceUnits
const unlimited = Number.POSITIVE_INFINITY
const keptDrawsMax = 1_000

/** Connects a job with waiting.ts, if its one request is a blocking command such as BLPOP. */
export interface Waiting {
  /**
   * The request has found nothing, and wants to wait. `isInOrder`: it ran as a decision, so it has seen all earlier
   * writes. Otherwise it may have missed one, and has to look again.
   */
  onWait(wait: Wait, isInOrder: boolean): void
  /** Set if it has waited: the key that was written. */
  readonly readyKey?: Buffer
}

/** What an execution needs of a job (job.ts), which lasts over all its executions. */
export interface Runner {
  readonly caller: Caller
  readonly database: number
  readonly requests: readonly AdmittedRequest[]
  readonly first: AdmittedRequest
  /** Those among its requests. They are searched at the first use, so only an attempt that has to end early asks. */
  readonly sections?: AtomicSections
  /** Whether it begins with a section that runs in slices if it is long (long-sections.ts). */
  readonly staysWhole?: boolean
  /** The size of the arguments, if it writes. */
  readonly bytes: number
  /** Whether it can run in one attempt with the jobs of other clients. */
  readonly isShareable: boolean
  /** Whether the reply goes straight to a connection, so that parts of it can be encoded or sent before it is complete. */
  readonly isReplySent: boolean
  /** The read was tried as a write (`wantsWrite`), and the store has refused that. It must not ask again. */
  readonly isWriteRefused: boolean
  /** @see Decision.hasTriedWrite */
  hasTriedWrite?: boolean
  /** The random numbers that earlier executions have drawn. */
  readonly draws: number[]
  /** The random ids of its short attempts, once it has needed the disk. */
  readonly ids?: Uint8Array[] | undefined
  readonly waiting: Waiting | undefined
  runScript(db: Keyspace, invocation: Invocation, isReadOnly: boolean): ReplyOrSteps
  runImported(db: Keyspace, requests: Iterable<CommandRequest>): Steps<void>
}

/**
 * Runs a command. After a CacheMiss it rolls the command back, yields the miss for the caller to fetch, and runs the
 * command again. A short attempt cannot wait, so it ends at the yield.
 */
export function* retrying<Result = Reply>(
  { execution }: { readonly execution: Execution },
  attempt: () => Reply | Steps<Result>
): Steps<Reply | Result> {
  for (;;) {
    const { workspace, hits, misses, bytes } = execution
    const { hasPostponed } = execution.open
    const savepoint = workspace.savepoint()
    try {
      const outcome = attempt()
      const reply = 'kind' in outcome ? outcome : yield* outcome
      execution.forget()
      return reply
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      execution.rollback(savepoint, hasPostponed)
      Object.assign(execution, { hits, misses, bytes })
      yield error
    }
  }
}

/** Whether a short attempt can be repeated after it. A request does not count as long because it needs the disk. */
export const isShortMiss = (awaited: unknown): awaited is CacheMiss =>
  awaited instanceof DiskMiss || (awaited instanceof CacheMiss && !awaited.isLong)

export class Execution {
  readonly mode: Mode
  /** The hash slots of this shard; undefined without shards. It is read once, because no request changes them. */
  readonly ownership: Ownership | undefined
  readonly open: OpenCollections = new OpenCollections(this)
  workspace: Workspace
  /** Stores the workspace and replaces it. Only the mode `locked` has it. */
  flush: (() => Promise<void>) | undefined
  /** The parts of the reply that are not sent yet. Only the mode `streaming` has it. */
  readonly chunks: HeldItems | undefined
  /** Its results are discarded (dry-run.ts). */
  declare isDryRun?: true
  /** It is the sliced execution of an atomic section (long-sections.ts). */
  declare isSection?: true
  /** Whether the writes may have to be indexed. */
  hasIndexes: boolean
  /** Whether the save of a collection may be postponed. Undefined until it is needed. */
  mayPostpone: boolean | undefined
  /** The lookups of keys that are not in the statistics yet. */
  hits = 0
  misses = 0
  // The following concern the running job.
  runner: Runner
  observers: ActiveObservers
  /** The work since the last slice. */
  units = 0
  /** The work of its finished slices, and the limit for that. */
  #sliced = 0
  #slicedMax = unlimited
  #drawn = 0
  #usedIds = 0
  // The following concern its running request.
  fetched: Fetched = nothingFetched
  /** It has ended before, and was rolled back because of another one. */
  isRepeated = false
  /** The position of its first write in the workspace. */
  firstWrite = 0
  /** The hash slots that it uses. Set only while `varve shards check` looks for requests that span several. */
  usedSlots: UsedSlots | undefined
  /** The size of its writes and its callbacks of `afterWrite`. */
  bytes = 0
  /** The estimated heap for the collections that it holds, and for the replies of a transaction or script. */
  heapBytes = 0
  /** @see Keyspace.holdsResult */
  resultBytes = 0
  /** Its first write lets it use the reserve of a full disk (reserve.ts). */
  #mayUseReserve = false
  /** It has changed a collection and postponed the save. */
  #hasPostponed = false
  #strings: WholeStrings | undefined
  #hashedKey: Key | undefined
  #hash = 0
  readonly #crossSlots: CrossSlots

  constructor(runner: Runner, workspace: Workspace, mode: Mode) {
    const { caller, first, waiting } = runner
    const { store, observers, activity } = caller.server
    this.#crossSlots = activity.crossSlots
    this.runner = runner
    this.observers = observers.activeFor(caller)
    this.workspace = workspace
    this.mode = mode
    this.chunks = mode === 'streaming' ? new HeldItems(caller.link.version) : undefined
    this.ownership = store.shard && ownershipIn(workspace)
    // A woken request changes no document, and has a partial workspace.
    this.hasIndexes = first.kind === 'write' && waiting?.readyKey === undefined && store.indexes.mayExist
  }

  /** Precedes the requests of a job in a short attempt. `isAtStart`: they begin with its first one. */
  beginJob(runner: Runner, isAtStart: boolean): void {
    this.#drawn = isAtStart ? 0 : runner.draws.length
    // The requests that it keeps may have used any of the ids.
    this.#usedIds = isAtStart ? 0 : (runner.ids?.length ?? 0)
    this.#slicedMax = isQuery(runner.first) ? shortQueryUnitsMax : shortUnitsMax
    this.runner = runner
  }

  /** Returns the work since the last call. */
  takeUnits(): number {
    const { totalUnits } = this
    this.#sliced = this.units = 0
    return totalUnits
  }

  /** Adds the hits and misses to the statistics, once their requests cannot be repeated. */
  countLookups(): void {
    const { counts } = this.runner.caller.server.statistics
    counts.hits += this.hits
    counts.misses += this.misses
    this.hits = this.misses = 0
  }

  get isSliceOver(): boolean {
    return this.units >= sliceUnits
  }

  get totalUnits(): number {
    return this.#sliced + this.units
  }

  /**
   * Each execution of a job draws the same numbers. Otherwise a command such as SPOP would choose other elements after a
   * CacheMiss, and miss the cache again.
   */
  random(): number {
    const { caller, draws } = this.runner
    if (this.#drawn === keptDrawsMax) return caller.server.random()
    if (this.#drawn === draws.length) draws.push(caller.server.random())
    return draws[this.#drawn++] as number
  }

  /**
   * Like `random`, for the id of a new collection or timer. With another id, each attempt would read another part of
   * the tables. A sliced execution gets new ids, because it may store a part of its writes and then begin again.
   */
  randomBytes(count: number): Uint8Array {
    const { caller, ids } = this.runner
    const { databases } = caller.server.store
    if (ids === undefined || this.mode !== 'short') return databases.randomBytes(count)
    const at = this.#usedIds++
    if (ids[at]?.length !== count) ids[at] = databases.randomBytes(count)
    return ids[at] as Uint8Array
  }

  /** The `tableHash` of a key. A command asks several times for that of its key. */
  hashOf(key: Key): number {
    if (key === this.#hashedKey) return this.#hash
    const { fetched } = this
    if (fetched.key === key && fetched.hash >= 0) return fetched.hash
    this.#hashedKey = key
    this.#hash = tableHash(key, 0, key.length)
    return this.#hash
  }

  /** @see Keyspace.whole */
  whole(key: Key, entry: Entry): Entry {
    if (!isPaged(entry)) return entry
    // A long bitmap is stored in pages, which the fetch of a CacheMiss joins. A synchronous attempt is rolled back
    // before its fetch runs, so the result would lack the pages that the attempt has written itself.
    if (isLongPaged(entry) && this.#slicedMax !== unlimited) throw tooLong
    this.#strings ??= new WholeStrings()
    const whole = this.#strings.of(this.workspace, key, entry)
    this.units += 10 + (whole.value.length >>> 10)
    return whole
  }

  /** Frees the results of fetches that were kept for a repeated read. */
  forget(): void {
    this.workspace.forget()
    this.#strings?.forget()
  }

  get hasWritten(): boolean {
    return this.#hasPostponed || this.workspace.writes.length - this.open.lateWrites > this.firstWrite
  }

  /**
   * @see Keyspace.postpone. A sliced execution rolls single commands back, and on a full disk each command has to learn
   * whether its own writes are refused.
   */
  postpone(database: number, collection: Collection<unknown>): boolean {
    this.mayPostpone ??= this.mode === 'short' && this.workspace.hasRoom
    if (!this.mayPostpone || !this.open.postpone(database, collection)) return false
    this.#hasPostponed = true
    return true
  }

  /** `hadPostponed`: saves were postponed at the savepoint. They are lost, so the request then has to fail. */
  rollback(savepoint: Savepoint, hadPostponed = false): void {
    this.workspace.rollback(savepoint)
    this.open.rollBack(hadPostponed)
  }

  spend(units: number): void {
    this.units += units
  }

  /** Whether `updateIndexes` has anything to do. */
  get hasUnindexed(): boolean {
    const { workspace } = this
    return this.hasIndexes && (workspace.indexedEnd !== workspace.writes.length || this.#hasPostponed)
  }

  /** Adds the index entries that follow from the writes so far. A declaration begins with it. @see Indexes.update */
  updateIndexes(): Steps<void> | undefined {
    this.hasIndexes = true
    if (this.open.hasPostponedHash) this.open.saveAll()
    return this.runner.caller.server.store.indexes.update(this.workspace, this)
  }

  /** Has to precede each command of a script or transaction. */
  beginCommand({ command, args }: AdmittedRequest, isInScript: boolean): void {
    if (!this.hasWritten)
      this.#mayUseReserve = command.isWrite && (isInScript ? letsScriptGoOn : removesOrMoves)(command, args)
    this.workspace.addedFlags = this.#mayUseReserve && command.isWrite ? reserveFlagsOf(command, args) : 0
  }

  beginRequest(fetched = nothingFetched, isRepeated = false): void {
    this.fetched = fetched
    this.isRepeated = isRepeated
    this.bytes = this.heapBytes = this.open.lateWrites = 0
    this.#hasPostponed = false
    this.firstWrite = this.workspace.writes.length
    this.usedSlots = this.#crossSlots.begin()
  }

  /** Has to follow the command of a request. Returns the rest of the update of the indexes, if there is one. */
  endCommand(): Steps<void> | undefined {
    this.workspace.addedFlags = 0
    return this.hasUnindexed ? this.updateIndexes() : undefined
  }

  /**
   * Has to be called between the commands of a transaction or script, whose first write has the index `start`. Each
   * command copies the pages that it changes, and this frees the outdated copies.
   */
  compact(start: number): void {
    if (this.mode !== 'short') this.bytes -= this.workspace.compact(start)
  }

  /** Throws if the request holds too much memory. A sliced execution calls it at its pauses. */
  checkMemory(): void {
    checkCommitSize(this.workspace)
    // A command may turn a VarveError into its reply, and its transaction would then go on.
    if (fillsHeap(this.workspace.heapBytes + this.heapBytes)) throw new StoreError('TOO_LARGE', fullHeapText('request'))
  }

  /** Throws `tooLong` if a short attempt must end. */
  endSlice(): void {
    if (!this.#nextSlice()) throw tooLong
  }

  /** Ends the slice, and returns whether another one may follow. */
  #nextSlice(): boolean {
    this.#sliced += Math.max(sliceUnits, this.units)
    this.units = 0
    return this.#sliced < this.#slicedMax
  }

  /**
   * Within a sliced execution, runs `run` under the limit of a short attempt, beyond which it throws `tooLong`. Scripts
   * use it to try the main thread first. The work is added to the current slice.
   */
  briefly<Result>(run: () => Result): Result {
    const sliced = this.#sliced
    const slicedMax = this.#slicedMax
    this.#slicedMax = sliced + shortUnitsMax
    try {
      return run()
    } finally {
      this.units += this.#sliced - sliced
      this.#sliced = sliced
      this.#slicedMax = slicedMax
    }
  }

  /**
   * Runs a generator to its end synchronously. If it yields something to wait for, or exceeds the limit of work, the
   * CacheMiss or `tooLong` is thrown at its `yield`, so that it can clean up.
   */
  finish<Result>(steps: Steps<Result>): Result {
    for (let step = steps.next(); ;) {
      if (step.done === true) return step.value
      const awaited = step.value
      if (awaited === undefined && this.#nextSlice()) step = steps.next()
      else step = steps.throw(isShortMiss(awaited) ? awaited : tooLong)
    }
  }
}
