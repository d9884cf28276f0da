// Messages: checks that a subscriber at each member gets the messages of each connection in their order, and none twice. Some
// may be lost. The links between the members take turns to be slow, so that a message could overtake one from another member.
import { fullAccess } from '../../../../../server/core/auth/access.ts'
import type { Subscriber } from '../../../../../server/core/services/pubsub/broker.ts'
import type { Random } from '../../../support/random.ts'
import { ids, type ServedMembers } from '../served-members.ts'

interface Link {
  readonly from: number
  readonly to: number
  /** The peer messages that wait, and the ticks for which they still do. */
  readonly waiting: (() => void)[]
  slowTicks: number
}

export class Messages {
  received = 0
  readonly faults: string[] = []
  readonly #group: ServedMembers
  readonly #random: Random
  readonly #links: Link[] = ids.flatMap((from) => ids.map((to) => ({ from, to, waiting: [], slowTicks: 0 })))
  #connections = 0

  constructor(group: ServedMembers, random: Random) {
    this.#group = group
    this.#random = random
    group.intercepts = ({ from, to, deliver }) => {
      const link = this.#links.find((one) => one.from === from && one.to === to) as Link
      return link.slowTicks > 0 && link.waiting.push(deliver) > 0
    }
    for (const id of ids)
      group.server(id).view.broker.subscribe(this.#subscriberAt(id), 'channels', Buffer.from('news'))
  }

  /** Returns the function that makes the texts of its messages. */
  ofNewConnection(): () => string {
    const connection = ++this.#connections
    let number = 0
    return () => `${connection}:${++number}`
  }

  tick(): void {
    for (const link of this.#links) {
      if (this.#group.members.isCut(link.from, link.to)) link.waiting.length = 0
      // The order does not hold across a lost message, after which a real subscriber is disconnected.
      if (ids.some((id) => this.#group.members.isCut(id, link.to))) link.slowTicks = Math.min(link.slowTicks, 1)
      else if (link.slowTicks === 0 && this.#random.below(20) === 0) link.slowTicks = 5 + this.#random.below(15)
      if (link.slowTicks > 0 && --link.slowTicks === 0) for (const deliver of link.waiting.splice(0)) deliver()
    }
  }

  end(): void {
    this.#group.intercepts = () => false
    for (const { waiting } of this.#links) for (const deliver of waiting.splice(0)) deliver()
  }

  /** It has no connection, so its member does not disconnect it after a loss. */
  #subscriberAt(id: number): Subscriber {
    const last = new Map<number, number>()
    const push: Subscriber['push'] = (reply) => {
      const item = reply.kind === 'push' ? reply.items.at(-1) : undefined
      const [connection = 0, number = 0] = String(item?.kind === 'value' && item.value)
        .split(':')
        .map(Number)
      const before = last.get(connection) ?? 0
      if (!(number > before)) this.faults.push(`member ${id} got message ${number} of ${connection} after ${before}`)
      last.set(connection, number)
      this.received++
    }
    const subscriptions = { channels: new Map(), patterns: new Map(), shardChannels: new Map(), subscriptionCount: 0 }
    return { ...subscriptions, access: fullAccess, push, disconnect: () => {} }
  }
}
