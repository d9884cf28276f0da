// Relay: sends published messages to all other members of the cluster, each of which delivers them to its own
// subscribers (message-order.ts). Delivery stays at most once: a member that is unreachable or has a full queue does not get
// the message. It learns of the loss from `Deliveries`.

import { fieldsOf } from '../../../../lib/internal/base.ts'
import { type MessageId, type MessagePlace, placeOf } from '../../../base/peers/message-ids.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import { type ClusterView, othersOf } from '../../../base/topology/view.ts'
import type { ChannelKind, RelayCounts } from './broker.ts'
import type { Deliveries } from './deliveries.ts'
import { delayMsMax, type MessageOrder } from './message-order.ts'

/** A connection, or the caller that stands for it on the leader. */
export interface Publisher {
  /** With the time at which this member has learnt of it, by its monotonic clock. */
  lastMessage: { readonly id: MessageId; readonly atMs: number } | undefined
}

/** The message that the publisher's next one has to follow, if that leaves from this member. An old one has arrived or is lost. */
export const predecessorAt = (member: string, { lastMessage }: Publisher, nowMs: number): MessageId | undefined =>
  lastMessage !== undefined && lastMessage.id.member !== member && nowMs - lastMessage.atMs < delayMsMax
    ? lastMessage.id
    : undefined

export interface RelayContext {
  readonly view: ClusterView
  readonly order: MessageOrder
  readonly deliveries: Deliveries
  /** Sends a message to the members of other shards. */
  readonly broadcast: (channel: Buffer, message: Buffer, place: MessagePlace) => void
  readonly dateMs: () => number
  /** A monotonic clock. */
  readonly nowMs: () => number
}

export class Relay {
  readonly counts: RelayCounts = { relayed: 0, dropped: 0 }
  /** The numbers of its messages begin at the date in microseconds, so that they are above those of an earlier process. */
  lastNumber: number | undefined
  readonly #context: RelayContext
  readonly #unsubscribe: (() => void) | undefined

  constructor(context: RelayContext) {
    const { view, order, deliveries } = context
    this.#context = context
    this.#unsubscribe = view.peerMessages?.on('published', fieldsOf, (from, body) => {
      const { channel, shardChannel, message, number, follows } = body
      deliveries.received(from)
      if (!Buffer.isBuffer(message)) return
      const place = placeOf(from, number, follows)
      if (Buffer.isBuffer(channel)) order.deliver(channel, message, 'channels', place)
      else if (Buffer.isBuffer(shardChannel)) order.deliver(shardChannel, message, 'shardChannels', place)
    })
  }

  /** Returns the number of subscriptions of this member that get the message. */
  publish(channel: Buffer, message: Buffer, kind: ChannelKind, publisher: Publisher): number {
    const { view, order, broadcast, dateMs, nowMs } = this.#context
    const member = view.ownId
    const number = (this.lastNumber ?? Math.floor(1_000 * dateMs())) + 1
    const atMs = nowMs()
    const follows = predecessorAt(member, publisher, atMs)
    const place = { member, number, follows }
    this.lastNumber = number
    publisher.lastMessage = { id: kind === 'channels' ? { member, number } : { member, number, isOfShard: true }, atMs }
    this.#send(
      kind === 'channels' ? { channel, message, number, follows } : { shardChannel: channel, message, number, follows }
    )
    if (kind === 'channels') broadcast(channel, message, follows?.isOfShard ? { ...place, follows: undefined } : place)
    return order.deliver(channel, message, kind, place)
  }

  close(): void {
    this.#unsubscribe?.()
  }

  #send(body: object): void {
    const { view, deliveries } = this.#context
    const others = othersOf(view)
    if (view.peerMessages === undefined || others.length === 0) return
    const encoded = encodePeerMessage('published', body)
    for (const { id } of others) {
      if (deliveries.send(id, encoded)) this.counts.relayed++
      else this.counts.dropped++
    }
  }
}
