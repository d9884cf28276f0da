// Waits: connects a server to the wait queues (lib/collections/waits/waiters.ts, which explains the terms). It has two
// tasks:
//
// 1. It knows which clients wait in a blocking command such as BLPOP, for timeouts, CLIENT UNBLOCK, INFO and the
//    shutdown.
// 2. It observes the writes of the store, and has the waiters of the written keys served before a later request can
//    take their elements. A short request does that itself, in its own batch (`serveOn`). In all other cases the
//    store's queue gets a decision from `urgent`, which it runs before any other. A decision is a function that reads
//    and writes atomically.
import { afterAnyTime, type Clock, type Spans } from '../../../lib/internal/base.ts'
import { type OpenBatch, Waiters } from '../../../lib/internal/collections.ts'
import { isHead, Workspace, type Write } from '../../../lib/internal/workspace.ts'
import {
  type Decision,
  databaseIndexes,
  type Key,
  type Store,
  systemDatabase,
  type WriteObserver
} from '../store/store.ts'

/** `release`: the connection closes without a reply. `timeout` and `error` are the replies of CLIENT UNBLOCK. */
export type Ending = 'release' | 'timeout' | 'error'

interface Client {
  /** The address is empty if the client has no connection to this server. */
  readonly link: { readonly address: string }
}

export interface ClientWait {
  readonly hasTimeout: boolean
  /** Returns false if it is too late, because the client is being served. */
  end(ending: Ending): boolean
  /** Ends the wait if its user may no longer send the request. */
  checkAccess(): void
}

/** Waiters are served for about a millisecond at a time. */
const servingUnitsMax = 1_000
/** Limits `served`, because under load some waiter may always be running separately. */
const roundsMax = 8
/** A dummy decision. It makes the store's queue run, and so ask `urgent`. */
const nothing: Decision<void> = { keys: [], decide: () => {} }
const ownSpaces = databaseIndexes.map(String)

export class Waits implements WriteObserver {
  readonly waiters: Waiters
  /** The approximate memory of the registered waits, also of forwarded ones. */
  memoryBytes = 0
  /** Set on a follower, which cannot run decisions. `plan` calls it instead, and it has to call `serveReads`. */
  serveInstead: (() => void) | undefined
  readonly #store: Store
  readonly #clock: Clock
  readonly #clients = new Map<Client, ClientWait>()
  /** For each database, a test of whether a name is that of its space. */
  readonly #isSpace = databaseIndexes.map((database) => (space: string) => space === this.spaceOf(database))
  readonly #counts = { all: 0, timed: 0 }
  #isPlanned = false
  #isClosed = false

  constructor(store: Store, clock: Clock) {
    this.#store = store
    this.#clock = clock
    this.waiters = store.library?.waiters ?? new Waiters()
    store.writeObservers.add(this)
  }

  get count(): number {
    return this.#counts.all
  }

  get timedCount(): number {
    return this.#counts.timed
  }

  /** Leaves out the waits that followers have forwarded to this leader, because those followers count them. */
  #count({ link }: Client, wait: ClientWait | undefined, change: 1 | -1): void {
    if (wait === undefined || link.address === '') return
    this.#counts.all += change
    if (wait.hasTimeout) this.#counts.timed += change
  }

  of(client: Client): ClientWait | undefined {
    return this.#clients.get(client)
  }

  /** Registers a wait until the returned function is called, and ends it after `timeoutMs`, which may be infinite. */
  add(client: Client, wait: ClientWait, timeoutMs: number, bytes = 0): () => void {
    this.memoryBytes += bytes
    const cancel = wait.hasTimeout ? this.after(timeoutMs, () => wait.end('timeout')) : undefined
    this.#count(client, this.#clients.get(client), -1)
    this.#count(client, wait, 1)
    this.#clients.set(client, wait)
    if (this.#isClosed) wait.end('release')
    return () => {
      cancel?.()
      this.memoryBytes -= bytes
      if (this.#clients.get(client) !== wait) return
      this.#clients.delete(client)
      this.#count(client, wait, -1)
    }
  }

  /** @see afterAnyTime */
  after(ms: number, call: () => void): () => void {
    return afterAnyTime(this.#clock, ms, call)
  }

  /** The name of a database in the wait queues: that of its space if the library shares them, or else its index. */
  spaceOf(database: number): string {
    return this.#store.library?.spaceOf(database) ?? (ownSpaces[database] as string)
  }

  checkAccess(): void {
    for (const wait of this.#clients.values()) wait.checkAccess()
  }

  /** Has the waiters of these keys tried again, as if the keys had been written. */
  wake(database: number, keys: readonly Key[]): void {
    for (const key of keys) this.mark(database, key)
    this.plan()
  }

  /** `wake` for all keys. */
  wakeAll(): void {
    this.waiters.rangeWritten(() => true, {})
    this.plan()
  }

  /** Has the ready queues served in a microtask, unless the batch that is being built serves them before that. */
  plan(): void {
    if (this.#isPlanned || !this.waiters.isReady) return
    this.#isPlanned = true
    queueMicrotask(() => {
      this.#isPlanned = false
      if (!this.waiters.isReady) return
      // If the store refuses the decision, the server calls `plan` again within a second.
      if (this.serveInstead === undefined) this.#store.decide(nothing).catch(() => undefined)
      else this.serveInstead()
    })
  }

  /** Serves the ready queues of a follower from its applied state. REQUIRES: all waiters only read, like XREAD. */
  serveReads(): void {
    const source = this.#store.reads.latest()
    const workspace = new Workspace(source)
    this.waiters.serve(this.#batchOf(workspace), servingUnitsMax)
    workspace.written()
    if (this.waiters.isReady) setImmediate(() => this.plan())
  }

  /**
   * Resolves when the ready queues have been served, or the store refuses that. A job awaits it after a write whose
   * waiters it could not serve, so that the client's next request does not overtake them.
   */
  async served(): Promise<void> {
    for (let round = 0; round < roundsMax; round++) {
      await this.waiters.separate
      await this.#store.decide(nothing).catch(() => undefined)
      if (this.waiters.separate === undefined) return
    }
  }

  /** Notes the writes of a request, which begin at `start` in the workspace. Returns whether there are waiters to serve. */
  wakeAfter({ writes }: Workspace, start: number): boolean {
    for (let at = start; at < writes.length; at++) this.#note(writes[at] as Write)
    return this.waiters.isReady
  }

  /** Serves the woken waiters. Returns the work done, or undefined if some are left or have begun to run separately. */
  serveOn(workspace: Workspace): number | undefined {
    const { waiters } = this
    const { separateStarts } = waiters
    const units = this.#serve(workspace)
    return waiters.isReady || waiters.separateStarts !== separateStarts ? undefined : units
  }

  #serve(workspace: Workspace): number {
    const units = this.waiters.serve(this.#batchOf(workspace), servingUnitsMax)
    // Waiters change only lists, sorted sets and streams, which no index covers.
    workspace.markIndexed()
    return units
  }

  urgent(): Decision | undefined {
    if (!this.waiters.isReady) return undefined
    const decision = {
      keys: [],
      units: 0,
      decide: ({ workspace }: { workspace: Workspace }): void => {
        decision.units = 1 + this.#serve(workspace)
      }
    }
    return decision
  }

  /** `Spans` are the SETs of the fast path, in database 0. They matter only to waiters that must notice a lost key. */
  written(writes: readonly Write[] | Spans): void {
    const { waiters } = this
    if (waiters.count === 0) return
    if (!('spans' in writes)) for (const write of writes) this.#note(write)
    else if (waiters.needsAllWrites) {
      const { source, spans, from, count } = writes
      for (let i = from; i < count; i++) {
        const start = spans[4 * i] as number
        const end = start + (spans[4 * i + 1] as number)
        if (waiters.mayHave(source, start, end)) this.mark(0, source.subarray(start, end))
      }
    }
    this.plan()
  }

  /** After SWAPDB, any key may have other content. */
  reordered(): void {
    this.wakeAll()
  }

  /** Releases all waits, also later ones. */
  close(): void {
    this.#isClosed = true
    for (const wait of this.#clients.values()) wait.end('release')
  }

  /** REQUIRES: all connections have ended. */
  detach(): void {
    this.#store.writeObservers.delete(this)
  }

  #note(write: Write): void {
    const isSpace = this.#isSpace[write.space]
    if (isSpace === undefined || !(this.waiters.needsAllWrites || (write.type === 'put' && isHead(write)))) return
    if (write.type === 'deleteRange') this.waiters.rangeWritten(isSpace, write.range)
    else if (write.type !== 'run') this.waiters.written(isSpace, write.key)
  }

  /** `wake` for one key, for a caller that calls `plan` itself. */
  mark(database: number, key: Key): void {
    this.waiters.written(this.#isSpace[database] as (space: string) => boolean, key)
  }

  #batchOf(workspace: Workspace): OpenBatch {
    const numbersOf = (space: string) => {
      const heads = this.#isSpace.findIndex((isSpace) => isSpace(space))
      return heads < 0 ? undefined : { heads, subkeys: systemDatabase }
    }
    return { workspace, numbersOf }
  }
}
