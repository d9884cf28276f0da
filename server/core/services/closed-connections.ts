// ClosedConnections: the connections that have closed while they had requests left. Their writes still run, and may wait, as
// for the disk. Their client may meanwhile use another connection. So each claims the keys that it may still write, and later
// requests for those keys wait (key-claims.ts).
//
// 1. A request waits only for the connections that had closed when it arrived. So there is no cycle, and the requests of
//    clients that have timed out together also run together.
// 2. A write waits only until the earlier one has its place in the store's queue, so both can share a sync.
// 3. No request waits for a socket. A connection whose client has only ended its input, and takes its replies slowly, is overtaken.
// 4. Some connections need a sync before the next can follow, as those whose writes a follower forwards. If they close
//    faster than that, closed connections stop waiting for each other, because their backlog would lock all clients out.
// 5. A write that waits too long ends the closed connection. A read stops waiting instead (connection/write-order.ts).
// 6. Memory is bounded. Beyond a number of keys, a connection puts the further ones into filters, and claims each filter like
//    a key (key-filters.ts). A request for a key in a filter waits until the last write of that filter.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { sliceUnits } from '../../../lib/internal/base.ts'
import type { Store } from '../store/store.ts'
import { allPhases, type Claim, KeyClaims, type Phase, phases } from './key-claims.ts'
import { FilterBuilder, hashesOf, KeyFilter } from './key-filters.ts'
import type { Statistics } from './statistics/statistics.ts'

/** Every write claims it. Requests that may use keys that they do not name, such as SCAN, wait for it. */
export const someKey: unique symbol = Symbol('some key')
/** Writes claim it if they may change keys that they do not name, as a script does. Every request for a key waits for it. */
export const everyKey: unique symbol = Symbol('every key')
/** It replaces `everyKey` before a login, so that a client without a password cannot delay all reads. Only writes wait for it. */
export const everyWrite: unique symbol = Symbol('every write')

/** A string is a key or a channel as latin1 text, without regard to the database. */
export type Needed = string | typeof someKey | typeof everyKey | typeof everyWrite
export type Claimed = Needed | KeyFilter

/** What has to happen to earlier writes before some requests may run. */
export interface Needs {
  readonly keys: readonly Needed[]
  readonly phase: Phase
  readonly writes: boolean
}

/**
 * Finds the position of a connection's last write of each key. Positions count its requests from 1.
 * It yields the work of each step, in units of about a microsecond.
 */
export type Scan = Generator<number, ReadonlyMap<Claimed, number>>

/** What one scan may claim: this many single keys, and filters for the others. */
export interface Room {
  readonly keyCount: number
  readonly filters: FilterBuilder
}

export type ClosedEvent =
  | { readonly event: 'writes-dropped'; readonly writes: number; readonly client: string }
  | { readonly event: 'closed-backlog'; readonly connections: number }

/** Beyond these numbers of keys, a connection claims filters. */
export const claimsMax = { each: 4_000, total: 100_000 } as const
/** A shorter backlog always keeps its order. */
const backlogMin = 16
/** The order is given up after this many ticks in which the backlog moved, but no more connections left it than remain. */
const slowTicksMax = 2
/** The input of this many connections may be kept to count its dropped writes. */
const countingsMax = 32

interface OwnClaim extends Claim {
  readonly key: Claimed
  readonly position: number
}

/** The claims of all connections. */
interface Table {
  readonly byKey: Map<Claimed, KeyClaims>
  count: number
  /** Each filter, with the number of connections that keep it in memory. */
  readonly filters: Map<KeyFilter, number>
}

function filtersWith(key: Needed, filters: readonly KeyFilter[]): KeyFilter[] {
  if (typeof key !== 'string') return []
  const hashes = hashesOf(Buffer.from(key, 'latin1'))
  return filters.filter((filter) => filter.has(hashes))
}

/** The keys, and the filters that have any of them. */
const withFilters = (keys: readonly Needed[], filters: readonly KeyFilter[]): readonly Claimed[] =>
  filters.length === 0 ? keys : [...keys, ...keys.flatMap((key) => filtersWith(key, filters))]

export class ClosedConnection {
  /** Its place in the order of the closes, from 1. */
  readonly number: number
  readonly scan: Scan
  /** A write of one of its keys has passed it while it was stalled. */
  isOvertaken = false
  /** Whether it waits for another closed connection. */
  isWaiting = false
  hasWaited = false
  readonly #table: Table
  #positions: ReadonlyMap<Claimed, number> | undefined
  /** In the order of their positions. */
  #claims: OwnClaim[] = []
  #filters: KeyFilter[] = []
  /** For each phase, the number of requests and the number of claims that have reached it. */
  readonly #requests: [number, number, number] = [0, 0, 0]
  readonly #released: [number, number, number] = [0, 0, 0]

  constructor(number: number, scan: Scan, table: Table) {
    this.number = number
    this.scan = scan
    this.#table = table
  }

  isAwaited(phase: Phase): boolean {
    return this.#claims.some((claim) => this.#table.byKey.get(claim.key)?.isAwaited(claim, phase))
  }

  /** Whether a write of one of the keys has no place yet. */
  willWrite(keys: readonly Needed[]): boolean {
    const placed = this.#requests[phases.placed]
    return withFilters(keys, this.#filters).some((key) => (this.#positions?.get(key) ?? 0) > placed)
  }

  claim(positions: ReadonlyMap<Claimed, number>): void {
    const { byKey, filters } = this.#table
    this.#positions = positions
    this.#claims = Array.from(positions, ([key, position]) => ({ number: this.number, reached: -1, key, position }))
    this.#claims.sort((one, other) => one.position - other.position)
    this.#filters = [...positions.keys()].filter((key) => key instanceof KeyFilter)
    for (const filter of this.#filters) filters.set(filter, (filters.get(filter) ?? 0) + 1)
    this.#table.count += positions.size
    for (const claim of this.#claims) {
      const claims = byKey.get(claim.key) ?? new KeyClaims()
      byKey.set(claim.key, claims)
      claims.add(claim)
    }
    for (const phase of allPhases) this.reach(phase, this.#requests[phase])
  }

  /** Its requests up to this position have reached the phase. */
  reach(phase: Phase, position: number): void {
    for (const each of allPhases) if (each <= phase) this.#requests[each] = Math.max(this.#requests[each], position)
    while ((this.#claims[this.#released[phase]]?.position ?? Infinity) <= position)
      this.#release(this.#claims[this.#released[phase]++] as OwnClaim, phase)
  }

  letReadsPass(keys: 'all' | 'unnamed'): void {
    for (const claim of this.#claims) {
      if (keys === 'unnamed' && typeof claim.key !== 'symbol') continue
      claim.letsReadsPass = true
      this.#table.byKey.get(claim.key)?.advance()
    }
  }

  releaseAll(except: readonly Needed[] = []): void {
    const kept = new Set(withFilters(except, this.#filters))
    this.releaseIf((key) => !kept.has(key))
  }

  releaseIf(isReleased: (key: Claimed) => boolean): void {
    for (const claim of this.#claims) if (isReleased(claim.key)) this.#release(claim, phases.answered)
  }

  /** It has no request left. Idempotent. */
  end(): void {
    this.releaseAll()
    const { filters } = this.#table
    for (const filter of this.#filters.splice(0)) {
      const count = (filters.get(filter) as number) - 1
      if (count === 0) filters.delete(filter)
      else filters.set(filter, count)
    }
    this.#positions = undefined
    this.#claims = []
  }

  #release(claim: OwnClaim, phase: Phase): void {
    if (claim.reached >= phase) return
    const claims = this.#table.byKey.get(claim.key) as KeyClaims
    claim.reached = phase
    claims.advance()
    if (phase === phases.answered) this.#table.count--
    if (claims.isEmpty) this.#table.byKey.delete(claim.key)
  }
}

export class ClosedConnections {
  isEmpty = true
  /**
   * Input that arrives follows the closes up to `arrival.last`. The sockets of one turn are read in any order, so the
   * object also takes the next closes, and is replaced after their turn.
   */
  arrival: { last: number } = { last: 0 }
  /** Closed connections do not wait for each other. */
  isOverloaded = false
  /** Gets each kind of event at most once a tick. */
  onEvent: ((event: ClosedEvent) => void) | undefined
  /** Is called for each connection that is added. */
  onClosed: (() => void) | undefined
  readonly #store: Pick<Store, 'hurry'>
  readonly #statistics: Statistics
  readonly #table: Table = { byKey: new Map(), count: 0, filters: new Map() }
  readonly #all = new Set<ClosedConnection>()
  /** A scan begins only when another request needs its result. */
  readonly #unscanned = new Set<ClosedConnection>()
  readonly #stalled = new Set<ClosedConnection>()
  #scanning: Promise<void> | undefined
  #counting: Promise<unknown> = Promise.resolve()
  #countings = 0
  #isRenewing = false
  #slowTicks = 0
  /** Since the last tick: the closes, the ends of connections that have waited, and the dropped writes. */
  #recent = { closed: 0, drained: 0, dropped: 0, client: '' }

  constructor(store: Pick<Store, 'hurry'>, statistics: Statistics) {
    this.#store = store
    this.#statistics = statistics
  }

  /** The room for the next scan. */
  get room(): Room {
    const { count, filters } = this.#table
    return { keyCount: Math.min(claimsMax.each, claimsMax.total - count), filters: new FilterBuilder(filters.keys()) }
  }

  /** Set while requests wait for a scan that takes several turns. */
  get scanning(): Promise<void> | undefined {
    return this.#scanning
  }

  add(scan: Scan): ClosedConnection {
    const closed = new ClosedConnection(++this.arrival.last, scan, this.#table)
    this.#all.add(closed)
    this.#unscanned.add(closed)
    this.isEmpty = false
    this.onClosed?.()
    this.#recent.closed++
    if (!this.#isRenewing) setImmediate(() => this.#renewArrival())
    this.#isRenewing = true
    return closed
  }

  /** It waits for its client to take replies. */
  stall(closed: ClosedConnection): void {
    this.#stalled.add(closed)
    closed.releaseAll()
  }

  remove(closed: ClosedConnection): void {
    for (const set of [this.#all, this.#unscanned, this.#stalled]) set.delete(closed)
    this.isEmpty = this.#all.size === 0
    if (closed.hasWaited) this.#recent.drained++
    closed.end()
  }

  /** Undefined if no connection up to the number `last` delays the requests. Otherwise they have to ask again afterwards. */
  delay({ keys, phase, writes }: Needs, last: number): Promise<void> | undefined {
    const [unscanned] = this.#unscanned
    if (unscanned !== undefined && unscanned.number <= last) {
      if (this.#scanning === undefined && !this.#scanSlice(last)) this.#scanning = this.#scanLater(last)
      if (this.#scanning !== undefined) return this.#scanning
    }
    for (const key of withFilters(keys, [...this.#table.filters.keys()])) {
      const reached = this.#table.byKey.get(key)?.whenReached(phase, last)
      if (reached !== undefined) return reached.then(this.#store.hurry?.())
    }
    if (writes) this.#overtake(keys, last)
    return undefined
  }

  /** Counts writes that the server has received and does not run. */
  dropped(writes: number, client: string): void {
    if (writes === 0) return
    this.#statistics.counts.writesDropped += writes
    this.#recent.dropped += writes
    this.#recent.client = client
  }

  /** `dropped` for input that has to be decoded. After their first counts, all connections together take one in each turn. */
  droppedInSlices(counts: Generator<number>, client: string, onFault: (error: unknown) => void): void {
    this.dropped(counts.next().value ?? 0, client)
    if (this.#countings === countingsMax) return
    this.#countings++
    const count = async (): Promise<void> => {
      for (const writes of counts) {
        this.dropped(writes, client)
        await nextTurn()
      }
    }
    this.#counting = this.#counting
      .then(count)
      .catch(onFault)
      .then(() => this.#countings--)
  }

  /** Has to be called about once a second, and when the server stops. */
  tick(): void {
    const { closed, drained, dropped, client } = this.#recent
    this.#recent = { closed: 0, drained: 0, dropped: 0, client: '' }
    if (dropped > 0) this.onEvent?.({ event: 'writes-dropped', writes: dropped, client })
    let connections = 0
    for (const { isWaiting } of this.#all) if (isWaiting) connections++
    if (connections < Math.max(backlogMin, drained)) this.#slowTicks = 0
    else if (drained > 0 && closed > 0) this.#slowTicks++
    if (this.isOverloaded) this.isOverloaded = closed + connections >= backlogMin
    else if (this.#slowTicks >= slowTicksMax) {
      this.isOverloaded = true
      this.onEvent?.({ event: 'closed-backlog', connections })
    }
  }

  #renewArrival(): void {
    this.arrival = { last: this.arrival.last }
    this.#isRenewing = false
  }

  /** Returns true if all connections up to the number `last` have made their claims. */
  #scanSlice(last: number): boolean {
    let units = 0
    for (const closed of this.#unscanned) {
      if (closed.number > last) break
      let step = closed.scan.next()
      for (; step.done !== true; step = closed.scan.next()) {
        units += step.value
        if (units > sliceUnits) return false
      }
      this.#unscanned.delete(closed)
      closed.claim(step.value)
      if (this.#stalled.has(closed)) closed.releaseAll()
    }
    return true
  }

  async #scanLater(last: number): Promise<void> {
    try {
      do await nextTurn()
      while (!this.#scanSlice(last))
    } finally {
      this.#scanning = undefined
    }
  }

  #overtake(keys: readonly Needed[], last: number): void {
    for (const closed of this.#stalled) {
      if (closed.number > last) continue
      closed.isOvertaken = closed.willWrite(keys)
      if (closed.isOvertaken || !closed.willWrite([someKey])) this.#stalled.delete(closed)
    }
  }
}
