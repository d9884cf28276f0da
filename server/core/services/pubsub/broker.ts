// Broker: the subscriptions of this server and the delivery of messages. Delivery is at most once: a message goes to
// the current subscribers and is not stored. A connection that does not read its messages is closed
// (connection/reply-writer.ts).

import { globMatches } from '../../../base/protocol/glob.ts'
import { integerReply, missing, type Reply, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { ownCopies } from '../../../base/protocol/request.ts'
import type { Access } from '../../auth/access.ts'

export interface Subscriber {
  /** The subscribed channels: latin1 name → bytes. */
  readonly channels: Map<string, Buffer>
  readonly patterns: Map<string, Buffer>
  /** The channels of SSUBSCRIBE. They are separate from the other channels, and patterns do not match them. */
  readonly shardChannels: Map<string, Buffer>
  readonly access: Access
  push(reply: Reply): void
}

export const subscriptionKinds = ['channels', 'patterns', 'shardChannels'] as const
export type SubscriptionKind = (typeof subscriptionKinds)[number]
export type ChannelKind = Exclude<SubscriptionKind, 'patterns'>

/** The letter that precedes `subscribe`, `unsubscribe` and `message` for each kind. */
export const wordPrefixes = { channels: '', patterns: 'p', shardChannels: 's' } as const

export const subscriptionsOf = ({ channels, patterns, shardChannels }: Pick<Subscriber, SubscriptionKind>): number =>
  channels.size + patterns.size + shardChannels.size

/** The number of subscriptions that replies report. Shard channels are counted separately. */
export const reportedCount = ({ channels, patterns, shardChannels }: Subscriber, kind: SubscriptionKind): number =>
  kind === 'shardChannels' ? shardChannels.size : channels.size + patterns.size

/** A channel or a pattern that has subscribers. */
interface Topic {
  readonly bytes: Buffer
  readonly subscribers: Set<Subscriber>
}

const memoryOf = (name: string): number => 512 + 2 * name.length
const latin1Name = (bytes: Buffer): string => bytes.toString('latin1')

/** Counts of messages that were published at this member of a cluster. */
export interface RelayCounts {
  /** Messages sent to other members, counted once for each member. */
  relayed: number
  /** Messages not sent to a member, because there was no connection or its queue was full. */
  dropped: number
}

export class Broker {
  readonly #topics: Record<SubscriptionKind, Map<string, Topic>> = {
    channels: new Map(),
    patterns: new Map(),
    shardChannels: new Map()
  }

  readonly #bytes = new WeakMap<Subscriber, number>()

  /** The approximate memory of its subscriptions. */
  bytesOf(subscriber: Subscriber): number {
    return this.#bytes.get(subscriber) ?? 0
  }

  get channelCount(): number {
    return this.#topics.channels.size
  }

  get shardChannelCount(): number {
    return this.#topics.shardChannels.size
  }

  /** The number of different patterns, whatever their number of subscribers. */
  get patternCount(): number {
    return this.#topics.patterns.size
  }

  /** Adds a subscription and returns how many the subscriber has. Repeating one has no effect. */
  subscribe(subscriber: Subscriber, kind: SubscriptionKind, bytes: Buffer): number {
    // The copy lives as long as the subscription and does not keep the received chunk in memory.
    const own = Buffer.from(bytes)
    const name = latin1Name(own)
    if (!subscriber[kind].has(name)) this.#bytes.set(subscriber, this.bytesOf(subscriber) + memoryOf(name))
    subscriber[kind].set(name, own)
    const topic = this.#topics[kind].get(name)
    if (topic === undefined) this.#topics[kind].set(name, { bytes: own, subscribers: new Set([subscriber]) })
    else topic.subscribers.add(subscriber)
    return reportedCount(subscriber, kind)
  }

  unsubscribe(subscriber: Subscriber, kind: SubscriptionKind, bytes: Buffer): number {
    const name = latin1Name(bytes)
    if (subscriber[kind].delete(name)) {
      this.#bytes.set(subscriber, this.bytesOf(subscriber) - memoryOf(name))
      const subscribers = this.#topics[kind].get(name)?.subscribers
      subscribers?.delete(subscriber)
      if (subscribers?.size === 0) this.#topics[kind].delete(name)
    }
    return reportedCount(subscriber, kind)
  }

  /** Removes all subscriptions of a connection that is closed or reset. */
  leave(subscriber: Subscriber): void {
    for (const kind of subscriptionKinds) {
      for (const bytes of [...subscriber[kind].values()]) this.unsubscribe(subscriber, kind, bytes)
    }
  }

  /** Delivers a message and returns the number of its subscriptions. `admits` can withhold it from some subscribers. */
  publish(sentTo: Buffer, sent: Buffer, kind: ChannelKind = 'channels', admits?: (to: Subscriber) => boolean): number {
    const subscribers = this.#topics[kind].get(latin1Name(sentTo))?.subscribers
    if (subscribers === undefined && this.patternCount === 0) return 0
    // A slow subscriber may hold the message for long, so a copy replaces the view into the received chunk.
    const [channel = sentTo, message = sent] = ownCopies([sentTo, sent])
    let count = 0
    if (subscribers !== undefined) {
      const reply = pushOf(`${wordPrefixes[kind]}message`, valueReply(channel), valueReply(message))
      for (const subscriber of subscribers) if (admits?.(subscriber) !== false) subscriber.push(reply)
      count += subscribers.size
    }
    for (const { bytes, subscribers: matching } of this.#patternsMatching(channel, kind)) {
      const reply = pushOf('pmessage', valueReply(bytes), valueReply(channel), valueReply(message))
      for (const subscriber of matching) if (admits?.(subscriber) !== false) subscriber.push(reply)
      count += matching.size
    }
    return count
  }

  /** The number of deliveries that `publish` would make. */
  receiverCount(channel: Buffer, kind: ChannelKind = 'channels'): number {
    const direct = this.subscriberCount(channel, kind)
    return this.#patternsMatching(channel, kind).reduce((sum, { subscribers }) => sum + subscribers.size, direct)
  }

  #patternsMatching(channel: Buffer, kind: ChannelKind): Topic[] {
    if (kind === 'shardChannels') return []
    return [...this.#topics.patterns.values()].filter(({ bytes }) => globMatches(bytes, channel))
  }

  /** The channels or patterns that have subscribers. */
  names(kind: SubscriptionKind): Buffer[] {
    return [...this.#topics[kind].values()].map(({ bytes }) => bytes)
  }

  subscriberCount(channel: Buffer, kind: ChannelKind = 'channels'): number {
    return this.#topics[kind].get(latin1Name(channel))?.subscribers.size ?? 0
  }
}

const pushOf = (word: string, ...items: readonly Reply[]): Reply => ({
  kind: 'push',
  items: [textValue(word), ...items]
})

/** The reply of SUBSCRIBE, UNSUBSCRIBE and their pattern forms for each name. */
export const subscriptionReply = (word: string, name: Buffer | undefined, count: number): Reply =>
  pushOf(word, name === undefined ? missing : valueReply(name), integerReply(count))
