// Runs commands on a workspace. Requests of clients, transactions, scripts, client sessions and forwarded requests all
// come here.
//
// - `execute` calls the function of one admitted command.
// - `DatabaseView` is the keyspace that this function gets. It checks rights and hash slots, and counts the work.
// - `Execution` is the state of one *attempt* to run the requests of a job (job.ts).
//
// The first attempt is *short*: it is synchronous, so no other client runs meanwhile. If a request cannot finish in
// that way, it throws. Its writes are rolled back, and it starts again, if necessary in another `Mode`.
//
// Work is counted in *units* of about a microsecond, and is never timed, so the course of a request does not depend on
// the speed of the machine. A *slice* is 1 000 units. A command that may take long is a generator (`Steps`), which
// yields after each slice. A short attempt gives up after four slices. A sliced execution (sliced-execution.ts) lets
// the event loop continue after each.

import { CacheMiss, type Page, type PageLimits, type PageRange, sliceUnits } from '../../../lib/internal/base.ts'
import {
  type Collection,
  type CollectionStore,
  type CollectionType,
  isPaged
} from '../../../lib/internal/collections.ts'
import type { Savepoint, Workspace } from '../../../lib/internal/workspace.ts'
import { headOf, type Shape } from '../../base/protocol/chunks.ts'
import type { Arguments, CommandRequest } from '../../base/protocol/description.ts'
import { HeldItems } from '../../base/protocol/held-items.ts'
import { type Reply, valueReply } from '../../base/protocol/reply.ts'
import { heldBytesMin, requestSetting } from '../../base/protocol/request.ts'
import { slotsIn } from '../../base/topology/shards/map.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { canAccessKey, canAccessRange, grantedPart, NotGranted, needs } from '../auth/access.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, isQuery } from '../commands/base/command.ts'
import {
  type ArrayReply,
  CommandRefusal,
  isSteps,
  type Keyspace,
  type KeyspaceIndexes,
  type ReplyOrSteps,
  type Steps,
  type ValueReply,
  type Wait,
  wrongType
} from '../commands/base/keyspace.ts'
import { checkAllSlots, checkKeys } from '../commands/base/slots.ts'
import type { Invocation } from '../lua/host.ts'
import type { UsedSlots } from '../services/cross-slots.ts'
import type { Executed, ObservedKeyspace } from '../services/observers.ts'
import { examinedBy, ownedPart } from '../store/owned-keys.ts'
import { ownershipIn, putMarker } from '../store/shard-state.ts'
import { type Entry, type Key, type Range, StoreError } from '../store/store.ts'
import { isLongPaged, WholeStrings } from '../store/whole-strings.ts'
import { CommandCollections } from './collections.ts'
import { countKeys } from './counting.ts'
import { CommandIndexes } from './indexes.ts'
import { OpenCollections } from './open-collections.ts'
import { letsScriptGoOn, removesOrMoves, reserveFlagsOf } from './reserve.ts'
import { abortMove } from './slots.ts'

/**
 * How an attempt runs. All but the first are modes of a sliced execution.
 * - `short`: synchronously, on the latest state or on the workspace of a batch.
 * - `snapshot`: it only reads, from a snapshot.
 * - `streaming`: like `snapshot`, and it sends its reply in chunks while it runs.
 * - `locked`: it holds the write lock, and may write.
 */
export type Mode = 'short' | 'snapshot' | 'streaming' | 'locked'

// These are signals, not failures. A request throws one to end its attempt, and job.ts or sliced-execution.ts starts
// the kind of attempt that it asks for.
export const tooLong = new Error('The request needs a sliced execution.')
export const needsLock = new Error('The request needs the write lock.')
export const wantsWrite = new Error('The read would like to refresh a value.')
export const needsStreaming = new Error('The reply has to be sent in chunks.')

const shortSlicesMax = 4
/** A query runs many functions, so its slices take long until V8 has optimized them. */
const shortQuerySlicesMax = 2
export const shortUnitsMax: number = shortSlicesMax * sliceUnits
/** A longer array is sent in chunks where that is possible. */
const streamedBytesMin = 2 ** 20
/** The memory of an item of an array that is kept in memory, without its bytes. */
const itemBytes = 128
/** The limit for the writes and replies of a transaction. */
export const transactionBytesMax = ({ server }: Caller): number =>
  Math.max(4 * heldBytesMin, server.limits.requestBytesMax)
/** The approximate memory of a write or a callback of `afterWrite`, without its bytes. */
const effectBytes = 200
const keptDrawsMax = 1_000

/** What an execution needs of its job. It lasts over all attempts. */
export interface Runner {
  readonly caller: Caller
  readonly first: AdmittedRequest
  /** Whether the reply goes straight to a connection, so that parts of it can be encoded or sent before it is complete. */
  readonly isReplySent: boolean
  /** The read was tried as a write (`wantsWrite`), and the store has refused that. It must not ask again. */
  readonly isWriteRefused: boolean
  /** The random numbers that earlier attempts have drawn. */
  readonly draws: number[]
  /** @see Waiting */
  readonly waiting: { onWait(wait: Wait, isInOrder: boolean): void; readonly readyKey?: Buffer } | undefined
  /** @see Keyspace.following */
  following(): readonly Arguments[]
  runScript(db: DatabaseView, invocation: Invocation, isReadOnly: boolean): ReplyOrSteps
  runImported(db: DatabaseView, requests: Iterable<CommandRequest>): Steps<void>
}

export function execute(db: DatabaseView, request: AdmittedRequest): ReplyOrSteps {
  const { execution, isInScript } = db
  const { executing } = db.caller.server.observers
  for (let i = 0; i < executing.length; i++) executing[i]?.executing(request, db)
  execution.usedSlots?.add(request, isInScript)
  if (isInScript || db.within === 'transaction') execution.beginCommand(request, isInScript)
  const run = isInScript ? request.command.runInScript : request.command.run
  try {
    const outcome = (run as NonNullable<typeof run>)(db, request.args)
    return isSteps(outcome) ? answering(outcome) : outcome
  } catch (error) {
    return replyOf(error)
  }
}

function* answering(steps: Steps<Reply>): Steps<Reply> {
  try {
    return yield* steps
  } catch (error) {
    return replyOf(error)
  }
}

function replyOf(error: unknown): Reply {
  if (error instanceof CommandRefusal) return error.reply
  throw error
}

/**
 * Runs a command. After a CacheMiss it rolls the command back, yields the miss for the caller to fetch, and runs the
 * command again. A short attempt cannot wait, so it ends at the yield.
 */
export function* retrying<Result = Reply>(
  { execution }: Pick<DatabaseView, 'execution'>,
  attempt: () => Reply | Steps<Result>
): Steps<Reply | Result> {
  for (;;) {
    const { workspace, hits, misses, bytes } = execution
    const savepoint = workspace.savepoint()
    try {
      const outcome = attempt()
      const reply = 'kind' in outcome ? outcome : yield* outcome
      execution.forget()
      return reply
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      execution.rollback(savepoint)
      Object.assign(execution, { hits, misses, bytes })
      yield error
    }
  }
}

export class Execution implements Executed {
  readonly runner: Runner
  readonly mode: Mode
  /** The hash slots of this shard; undefined without shards. It is read once, because no request changes it. */
  readonly ownership: Ownership | undefined
  readonly open: OpenCollections = new OpenCollections(this)
  workspace: Workspace
  /** Stores the workspace and replaces it. Only a `locked` attempt has it. */
  flush: (() => Promise<void>) | undefined
  /** The parts of the reply that are not sent yet. Only a `streaming` attempt has it. */
  readonly chunks: HeldItems | undefined
  /** The work since the last slice. */
  units = 0
  // The following concern the present request of the client.
  hits = 0
  misses = 0
  /** The position of its first write in the workspace. */
  firstWrite = 0
  /** The hash slots that it uses. Set only while `varve shards check` looks for requests that span several. */
  usedSlots: UsedSlots | undefined
  /** The size of its writes and its callbacks of `afterWrite`. */
  bytes = 0
  /** Its first write lets it use the reserve of a full disk (reserve.ts). */
  #mayUseReserve = false
  /** It has changed a collection and postponed the save. */
  #hasPostponed = false
  /** Undefined until it is needed. */
  #mayPostpone: boolean | undefined
  #slices = 0
  #slicesMax: number
  #drawn = 0
  #strings: WholeStrings | undefined
  readonly #unitsMax: number

  /**
   * A short attempt begins further requests of its job until it has done one slice of work. If few jobs are in the
   * batch, the queue grants each a larger `share` of units, and the attempt uses up to three slices of that.
   */
  constructor(runner: Runner, workspace: Workspace, mode: Mode, share = 0) {
    this.#unitsMax = Math.max(sliceUnits, Math.min(share, (shortSlicesMax - 1) * sliceUnits))
    this.runner = runner
    this.workspace = workspace
    this.mode = mode
    this.chunks = mode === 'streaming' ? new HeldItems(runner.caller.link.version) : undefined
    this.ownership = runner.caller.server.store.shard && ownershipIn(workspace)
    const slicesMax = isQuery(runner.first) ? shortQuerySlicesMax : shortSlicesMax
    this.#slicesMax = mode === 'short' ? slicesMax : Number.POSITIVE_INFINITY
  }

  get isSliceOver(): boolean {
    return this.units >= sliceUnits
  }

  /** Whether a short attempt has used up its units, and should begin no further request. */
  get isSpent(): boolean {
    return this.totalUnits >= this.#unitsMax
  }

  get totalUnits(): number {
    return this.#slices * sliceUnits + this.units
  }

  /**
   * Each attempt of a job draws the same numbers. Otherwise a command such as SPOP would choose other elements after a
   * CacheMiss, and miss the cache again.
   */
  random(): number {
    const { caller, draws } = this.runner
    if (this.#drawn === keptDrawsMax) return caller.server.random()
    if (this.#drawn === draws.length) draws.push(caller.server.random())
    return draws[this.#drawn++] as number
  }

  /** @see Keyspace.whole */
  whole(key: Key, entry: Entry): Entry {
    if (!isPaged(entry)) return entry
    // A long bitmap is stored in pages, which the fetch of a CacheMiss joins. A synchronous attempt is rolled back
    // before its fetch runs, so the result would lack the pages that the attempt has written itself.
    if (isLongPaged(entry) && this.#slicesMax !== Number.POSITIVE_INFINITY) throw tooLong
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
    this.#mayPostpone ??= this.mode === 'short' && this.workspace.hasRoom
    if (!this.#mayPostpone || !this.open.postpone(database, collection)) return false
    this.#hasPostponed = true
    return true
  }

  /** In a short attempt, the savepoint must be one at which no save was postponed, unless the request then fails. */
  rollback(savepoint: Savepoint): void {
    this.workspace.rollback(savepoint)
    this.open.clear()
  }

  spend(units: number): void {
    this.units += units
  }

  /** Whether `updateIndexes` has anything to do. A woken request changes no document, and has a partial workspace. */
  get hasUnindexed(): boolean {
    const { workspace, runner } = this
    if (workspace.indexedEnd === workspace.writes.length && !this.#hasPostponed) return false
    return runner.caller.server.store.indexes.mayExist && runner.waiting?.readyKey === undefined
  }

  /** Adds the index entries that follow from the writes so far. @see Indexes.update */
  updateIndexes(): Steps<void> | undefined {
    if (this.open.hasPostponedHash) this.open.saveAll()
    return this.runner.caller.server.store.indexes.update(this.workspace, this)
  }

  /** Lets a short attempt repeat the requests that it has rolled back, although they have used up its slices. */
  repeat(hasOwnSaves: boolean): void {
    if (hasOwnSaves) this.#mayPostpone = false
    this.#slicesMax = this.totalUnits / sliceUnits + shortSlicesMax
  }

  /** Has to precede each command of a script or transaction. */
  beginCommand({ command, args }: AdmittedRequest, isInScript: boolean): void {
    if (!this.hasWritten)
      this.#mayUseReserve = command.isWrite && (isInScript ? letsScriptGoOn : removesOrMoves)(command, args)
    this.workspace.addedFlags = this.#mayUseReserve && command.isWrite ? reserveFlagsOf(command, args) : 0
  }

  beginRequest(): void {
    this.hits = this.misses = this.bytes = this.open.lateWrites = 0
    this.#hasPostponed = false
    this.firstWrite = this.workspace.writes.length
    this.usedSlots = this.runner.caller.server.activity.crossSlots.begin()
  }

  /**
   * Has to be called between the commands of a transaction or script, whose first write has the index `start`. Each
   * command copies the pages that it changes, and this frees the outdated copies.
   */
  compact(start: number): void {
    if (this.mode !== 'short') this.bytes -= this.workspace.compact(start)
  }

  /** Throws `tooLong` if a short attempt must end. */
  endSlice(): void {
    this.#slices += Math.max(1, this.units / sliceUnits)
    this.units = 0
    if (this.#slices >= this.#slicesMax) throw tooLong
  }

  /**
   * Within a sliced execution, runs `run` under the limit of a short attempt, beyond which it throws `tooLong`. Scripts
   * use it to try the main thread first. The work is added to the current slice.
   */
  briefly<Result>(run: () => Result): Result {
    const [slices, slicesMax] = [this.#slices, this.#slicesMax]
    this.#slicesMax = slices + shortSlicesMax
    try {
      return run()
    } finally {
      this.units += (this.#slices - slices) * sliceUnits
      this.#slices = slices
      this.#slicesMax = slicesMax
    }
  }

  /**
   * Runs a generator to its end synchronously. If it yields something to wait for, or exceeds the limit of work, the
   * CacheMiss or `tooLong` is thrown at its `yield`, so that it can clean up.
   */
  finish<Result>(steps: Steps<Result>): Result {
    for (let step = steps.next(); ; ) {
      if (step.done === true) return step.value
      let obstacle: unknown = step.value instanceof CacheMiss && !step.value.isLong ? step.value : tooLong
      if (step.value === undefined) obstacle = this.#obstacleOfSlice()
      step = obstacle === undefined ? steps.next() : steps.throw(obstacle)
    }
  }

  #obstacleOfSlice(): unknown {
    try {
      this.endSlice()
      return undefined
    } catch (error) {
      return error
    }
  }
}

export class DatabaseView implements Keyspace, ObservedKeyspace {
  readonly execution: Execution
  readonly caller: Caller
  /** What the command runs in; undefined for a request by itself. */
  readonly within: 'transaction' | 'script' | 'session' | undefined
  database: number
  version: 2 | 3
  /** The command has called `waitFor`, so its reply does not count. */
  isWaiting = false
  /** Set for the calls of a script that may not write. */
  isReadOnly = false
  #collections: CollectionStore | undefined
  #indexes: KeyspaceIndexes | undefined
  #forScripts: DatabaseView | undefined

  constructor(execution: Execution, database: number, within: DatabaseView['within']) {
    this.execution = execution
    this.caller = execution.runner.caller
    this.database = database
    this.within = within
    this.version = this.caller.link.version
  }

  get collections(): CollectionStore {
    this.#collections ??= new CommandCollections(this)
    return this.#collections
  }

  get indexes(): KeyspaceIndexes {
    this.#indexes ??= new CommandIndexes(this)
    return this.#indexes
  }

  get workspace(): Workspace {
    return this.execution.workspace
  }

  get ownership(): Ownership | undefined {
    return this.execution.ownership
  }

  get nowMs(): number {
    return this.caller.server.loadingMs ?? this.workspace.nowMs
  }

  get isSliceOver(): boolean {
    return this.execution.isSliceOver
  }

  get heldBytes(): number {
    return this.execution.bytes
  }

  get readyKey(): Buffer | undefined {
    return this.execution.runner.waiting?.readyKey
  }

  get isInScript(): boolean {
    return this.within === 'script'
  }

  following(): readonly Arguments[] {
    return this.within === undefined && this.execution.mode === 'short' ? this.execution.runner.following() : []
  }

  read(key: Key, wantsValue = true): Entry | undefined {
    return this.#stringOf(key, this.readAny(key, wantsValue), wantsValue)
  }

  get(key: Key, wantsValue = true): Entry | undefined {
    return this.#stringOf(key, this.getAny(key, wantsValue), wantsValue)
  }

  #stringOf(key: Key, entry: Entry | undefined, wantsValue: boolean): Entry | undefined {
    if (!wantsValue || entry?.isTyped !== true) return entry
    if (!isPaged(entry)) throw new CommandRefusal(wrongType)
    return this.whole(key, entry)
  }

  whole(key: Key, entry: Entry): Entry {
    return this.execution.whole(key, entry)
  }

  forget(): void {
    this.execution.forget()
  }

  mayLeaveSlot(pattern: Key): boolean {
    this.execution.usedSlots?.addForeign(pattern)
    return this.ownership === undefined
  }

  #checkServed(key: Key): void {
    const { ownership } = this.execution
    if (ownership !== undefined && !ownership.serves(slotOf(key))) checkKeys([key], ownership, this.caller)
  }

  readAny(key: Key, wantsValue = true): Entry | undefined {
    const entry = this.getAny(key, wantsValue)
    this.#countLookup(key, entry !== undefined)
    return entry
  }

  countRead(key: Key, value: Buffer | undefined): void {
    this.#checkReadable(key)
    this.execution.units += 1 + ((value?.length ?? 0) >>> 10)
    this.#countLookup(key, value !== undefined)
  }

  #checkReadable(key: Key): void {
    if (!canAccessKey(this.caller.access, key, needs.any)) throw new NotGranted()
    this.#checkServed(key)
  }

  #countLookup(key: Key, isHit: boolean): void {
    if (isHit) this.execution.hits++
    else {
      this.execution.misses++
      this.notify('keymiss', key)
    }
  }

  getAny(key: Key, wantsValue = true): Entry | undefined {
    this.#checkReadable(key)
    this.execution.open.beforeRead(this.database, key)
    const entry = this.workspace.get(this.database, key, wantsValue)
    this.execution.units += 1 + (entry === undefined || !wantsValue ? 0 : entry.value.length >>> 10)
    return entry
  }

  reopen(key: Key, type: CollectionType, isRead: boolean): Collection<unknown> | undefined {
    const { execution } = this
    const collection = execution.open.get(this.database, key, type)
    if (collection === undefined) return undefined
    if (isRead) this.#countLookup(key, collection.isStored)
    execution.units++
    return collection
  }

  keepOpen(collection: Collection<unknown>): void {
    this.execution.open.add(this.database, collection)
  }

  postpone(collection: Collection<unknown>): boolean {
    const { key } = collection
    const { access, server } = this.caller
    const { waiters } = server.waits
    // A client that waits for the key is served after this request, which has to show its write for that.
    if (waiters.count > 0 && waiters.mayHave(key, 0, key.length)) return false
    return canAccessKey(access, key, needs.write) && this.execution.postpone(this.database, collection)
  }

  page(range: PageRange, limits: PageLimits): Page {
    const granted = grantedPart(this.caller.access, range)
    if (granted === undefined) return { entries: [], rest: undefined }
    const { workspace, ownership } = this.execution
    checkAllSlots(ownership)
    this.execution.open.saveAll()
    const { entries, rest } = ownedPart(workspace).page(this.database, granted.part, limits)
    // Each page but the last counts as full: entries that were skipped, such as those a script has deleted, cost time
    // too.
    this.execution.units += rest === undefined ? 10 + entries.length : 10 + examinedBy(limits, ownership)
    return { entries, rest: granted.restAfter(rest) }
  }

  count(): Steps<number> {
    checkAllSlots(this.ownership)
    return countKeys(this, this.execution)
  }

  put(key: Key, value: Uint8Array, expiresAt?: number, event = 'set'): void {
    this.putSilently(key, value, expiresAt, 0)
    this.notify(event, key)
  }

  putSilently(key: Key, value: Uint8Array, expiresAt: number | undefined, flags: number): void {
    this.countWrite(canAccessKey(this.caller.access, key, needs.write), key.length + value.length)
    this.#checkServed(key)
    this.execution.open.close(this.database, key)
    for (const observer of this.caller.server.observers.putting) observer.putting(key, this)
    this.workspace.put(this.database, key, value, expiresAt, flags)
  }

  /** Whether a read may store a value that it has computed, as PFCOUNT does. It may throw `wantsWrite` for that. */
  mayRefresh(): boolean {
    const { runner, mode } = this.execution
    const { server, tracking } = this.caller
    // The write would end the tracking of the key before the client has its reply.
    if (this.isReadOnly || tracking !== undefined || server.activity.pause.mode !== undefined) return false
    // The value would differ from that of the import's source.
    if (server.activity.importGuard.phase !== undefined && runner.first.name !== 'VARVE.IMPORT') return false
    // A sliced execution learns of a full disk only at its end, and must not fail because of this write.
    if (runner.first.kind === 'write') return mode === 'short' || this.workspace.grows
    if (mode !== 'short' || runner.isWriteRefused || server.store.isLocked === true) return false
    if (server.store.status().role === 'LEADER') throw wantsWrite
    return false
  }

  refresh(key: Key, value: Uint8Array, expiresAt: number | undefined): void {
    try {
      this.putSilently(key, value, expiresAt, 0)
    } catch (error) {
      // Any other error is the refusal of a store that has no room.
      if (error instanceof CacheMiss) throw error
    }
  }

  del(key: Key, event = 'del'): void {
    this.delSilently(key)
    this.notify(event, key)
  }

  delSilently(key: Key): void {
    this.countWrite(canAccessKey(this.caller.access, key, needs.write), key.length)
    this.#checkServed(key)
    this.execution.open.close(this.database, key)
    this.workspace.del(this.database, key)
  }

  deleteRange(range: Range): void {
    this.countWrite(
      canAccessRange(this.caller.access, range, needs.write),
      (range.gte?.length ?? 0) + (range.lt?.length ?? 0)
    )
    this.execution.open.closeAll()
    abortMove(this.workspace, 'A client deleted a range of keys or a database.')
    if (this.ownership) putMarker(this.workspace, { type: 'slotsOwned', slots: slotsIn(this.ownership.record.owned) })
    this.workspace.deleteRange(this.database, range)
  }

  swap(database: number): void {
    this.countWrite(canAccessRange(this.caller.access, {}, needs.write), 0)
    this.execution.open.closeAll()
    abortMove(this.workspace, 'A client swapped two databases.')
    this.caller.server.store.indexes.beforeSwap(this.workspace)
    this.workspace.swap(this.database, database)
  }

  notify(event: string, key: Key): void {
    const { notified } = this.caller.server.observers
    for (let i = 0; i < notified.length; i++) notified[i]?.notified(event, key, this)
  }

  in(database: number): DatabaseView {
    return database === this.database ? this : new DatabaseView(this.execution, database, this.within)
  }

  /** The view for the next script. Scripts that follow each other share it. */
  forScript(): DatabaseView {
    this.#forScripts ??= new DatabaseView(this.execution, this.database, 'script')
    this.#forScripts.select(this.database)
    return this.#forScripts
  }

  select(database: number): void {
    // A collection is saved to the database that its view has then.
    if (database !== this.database) this.execution.open.closeAll()
    this.database = database
  }

  afterWrite(call: () => void, bytes = 0): void {
    this.execution.bytes += bytes + effectBytes
    this.workspace.afterWrite(() => {
      try {
        call()
      } catch (error) {
        // The batch is stored, so neither this client nor the others in it may get an error reply.
        this.caller.server.onFault(error)
        this.caller.link.destroy()
      }
    })
  }

  array(count = 0, asked: Shape = 'array'): ArrayReply {
    const { chunks } = this.execution
    const shape = this.version === 2 ? 'array' : asked
    if (chunks !== undefined) {
      chunks.add(headOf(count, shape))
      return { add: (item) => chunks.add(item), end: () => ({ kind: 'many', replies: chunks.take() }) }
    }
    const mayStream = this.#mayStream()
    const isAlone = this.within !== 'transaction' && !this.isInScript
    let room = isAlone ? this.caller.heldBytesMax : this.#heldBytesMax()
    const items = this.heldItems()
    const add = (item: Reply): void => {
      if (mayStream && items.weightAt(count) > streamedBytesMin) throw needsStreaming
      if (items.bytes > heldBytesMin && items.bytes > room) throw this.#tooLarge('reply')
      if (isAlone) room -= itemBytes
      items.add(item)
    }
    return { add, end: () => items.end(shape) }
  }

  heldItems(): HeldItems {
    const { mode, runner } = this.execution
    return new HeldItems(this.within === undefined && mode !== 'short' && runner.isReplySent ? this.version : undefined)
  }

  value(length: number): ValueReply {
    const { execution } = this
    const { chunks } = execution
    if (chunks !== undefined) {
      const add = (bytes: Buffer): void => chunks.add({ kind: 'encoded', bytes, count: 0 })
      add(Buffer.from(`$${length}\r\n`))
      const end = (): Reply => {
        add(Buffer.from('\r\n'))
        return { kind: 'many', replies: chunks.take() }
      }
      return { next: (bytes) => Buffer.alloc(bytes), add, end }
    }
    const { received } = this.caller.server.scripts.lua.limits
    if (this.isInScript && length > received.bytesMax) throw new CommandRefusal(received.refusal)
    if (length > streamedBytesMin && execution.mode === 'short') throw tooLong
    if (length > streamedBytesMin && this.#mayStream()) throw needsStreaming
    const value = Buffer.alloc(length)
    let at = 0
    const next = (bytes: number): Buffer => {
      at += bytes
      return value.subarray(at - bytes, at)
    }
    return { next, add: () => {}, end: () => valueReply(value) }
  }

  #heldBytesMax(): number {
    return this.isInScript ? this.caller.server.scripts.lua.limits.effects.bytesMax : transactionBytesMax(this.caller)
  }

  #tooLarge(what: string): StoreError {
    const setting = this.isInScript ? 'limits.script_memory' : requestSetting
    return new StoreError('TOO_LARGE', `the ${what} is too large; ask for less at once, or raise ${setting}`)
  }

  #mayStream(): boolean {
    const { mode, runner } = this.execution
    return this.within === undefined && mode === 'snapshot' && runner.isReplySent && runner.first.kind === 'read'
  }

  *flush(): Steps<void> {
    if (this.within !== undefined && this.heldBytes > this.#heldBytesMax()) throw this.#tooLarge('result')
    if (this.within !== undefined || this.workspace.writes.length === 0) return
    if (this.execution.hasUnindexed) yield* this.execution.updateIndexes() ?? []
    yield this.execution.flush?.() ?? Promise.resolve()
  }

  waitFor(wait: Wait, reply: Reply): Reply {
    const { runner, mode } = this.execution
    if (!this.#mayWait()) return reply
    runner.waiting?.onWait(wait, mode === 'short' && runner.first.kind === 'write')
    this.isWaiting = true
    return reply
  }

  #mayWait(): boolean {
    return (this.within === undefined || this.within === 'session') && this.execution.runner.waiting !== undefined
  }

  mustWait(key: Key, queue: string): boolean {
    if (!this.#mayWait() || this.readyKey !== undefined) return false
    const { server, link } = this.caller
    return link.isDraining || server.waits.waiters.isBusy(server.waits.spaceOf(this.database), key, queue)
  }

  runScript(invocation: Invocation, isReadOnly: boolean): ReplyOrSteps {
    return this.execution.runner.runScript(this, invocation, isReadOnly)
  }

  runImported(requests: Iterable<CommandRequest>): Steps<void> {
    return this.execution.runner.runImported(this, requests)
  }

  beforeSystemWrite(): void {
    this.countWrite(true, 0)
  }

  /** Has to precede each write to the workspace. */
  countWrite(isGranted: boolean, bytes: number): void {
    const { execution } = this
    if (!isGranted) throw new NotGranted()
    if (execution.mode === 'snapshot') throw needsLock
    execution.units += 1 + (bytes >>> 10)
    execution.bytes += bytes + effectBytes
  }
}
