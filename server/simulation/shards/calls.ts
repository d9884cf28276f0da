// CallNetwork: carries the calls between shards. Requests and answers are lost, and requests arrive twice, or many
// seconds after their call has failed. A request goes to any member that takes itself for the leader, also to a deposed
// one.

import type { Clock } from '../../../lib/internal/base.ts'
import type { ShardCalls, ShardMessage } from '../../base/topology/shards/calls.ts'
import type { ProductionNode } from '../production/node.ts'
import { pickOf, type Random } from '../random.ts'
import type { Scheduler } from '../scheduler.ts'
import type { Trace } from '../trace.ts'

interface CallsContext {
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly random: Random
  readonly nodesOf: (shardId: string) => readonly ProductionNode[]
}

interface Request {
  readonly from: string
  readonly to: string
  readonly name: string
  readonly message: ShardMessage
}

type Handler = Parameters<ShardCalls['handle']>[1]
type Respond = (answer: ShardMessage | Error) => void
type Cut = (from: string, to: string) => boolean

const timeoutMs = 2_500
const replayedMax = 12

const copyOf = ({ fields, bytes }: ShardMessage): ShardMessage => ({
  fields: JSON.parse(JSON.stringify(fields)),
  bytes: bytes && Buffer.from(bytes)
})

export class CallNetwork {
  readonly cuts = new Set<Cut>()
  /** The answers that an element was put back for a member of another shard. */
  putBacks = 0
  readonly #context: CallsContext
  readonly #handlers = new Map<ProductionNode, Map<string, Handler>>()
  /** The requests that a node has yet to answer. */
  readonly #open = new Map<Respond, ProductionNode>()
  readonly #sent: Request[] = []
  readonly #delayMsMax: number
  #mishapPercent: number

  constructor(context: CallsContext) {
    this.#context = context
    this.#delayMsMax = context.random.oneOf([2, 10])
    this.#mishapPercent = context.random.oneOf([0, 1, 3, 6])
  }

  callsOf(from: string, node: ProductionNode, clock: Clock): ShardCalls {
    const handlers = new Map<string, Handler>()
    const { store } = node
    this.#handlers.set(node, handlers)
    return {
      handle: (name, handler) => void handlers.set(name, handler),
      call: (to, name, message) =>
        new Promise((resolve, reject) => {
          if (node.store !== store) return
          clock.after(timeoutMs, () => reject(new Error('The shard has not answered in time.')))
          this.#send({ from, to, name, message: copyOf(message) }, (answer) =>
            clock.after(this.#delayMs(), () => (answer instanceof Error ? reject(answer) : resolve(answer)))
          )
        })
    }
  }

  /** Delivers some successive earlier requests again. Half of the picks take the latest ones. */
  replay(pick: number): void {
    const start = pick % 2 === 0 ? -replayedMax : (pick >>> 1) % Math.max(1, this.#sent.length)
    for (const [i, request] of this.#sent.slice(start).slice(0, replayedMax).entries()) this.#carry(request, 10 * i)
  }

  /** Delayed requests still arrive. */
  endStorm(): void {
    this.#mishapPercent = 0
  }

  /** The connections of a process that has ended are closed. */
  ended(node: ProductionNode): void {
    for (const [respond, handling] of this.#open) if (handling === node) respond(broken())
  }

  #send(request: Request, respond: Respond): void {
    const { random } = this.#context
    const isLost = random.chance(this.#mishapPercent)
    this.#sent.push(request)
    if (random.chance(isLost ? 50 : 3 * this.#mishapPercent))
      this.#carry(request, random.between(1, random.oneOf([20, 500, 500, 10_000])))
    if (isLost) respond(broken())
    else this.#carry(request, this.#delayMs(), respond)
  }

  #carry(request: Request, delayMs: number, respond: Respond = () => {}): void {
    const { scheduler, random, nodesOf } = this.#context
    scheduler.after(delayMs, () => {
      const node = pickOf(
        nodesOf(request.to).filter(({ store }) => store?.leadership.isLeader),
        random.next()
      )
      if (node === undefined || this.#isCut(request.from, request.to)) respond(broken())
      else this.#deliver(request, node, respond)
    })
  }

  #deliver({ from, to, name, message }: Request, node: ProductionNode, respond: Respond): void {
    const { random, trace } = this.#context
    const answer: Respond = (outcome) => {
      if (this.#open.delete(answer))
        respond(this.#isCut(to, from) || random.chance(this.#mishapPercent) ? broken() : outcome)
    }
    this.#open.set(answer, node)
    node.operate(() => {
      node.requested()
      trace.note(name, node.id, message.bytes?.length)
      const handler = this.#handlers.get(node)?.get(name) as Handler
      handler(copyOf(message), from).then(
        (reply) => {
          if (reply.fields['isMisplaced'] === false) this.putBacks++
          answer(copyOf(reply))
        },
        (error: Error) => answer(new Error(error.message))
      )
    })
  }

  #isCut(from: string, to: string): boolean {
    return [...this.cuts].some((cut) => cut(from, to))
  }

  #delayMs(): number {
    return this.#context.random.between(1, this.#delayMsMax)
  }
}

const broken = (): Error => new Error('The connection to the shard is broken.')
