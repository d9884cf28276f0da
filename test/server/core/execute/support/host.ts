// Host: a new store, a server on it, and the connections of a plan. A run has two hosts that begin in the same state.
// Their clocks move only between rounds, and their random numbers do not depend on how often a request has run.
import { setImmediate } from 'node:timers/promises'
import type { Entry } from '../../../../../lib/base/source.ts'
import type { ServerClock } from '../../../../../server/base/net/clock.ts'
import { accessOf, fullAccess, type Grant, parseGrant } from '../../../../../server/core/auth/access.ts'
import type { Command } from '../../../../../server/core/commands/base/command.ts'
import { DatabaseStore } from '../../../../../server/core/store/stand-alone.ts'
import { Server } from '../../../../../server/start/server.ts'
import { Client, isError, type Words } from './client.ts'
import { ColdKeys } from './cold-keys.ts'
import { OwnWrites } from './own-writes.ts'
import { type Plan, type Round, roundMs } from './plan.ts'
import { shown } from './violation.ts'

const restricted = accessOf('admin', [parseGrant(Buffer.from('a:*')) as Grant], fullAccess.channels)

/** A server that has done nothing for this many turns waits for a request, a timer or a thread. */
export const quietTurnsMin = 3

class Clock implements ServerClock {
  #nowMs = 1_700_000_000_000
  readonly #timers = new Set<{ readonly atMs: number; readonly call: () => void }>()
  readonly dateMs = (): number => this.#nowMs
  readonly monotonicMs = this.dateMs
  readonly everySecond = () => (): void => {}

  readonly after = (ms: number, call: () => void): (() => void) => {
    const timer = { atMs: this.#nowMs + ms, call }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  pass(ms: number): void {
    this.#nowMs += ms
    for (const timer of [...this.#timers]) if (timer.atMs <= this.#nowMs && this.#timers.delete(timer)) timer.call()
  }
}

/**
 * The order of the members of a large collection follows from the first four bytes of its id. So these are constant, and
 * a counter makes the ids differ.
 */
function countedBytes(seed: number): (count: number) => Uint8Array {
  let drawn = 0
  return (count) => {
    const bytes = Buffer.alloc(count)
    bytes.writeUInt32BE(seed >>> 0)
    bytes.writeUInt32BE(++drawn, count - 4)
    return bytes
  }
}

export interface Prepared {
  /** The id of each connection's client session, or ''. */
  readonly sessionIds: readonly string[]
  /** A cursor of SCAN that any request may continue. */
  readonly cursor: string
}

export class Host {
  readonly store: DatabaseStore
  readonly server: Server
  readonly cold: ColdKeys
  readonly own: OwnWrites
  readonly clients: Client[]
  /** For the requests of the test itself. */
  readonly control: Client
  readonly subscriber: Client
  readonly monitor: Client
  /** The id of the connection whose rights the server has read last. */
  lastChecked: number | undefined
  readonly #clock: Clock
  readonly #faults: unknown[] = []

  private constructor(store: DatabaseStore, clock: Clock, plan: Plan, commands: ReadonlyMap<string, Command>) {
    this.store = store
    this.#clock = clock
    this.cold = new ColdKeys(store)
    this.own = new OwnWrites(store)
    store.databases.randomBytes = countedBytes(plan.seed)
    this.server = Server.withoutListener({
      store,
      commands,
      clock,
      // No request of a run chooses an element at random, but the id of a client session needs a number.
      random: () => 0.37,
      keyspaceEvents: plan.keyspaceEvents,
      evictionPolicy: plan.features.has('eviction') ? 'allkeys-lru' : undefined,
      limits: plan.limits,
      onFault: (error) => this.#faults.push(error)
    })
    // This time is real.
    this.server.view.scripts.busyAfterMs = 0
    this.clients = plan.connections.map(({ isRestricted }) => this.#connect(isRestricted))
    this.control = this.#connect()
    this.subscriber = this.#connect()
    this.monitor = this.#connect()
  }

  static async open(path: string, plan: Plan, commands: ReadonlyMap<string, Command>): Promise<Host> {
    const clock = new Clock()
    // With synced writes, the server forms mixed groups.
    const durability = plan.seed % 2 === 0 ? 'interval' : 'sync'
    return new Host(await DatabaseStore.open(path, { clock: clock.dateMs, durability }), clock, plan, commands)
  }

  /** Stores the first data, and prepares the connections. */
  async setUp({ first, connections, features, keyspaceEvents }: Plan): Promise<Prepared> {
    const ask = async (client: Client, words: Words): Promise<string> => {
      const [reply] = await client.ask(words)
      if (isError(reply)) throw new Error(`${shown(words.join(' '))} has failed: ${reply}`)
      return String(reply).slice(1)
    }
    // Otherwise the first script of a process would wait for a real read.
    await this.server.view.scripts.lua.start()
    for (const words of first) await ask(this.control, words)
    const sessionIds: string[] = []
    for (const [i, { version, tracking, hasSession }] of connections.entries()) {
      const client = this.clients[i] as Client
      if (version === 3) await ask(client, ['HELLO', '3'])
      if (tracking !== undefined) await ask(client, ['CLIENT', 'TRACKING', 'ON', ...tracking])
      sessionIds.push(hasSession ? await ask(client, ['VARVE.SESSION', 'OPEN']) : '')
    }
    if (keyspaceEvents !== '') await ask(this.subscriber, ['PSUBSCRIBE', '*'])
    if (features.has('monitor')) await ask(this.monitor, ['MONITOR'])
    const [page] = await this.control.ask(['SCAN', '0', 'COUNT', '1'])
    await this.quiet()
    return { sessionIds, cursor: String(page?.[1]).slice(1) }
  }

  /** Replaces the connections that have closed in the round. */
  async reconnect({ pipelines }: Round, { connections }: Plan): Promise<void> {
    for (const { connection } of pipelines.filter(({ closes }) => closes)) {
      const client = this.#connect(connections[connection]?.isRestricted)
      this.clients.splice(connection, 1, client)[0]?.close()
      if (connections[connection]?.version === 3) await client.ask(['HELLO', '3'])
    }
  }

  /** Moves the clock, and lets the server report the keys that have expired. Its own writes are held back. */
  async beginRound({ evictions }: Round): Promise<void> {
    for (const client of this.#all) client.forget()
    this.own.hold('removal', () => this.#clock.pass(roundMs))
    for (const { name, database, keys } of evictions) this.own.hold(name, () => this.own.evict(database, keys))
    await this.quiet()
  }

  /** The latest entry of a key. */
  peek(database: number, key: string): Entry | undefined {
    return this.store.databases.source(false, 'blocking').get(database, Buffer.from(key), true)
  }

  /** Waits for one turn of the event loop. Returns whether the server has done nothing in it. */
  async turn(): Promise<boolean> {
    const before = this.#activity
    await setImmediate()
    if (this.#faults.length > 0) throw this.#faults[0]
    if (this.#all.some(({ isClosed, hasEnded }) => isClosed && !hasEnded))
      throw new Error('The server has closed a connection.')
    return this.#activity === before && this.cold.fetches + this.own.running === 0
  }

  async quiet(): Promise<void> {
    for (let turns = 0; turns < quietTurnsMin;) turns = (await this.turn()) ? turns + 1 : 0
  }

  async close(): Promise<void> {
    for (const client of this.#all) client.close()
    await this.server.stop(0)
    await this.store.close()
  }

  #connect(isRestricted = false): Client {
    let client: Client | undefined
    const accessOfClient = () => {
      this.lastChecked = client?.caller.id
      return isRestricted ? restricted : fullAccess
    }
    client = new Client(this.server, {
      name: isRestricted ? 'restricted' : 'default',
      get access() {
        return accessOfClient()
      }
    })
    return client
  }

  get #all(): Client[] {
    return [...this.clients, this.control, this.subscriber, this.monitor]
  }

  get #activity(): number {
    return this.#all.reduce((sum, { receivedBytes }) => sum + receivedBytes, this.cold.sources)
  }
}
