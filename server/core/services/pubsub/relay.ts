// Relay: sends published messages to all other members of the cluster, each of which delivers them to its own
// subscribers. Delivery stays at most once: a member that is unreachable or has a full queue does not get the message.
// It learns of the loss from `Deliveries`.

import { fieldsOf } from '../../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import { type ClusterView, othersOf } from '../../../base/topology/view.ts'
import type { Broker, ChannelKind, RelayCounts } from './broker.ts'
import type { Deliveries } from './deliveries.ts'

export class Relay {
  readonly counts: RelayCounts = { relayed: 0, dropped: 0 }
  readonly #view: ClusterView
  readonly #deliveries: Deliveries
  readonly #unsubscribe: () => void

  constructor(view: ClusterView, broker: Pick<Broker, 'publish'>, deliveries: Deliveries) {
    this.#view = view
    this.#deliveries = deliveries
    const stop = view.peerMessages?.on('published', fieldsOf, (from, { channel, shardChannel, message }) => {
      deliveries.received(from)
      if (!Buffer.isBuffer(message)) return
      if (Buffer.isBuffer(channel)) broker.publish(channel, message)
      else if (Buffer.isBuffer(shardChannel)) broker.publish(shardChannel, message, 'shardChannels')
    })
    this.#unsubscribe = stop ?? (() => {})
  }

  publish(channel: Buffer, message: Buffer, kind: ChannelKind = 'channels'): void {
    const { peerMessages } = this.#view
    const others = othersOf(this.#view)
    if (peerMessages === undefined || others.length === 0) return
    // The name of the field differs, so that a version without shard channels drops their messages.
    const body = kind === 'channels' ? { channel, message } : { shardChannel: channel, message }
    const encoded = encodePeerMessage('published', body)
    for (const { id } of others) {
      if (this.#deliveries.send(id, encoded)) this.counts.relayed++
      else this.counts.dropped++
    }
  }

  close(): void {
    this.#unsubscribe()
  }
}
