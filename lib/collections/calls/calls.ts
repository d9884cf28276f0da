// CollectionCalls: decides when each call of the library's collections runs, such as `db.list(key).push(value)`,
// outside of transactions. A call has to see all earlier writes of its keys and no later ones, and must not stall the
// event loop. What a call does is in operations.ts.
//
// A call takes one of four paths:
//
// 1. At once. A short call whose data is in memory runs synchronously. Consecutive writes share a batch
//    (shared-batch.ts).
// 2. Deferred. The call waits in the writer's write queue, and all later reads and writes wait behind it. This happens
//    if a thread is still applying earlier writes, if calls have used up this turn of the event loop, or if a short
//    write needs the disk.
// 3. Blocked. A write that may be long and cannot finish at once must not hold up the whole database. It joins the
//    blocked writes (engine/write/blocked-writes.ts) and runs in slices (long-write.ts). Later calls on its keys are
//    blocked behind it, and those on other keys pass.
// 4. On a snapshot. A read that is long or needs the disk takes a snapshot at its place in the order, and so delays no
//    other call.
//
// A waiter is a call that waits for an element, such as a pop with `waitMs` (waits.ts). After a write of its key it is
// served before the next call runs, so that this call cannot take its element.
import { noBytes, noop } from '../../base/empty.ts'
import { CacheMiss } from '../../base/source.ts'
import { Snapshot } from '../../engine/read/snapshot.ts'
import { isWriteBehind, lastWriteOf } from '../../engine/write/claims.ts'
import { fetchesMax } from '../../engine/write/decisions.ts'
import { SlicedCalls } from '../../engine/write/sliced-calls.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import type { CollectionRequest, Cursor, Elements } from '../api/backend.ts'
import type { CollectionsContext } from './context.ts'
import { cursorOn, type Frozen } from './cursor.ts'
import { guardOf, isIndexed, writeLong } from './long-write.ts'
import { begin, isBounded, isPoll } from './operations.ts'
import { runAtOnce, runInSlices, slicesAtOnceMax, tooLong } from './running.ts'
import { SharedBatch } from './shared-batch.ts'
import { LocalStore, sourceOf } from './store.ts'
import { LibraryWaits, type WaitLimits } from './waits.ts'

export interface Call {
  /**
   * `range` is a read that resolves to its elements, or to a cursor if it cannot finish at once. `snapshot` runs no
   * operation, and resolves to a snapshot with all earlier writes.
   */
  readonly kind: 'read' | 'range' | 'snapshot' | 'write'
  readonly space: KnownSpace
  readonly request: CollectionRequest
  readonly sync: boolean
  readonly resolve: (answer: unknown) => void
  readonly reject: (error: unknown) => void
  /** Runs instead of the request's operation. A write that runs in slices ignores it. */
  readonly begin?: typeof begin | undefined
  /** Only for a call that is sent to the owner of a shared database, and waits there. */
  readonly wait?: WaitLimits
}

/** The cost of a call in point reads. */
const callWeight = 4
/**
 * The number of cache misses after which a deferred call reads the disk synchronously, because the cache drops its
 * blocks before they are used. Each element may need several blocks.
 */
const fetchesMaxOf = ({ name, items, flags }: CollectionRequest): number =>
  fetchesMax * (4 + (name === 'pop' ? (items.at(0) as number) : (flags.stream?.limit ?? items.length)))
/** This many calls still run at once after the time of a turn is used up. */
const lateCallsMax = 100
const resolved = Promise.resolve()

/** Whether the call has to stay behind a blocked write. */
function isBehind({ kind, space, request: { keys } }: Call): boolean {
  if (space.blocked === undefined) return false
  return kind === 'write' ? isWriteBehind({ space, keys }) : lastWriteOf({ space, keys }) !== undefined
}

export class CollectionCalls {
  readonly waits: LibraryWaits
  protected readonly context: CollectionsContext
  /** The writes of calls that the writer has not received yet. */
  #batch: SharedBatch | undefined
  /** The deferred calls at the end of the write queue. Further calls join them until another read or write comes. */
  #deferred: Call[] | undefined
  readonly #blocked = new SlicedCalls<Call>((calls) => this.#startBlocked(calls))
  /** Once the time of this turn is used up: the promise of the next turn, and the number of calls since. */
  #pause: Promise<void> | undefined
  #lateCalls = 0

  constructor(context: CollectionsContext) {
    this.context = context
    this.waits = new LibraryWaits(context, this)
  }

  read(space: KnownSpace, request: CollectionRequest, snapshot: Snapshot | undefined): Promise<unknown> {
    if (snapshot === undefined) return this.#call('read', space, request, false)
    return this.#readAt(space, request, snapshot)
  }

  write(
    space: KnownSpace,
    request: CollectionRequest,
    sync: boolean,
    more?: Pick<Call, 'begin' | 'wait'>
  ): Promise<unknown> {
    return this.#call('write', space, request, sync, more)
  }

  /**
   * Runs a request. If it finds nothing, it runs again when its key is written. Resolves to undefined after `waitMs`.
   */
  wait(space: KnownSpace, request: CollectionRequest, sync: boolean, limits: WaitLimits): Promise<unknown> {
    return this.waits.run(space, request, sync, limits)
  }

  /** @see Backend.outlastPause */
  outlastPause(_error: unknown, _signal: AbortSignal): Promise<unknown> | undefined {
    return undefined
  }

  /** Ends all waits, also later ones, because the database closes. */
  endWaits(): void {
    this.waits.close()
  }

  /**
   * Serves the waiters after a write that has not done so itself, such as the commit of a transaction. Each writing
   * call serves them first, so this starts a dummy write, which goes ahead of all blocked calls.
   */
  serveWaiters(): void {
    // The request is never executed, because `begin` replaces it. It only has to count as short.
    const request: CollectionRequest = { name: 'size', type: 'list', keys: [noBytes], items: [], flags: {} }
    const space = this.context.spaces.default
    this.start({ kind: 'write', space, request, sync: false, resolve: noop, reject: noop, begin: noop })
  }

  readRange(space: KnownSpace, request: CollectionRequest, snapshot: Snapshot | undefined): Promise<Elements | Cursor> {
    if (snapshot === undefined) return this.#call('range', space, request, false) as Promise<Elements | Cursor>
    return Promise.resolve(this.iterate(space, request, snapshot))
  }

  /** Without a given snapshot, the cursor takes one of its own, and closes it at its end. */
  iterate(space: KnownSpace, request: CollectionRequest, given: Snapshot | undefined): Cursor {
    if (given !== undefined) return this.#cursorAt(space, request, Promise.resolve(given), false)
    return this.#cursorAt(space, request, this.#call('snapshot', space, request, false) as Promise<Snapshot>, true)
  }

  /**
   * Runs a call at once, or defers it. Returns false, without any effect, for a write that has to be blocked. REQUIRES:
   * the call need not wait for a blocked write.
   */
  protected start(call: Call): boolean {
    const { context } = this
    const isWrite = call.kind === 'write'
    if (isWrite && guardOf(call) !== undefined) return false
    const mayBeLong = isWrite && !isBounded(call.request)
    // Very many items are encoded on demand instead of being held in an array. Such a write is always long.
    if (mayBeLong && !Array.isArray(call.request.items)) return false
    const mayRun = this.#deferred === undefined && (mayBeLong || !this.#isTurnSpent())
    // A write sees the earlier ones in the open shared batch. Otherwise `drain` has to make them visible first.
    if (mayRun && ((isWrite && this.#batch !== undefined) || context.writer.drain() === undefined)) {
      const obstacle = this.#run(call, mayBeLong ? slicesAtOnceMax : Number.POSITIVE_INFINITY, false)
      if (obstacle === undefined) return true
    }
    if (!mayBeLong) this.#defer(call)
    return !mayBeLong
  }

  /** Runs a blocked write that `start` has refused. Resolves when later writes can no longer overtake it. */
  protected async startLong(call: Call): Promise<void> {
    const { context } = this
    await guardOf(call)
    await context.writer.drain()
    // The write may be short after all, if it only had to wait for earlier writes.
    if (this.start(call)) return
    const snapshot = (): Promise<unknown> =>
      new Promise((resolve, reject) => this.start({ ...call, kind: 'snapshot', resolve, reject }))
    const { written } = await writeLong(context, call, snapshot as () => Promise<Snapshot>)
    call.resolve(written)
  }

  async #readAt(space: KnownSpace, request: CollectionRequest, snapshot: Snapshot): Promise<unknown> {
    const { turn } = this.context
    const store = this.#storeAt(space, snapshot)
    return turn.answer(await runInSlices(store, turn, () => begin(store, request)), callWeight)
  }

  /** Takes a snapshot, and resolves the call to it, to a cursor on it, or to the answer that is read from it. */
  protected answerFromSnapshot({ kind, space, request, resolve }: Call): void {
    const snapshot = new Snapshot(this.context.pins, this.context.now(), this.answerFromSnapshot)
    if (kind === 'snapshot') resolve(snapshot)
    else if (kind === 'range') resolve(this.#cursorAt(space, request, Promise.resolve(snapshot), true))
    else resolve(this.#readAt(space, request, snapshot).finally(() => snapshot.close()))
  }

  #cursorAt(space: KnownSpace, request: CollectionRequest, opening: Promise<Snapshot>, closes: boolean): Cursor {
    const freeze = (snapshot: Snapshot): Frozen => ({
      store: this.#storeAt(space, snapshot),
      check: () => snapshot.check(),
      close: () => closes && snapshot.close()
    })
    return cursorOn(opening.then(freeze), request, this.context.turn)
  }

  /** Counts a call, and returns whether it has to wait for the next turn of the event loop. */
  #isTurnSpent(): boolean {
    const pause = this.context.turn.spend(callWeight)
    if (pause !== this.#pause) this.#lateCalls = 0
    this.#pause = pause
    return pause !== undefined && ++this.#lateCalls > lateCallsMax
  }

  #storeAt(space: KnownSpace, snapshot: Snapshot): LocalStore {
    return new LocalStore(this.context, space, new Workspace(sourceOf(this.context, snapshot)))
  }

  #call(
    kind: Call['kind'],
    space: KnownSpace,
    request: CollectionRequest,
    sync: boolean,
    more?: Partial<Call>
  ): Promise<unknown> {
    const { blocked } = space.owner
    if (blocked.isGated) {
      const target = { space, keys: request.keys }
      const again = (): Promise<unknown> => this.#call(kind, space, request, sync, more)
      const gated = kind === 'write' ? blocked.beforeWrite(target, again) : blocked.afterHeldWrites(target, again)
      if (gated !== undefined) return gated
    }
    return new Promise((resolve, reject) => {
      const call: Call = { kind, space, request, sync, resolve, reject }
      if (more !== undefined) Object.assign(call, more)
      if (isBehind(call) || !this.start(call)) this.#blocked.add(blocked, call, { space, keys: request.keys })
    })
  }

  async #startBlocked(calls: readonly Call[]): Promise<void> {
    for (const call of calls) {
      try {
        if (!this.start(call)) await this.startLong(call)
      } catch (error) {
        call.reject(error)
      }
      const pause = this.context.turn.spend(callWeight)
      if (pause !== undefined) await pause
    }
  }

  /**
   * Tries a call synchronously. Returns undefined if it has run or was rejected. Otherwise the call had no effect, and
   * the result says why: a CacheMiss, or `tooLong` if the call or the work before it needs more time. With `mayBlock`,
   * a write reads the disk synchronously. REQUIRES: all earlier writes are applied, or are in the shared batch.
   */
  #run(call: Call, slicesMax: number, mayBlock: boolean): CacheMiss | typeof tooLong | undefined {
    try {
      checkNotDropped(call.space)
      if (call.kind === 'write') return this.#write(call, slicesMax, mayBlock)
      if (this.waits.isReady && !this.#serveBeforeRead(mayBlock)) return tooLong
      this.#read(call)
    } catch (error) {
      call.reject(error)
    }
    return undefined
  }

  /** Returns whether all ready waiters are served, and a read would see their writes. */
  #serveBeforeRead(mayBlock: boolean): boolean {
    const isServed = this.waits.serve(this.#batch ?? this.#openBatch(false, mayBlock))
    return this.context.writer.drain() === undefined && isServed
  }

  #read(call: Call): void {
    const { context } = this
    const { kind, space, request } = call
    if (kind !== 'snapshot' && Array.isArray(request.items)) {
      const store = new LocalStore(context, space, new Workspace(sourceOf(context, undefined, 'short')))
      const answer = runAtOnce(store, () => begin(store, request), slicesAtOnceMax)
      if (answer !== tooLong && !(answer instanceof CacheMiss)) {
        const pause = context.turn.spend(store.units)
        call.resolve(pause === undefined ? answer : pause.then(() => answer))
        return
      }
    }
    this.answerFromSnapshot(call)
  }

  #write(call: Call, slicesMax: number, mayBlock: boolean): CacheMiss | typeof tooLong | undefined {
    const { context } = this
    const { space, request, sync } = call
    const needsOtherBatch =
      this.#batch !== undefined && (this.#batch.sync !== sync || this.#batch.mayBlock !== mayBlock)
    if (needsOtherBatch && context.writer.drain() !== undefined) return tooLong
    const batch = this.#batch ?? this.#openBatch(sync, mayBlock)
    const { waits } = this
    if (waits.isReady && !waits.serve(batch)) return tooLong
    // An index refuses a whole batch, so such a call shares it with no other.
    const isAlone = isIndexed(call)
    if (isAlone && !batch.isEmpty)
      return context.writer.drain() === undefined ? this.#write(call, slicesMax, mayBlock) : tooLong
    const { length } = batch.workspace.writes
    const store = new LocalStore(context, space, batch.workspace)
    const answer = runAtOnce(store, () => (call.begin ?? begin)(store, request), slicesMax, mayBlock)
    if (answer === tooLong || answer instanceof CacheMiss) return answer
    batch.answerLater(call.resolve, call.reject, answer)
    if (call.begin === undefined && !isPoll(request)) batch.needsConfirmation = true
    if (batch.workspace.writes.length > length) batch.spaces.add(space)
    waits.serveAfter(batch, space, length)
    // The first write of a space creates it. It is submitted at once, so that the space exists when the call returns.
    if (isAlone || batch.isFull || space.state !== 'stored') context.writer.interrupt()
    return undefined
  }

  /** The batch is submitted before the database's next other read or write, and at the latest in a microtask. */
  #openBatch(sync: boolean, mayBlock: boolean): SharedBatch {
    const { writer } = this.context
    const batch = new SharedBatch(this.context, sync, mayBlock)
    this.#batch = batch
    writer.beforeNext = () => {
      this.#batch = undefined
      batch.write()
    }
    void resolved.then(() => this.#batch === batch && writer.interrupt())
    return batch
  }

  /** Puts the call into the write queue. Consecutive calls share one entry of that queue. */
  #defer(call: Call): void {
    if (this.#deferred !== undefined) {
      this.#deferred.push(call)
      return
    }
    const { writer, turn } = this.context
    const calls = [call]
    let next = 0
    let fetches = 0
    // The writer calls this when the earlier writes are applied, and again after each promise that it returns. With
    // `isForced` a synchronous read is waiting, so all calls have to finish without a pause.
    const run = (isForced: boolean): Promise<unknown> | undefined => {
      if (this.#deferred === calls) this.#deferred = undefined
      for (let first = calls[next]; first !== undefined; first = calls[next]) {
        const obstacle = this.#run(first, Number.POSITIVE_INFINITY, isForced || fetches >= fetchesMaxOf(first.request))
        fetches = obstacle === undefined ? 0 : fetches + 1
        // An error of the fetch can be ignored: the last attempt reads synchronously, and rejects the call with it.
        if (obstacle instanceof CacheMiss && !isForced) return obstacle.fetch().catch(() => undefined)
        if (obstacle !== undefined) writer.interrupt()
        else next++
        const pause = isForced ? undefined : turn.spend(callWeight)
        if (pause !== undefined) return pause
      }
      return undefined
    }
    writer.interrupt()
    this.#deferred = calls
    writer.defer(run)
    // Any other read or write closes the list, because a call that joined it later would overtake that one.
    if (this.#deferred !== calls) return
    writer.beforeNext = () => {
      this.#deferred = undefined
    }
  }
}
