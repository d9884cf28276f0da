// Deliveries: sends the peer messages that are meant for subscribers, and lets their receiver find out that one was lost.
//
// 1. The sender counts these messages for each member, including those that it drops, and sends the count once a second.
//    The count travels behind the messages, so a receiver that has fewer has lost one.
// 2. If the count cannot be sent, the other members pass on that the receiver has lost a message.
//
// The peer messages of the kind `deliveries` are { run: incarnation, sent, number }, { tell: member } and { isLost: true }.

import { type Fields, fieldsOf } from '../../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import { type ClusterView, othersOf } from '../../../base/topology/view.ts'

export interface DeliveriesContext {
  readonly view: ClusterView
  /** Differs after each start of this member. */
  readonly incarnation: string
  /** Above this many bytes that are queued for a member, messages for its subscribers are dropped. */
  readonly queuedBytesMax: () => number
  /** A message for the subscribers of this member was lost. */
  readonly onLoss: () => void
  /** The number of this member's last published message, which travels with the counts (message-order.ts). */
  readonly lastNumber: () => number | undefined
  readonly onNumber: (from: string, number: number) => void
}

interface Outgoing {
  sent: number
  /** The value of `sent` at the last tick. */
  sentAtTick: number
}

interface Incoming {
  readonly incarnation: string
  /** The last count of the sender. */
  readonly sent: number
  /** The messages that have arrived since. */
  received: number
}

export class Deliveries {
  readonly #context: DeliveriesContext
  readonly #outgoing = new Map<string, Outgoing>()
  readonly #incoming = new Map<string, Incoming>()
  readonly #stop: (() => void) | undefined

  constructor(context: DeliveriesContext) {
    this.#context = context
    this.#stop = context.view.peerMessages?.on('deliveries', fieldsOf, (from, body) => this.#receive(from, body))
  }

  /** Returns false if the message is dropped. The receiver has to call `received` for it. */
  send(to: string, message: Uint8Array): boolean {
    this.count(to)
    return this.#context.view.peerMessages?.send(to, message, this.#context.queuedBytesMax()) === true
  }

  /** Counts a message without sending it, so that the member takes it for lost. */
  count(to: string): void {
    this.#outgoingTo(to).sent++
  }

  received(from: string): void {
    const incoming = this.#incoming.get(from)
    if (incoming !== undefined) incoming.received++
  }

  /** Has to be called about once a second. */
  tick(): void {
    const { view, incarnation, lastNumber } = this.#context
    const others = othersOf(view).map(({ id }) => id)
    for (const counts of [this.#outgoing, this.#incoming])
      for (const id of counts.keys()) if (!others.includes(id)) counts.delete(id)
    for (const id of others) {
      const outgoing = this.#outgoingTo(id)
      const { sent, sentAtTick } = outgoing
      outgoing.sentAtTick = sent
      if (this.#tell(id, { run: incarnation, sent, number: lastNumber() }) || sent === sentAtTick) continue
      for (const other of others) if (other !== id) this.#tell(other, { tell: id })
    }
  }

  close(): void {
    this.#stop?.()
  }

  #outgoingTo(id: string): Outgoing {
    let outgoing = this.#outgoing.get(id)
    if (outgoing === undefined) {
      outgoing = { sent: 0, sentAtTick: 0 }
      this.#outgoing.set(id, outgoing)
    }
    return outgoing
  }

  #tell(to: string, body: object): boolean {
    const message = encodePeerMessage('deliveries', body)
    return this.#context.view.peerMessages?.send(to, message) === true
  }

  #receive(from: string, { run: incarnation, sent, number, tell, isLost }: Fields): void {
    if (typeof number === 'number') this.#context.onNumber(from, number)
    if (typeof incarnation === 'string' && typeof sent === 'number') this.#compare(from, incarnation, sent)
    else if (typeof tell === 'string') this.#tell(tell, { isLost: true })
    else if (isLost === true) this.#context.onLoss()
  }

  /** The first count of a member includes the messages from before this server started, which no client has missed. */
  #compare(from: string, incarnation: string, sent: number): void {
    const last = this.#incoming.get(from)
    this.#incoming.set(from, { incarnation, sent, received: 0 })
    if (last !== undefined && sent - (last.incarnation === incarnation ? last.sent : 0) > last.received)
      this.#context.onLoss()
  }
}
