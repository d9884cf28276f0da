// DatabaseView: the keyspace that the function of a command gets. It checks rights and hash slots, informs the observers
// and counts the work. `execute` calls that function. Requests of clients, transactions, scripts, client sessions and
// forwarded requests all come here.

import { CacheMiss, heapCosts, type Page, type PageLimits, type PageRange } from '../../../lib/internal/base.ts'
import {
  type Collection,
  type CollectionStore,
  type CollectionType,
  isPaged
} from '../../../lib/internal/collections.ts'
import type { Workspace } from '../../../lib/internal/workspace.ts'
import { headOf, type Shape } from '../../base/protocol/chunks.ts'
import type { CommandRequest } from '../../base/protocol/description.ts'
import { HeldItems } from '../../base/protocol/held-items.ts'
import { type Reply, valueReply } from '../../base/protocol/reply.ts'
import { heldBytesMin, requestSetting } from '../../base/protocol/request.ts'
import { slotsIn } from '../../base/topology/shards/map.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { canAccessKey, canAccessRange, grantedPart, NotGranted, needs } from '../auth/access.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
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
import type { ObservedKeyspace } from '../services/observers.ts'
import { examinedBy, ownedPart } from '../store/owned-keys.ts'
import { putMarker } from '../store/shard-state.ts'
import { needsLock, needsStreaming, tooLong, wantsWrite } from '../store/signals.ts'
import { type Entry, type Key, type Range, StoreError } from '../store/store.ts'
import { CommandCollections } from './collections.ts'
import { countKeys } from './counting.ts'
import type { Execution } from './execution.ts'
import { CommandIndexes } from './indexes.ts'
import { drawKey } from './random-key.ts'
import { abortMove } from './slots.ts'

/** A longer array is sent in chunks where that is possible. */
export const streamedBytesMin: number = 2 ** 20
/** The memory of an item of an array that is kept in memory, without its bytes. */
const itemBytes = 128
/** The limit for the writes and replies of a transaction. */
export const transactionBytesMax = ({ server }: Caller): number =>
  Math.max(4 * heldBytesMin, server.limits.requestBytesMax)
/** The approximate memory of a write or a callback of `afterWrite`, without its bytes. */
const effectBytes = 200

let scriptRuns = 0

export function execute(db: DatabaseView, request: AdmittedRequest): ReplyOrSteps {
  const { execution, isInScript } = db
  const { executing } = execution.observers
  for (let i = 0; i < executing.length; i++) executing[i]?.executing(request, db)
  execution.usedSlots?.add(request, isInScript)
  if (db.isNested) execution.beginCommand(request, isInScript)
  const { command, transaction } = request
  // EXEC counts only by its commands. A blocking command that finds nothing counts as a read.
  if (command.isWrite && transaction === undefined && command.blocking === undefined)
    execution.runner.hasTriedWrite = true
  const run = isInScript ? command.runInScript : command.run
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

export class DatabaseView implements Keyspace, ObservedKeyspace {
  readonly execution: Execution
  readonly caller: Caller
  /** What the command runs in; undefined for a request by itself. */
  readonly within: 'transaction' | 'script' | 'session' | undefined
  readonly isInScript: boolean
  /** It runs the commands of a script or transaction. */
  readonly isNested: boolean
  database: number
  version: 2 | 3
  /** The command has called `waitFor`, so its reply does not count. */
  isWaiting = false
  /** Set for the calls of a script that may not write. */
  isReadOnly = false
  scriptRun = 0
  #collections: CollectionStore | undefined
  #indexes: KeyspaceIndexes | undefined
  #forScripts: DatabaseView | undefined

  constructor(execution: Execution, caller: Caller, database: number, within: DatabaseView['within']) {
    this.execution = execution
    this.caller = caller
    this.database = database
    this.within = within
    this.isInScript = within === 'script'
    this.isNested = this.isInScript || within === 'transaction'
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

  get isRepeated(): boolean {
    return this.execution.isRepeated
  }

  tableHashOf(key: Key): number {
    return this.execution.hashOf(key)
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

  noteUse(key: Key): void {
    if (!this.execution.isDryRun) this.caller.server.activity.usage.noteRead(key, this)
  }

  noteEdited(key: Buffer, value: Buffer): void {
    this.caller.server.activity.usage.noteEdited(key, value, this.isNested ? this.workspace : undefined)
  }

  idleSeconds(key: Key, entry: Entry): number | undefined {
    return this.caller.server.activity.usage.idleSeconds(key, entry, this.isNested ? this : undefined)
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
    const { execution, database } = this
    const { workspace, fetched } = execution
    this.#checkReadable(key)
    execution.open.beforeRead(database, key)
    const stored = fetched.key === key && fetched.database === database ? fetched.entry : null
    const entry =
      stored === null
        ? workspace.get(database, key, wantsValue, execution.hashOf(key))
        : workspace.getOver(database, key, stored, fetched.hash)
    execution.units += 1 + (entry === undefined || !wantsValue ? 0 : entry.value.length >>> 10)
    return entry
  }

  countHeldCollection(): void {
    this.execution.heapBytes += heapCosts.collection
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

  randomKey(): Steps<Buffer | undefined> {
    return drawKey(this)
  }

  put(key: Key, value: Uint8Array, expiresAt?: number, event = 'set'): void {
    this.putSilently(key, value, expiresAt, 0)
    this.notify(event, key)
  }

  putSilently(key: Key, value: Uint8Array, expiresAt: number | undefined, flags: number): void {
    this.countWrite(canAccessKey(this.caller.access, key, needs.write), key.length + value.length)
    this.#checkServed(key)
    this.execution.open.close(this.database, key)
    const { putting } = this.execution.observers
    for (let i = 0; i < putting.length; i++) putting[i]?.putting(key, this)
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
    const { notified } = this.execution.observers
    for (let i = 0; i < notified.length; i++) notified[i]?.notified(event, key, this)
  }

  in(database: number): DatabaseView {
    return database === this.database ? this : new DatabaseView(this.execution, this.caller, database, this.within)
  }

  /** The view for the next script. Scripts that follow each other share it. */
  forScript(): DatabaseView {
    this.#forScripts ??= new DatabaseView(this.execution, this.caller, this.database, 'script')
    this.#forScripts.select(this.database)
    this.#forScripts.scriptRun = ++scriptRuns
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

  inCommitOrder(call: () => void, bytes: number): void {
    const { mode, runner } = this.execution
    // Other clients may have committed since the snapshot was taken.
    if (mode === 'snapshot' && runner.first.kind === 'write') this.beforeSystemWrite()
    this.afterWrite(call, bytes)
  }

  holdsResult(bytes: number): void {
    this.execution.resultBytes = bytes
  }

  array(count = 0, asked: Shape = 'array'): ArrayReply {
    const { chunks } = this.execution
    const shape = this.version === 2 ? 'array' : asked
    if (chunks !== undefined) {
      chunks.add(headOf(count, shape))
      return { add: (item) => chunks.add(item), end: () => ({ kind: 'many', replies: chunks.take() }) }
    }
    const signal = this.#signalOfLongReply()
    const isAlone = !this.isNested && !this.execution.isSection
    let room = isAlone ? this.caller.heldBytesMax : this.#heldBytesMax()
    const items = this.heldItems()
    const add = (item: Reply): void => {
      if (signal !== undefined && items.weightAt(count) > streamedBytesMin) throw signal
      if (items.bytes > heldBytesMin && items.bytes > room) throw this.#tooLarge('reply')
      if (isAlone) room -= itemBytes
      else this.execution.heapBytes += heapCosts.buffer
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
    const signal = length > streamedBytesMin ? this.#signalOfLongReply() : undefined
    if (signal !== undefined) throw signal
    const value = Buffer.alloc(length)
    let at = 0
    const next = (bytes: number): Buffer => {
      at += bytes
      return value.subarray(at - bytes, at)
    }
    return { next, add: () => {}, end: () => valueReply(value) }
  }

  #heldBytesMax(): number {
    const { caller } = this
    if (this.isInScript) return caller.server.scripts.lua.limits.effects.bytesMax
    return this.execution.isSection ? caller.heldBytesMax : transactionBytesMax(caller)
  }

  #tooLarge(what: string): StoreError {
    const setting = this.isInScript ? 'limits.script_memory' : requestSetting
    return new StoreError('TOO_LARGE', `the ${what} is too large; ask for less at once, or raise ${setting}`)
  }

  /**
   * Any number of clients may run on snapshots at once, so they should not each hold a long reply. A read sends it in chunks.
   * A section has a write, so it takes the lock at once, even if that write turns out to change nothing.
   */
  #signalOfLongReply(): Error | undefined {
    const { mode, runner, isSection } = this.execution
    if (mode !== 'snapshot') return undefined
    if (runner.first.kind !== 'read') return isSection ? needsLock : undefined
    return this.within === undefined && runner.isReplySent ? needsStreaming : undefined
  }

  *flush(): Steps<void> {
    const isAlone = this.within === undefined && !this.execution.isSection
    if (!isAlone && this.heldBytes > this.#heldBytesMax()) throw this.#tooLarge('result')
    if (!isAlone || this.workspace.writes.length === 0) return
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
