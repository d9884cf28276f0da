// Locks: a workload of keys that expire soon. The clocks of the shards differ, so a lock may expire at any moment. But
// once a client has seen it gone, it must not return, and it must never lose its expiry time.
import { ReplyError } from '../../../base/protocol/resp-replies.ts'
import { checkHistory, type HistoryOperation, type Verdict } from '../../linearizability.ts'
import type { Model } from '../../models.ts'
import type { CheckOptions, ClientConnection, TransactionsContext, Workload } from '../../transactions.ts'
import { Violation } from '../../violation.ts'

const free = 0

/**
 * A call is the token with which a client tries to take the lock, or `free` for a read. The reply is the holder before.
 */
const lockModel: Model<number, number, number> = {
  name: 'lock',
  initial: free,
  identify: (holder) => holder,
  step: (holder, token, found = free) => (found === free ? token : found === holder ? holder : undefined),
  isIrrelevant: (replies) => (token) => !replies.includes(token)
}

const keyOf = (object: number): string => `lock:{${object}}`

export class Locks implements Workload {
  readonly objectCount = 4
  readonly #context: TransactionsContext
  readonly #history: HistoryOperation<number, number>[] = []
  #serial = 0
  #lastingKey: string | undefined

  constructor(context: TransactionsContext) {
    this.#context = context
  }

  get operations(): number {
    return this.#history.length
  }

  async perform(connection: ClientConnection): Promise<boolean> {
    const { random, now } = this.#context
    const key = keyOf(random.below(this.objectCount))
    const token = random.chance(20) ? ++this.#serial : free
    const operation = { key, call: token, calledAt: now() }
    const take = ['SET', key, String(token), 'NX', 'GET', 'PX', String(random.between(10, 200))]
    const [reply] = (await connection.ask([token === free ? ['GET', key] : take])) ?? []
    if (reply === undefined && token !== free) this.#history.push(operation)
    if (reply === undefined || reply instanceof ReplyError) return false
    this.#history.push({ ...operation, returned: { at: now(), reply: Number(String(reply ?? free)) } })
    return true
  }

  async read(connection: ClientConnection, object: number): Promise<boolean> {
    const [reply] = (await connection.ask([['PTTL', keyOf(object)]])) ?? []
    if (reply === -1) this.#lastingKey = keyOf(object)
    return typeof reply === 'number'
  }

  /** Throws a Violation. */
  check({ stepsMax }: CheckOptions = {}): Verdict<unknown, unknown> {
    if (this.#lastingKey !== undefined)
      throw new Violation('entries expire by log time', `${this.#lastingKey} has lost its expiry time.`)
    const verdict = checkHistory(lockModel, this.#history, stepsMax)
    if (verdict.verdict !== 'illegal') return verdict
    throw new Violation(
      'an expired key never returns',
      `${verdict.key} has a former holder after ${verdict.placed} operations.`
    )
  }
}
