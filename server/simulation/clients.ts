// Clients: each client executes one operation after another on registers, compare-and-swap registers and counters, and
// records its calls and replies for the linearizability check.
//
// After a timeout a client retries with the same serial number. If it finally gives up, the outcome is unknown. An
// operation that was refused in every attempt did not happen and is not recorded.
import type { NodeId } from '../cluster/raft/types.ts'
import type { HistoryOperation } from './linearizability.ts'
import type { Command } from './machine.ts'
import type { Call, Cell, Reply } from './models.ts'
import type { Answer } from './node.ts'
import { pickOf, type Random } from './random.ts'
import type { Scheduler } from './scheduler.ts'
import type { ClientSettings } from './settings.ts'
import type { Trace } from './trace.ts'

export type HistoryKind = 'register' | 'swap' | 'counter'
const historyKinds = ['register', 'swap', 'counter'] as const

/** The part of a cluster that clients use. */
export interface Served {
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly network: { delayMs(): number }
  readonly ids: readonly NodeId[]
  node(id: NodeId): Asked | undefined
}

interface Asked {
  /** The node may never call `respond`. */
  ask(command: Command, isRead: boolean, respond: (answer: Answer) => void): void
}

/** A recorded operation. `returned` is set when the reply arrives. */
interface RecordedOperation {
  readonly key: string
  readonly call: Call
  readonly calledAt: number
  returned?: { readonly at: number; readonly reply: Reply }
}

interface OpenOperation {
  readonly recorded: RecordedOperation
  readonly command: Command
  readonly kind: HistoryKind
  attempts: number
  /** An attempt may have reached a log, so the operation may take effect. */
  mayHappen: boolean
}

export class Clients {
  readonly #cluster: Served
  readonly #settings: ClientSettings
  readonly #random: Random
  readonly #clients: Client[]
  readonly #histories: Readonly<Record<HistoryKind, RecordedOperation[]>> = { register: [], swap: [], counter: [] }
  isStopped = false
  readsOnly = false

  constructor(cluster: Served, settings: ClientSettings, random: Random) {
    this.#cluster = cluster
    this.#settings = settings
    this.#random = random
    this.#clients = Array.from({ length: settings.count }, (_, at) => new Client(at + 1, this))
  }

  get cluster(): Served {
    return this.#cluster
  }

  get settings(): ClientSettings {
    return this.#settings
  }

  get random(): Random {
    return this.#random
  }

  get histories(): Readonly<Record<HistoryKind, readonly HistoryOperation<Call, Reply>[]>> {
    return this.#histories
  }

  /** Number of recorded operations: those that took effect or may have. */
  get operations(): number {
    return historyKinds.reduce((sum, kind) => sum + this.#histories[kind].length, 0)
  }

  /** The number of completed operations of the client that has completed the fewest. */
  get completedMin(): number {
    return Math.min(...this.#clients.map(({ completed }) => completed))
  }

  get isIdle(): boolean {
    return this.#clients.every(({ isIdle }) => isIdle)
  }

  start(): void {
    this.isStopped = false
    for (const client of this.#clients) client.think()
  }

  record(kind: HistoryKind, recorded: RecordedOperation): void {
    this.#histories[kind].push(recorded)
  }
}

class Client {
  readonly #id: number
  readonly #all: Clients
  readonly #seen = new Map<string, Cell>()
  #serial = 0
  #open: OpenOperation | undefined
  #isThinking = false
  #leader: NodeId = 0
  completed = 0

  constructor(id: number, all: Clients) {
    this.#id = id
    this.#all = all
  }

  get isIdle(): boolean {
    return this.#open === undefined && !this.#isThinking
  }

  think(): void {
    const { isStopped, settings, random, cluster } = this.#all
    if (isStopped || this.#isThinking || this.#open !== undefined) return
    this.#isThinking = true
    cluster.scheduler.after(random.between(1, settings.thinkMsMax), () => {
      this.#isThinking = false
      this.#begin()
    })
  }

  #begin(): void {
    const { cluster, settings, random, isStopped, readsOnly } = this.#all
    if (isStopped) return
    const at = random.below(settings.keys)
    const kind = historyKinds[at % 3] ?? 'register'
    const key = `${kind} ${at}`
    this.#serial++
    const isRead = random.chance(settings.readPercent) || readsOnly
    const call = isRead ? ({ kind: 'get' } as const) : this.#change(kind, key)
    const recorded = { key, call, calledAt: cluster.scheduler.events }
    const command = { client: this.#id, serial: this.#serial, key, call }
    cluster.trace.note('call', this.#id, this.#serial, at)
    this.#open = { recorded, command, kind, attempts: 0, mayHappen: false }
    this.#attempt(this.#open)
  }

  #change(kind: HistoryKind, key: string): Call {
    const { random } = this.#all
    // Unique among all clients and operations, so that a value identifies the write that stored it.
    const value = this.#id * 2 ** 16 + this.#serial
    if (kind === 'counter') return { kind: 'add', by: random.between(1, 3) }
    if (kind === 'register' || random.chance(20)) return { kind: 'put', value }
    return { kind: 'swap', expected: this.#seen.get(key) ?? null, value }
  }

  #attempt(open: OpenOperation): void {
    const { cluster, settings, random } = this.#all
    const attempt = ++open.attempts
    const target = random.chance(80) ? this.#leader : 0
    const id = cluster.node(target) === undefined ? (pickOf(cluster.ids, random.next()) ?? 0) : target
    const isRead = open.recorded.call.kind === 'get'
    let answered = false
    cluster.scheduler.after(cluster.network.delayMs(), () => {
      cluster.node(id)?.ask(open.command, isRead, (answer) => {
        cluster.scheduler.after(cluster.network.delayMs(), () => {
          answered = true
          this.#hear(open, attempt, id, answer)
        })
      })
    })
    cluster.scheduler.after(settings.attemptTimeoutMs, () => {
      if (answered || this.#open !== open) return
      open.mayHappen = true
      if (open.attempts === attempt) this.#retryOrClose(open)
    })
  }

  #hear(open: OpenOperation, attempt: number, id: NodeId, answer: Answer): void {
    const { cluster, random } = this.#all
    if (this.#open !== open) return
    if (answer.kind === 'done') {
      this.#leader = id
      this.completed++
      this.#seen.set(
        open.recorded.key,
        open.recorded.call.kind === 'get' ? answer.reply.value : this.#seenAfter(open, answer.reply)
      )
      open.recorded.returned = { at: cluster.scheduler.events, reply: answer.reply }
      cluster.trace.note('return', this.#id, this.#serial, answer.reply.value ?? -1)
      this.#close(open)
      return
    }
    this.#leader = answer.leader
    if (open.attempts !== attempt) return
    cluster.scheduler.after(random.between(10, 40), () => {
      if (this.#open === open && open.attempts === attempt) this.#retryOrClose(open)
    })
  }

  // The value that the next swap should expect. After a failed swap it is unknown.
  #seenAfter({ recorded: { key, call } }: OpenOperation, { value }: Reply): Cell {
    if (call.kind === 'swap' && value === 0) return null
    return call.kind === 'put' || call.kind === 'swap' ? call.value : (this.#seen.get(key) ?? null)
  }

  #retryOrClose(open: OpenOperation): void {
    this.#leader = 0
    const { attemptsMax, retriesUnknown } = this.#all.settings
    if (open.attempts < attemptsMax && (retriesUnknown || !open.mayHappen)) this.#attempt(open)
    else this.#close(open)
  }

  #close(open: OpenOperation): void {
    this.#open = undefined
    const isKnown = open.recorded.returned !== undefined
    if (isKnown || (open.mayHappen && open.recorded.call.kind !== 'get')) this.#all.record(open.kind, open.recorded)
    this.think()
  }
}
