// Counters: a workload of INCR in client sessions. A client repeats a write in the same shard until it gets the reply or
// -MOVED, so every increment is acknowledged in the end, and each counter must equal their number.
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { checkHistory, type HistoryOperation, type Verdict } from '../../linearizability.ts'
import { type Call, counterModel, type Reply } from '../../models.ts'
import type { Random } from '../../random.ts'
import type { Scheduler } from '../../scheduler.ts'
import type { CheckOptions, RequestWords, Workload } from '../../transactions.ts'
import { Violation } from '../../violation.ts'
import type { Router } from '../router.ts'

interface Session {
  readonly id: string
  number: number
}

const keyOf = (object: number): string => `counter:{${object}}`

export class Counters implements Workload<Router> {
  readonly objectCount = 4
  readonly #random: Random
  readonly #scheduler: Scheduler
  readonly #history: HistoryOperation<Call, Reply>[] = []
  /** The sessions of each client, by shard. */
  readonly #sessions = new Map<Router, Map<string, Session>>()
  readonly #finals = new Map<string, number>()

  constructor({ random, scheduler }: { readonly random: Random; readonly scheduler: Scheduler }) {
    this.#random = random
    this.#scheduler = scheduler
  }

  get operations(): number {
    return this.#history.length
  }

  async perform(router: Router): Promise<boolean> {
    const key = keyOf(this.#random.below(this.objectCount))
    const request = ['INCR', key]
    const calledAt = this.#scheduler.events
    for (;;) {
      const value = await this.#once(router, router.shardFor([request]), request)
      if (typeof value !== 'number') continue
      const returned = { at: this.#scheduler.events, reply: { value } }
      this.#history.push({ key, call: { kind: 'add', by: 1 }, calledAt, returned })
      return true
    }
  }

  /** REQUIRES: all increments have ended. */
  async read(router: Router, object: number): Promise<boolean> {
    const [reply] = (await router.ask([['GET', keyOf(object)]])) ?? []
    if (reply === undefined || reply instanceof ReplyError) return false
    this.#finals.set(keyOf(object), Number(String(reply ?? 0)))
    return true
  }

  /** Throws a Violation. */
  check({ stepsMax }: CheckOptions = {}): Verdict<unknown, unknown> {
    for (const [key, value] of this.#finals) {
      const { length } = this.#history.filter((operation) => operation.key === key)
      if (value !== length)
        throw new Violation('each increment counts once', `${key} is ${value} after ${length} acknowledged increments.`)
    }
    return checkHistory(counterModel, this.#history, stepsMax)
  }

  /** Resolves with the reply of the command. An error means that this shard has not executed it, and never will. */
  async #once(router: Router, shardId: string, request: RequestWords): Promise<ReplyValue | undefined> {
    const random = this.#random
    const session = await this.#sessionIn(router, shardId)
    const number = String(++session.number)
    const once = ['VARVE.ONCE', session.id, number, number, ...request]
    // A client that gives up early loses the reply of a write that is executed.
    const timeoutMs = (): number => (random.chance(8) ? random.between(3, 15) : 400)
    for (;;) {
      const [outer] = (await router.askShard(shardId, [once], timeoutMs())) ?? []
      const reply = Array.isArray(outer) ? outer[0] : outer
      if (router.learn([request], reply) || Array.isArray(outer)) return reply
      await this.#startOver(router)
    }
  }

  async #sessionIn(router: Router, shardId: string): Promise<Session> {
    const sessions = this.#sessions.getOrInsertComputed(router, () => new Map())
    while (!sessions.has(shardId)) {
      const [id] = (await router.askShard(shardId, [['VARVE.SESSION', 'OPEN']])) ?? []
      if (id === undefined || id instanceof ReplyError) await this.#startOver(router)
      else sessions.set(shardId, { id: String(id), number: 0 })
    }
    return sessions.get(shardId) as Session
  }

  #startOver(router: Router): Promise<void> {
    router.close()
    return this.#scheduler.pass(this.#random.between(10, 200))
  }
}
