// Network: the simulated network between nodes. Every message takes a random time, so messages can overtake each other;
// some are lost or duplicated. A link can be cut in one direction, which also loses the messages in transit.
import type { NodeId, PeerMessage } from '../cluster/raft/types.ts'
import type { Random } from './random.ts'
import type { Scheduler } from './scheduler.ts'

export interface NetworkConditions {
  readonly delayMsMin: number
  readonly delayMsMax: number
  readonly lossPercent: number
  readonly duplicatePercent: number
  /** Percentage of messages that take ten times as long. */
  readonly strayPercent: number
}

export interface Link {
  readonly from: NodeId
  readonly to: NodeId
}

/** Receives the outcome of each message. The sender of a lost message may be informed. */
export interface Deliveries {
  deliver(message: PeerMessage): void
  lost(message: PeerMessage): void
}

// All node ids are below this limit, so a link fits into one number.
const idsMax = 4096
const numberOf = (from: NodeId, to: NodeId): number => from * idsMax + to

export class Network {
  readonly #scheduler: Scheduler
  readonly #random: Random
  readonly #deliveries: Deliveries
  // Number of cuts per link, because faults can overlap.
  readonly #cuts = new Map<number, number>()
  readonly #usualConditions: NetworkConditions
  conditions: NetworkConditions
  /** What a link adds to the delay of each message. */
  distanceMs: (link: Link) => number = () => 0

  constructor(scheduler: Scheduler, random: Random, conditions: NetworkConditions, deliveries: Deliveries) {
    this.#scheduler = scheduler
    this.#random = random
    this.#deliveries = deliveries
    this.#usualConditions = conditions
    this.conditions = conditions
  }

  /** Sends a message. `copy` creates the object that the receiver gets, if it must not be the message itself. */
  send(message: PeerMessage, copy = () => message): void {
    const { lossPercent, duplicatePercent } = this.conditions
    if (this.isCut(message.from, message.to) || this.#random.chance(lossPercent)) {
      this.#deliveries.lost(message)
      return
    }
    this.#carry(message, copy)
    if (duplicatePercent > 0 && this.#random.chance(duplicatePercent)) this.#carry(message, copy)
  }

  #carry(message: PeerMessage, copy: () => PeerMessage): void {
    this.#scheduler.after(this.delayMs(message), () => {
      if (this.isCut(message.from, message.to)) this.#deliveries.lost(message)
      else this.#deliveries.deliver(copy())
    })
  }

  /** The delay of the next message, also of those between clients and nodes, which have no link. */
  delayMs(link?: Link): number {
    const { delayMsMin, delayMsMax, strayPercent } = this.conditions
    const delayMs = this.#random.between(delayMsMin, delayMsMax)
    const distanceMs = link === undefined ? 0 : this.distanceMs(link)
    return distanceMs + (strayPercent > 0 && this.#random.chance(strayPercent) ? 10 * delayMs : delayMs)
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(numberOf(from, to))
  }

  cut(links: readonly Link[]): void {
    for (const { from, to } of links) {
      const link = numberOf(from, to)
      this.#cuts.set(link, (this.#cuts.get(link) ?? 0) + 1)
    }
  }

  heal(links: readonly Link[]): void {
    for (const { from, to } of links) {
      const link = numberOf(from, to)
      const left = (this.#cuts.get(link) ?? 0) - 1
      if (left > 0) this.#cuts.set(link, left)
      else this.#cuts.delete(link)
    }
  }

  /** Restores the normal delay and loss. */
  endStorm(): void {
    this.conditions = this.#usualConditions
  }
}

/** The links between `half` and the other nodes, in both directions. */
export function split(ids: readonly NodeId[], half: ReadonlySet<NodeId>): Link[] {
  return links(ids).filter(({ from, to }) => half.has(from) !== half.has(to))
}

/** A split in which one node still reaches both halves. */
export function bridge(ids: readonly NodeId[], half: ReadonlySet<NodeId>, astride: NodeId): Link[] {
  return split(ids, half).filter(({ from, to }) => from !== astride && to !== astride)
}

/** The links of a split in one direction only: out of `half`, or into it. */
export function oneWay(ids: readonly NodeId[], half: ReadonlySet<NodeId>, outwards: boolean): Link[] {
  return split(ids, half).filter(({ from }) => half.has(from) === outwards)
}

function links(ids: readonly NodeId[]): Link[] {
  return ids.flatMap((from) => ids.filter((to) => to !== from).map((to) => ({ from, to })))
}
