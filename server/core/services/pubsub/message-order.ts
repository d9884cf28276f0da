// MessageOrder: delivers the published messages of a cluster to this member's subscribers, those of each connection in
// their order.
//
// The messages of a follower's client take two routes. A single PUBLISH leaves from the follower, because it must not need a
// leader. One in a transaction, a script or a mixed group leaves from the leader, after its commit. The second message of a
// connection can thus arrive before the first:
//
//   SET job running, PUBLISH jobs started      follower ─▶ leader ─▶ slow link ─▶ this member
//   PUBLISH jobs done                          follower ─────────────────────▶ this member
//
// 1. Each member numbers its messages. A message that takes another route than the previous one of its connection names that
//    one, and is *delayed* until that one is delivered. No publisher waits.
// 2. The later messages of the same member are delayed behind it, so the leader's stay in the order of the commits.
// 3. The messages of one member arrive in their order, and it tells its last number once a second. A higher number shows
//    that the awaited message is lost, as it is if this member was down.
// 4. The wait is also bounded in time and memory. After a wait in vain, no message waits for that member until it is heard again.

import type { MessageId, MessagePlace } from '../../../base/peers/message-ids.ts'
import type { Broker, ChannelKind } from './broker.ts'

export interface OrderContext {
  readonly broker: Pick<Broker, 'publish' | 'receiverCount'>
  /** Whether no message can arrive from the member. */
  readonly isCutOff: (member: string) => boolean
  /** A monotonic clock. */
  readonly nowMs: () => number
  readonly after: (ms: number, call: () => void) => () => void
}

interface Delayed extends MessagePlace {
  readonly channel: Buffer
  readonly message: Buffer
  readonly kind: ChannelKind
  readonly untilMs: number
}

interface Sender {
  /** Its messages up to this number have arrived or are lost. */
  arrived: number
  delayed: Delayed[]
  /** A message has waited for it in vain. */
  isLate: boolean
  /** The ticks since it was last used. */
  idleTicks: number
}

export const delayMsMax = 5_000
const delayedBytesMax = 16 * 2 ** 20
const bytesOf = ({ channel, message }: Delayed): number => 512 + channel.length + message.length
/** This many delayed messages are delivered in one turn. */
const releasedMax = 256
/** Members come and go, so each is forgotten after this many ticks without a message. */
const idleTicksMax = 600

export class MessageOrder {
  readonly #context: OrderContext
  readonly #senders = new Map<string, Sender>()
  #delayedBytes = 0
  #cancelTimer: (() => void) | undefined

  constructor(context: OrderContext) {
    this.#context = context
  }

  /** Returns the number of subscriptions that get the message. */
  deliver(channel: Buffer, message: Buffer, kind: ChannelKind, place: MessagePlace): number {
    const { broker, nowMs } = this.#context
    const sender = this.#senderOf(place.member)
    // A gap shows a loss. Up to `releasedMax` delayed messages go first, because this one may follow a lost message that followed them.
    if (this.#delayedBytes > 0 && place.number !== undefined && place.number > sender.arrived + 1)
      this.passed(place.member, place.number - 1)
    sender.isLate = false
    sender.arrived = place.number ?? sender.arrived
    if (sender.delayed.length === 0 && !this.#awaits(place.follows)) {
      const count = broker.publish(channel, message, kind)
      if (this.#delayedBytes > 0) this.#release()
      return count
    }
    const copies = { channel: Buffer.from(channel), message: Buffer.from(message) }
    const delayed = { ...place, ...copies, kind, untilMs: nowMs() + delayMsMax }
    sender.delayed.push(delayed)
    this.#delayedBytes += bytesOf(delayed)
    if (sender.delayed.length === 1 || this.#delayedBytes > delayedBytesMax) this.#release()
    return broker.receiverCount(channel, kind)
  }

  /** The member has told the number of its last message, behind all that it has sent. */
  passed(member: string, number: number): void {
    Object.assign(this.#senderOf(member), { arrived: number, isLate: false })
    if (this.#delayedBytes > 0) this.#release()
  }

  /** Has to be called about once a second. */
  tick(): void {
    if (this.#delayedBytes > 0) this.#release()
    for (const [member, sender] of this.#senders) if (++sender.idleTicks > idleTicksMax) this.#senders.delete(member)
  }

  close(): void {
    this.#cancelTimer?.()
  }

  #senderOf(member: string): Sender {
    let sender = this.#senders.get(member)
    if (sender === undefined) {
      sender = { arrived: 0, delayed: [], isLate: false, idleTicks: 0 }
      this.#senders.set(member, sender)
    }
    sender.idleTicks = 0
    return sender
  }

  #awaits(id: MessageId | undefined): boolean {
    if (id === undefined) return false
    const { arrived, delayed, isLate } = this.#senderOf(id.member)
    if (delayed.length > 0) return (delayed[0]?.number ?? 0) <= id.number
    return arrived < id.number && !isLate && !this.#context.isCutOff(id.member)
  }

  /** Delivers the delayed messages that wait for no other, or have waited too long. */
  #release(): void {
    const { nowMs, after } = this.#context
    let left = releasedMax
    for (let before = 0; left > 0 && left !== before;) {
      before = left
      left -= this.#giveUpOldest(left)
      // The oldest come first, so that the backlog of one member cannot take all turns.
      for (const sender of this.#delaying()) left -= this.#releaseFrom(sender, 0, left)
    }
    this.#cancelTimer?.()
    const oldest = this.#delaying()[0]?.delayed[0]
    this.#cancelTimer = oldest && after(left === 0 ? 0 : oldest.untilMs - nowMs(), () => this.#release())
  }

  /** Returns the number of messages that it has delivered. The first `countMin` do not wait. */
  #releaseFrom(sender: Sender, countMin: number, countMax: number): number {
    let count = 0
    for (const delayed of sender.delayed) {
      if (count === countMax || (count >= countMin && this.#awaits(delayed.follows))) break
      this.#context.broker.publish(delayed.channel, delayed.message, delayed.kind)
      this.#delayedBytes -= bytesOf(delayed)
      count++
    }
    if (count > 0) sender.delayed = sender.delayed.slice(count)
    return count
  }

  /** `#releaseFrom` for the oldest message, if it cannot wait further. */
  #giveUpOldest(countMax: number): number {
    const [sender] = this.#delaying()
    const first = sender?.delayed[0]
    if (sender === undefined || first === undefined) return 0
    if (first.untilMs > this.#context.nowMs() && this.#delayedBytes <= delayedBytesMax) return 0
    if (first.follows !== undefined && this.#awaits(first.follows)) this.#senderOf(first.follows.member).isLate = true
    return this.#releaseFrom(sender, 1, countMax)
  }

  /** The senders with delayed messages, that of the oldest message first. */
  #delaying(): Sender[] {
    const untilMs = ({ delayed }: Sender): number => (delayed[0] as Delayed).untilMs
    return [...this.#senders.values()]
      .filter(({ delayed }) => delayed.length > 0)
      .sort((a, b) => untilMs(a) - untilMs(b))
  }
}
