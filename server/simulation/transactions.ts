// Transactions: a workload of commands, MULTI, WATCH and scripts, and its history. It knows only requests and replies, so
// it runs on simulated servers and on real ones.
//
// Two keys form an *object* in the sense of linearizability: an operation stays within one object, so the checker takes
// the objects one by one. A few objects are in use at a time, which keeps their histories short. Keys are often
// deleted, because WATCH has most to miss then.
//
// A client never retries. An error reply promises that nothing was executed, so the operation is left out of the history,
// and the checker objects if it had an effect. Without a reply, the operation may take effect at any later time.
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import { checkHistory, type HistoryOperation, type Verdict } from './linearizability.ts'
import { type Cell, type CellsCall, type CellsReply, cellsModel, type Step } from './models.ts'
import type { Random } from './random.ts'

export type RequestWords = readonly string[]

export interface ClientConnection {
  /** Sends the requests at once. Resolves with undefined if the connection ends or not all replies come in time. */
  ask(requests: readonly RequestWords[], timeoutMs?: number): Promise<readonly ReplyValue[] | undefined>
  /** Whether the process of its server has ended since it connected. */
  hasServerEnded?(): boolean
}

/** What the clients of servers do, and its history. */
export interface Workload<Connection = ClientConnection> {
  readonly operations: number
  readonly objectCount: number
  /** Performs a random operation. If the result is false, it has failed, and the connection must not be used again. */
  perform(connection: Connection): Promise<boolean>
  /** Reads all keys of an object. */
  read(connection: Connection, object: number): Promise<boolean>
  check(options?: CheckOptions): Verdict<unknown, unknown>
}

export interface TransactionsContext {
  readonly random: Random
  /** The fewer clients share an object, the shorter is the search of the checker. */
  readonly objectsInUse: number
  readonly now: () => number
  /** Lets other clients work between WATCH and MULTI. */
  readonly think: () => Promise<void>
  /** Whether some scripts call KEYS, which needs the thread for long scripts. */
  readonly hasLongScripts: boolean
  /** The keys of an object share a hash tag. There is no DELRANGE, which is not redirected to the owner of its keys. */
  readonly isSharded?: boolean
}

const stepNames = ['GET', 'GET', 'SET', 'SETNX', 'INCR', 'COPY', 'DEL', 'DEL', 'DELRANGE', 'GETDEL'] as const
const cellCount = 2
const operationsPerObject = 60
/**
 * Each operation without a reply doubles the search of the checker, so it counts as this many, and its object ends
 * sooner.
 */
const unknownWeight = 20

/** ARGV holds the commands, each after the number of its words. */
const script = `local replies, at = {}, 1
while at <= #ARGV do
  local count = tonumber(ARGV[at])
  replies[#replies + 1] = redis.call(unpack(ARGV, at + 1, at + count))
  at = at + count + 1
end
return replies`
const longScript = `redis.call('KEYS', KEYS[1])\n${script}`
/**
 * Too much work for a short attempt, so its transaction becomes a sliced execution. A script in it would need a thread.
 */
const ballastOf = (key: string): RequestWords => ['EXISTS', ...new Array<string>(4_000).fill(key)]

const allCells = Array.from({ length: cellCount }, (_, cell) => cell)
const readAll: readonly Step[] = allCells.map((cell) => ({ name: 'GET', cell }))
const isRead = (steps: readonly Step[]): boolean => steps.every(({ name }) => name === 'GET')

/** A reply that no step can have becomes NaN, which no state explains. */
function cellOf(reply: ReplyValue): Cell {
  if (reply === null || reply === 'OK') return null
  return typeof reply === 'number' || Buffer.isBuffer(reply) ? Number(String(reply)) : Number.NaN
}

const cellsOf = (reply: ReplyValue): Cell[] => (Array.isArray(reply) ? reply.flatMap(cellsOf) : [cellOf(reply)])

export class Transactions implements Workload {
  /** The operations with a reply by their form, and those without one or with an error. */
  readonly counts = { commands: 0, scripts: 0, multis: 0, watches: 0, committed: 0, aborted: 0, unknown: 0, refused: 0 }
  readonly #context: TransactionsContext
  readonly #history: HistoryOperation<CellsCall, CellsReply>[] = []
  #serial = 0

  constructor(context: TransactionsContext) {
    this.#context = context
  }

  get operations(): number {
    return this.#history.length
  }

  get objectCount(): number {
    return (
      Math.floor((this.#history.length + this.counts.unknown * unknownWeight) / operationsPerObject) +
      this.#context.objectsInUse
    )
  }

  /** @see cellsModel */
  check({ abortsFreely = true, stepsMax }: CheckOptions = {}): Verdict<CellsCall, CellsReply> {
    const ran = this.#history.filter(({ call, returned }) => call.kind === 'run' && returned?.reply !== 'aborted')
    const used = new Set(ran.map(({ call }) => call.watch))
    // If any EXEC may abort, an aborted one and its WATCH fit everywhere, and would only lengthen the search.
    const telling = this.#history.filter(
      ({ call }) => !abortsFreely || call.watch === undefined || used.has(call.watch)
    )
    return checkHistory(cellsModel(cellCount, abortsFreely), telling, stepsMax)
  }

  perform(connection: ClientConnection): Promise<boolean> {
    const { random, objectsInUse } = this.#context
    if (random.chance(3)) return this.read(connection, random.below(this.objectCount))
    const object = this.objectCount - random.between(1, objectsInUse)
    const draw = random.below(100)
    if (draw < 45) return this.#command(connection, object, this.#step())
    if (draw < 55) return this.#multi(connection, object)
    if (draw < 70) {
      const steps = this.#steps()
      return this.#run(connection, object, { kind: 'run', steps }, [this.#scriptOf(object, steps)], 'scripts')
    }
    return this.#watch(connection, object)
  }

  read(connection: ClientConnection, object: number): Promise<boolean> {
    const request = ['MGET', ...allCells.map((cell) => this.#keyOf(object, cell))]
    return this.#run(connection, object, { kind: 'run', steps: readAll }, [request], 'commands')
  }

  #command(connection: ClientConnection, object: number, step: Step): Promise<boolean> {
    return this.#run(connection, object, { kind: 'run', steps: [step] }, [this.#requestOf(object, step)], 'commands')
  }

  async #watch(connection: ClientConnection, object: number): Promise<boolean> {
    const { random, think } = this.#context
    const cell = random.below(cellCount)
    const call = { kind: 'watch', watch: ++this.#serial, cells: random.chance(75) ? [cell] : allCells } as const
    const request = ['WATCH', ...call.cells.map((each) => this.#keyOf(object, each))]
    if (!(await this.#run(connection, object, call, [request], 'watches'))) return false
    if (random.chance(50)) await think()
    if (random.chance(50) && !(await this.#command(connection, object, { name: 'GET', cell }))) return false
    return this.#multi(connection, object, call.watch)
  }

  #multi(connection: ClientConnection, object: number, watch?: number): Promise<boolean> {
    const { random } = this.#context
    const steps = this.#steps()
    const inScript = random.chance(25) ? random.below(steps.length) : steps.length
    const requests = steps.slice(0, inScript).map((step) => this.#requestOf(object, step))
    if (inScript < steps.length)
      requests.push(this.#scriptOf(object, steps.slice(inScript), this.#context.isSharded && inScript === 0))
    else if (random.chance(2)) requests.unshift(ballastOf(this.#context.isSharded ? `{${object}}` : '-'))
    const call: CellsCall = watch === undefined ? { kind: 'run', steps } : { kind: 'run', steps, watch }
    return this.#run(connection, object, call, [['MULTI'], ...requests, ['EXEC']], 'multis')
  }

  #keyOf(object: number, cell: number): string {
    return this.#context.isSharded ? `group:{${object}}:${cell}` : `group:${object}:${cell}`
  }

  #requestOf(object: number, step: Step): RequestWords {
    const key = this.#keyOf(object, step.cell)
    if (step.name === 'COPY') return ['COPY', key, this.#keyOf(object, step.to), 'REPLACE']
    if (step.name === 'DELRANGE') return ['DELRANGE', key, `${key}~`]
    return 'value' in step ? [step.name, key, String(step.value)] : [step.name, key]
  }

  /** Some scripts do not declare their keys. A transaction needs one declared key, so that a shard can redirect it. */
  #scriptOf(object: number, steps: readonly Step[], mustDeclare = false): RequestWords {
    const { random, hasLongScripts } = this.#context
    const isLong = hasLongScripts && random.chance(5)
    const keys = isLong || mustDeclare || random.chance(70) ? allCells.map((cell) => this.#keyOf(object, cell)) : []
    const words = steps
      .map((step) => this.#requestOf(object, step))
      .flatMap((words) => [String(words.length), ...words])
    return [isRead(steps) ? 'EVAL_RO' : 'EVAL', isLong ? longScript : script, String(keys.length), ...keys, ...words]
  }

  #steps(): Step[] {
    const { random } = this.#context
    const cell = random.below(cellCount)
    if (random.chance(10)) return [...readAll]
    if (random.chance(40)) return [this.#set('SETNX', cell), { name: 'DEL', cell }]
    return Array.from({ length: random.between(1, 4) }, () => this.#step())
  }

  #step(): Step {
    const { random } = this.#context
    const cell = random.below(cellCount)
    const name = random.oneOf(stepNames)
    if (name === 'DELRANGE' && this.#context.isSharded) return { name: 'DEL', cell }
    if (name === 'SET' || name === 'SETNX') return this.#set(name, cell)
    return name === 'COPY' ? { name, cell, to: (cell + 1) % cellCount } : { name, cell }
  }

  /** The values are far apart, so that even after INCR a value identifies the write that stored it. */
  #set(name: 'SET' | 'SETNX', cell: number): Step {
    return { name, cell, value: ++this.#serial * 1_000 }
  }

  /** The last request makes the reply of the operation. */
  async #run(
    connection: ClientConnection,
    object: number,
    call: CellsCall,
    requests: readonly RequestWords[],
    form: 'commands' | 'scripts' | 'multis' | 'watches'
  ): Promise<boolean> {
    const { now } = this.#context
    const operation = { key: `group ${object}`, call, calledAt: now() }
    const last = (await connection.ask(requests))?.at(-1)
    if (last === undefined) {
      this.counts.unknown++
      if (call.kind === 'run' && !isRead(call.steps)) this.#history.push(operation)
    } else if (last instanceof ReplyError) this.counts.refused++
    else {
      const reply =
        form === 'multis' && last === null ? 'aborted' : cellsOf(last).slice(requests[1]?.[0] === 'EXISTS' ? 1 : 0)
      this.counts[form]++
      if (call.kind === 'run' && call.watch !== undefined) this.counts[reply === 'aborted' ? 'aborted' : 'committed']++
      this.#history.push({ ...operation, returned: { at: now(), reply } })
      return true
    }
    return false
  }
}

export interface CheckOptions {
  readonly abortsFreely?: boolean
  readonly stepsMax?: number
}
