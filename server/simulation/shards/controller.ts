// Controller: orders one move after the other, often of the same slots there and back. It stands for any sequence of
// controllers, so it does not always wait for the end of a move, and its orders may be outdated.
import { slotsIn } from '../../base/topology/shards/map.ts'
import type { MoveOrder } from '../../base/topology/shards/moves.ts'
import { intersectionOf, type SlotRange, unionOf } from '../../base/topology/shards/slot-set.ts'
import { slotCount } from '../../base/topology/slots.ts'
import { pickOf, type Random } from '../random.ts'
import type { ShardedCluster } from './cluster.ts'

const partCount = 8
const partSlots = slotCount / partCount
const parts = Array.from({ length: partCount }, (_, at): SlotRange => [at * partSlots, (at + 1) * partSlots - 1])

export class Controller {
  isStopped = false
  #isDead = false
  readonly #cluster: ShardedCluster
  readonly #random: Random
  readonly #orders: MoveOrder[] = []

  constructor(cluster: ShardedCluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
  }

  async run(): Promise<void> {
    const { scheduler, owners } = this.#cluster
    for (await scheduler.pass(150); !this.isStopped; await scheduler.pass(this.#random.between(20, 100)))
      if (!this.#isDead && owners.running.length === 0) this.#orderNext()
  }

  /** Returns the function that starts its successor, which gives an order whether or not a move is running. */
  die(): () => void {
    this.#isDead = true
    return () => {
      this.#isDead = false
      this.#orderNext()
    }
  }

  repeat(pick: number): void {
    const order = pickOf(this.#orders, pick)
    if (order !== undefined) this.#cluster.order(order.sourceId, (moves) => moves.begin(order))
  }

  cancel(shardId: string): void {
    const moves = this.#cluster.owners.running.map(({ move }) => move)
    const move = moves.find(({ sourceId, targetId }) => shardId === sourceId || shardId === targetId)
    if (move !== undefined) this.#cluster.order(shardId, (control) => control.cancel(move.id))
  }

  #orderNext(): void {
    const random = this.#random
    const { owners, shardIds } = this.#cluster
    const last = random.chance(40) ? this.#orders.at(-1) : undefined
    const sourceId = last?.targetId ?? (pickOf(owners.ranges, random.next())?.shardId as string)
    const others = shardIds.filter((id) => id !== sourceId)
    const targetId = last?.sourceId ?? (pickOf(others, random.next()) as string)
    const owned = slotsIn(owners.ranges.filter(({ shardId }) => shardId === sourceId))
    const slots = intersectionOf(owned, last?.slots ?? unionOf(parts.filter(() => random.chance(75))))
    if (slots.length === 0) return
    const bytesPerSecond = random.oneOf([2 ** 19, 2 ** 26])
    this.#orders.push({ id: `move-${this.#orders.length + 1}`, sourceId, targetId, slots, bytesPerSecond })
    this.repeat(this.#orders.length - 1)
  }
}
