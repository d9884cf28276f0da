// ExpiringFields: a workload on hash fields that expire soon. Clocks differ and jump, so a field with an expiry may go at
// any moment. But once a client has seen it gone it must not return, only a write may give or take its expiry, and a field
// without one must stay, whatever happens to the other fields of its hash.
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import { checkHistory, type HistoryOperation, type Verdict } from './linearizability.ts'
import type { Model } from './models.ts'
import type { CheckOptions, ClientConnection, RequestWords, TransactionsContext, Workload } from './transactions.ts'

/** The value of a field, which no other write has. It is negative if the field expires, and 0 if it is missing. */
type State = number

interface Call {
  readonly command: 'HGET' | 'HPTTL' | 'HSET' | 'HSETEX' | 'HPEXPIRE' | 'HPERSIST'
  readonly value: number
}

/** The reply is the state before the call. That of HGET lacks the sign. */
const fieldModel: Model<State, Call, State> = {
  name: 'expiring field',
  initial: 0,
  identify: (state) => state,
  step(stored, { command, value }, found) {
    const state = stored < 0 && found === 0 ? 0 : stored
    if (found !== undefined && found !== (command === 'HGET' ? Math.abs(state) : state)) return undefined
    if (command === 'HSET' || command === 'HSETEX') return command === 'HSET' ? value : -value
    return (command === 'HPEXPIRE' && state > 0) || (command === 'HPERSIST' && state < 0) ? -state : state
  }
}

const commands = ['HGET', 'HGET', 'HGET', 'HPTTL', 'HSET', 'HSETEX', 'HSETEX', 'HPEXPIRE', 'HPERSIST'] as const
const fieldsPerHash = 3
/** A field with this name makes its hash large, and also the index of its times. */
const longName = 'f'.repeat(2_100)

/** Each field is an object. */
export class ExpiringFields implements Workload {
  readonly objectCount = 4 * fieldsPerHash
  /** The number of calls that have missed a field which an earlier call had found. */
  expired = 0
  readonly #context: TransactionsContext
  readonly #history: HistoryOperation<Call, State>[] = []
  readonly #seen = new Set<number>()
  #serial = 0

  constructor(context: TransactionsContext) {
    this.#context = context
  }

  get operations(): number {
    return this.#history.length
  }

  perform(connection: ClientConnection): Promise<boolean> {
    const { random } = this.#context
    return this.#run(connection, random.below(this.objectCount), random.oneOf(commands))
  }

  read(connection: ClientConnection, object: number): Promise<boolean> {
    return this.#run(connection, object, 'HPTTL')
  }

  check({ stepsMax }: CheckOptions = {}): Verdict<unknown, unknown> {
    return checkHistory(fieldModel, this.#history, stepsMax)
  }

  async #run(connection: ClientConnection, object: number, command: Call['command']): Promise<boolean> {
    const { now, random } = this.#context
    const operation = { key: `field ${object}`, call: { command, value: ++this.#serial }, calledAt: now() }
    const last = (await connection.ask(requestsOf(object, operation.call, String(random.between(5, 150)))))?.at(-1)
    if (last === undefined && command !== 'HGET' && command !== 'HPTTL') this.#history.push(operation)
    if (last === undefined || (last instanceof ReplyError && !last.message.includes('damaged'))) return false
    const reply = stateIn(last)
    if (reply !== 0) this.#seen.add(object)
    else if (this.#seen.delete(object)) this.expired++
    this.#history.push({ ...operation, returned: { at: now(), reply } })
    return true
  }
}

function requestsOf(object: number, { command, value }: Call, ttlMs: string): RequestWords[] {
  const key = `fields:{${Math.floor(object / fieldsPerHash)}}`
  const name = object % (2 * fieldsPerHash) === 0 ? longName : `f${object}`
  if (command === 'HGET') return [[command, key, name]]
  const field = ['FIELDS', '1', name]
  const words = {
    HPTTL: field,
    HSET: [name, String(value)],
    HSETEX: ['PX', ttlMs, ...field, String(value)],
    HPEXPIRE: [ttlMs, ...field],
    HPERSIST: field
  }[command]
  return [['MULTI'], ['HGET', key, name], ['HPTTL', key, ...field], [command, key, ...words], ['EXEC']]
}

/** NaN, which no state explains, for an error or for replies that contradict each other. */
function stateIn(reply: ReplyValue): State {
  if (!Array.isArray(reply)) return Number(String(reply ?? 0))
  const value = stateIn(reply[0] ?? null)
  const ttlMs = Number(reply[1])
  if (reply.some((one) => one instanceof ReplyError) || (value === 0) !== (ttlMs === -2)) return Number.NaN
  return ttlMs >= 0 ? -value : value
}
