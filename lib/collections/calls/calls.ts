// CollectionCalls: runs the calls of collections outside of transactions, in the order of all reads and writes.
//
// 1. A short call runs at once, and the writes of consecutive calls share a batch.
// 2. It takes its place in the write queue if earlier writes are not applied yet, if many calls have used up the turn of
//    the event loop, or if it writes and needs the disk.
// 3. A long write is blocked. It runs on a snapshot, and later writes of its key wait for it, so it rarely has a conflict.
// 4. A read that is long or needs the disk continues on a snapshot, and delays nothing.
// 5. The waiters whose keys were written are served before the next call runs.
import { noBytes, noop } from '../../base/empty.ts'
import { textOf } from '../../base/key-text.ts'
import { CacheMiss } from '../../base/source.ts'
import { Snapshot } from '../../engine/read/snapshot.ts'
import { blockedAt } from '../../engine/write/blocked-writes.ts'
import { fetchesMax } from '../../engine/write/decisions.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import type { CollectionRequest, Cursor, Elements } from '../api/backend.ts'
import type { CollectionsContext } from './context.ts'
import { cursorOn, type Frozen } from './cursor.ts'
import { writeLong } from './long-write.ts'
import { begin, creates, isBounded } from './operations.ts'
import { runAtOnce, runInSlices, slicesAtOnceMax, tooLong } from './running.ts'
import { SharedBatch } from './shared-batch.ts'
import { LocalStore, sourceOf } from './store.ts'
import { LibraryWaits, type WaitLimits } from './waits.ts'

export interface Call {
  /** `range`: a read that may resolve to a cursor. `snapshot`: it resolves to a snapshot of its place in the order. */
  readonly kind: 'read' | 'range' | 'snapshot' | 'write'
  readonly space: KnownSpace
  readonly request: CollectionRequest
  readonly sync: boolean
  readonly resolve: (answer: unknown) => void
  readonly reject: (error: unknown) => void
  /** Takes the place of its operation, unless the write is long. */
  readonly begin?: typeof begin | undefined
  /** For a call of an attached thread that waits. */
  readonly wait?: WaitLimits
}

/** The cost of a call in point reads. */
const callWeight = 4
/** A call may need several blocks for each of its elements. */
const fetchesMaxOf = ({ name, items, flags }: CollectionRequest): number =>
  fetchesMax * (4 + (name === 'pop' ? (items.at(0) as number) : (flags.stream?.limit ?? items.length)))
const lateCallsMax = 100
const settled = Promise.resolve()

export class CollectionCalls {
  readonly waits: LibraryWaits
  protected readonly context: CollectionsContext
  #batch: SharedBatch | undefined
  /** The last calls in the lane, while further ones may join them. */
  #deferred: Call[] | undefined
  /** The last blocked calls, until they begin. */
  #blocked: { readonly calls: Call[]; readonly ended: Promise<void> } | undefined
  /** The next turn of the event loop, and the number of calls since it was requested. */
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

  /** Runs a request, and again until it finds something. Resolves to undefined when the time is over. */
  wait(space: KnownSpace, request: CollectionRequest, sync: boolean, limits: WaitLimits): Promise<unknown> {
    return this.waits.run(space, request, sync, limits)
  }

  /** Ends all waits, also later ones, because the database closes. */
  endWaits(): void {
    this.waits.close()
  }

  /** Serves the ready waiters, before later calls and ahead of blocked ones. */
  serveWaiters(): void {
    const request: CollectionRequest = { name: 'size', type: 'list', keys: [noBytes], items: [], flags: {} }
    const space = this.context.spaces.default
    this.start({ kind: 'write', space, request, sync: false, resolve: noop, reject: noop, begin: noop })
  }

  readRange(space: KnownSpace, request: CollectionRequest, snapshot: Snapshot | undefined): Promise<Elements | Cursor> {
    if (snapshot === undefined) return this.#call('range', space, request, false) as Promise<Elements | Cursor>
    return Promise.resolve(this.iterate(space, request, snapshot))
  }

  iterate(space: KnownSpace, request: CollectionRequest, given: Snapshot | undefined): Cursor {
    if (given !== undefined) return this.#cursorAt(space, request, Promise.resolve(given), false)
    return this.#cursorAt(space, request, this.#call('snapshot', space, request, false) as Promise<Snapshot>, true)
  }

  /** Begins a call that no blocked write precedes. Returns false, without any effect, for a long write. */
  protected start(call: Call): boolean {
    const { context } = this
    const isWrite = call.kind === 'write'
    if (isWrite && !context.allowsCollections && creates(call.request)) return false
    const mayBeLong = isWrite && !isBounded(call.request)
    if (mayBeLong && !Array.isArray(call.request.items)) return false
    const mayRun = this.#deferred === undefined && (mayBeLong || !this.#isTurnSpent())
    if (mayRun && ((isWrite && this.#batch !== undefined) || context.writer.drain() === undefined)) {
      const obstacle = this.#run(call, mayBeLong ? slicesAtOnceMax : Number.POSITIVE_INFINITY, false)
      if (obstacle === undefined) return true
    }
    if (!mayBeLong) this.#defer(call)
    return !mayBeLong
  }

  /** Resolves when the write has its place in the order of the log. */
  protected async startLong(call: Call): Promise<void> {
    const { context } = this
    if (creates(call.request)) await context.prepareCollections()
    await context.writer.drain()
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

  /** Answers a read from a snapshot, or with it. */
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

  /** Whether so many calls have run since the event loop should have continued that further ones have to wait. */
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
    return new Promise((resolve, reject) => {
      const call: Call = { kind, space, request, sync, resolve, reject }
      if (more !== undefined) Object.assign(call, more)
      const { blocked } = space
      const isBehind =
        blocked !== undefined &&
        ((kind === 'write' && blocked.write !== undefined) ||
          request.keys.some((key) => blockedAt(space, key) !== undefined))
      if (isBehind || !this.start(call)) this.#block(call)
    })
  }

  #block(call: Call): void {
    const { blocked } = this.context.spaces
    if (this.#blocked === undefined || !blocked.isJoinable(this.#blocked.ended)) {
      const calls: Call[] = []
      this.#blocked = { calls, ended: blocked.hold(() => this.#startBlocked(calls)) }
    }
    this.#blocked.calls.push(call)
    blocked.claim(call.space, call.request.keys.map(textOf))
    // This has to begin before the database is closed. `startLong` reports its error.
    if (call.kind === 'write' && creates(call.request)) this.context.prepareCollections().catch(() => undefined)
  }

  async #startBlocked(calls: readonly Call[]): Promise<void> {
    if (this.#blocked?.calls === calls) this.#blocked = undefined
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

  /** Returns why a write has not run. REQUIRES: all earlier writes are applied, or are in the shared batch. */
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

  /** Returns whether all is served and visible. */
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
    const isOther = this.#batch !== undefined && (this.#batch.sync !== sync || this.#batch.mayBlock !== mayBlock)
    if (isOther && context.writer.drain() !== undefined) return tooLong
    const batch = this.#batch ?? this.#openBatch(sync, mayBlock)
    const { waits } = this
    if (waits.isReady && !waits.serve(batch)) return tooLong
    const { length } = batch.workspace.writes
    const store = new LocalStore(context, space, batch.workspace)
    const answer = runAtOnce(store, () => (call.begin ?? begin)(store, request), slicesMax, mayBlock)
    if (answer === tooLong || answer instanceof CacheMiss) return answer
    batch.answerLater(call.resolve, call.reject, answer)
    if (batch.workspace.writes.length > length) batch.spaces.add(space)
    waits.serveAfter(batch, space, length)
    // A new space exists from the call on.
    if (batch.isFull || space.state !== 'stored') context.writer.interrupt()
    return undefined
  }

  #openBatch(sync: boolean, mayBlock: boolean): SharedBatch {
    const { writer } = this.context
    const batch = new SharedBatch(this.context, sync, mayBlock)
    this.#batch = batch
    writer.beforeNext = () => {
      this.#batch = undefined
      batch.write()
    }
    void settled.then(() => this.#batch === batch && writer.interrupt())
    return batch
  }

  #defer(call: Call): void {
    if (this.#deferred !== undefined) {
      this.#deferred.push(call)
      return
    }
    const { writer, turn } = this.context
    const calls = [call]
    let [next, fetches] = [0, 0]
    const run = (isForced: boolean): Promise<unknown> | undefined => {
      if (this.#deferred === calls) this.#deferred = undefined
      for (let first = calls[next]; first !== undefined; first = calls[next]) {
        const obstacle = this.#run(first, Number.POSITIVE_INFINITY, isForced || fetches >= fetchesMaxOf(first.request))
        fetches = obstacle === undefined ? 0 : fetches + 1
        // The last attempt blocks, and so reports the error of a fetch.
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
    if (this.#deferred !== calls) return
    writer.beforeNext = () => {
      this.#deferred = undefined
    }
  }
}
