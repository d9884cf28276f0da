// Registers: a workload of plain SET and GET, which take the fast paths of the server. Its clients never retry.
import { ReplyError } from '../../../base/protocol/resp-replies.ts'
import { checkHistory, type HistoryOperation, type Verdict } from '../../linearizability.ts'
import { type Call, type Reply, registerModel } from '../../models.ts'
import type { CheckOptions, ClientConnection, TransactionsContext, Workload } from '../../transactions.ts'

export class Registers implements Workload {
  readonly objectCount = 4
  readonly #context: TransactionsContext
  readonly #history: HistoryOperation<Call, Reply>[] = []
  #serial = 0

  constructor(context: TransactionsContext) {
    this.#context = context
  }

  get operations(): number {
    return this.#history.length
  }

  perform(connection: ClientConnection): Promise<boolean> {
    const { random } = this.#context
    const call: Call = random.chance(40) ? { kind: 'put', value: ++this.#serial } : { kind: 'get' }
    return this.#run(connection, random.below(this.objectCount), call)
  }

  read(connection: ClientConnection, object: number): Promise<boolean> {
    return this.#run(connection, object, { kind: 'get' })
  }

  check({ stepsMax }: CheckOptions = {}): Verdict<unknown, unknown> {
    return checkHistory(registerModel, this.#history, stepsMax)
  }

  async #run(connection: ClientConnection, object: number, call: Call): Promise<boolean> {
    const { now } = this.#context
    const key = `register:{${object}}`
    const operation = { key, call, calledAt: now() }
    const [reply] =
      (await connection.ask([call.kind === 'put' ? ['SET', key, String(call.value)] : ['GET', key]])) ?? []
    if (reply === undefined && call.kind === 'put') this.#history.push(operation)
    if (reply === undefined || reply instanceof ReplyError) return false
    const value = Buffer.isBuffer(reply) ? Number(String(reply)) : null
    this.#history.push({ ...operation, returned: { at: now(), reply: { value } } })
    return true
  }
}
