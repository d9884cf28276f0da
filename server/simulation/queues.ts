// Queues: a workload of pushes and blocking pops. Every element is unique, so its fate can be checked without a search:
//
// 1. An element is delivered or left over at most once, and never if its push was refused.
// 2. An acknowledged element is delivered or left over, unless a wait got no reply and the process of its server ended.
//    A process that goes on has to put back what it has popped for a closed connection.
// 3. No wait gets an empty reply before its time.
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import type { Verdict } from './linearizability.ts'
import type { Random } from './random.ts'
import type { ClientConnection, RequestWords, Workload } from './transactions.ts'
import { Violation } from './violation.ts'

export interface QueuesContext {
  readonly random: Random
  readonly nowMs: () => number
  /** All keys share a hash tag. */
  readonly isSharded?: boolean
}

/** The last one is a sorted set. Only BLMOVE writes to `moved`. */
const keys = ['first', 'second', 'moved', 'ranked'] as const
const pushPercent = 40

function elementsIn(reply: ReplyValue): string[] {
  if (Array.isArray(reply)) return reply.flatMap(elementsIn)
  return Buffer.isBuffer(reply) && reply.toString().startsWith('element') ? [reply.toString()] : []
}

export class Queues implements Workload {
  readonly counts = { delivered: 0, empty: 0, unknown: 0 }
  readonly objectCount = keys.length
  operations = 0
  readonly #context: QueuesContext
  readonly #pushes = new Map<string, 'acknowledged' | 'refused' | 'unknown'>()
  readonly #found: string[] = []
  /** The pops without a reply, with the number of elements that each can have taken. */
  readonly #unanswered: { readonly connection: ClientConnection; readonly count: number }[] = []
  #losableCount = 0
  #early: string | undefined

  constructor(context: QueuesContext) {
    this.#context = context
  }

  perform(connection: ClientConnection): Promise<boolean> {
    this.operations++
    return this.#context.random.chance(pushPercent) ? this.#push(connection) : this.#wait(connection)
  }

  /** The clients have stopped, and the servers have had time to put elements back. */
  countLosable(): void {
    const lost = this.#unanswered.filter(({ connection }) => connection.hasServerEnded?.() === true)
    this.#losableCount = lost.reduce((sum, { count }) => sum + count, 0)
  }

  async read(connection: ClientConnection, object: number): Promise<boolean> {
    const key = keys[object] as string
    const [reply] = (await this.#ask(connection, [key === 'ranked' ? 'ZRANGE' : 'LRANGE', key, '0', '-1'])) ?? []
    if (Array.isArray(reply)) this.#found.push(...elementsIn(reply))
    return Array.isArray(reply)
  }

  /** Throws a Violation. */
  check(): Verdict<unknown, unknown> {
    const broken = (sentence: string): Violation => new Violation('each element goes to one client', sentence)
    if (this.#early !== undefined) throw new Violation('waits last their time', this.#early)
    const seen = new Set<string>()
    for (const element of this.#found) {
      if (seen.has(element)) throw broken(`${element} was found twice.`)
      if (this.#pushes.get(element) === 'refused') throw broken(`${element} was found, but its push was refused.`)
      seen.add(element)
    }
    const lost = [...this.#pushes].filter(([element, push]) => push === 'acknowledged' && !seen.has(element))
    if (lost.length > this.#losableCount)
      throw broken(`Lost: ${lost.map(([element]) => element).join(', ')}. Crashes explain ${this.#losableCount}.`)
    return { verdict: 'linearizable', steps: 0 }
  }

  #ask(connection: ClientConnection, request: RequestWords, timeoutMs?: number): ReturnType<ClientConnection['ask']> {
    const tag = this.#context.isSharded ? '{0}' : ''
    return connection.ask([request.map((word) => (keys.some((key) => key === word) ? word + tag : word))], timeoutMs)
  }

  async #push(connection: ClientConnection): Promise<boolean> {
    const { random } = this.#context
    const key = random.oneOf(['first', 'first', 'second', 'ranked'])
    const elements = Array.from({ length: random.oneOf([1, 1, 1, 3]) }, (_, i) => `element ${this.operations}.${i}`)
    const request =
      key === 'ranked' ? ['ZADD', key, ...elements.flatMap((one) => ['1.5', one])] : ['RPUSH', key, ...elements]
    const [reply] = (await this.#ask(connection, request)) ?? []
    const push = reply === undefined ? 'unknown' : reply instanceof ReplyError ? 'refused' : 'acknowledged'
    for (const element of elements) this.#pushes.set(element, push)
    return push === 'acknowledged'
  }

  /**
   * Some clients close their connection while an element is on its way. Few of those meet a handover, so shards get
   * more.
   */
  #patienceMs(): number | undefined {
    const { random, isSharded } = this.#context
    if (isSharded && random.chance(50)) return random.between(2, 8)
    return random.chance(10) ? random.between(1, 60) : undefined
  }

  async #wait(connection: ClientConnection): Promise<boolean> {
    const { random, nowMs } = this.#context
    const timeoutMs = random.oneOf([1, 20, 20, 100, 100, 600, 0])
    const seconds = String(timeoutMs / 1_000)
    const request = random.oneOf<RequestWords>([
      ['BLPOP', 'first', 'second', seconds],
      ['BRPOP', 'first', seconds],
      ['BLPOP', 'moved', seconds],
      ['BLMPOP', seconds, '2', 'second', 'first', 'LEFT', 'COUNT', '2'],
      ['BLMOVE', 'second', 'moved', 'LEFT', 'RIGHT', seconds],
      ['BZPOPMIN', 'ranked', seconds]
    ])
    const isMove = request[0] === 'BLMOVE'
    const beganMs = nowMs()
    const [reply] = (await this.#ask(connection, request, this.#patienceMs())) ?? []
    if (reply === undefined) {
      this.counts.unknown++
      if (!isMove) this.#unanswered.push({ connection, count: request[0] === 'BLMPOP' ? 2 : 1 })
    } else if (reply === null) {
      this.counts.empty++
      if (timeoutMs === 0 || nowMs() - beganMs < timeoutMs)
        this.#early ??= `${request.join(' ')} got an empty reply after ${nowMs() - beganMs} ms.`
    } else if (!isMove) {
      this.#found.push(...elementsIn(reply))
      this.counts.delivered += elementsIn(reply).length
    }
    return reply !== undefined && !(reply instanceof ReplyError)
  }
}
