// WriteOrder: one connection's part in the order around a close (services/closed-connections.ts). Its requests wait for the
// writes of connections that have closed, and after its own close it tells the others how far its writes have come.

import type { Burst } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import {
  type ClosedConnection,
  type ClosedConnections,
  claimsMax,
  everyKey,
  everyWrite,
  type Scan
} from '../services/closed-connections.ts'
import { type Phase, phases } from '../services/key-claims.ts'
import { claimedBy, needsOf, type Remaining, type Unanswered, WriteScanner, writeCountsOf } from './used-keys.ts'

/** The part of a connection that the order needs. */
export interface Ordered {
  readonly caller: Caller
  /** The server has given it up, so no request will follow the running ones. */
  readonly isCutOff: boolean
  /** Its next request is not decoded until earlier requests of other connections have run. */
  readonly waitsForMemory: boolean
  readonly running: readonly Unanswered[]
  /** The requests of the running or open transaction. */
  readonly queued: readonly AdmittedRequest[] | undefined
  /** The requests behind the running ones, with those in about this many bytes of undecoded input. */
  following(bytesMax: number): Remaining['chunks'][]
  close(): void
}

/** A request of a closed connection may keep writes waiting for this many ticks. It then runs only if it has begun to write. */
const delayTicksMax = 5
/** The same for all its requests together, and with their syncs. */
const totalTicksMax = 30
/** A closed connection may keep reads waiting for this many ticks, depending on whether both name the same key. */
const readTicksMax = { unnamed: 5, named: 30 } as const
/** This much input is examined if no request depends on the result. */
const examinedBytesMax = 2 ** 20

/** Reads have to work while CLIENT PAUSE holds the writes. READONLY accepts stale data, and has to work without a leader. */
const readsAtOnce = ({ readsLocally, server }: Caller): boolean =>
  server.activity.pause.mode === 'WRITE' || (readsLocally && server.cluster !== undefined)

export class WriteOrder {
  readonly #connection: Ordered
  readonly #all: ClosedConnections
  /** The entry that others wait for, and the one that they overtake. A reset after a stall leaves both. */
  #closed: ClosedConnection | undefined
  #stalled: ClosedConnection | undefined
  /** The closes before the last input, and before the decoded requests. */
  #received: ClosedConnections['arrival']
  #decoded: ClosedConnections['arrival']
  /** The number of requests that are answered, and of those that have reached `#phase`. */
  #answered = 0
  #placed = 0
  #phase: Phase = phases.placed
  /** Set while the connection waits. */
  #wake: (() => void) | undefined
  #delayTicks = 0
  #totalTicks = 0
  #readTicks = 0
  #isOverdue = false
  #hasDropped = false

  constructor(connection: Ordered) {
    this.#connection = connection
    this.#all = connection.caller.server.activity.closedConnections
    this.#received = this.#decoded = this.#all.arrival
  }

  get isOvertaken(): boolean {
    return this.#stalled?.isOvertaken === true
  }

  received(): void {
    this.#received = this.#all.arrival
  }

  decoded(): void {
    this.#decoded = this.#received
  }

  /** Undefined if the requests may run. Otherwise the connection has to ask again after the promise. */
  waitFor(group: readonly AdmittedRequest[] | Burst): Promise<undefined> | undefined {
    return this.#all.isEmpty ? undefined : this.#waitFor(group)
  }

  /** This many of the running requests have reached the phase. */
  placed(count: number, phase: Phase): void {
    this.#placed = this.#answered + count
    this.#phase = phase
    this.#report(phase, this.#placed)
  }

  answered(count: number): void {
    this.#answered += count
    this.#delayTicks = 0
    this.#report(phases.answered, this.#answered)
  }

  /** The connection has closed while it is served. `isStalled`: it waits for its client to take replies. */
  close(isStalled: boolean): void {
    this.#closed ??= this.#all.add(this.#scan())
    this.#report(this.#phase, this.#placed)
    this.#report(phases.answered, this.#answered)
    this.#wake?.()
    if (isStalled) this.stalled()
    this.#releaseIfCutOff()
  }

  stalled(): void {
    if (this.#closed === undefined || this.#stalled !== undefined) return
    this.#stalled = this.#closed
    this.#closed = undefined
    this.#all.stall(this.#stalled)
  }

  tick(): void {
    const closed = this.#closed
    if (closed === undefined) return
    if (closed.isAwaited(phases.visible) && ++this.#readTicks >= readTicksMax.unnamed)
      closed.letReadsPass(this.#readTicks < readTicksMax.named ? 'unnamed' : 'all')
    if (this.#all.isOverloaded) this.#wake?.()
    if (this.#wake !== undefined || !(closed.isAwaited(phases.placed) || closed.isAwaited(phases.answered))) return
    // Other writes need the same sync or the same leader, so to drop the next requests would not help them.
    const waitsForStore = this.#placed > this.#answered || this.#connection.caller.forwardsWrites
    if (!waitsForStore && !this.#connection.waitsForMemory) this.#delayTicks++
    this.#isOverdue ||= this.#delayTicks === delayTicksMax || ++this.#totalTicks === totalTicksMax
    if (this.#isOverdue) this.#connection.close()
    this.#releaseIfCutOff()
  }

  /** The requests that have not begun will not run. */
  drop(): void {
    const { caller, queued } = this.#connection
    if (this.#hasDropped || !caller.isAuthenticated) return
    this.#hasDropped = true
    const chunks = joined(this.#connection.following(examinedBytesMax))
    const counts = writeCountsOf({ answered: this.#answered, queued, chunks }, caller)
    this.#all.droppedInSlices(counts, caller.link.address, (error) => caller.server.onFault(error))
  }

  /** The connection has no request left. */
  served(): void {
    if (this.#closed !== undefined) this.#all.remove(this.#closed)
    if (this.#stalled !== undefined) this.#all.remove(this.#stalled)
  }

  #delayOf(group: readonly AdmittedRequest[] | Burst, own: ClosedConnection | undefined): Promise<void> | undefined {
    const { caller } = this.#connection
    if (own !== undefined && this.#all.isOverloaded) return undefined
    // All requests for keys wait for a long scan, so the closed connections leave the event loop to it.
    if (this.#closed !== undefined && this.#all.scanning !== undefined) return this.#all.scanning
    const needs = needsOf(group, caller)
    if (needs === undefined || (!needs.writes && readsAtOnce(caller))) return undefined
    return this.#all.delay(needs, Math.min(this.#decoded.last, (own?.number ?? Infinity) - 1))
  }

  #waitFor(group: readonly AdmittedRequest[] | Burst): Promise<undefined> | undefined {
    const own = this.#stalled ?? this.#closed
    const delay = this.#delayOf(group, own)
    if (delay === undefined) return undefined
    if (own !== undefined) own.isWaiting = own.hasWaited = true
    return new Promise<void>((resolve, reject) => {
      this.#wake = resolve
      delay.then(resolve, reject)
    }).then(() => {
      this.#wake = undefined
      if (own !== undefined) own.isWaiting = false
      return undefined
    })
  }

  #report(phase: Phase, position: number): void {
    this.#closed?.reach(phase, position)
    this.#stalled?.reach(phase, position)
  }

  *#scan(): Scan {
    const { caller, running, queued, isCutOff } = this.#connection
    const bytesMax = this.#closed === undefined ? examinedBytesMax : Infinity
    const chunks = joined([[running], ...(isCutOff ? [] : this.#connection.following(bytesMax))])
    return yield* new WriteScanner(caller, this.#all.room).scan({ answered: this.#answered, queued, chunks })
  }

  #releaseIfCutOff(): void {
    if (!this.#connection.isCutOff) return
    const { caller, running, queued = [] } = this.#connection
    // A script may run for any time. `checkConnected` keeps it from writing later, but not on another member.
    const isNamedOnly = this.#isOverdue && !caller.forwardsWrites
    const isBusy = isNamedOnly && caller.server.scripts.isBusy
    const kept = isBusy ? [] : claimedBy([...running, ...queued.slice(0, claimsMax.each + 1)], caller, isNamedOnly)
    if (kept !== undefined) this.#closed?.releaseAll(kept)
    else if (isNamedOnly) this.#closed?.releaseIf((key) => key === everyKey || key === everyWrite)
  }
}

function* joined<Item>(parts: readonly Iterable<Item>[]): Generator<Item> {
  for (const part of parts) yield* part
}
