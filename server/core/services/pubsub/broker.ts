// Broker: the subscriptions of this server and the delivery of messages. Delivery is at most once: a message goes to
// the current subscribers and is not stored. A connection that does not read its messages is closed
// (connection/reply-writer.ts). So is one whose patterns take too long to match, because a delivery cannot pause.

import { setImmediate } from 'node:timers'
import { ownCopy, unsliced, type WorkCounter } from '../../../../lib/internal/base.ts'
import { globMatchesWithin, type MatchBudget, stepsPerUnit } from '../../../base/protocol/glob.ts'
import { integerReply, missing, type Reply, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { ownCopies } from '../../../base/protocol/request.ts'
import type { Access } from '../../auth/access.ts'

export interface Subscriber {
  /** The subscribed channels: latin1 name → bytes. */
  readonly channels: Map<string, Buffer>
  readonly patterns: Map<string, Buffer>
  /** The channels of SSUBSCRIBE. They are separate from the other channels, and patterns do not match them. */
  readonly shardChannels: Map<string, Buffer>
  /** The entries of these three maps. Each request asks for it, so the broker keeps the sum. */
  subscriptionCount: number
  readonly access: Access
  push(reply: Reply): void
  /** Closes the connection, and logs the limit that it has exceeded. */
  disconnect(limit: string): void
}

export const subscriptionKinds = ['channels', 'patterns', 'shardChannels'] as const
export type SubscriptionKind = (typeof subscriptionKinds)[number]
export type ChannelKind = Exclude<SubscriptionKind, 'patterns'>

/** The letter that precedes `subscribe`, `unsubscribe` and `message` for each kind. */
export const wordPrefixes = { channels: '', patterns: 'p', shardChannels: 's' } as const

/** The number of subscriptions that replies report. Shard channels are counted separately. */
export const reportedCount = ({ channels, patterns, shardChannels }: Subscriber, kind: SubscriptionKind): number =>
  kind === 'shardChannels' ? shardChannels.size : channels.size + patterns.size

/** A channel or a pattern that has subscribers. */
interface Topic {
  readonly bytes: Buffer
  readonly subscribers: Set<Subscriber>
}

/** The budget of all messages of a turn, and what each byte of a channel adds to it. */
const matchSteps = { max: 2 ** 23, forByte: 8 } as const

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
  readonly #budget: MatchBudget = { steps: matchSteps.max }
  #isRenewalPlanned = false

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
    const own = ownCopy(bytes)
    const name = latin1Name(own)
    if (!subscriber[kind].has(name)) {
      this.#bytes.set(subscriber, this.bytesOf(subscriber) + memoryOf(name))
      subscriber.subscriptionCount++
    }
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
      subscriber.subscriptionCount--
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
    for (const { bytes, subscribers: matching } of kind === 'channels' ? this.#patternsToServe(channel) : []) {
      const reply = pushOf('pmessage', valueReply(bytes), valueReply(channel), valueReply(message))
      for (const subscriber of matching) if (admits?.(subscriber) !== false) subscriber.push(reply)
      count += matching.size
    }
    return count
  }

  /** The number of deliveries that `publish` would make. */
  receiverCount(channel: Buffer, kind: ChannelKind = 'channels', counter: WorkCounter = unsliced): number {
    const direct = this.subscriberCount(channel, kind)
    if (kind === 'shardChannels') return direct
    const budget = { steps: matchSteps.max }
    const { matching } = this.#match(channel, budget)
    counter.spend(Math.floor((matchSteps.max - budget.steps) / stepsPerUnit))
    return matching.reduce((sum, { subscribers }) => sum + subscribers.size, direct)
  }

  /** The costly patterns come last, so that they do not take the budget of the others. */
  #match(channel: Buffer, budget: MatchBudget): { matching: Topic[]; undecided: Topic[] } {
    const matching: Topic[] = []
    const undecidedOf = (topics: Iterable<Topic>, share?: number): Topic[] => {
      const undecided: Topic[] = []
      for (const topic of topics) {
        const isMatch = globMatchesWithin(topic.bytes, channel, budget, share)
        if (isMatch === undefined) undecided.push(topic)
        else if (isMatch) matching.push(topic)
      }
      return undecided
    }
    return { matching, undecided: undecidedOf(undecidedOf(this.#topics.patterns.values(), 2 * channel.length)) }
  }

  /** The patterns that match. It disconnects the subscribers of those for which the budget does not suffice. */
  #patternsToServe(channel: Buffer): Topic[] {
    const budget = this.#budget
    budget.steps = Math.min(matchSteps.max, budget.steps + matchSteps.forByte * channel.length)
    const { matching, undecided } = this.#match(channel, budget)
    for (const { subscribers } of undecided) {
      for (const subscriber of subscribers) {
        this.leave(subscriber)
        subscriber.disconnect('the work of matching its patterns (use fewer or shorter ones)')
      }
    }
    if (budget.steps < matchSteps.max && !this.#isRenewalPlanned) {
      this.#isRenewalPlanned = true
      setImmediate(() => {
        this.#isRenewalPlanned = false
        budget.steps = matchSteps.max
      })
    }
    return matching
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
