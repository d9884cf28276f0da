// Waits: the clients that wait in a blocking command, and the connection between their wait queues
// (lib/collections/waits/) and the store. It sees the writes in their order, and puts a decision that serves the ready
// wait queues before all other decisions.
import { afterAnyTime, type Clock } from '../../lib/base/clock.ts'
import type { Spans } from '../../lib/base/spans.ts'
import { type OpenBatch, Waiters } from '../../lib/collections/waits/waiters.ts'
import { Workspace } from '../../lib/engine/write/workspace/workspace.ts'
import { isHead, type Write } from '../../lib/engine/write/workspace/write-set.ts'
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

/** The wait of one client. */
export interface ClientWait {
  readonly hasTimeout: boolean
  /** Returns false if it is too late, because the client is being served. */
  end(ending: Ending): boolean
  /** Ends the wait if its user may no longer send the request. */
  checkAccess(): void
}

/** The work of one decision that serves waiters. */
const servingUnitsMax = 1_000
/** Under load, some waiter may always be running separately. */
const roundsMax = 8
const nothing: Decision<void> = { keys: [], decide: () => {} }
const ownSpaces = databaseIndexes.map(String)

export class Waits implements WriteObserver {
  readonly waiters: Waiters
  /** Set on a member that does not lead, and so cannot decide. It has to call `serveReads`. */
  serveInstead: (() => void) | undefined
  readonly #store: Store
  readonly #clock: Clock
  readonly #clients = new Map<Client, ClientWait>()
  /** For each database, whether it has the space of a name. */
  readonly #isSpace = databaseIndexes.map((database) => (space: string) => space === this.spaceOf(database))
  #isPlanned = false
  #isClosed = false

  constructor(store: Store, clock: Clock) {
    this.#store = store
    this.#clock = clock
    this.waiters = store.library?.waiters ?? new Waiters()
    store.writeObservers.add(this)
  }

  get count(): number {
    return this.#ofConnections.length
  }

  get timedCount(): number {
    return this.#ofConnections.filter(({ hasTimeout }) => hasTimeout).length
  }

  /** A leader also has the waits that members have sent it. Each is counted by the member of its connection. */
  get #ofConnections(): ClientWait[] {
    return [...this.#clients].flatMap(([{ link }, wait]) => (link.address === '' ? [] : wait))
  }

  of(client: Client): ClientWait | undefined {
    return this.#clients.get(client)
  }

  /** Registers a wait until the returned function is called, and ends it after `timeoutMs`, which may be infinite. */
  add(client: Client, wait: ClientWait, timeoutMs: number): () => void {
    const cancel = wait.hasTimeout ? this.after(timeoutMs, () => wait.end('timeout')) : undefined
    this.#clients.set(client, wait)
    if (this.#isClosed) wait.end('release')
    return () => {
      cancel?.()
      if (this.#clients.get(client) === wait) this.#clients.delete(client)
    }
  }

  /** @see afterAnyTime */
  after(ms: number, call: () => void): () => void {
    return afterAnyTime(this.#clock, ms, call)
  }

  /** The name under which the waiters of a database are queued. */
  spaceOf(database: number): string {
    return this.#store.library?.spaceOf(database) ?? (ownSpaces[database] as string)
  }

  checkAccess(): void {
    for (const wait of this.#clients.values()) wait.checkAccess()
  }

  /** Lets the first of each wait queue at these keys run. */
  wake(database: number, keys: readonly Key[]): void {
    for (const key of keys) this.mark(database, key)
    this.plan()
  }

  /** Lets the first of each wait queue run. */
  wakeAll(): void {
    this.waiters.rangeWritten(() => true, {})
    this.plan()
  }

  /** Makes sure that the ready wait queues are served, if the batch that is being built does not do that. */
  plan(): void {
    if (this.#isPlanned || !this.waiters.isReady) return
    this.#isPlanned = true
    queueMicrotask(() => {
      this.#isPlanned = false
      if (!this.waiters.isReady) return
      // If the store refuses it, the server's next sweep tries again.
      if (this.serveInstead === undefined) this.#store.decide(nothing).catch(() => undefined)
      else this.serveInstead()
    })
  }

  /** Serves the ready wait queues from the applied state. REQUIRES: no waiter can take anything. */
  serveReads(): void {
    const source = this.#store.reads.latest()
    const workspace = new Workspace(source)
    this.waiters.serve(this.#batchOf(workspace), servingUnitsMax)
    workspace.written()
    if (this.waiters.isReady) setImmediate(() => this.plan())
  }

  /** Resolves when the wait queues that are ready have been served, or when the store refuses that. */
  async served(): Promise<void> {
    for (let round = 0; round < roundsMax; round++) {
      await this.waiters.separate
      await this.#store.decide(nothing).catch(() => undefined)
      if (this.waiters.separate === undefined) return
    }
  }

  /** Serves the waiters for the writes from `start` on. Returns the work, or undefined if some have to be served later. */
  serveAfter(workspace: Workspace, start: number): number | undefined {
    const { waiters } = this
    const { separateStarts } = waiters
    for (let at = start; at < workspace.writes.length; at++) this.#note(workspace.writes[at] as Write)
    if (!waiters.isReady) return 0
    const units = waiters.serve(this.#batchOf(workspace), servingUnitsMax)
    return waiters.isReady || waiters.separateStarts !== separateStarts ? undefined : units
  }

  urgent(): Decision | undefined {
    if (!this.waiters.isReady) return undefined
    const decision = {
      keys: [],
      units: 0,
      decide: ({ workspace }: { workspace: Workspace }): void => {
        decision.units = 1 + this.waiters.serve(this.#batchOf(workspace), servingUnitsMax)
      }
    }
    return decision
  }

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
    else this.waiters.written(isSpace, write.key)
  }

  mark(database: number, key: Key): void {
    this.waiters.written(this.#isSpace[database] as (space: string) => boolean, key)
  }

  #batchOf(workspace: Workspace): OpenBatch {
    const numbersOf = (space: string) => {
      const heads = this.#isSpace.findIndex((isSpace) => isSpace(space))
      return heads < 0 ? undefined : { heads, subEntries: systemDatabase }
    }
    return { workspace, numbersOf }
  }
}
