// RouteTable: where a client sends the requests of a slot. It begins with a map of the shards, and learns from later
// maps and from redirects. A wrong route costs only a redirect, because each shard checks its slots itself.
import { endpointText } from '../../net/addresses.ts'
import { mergeMaps, rangeOf, type Shard, type ShardMap, type ShardMember, shardOf } from './map.ts'

/** The members in the order in which a client tries them: the last known leader, those that are online, and the rest. */
export function leaderFirst(shard: Shard | undefined): ShardMember[] {
  const rankOf = ({ id, isOnline }: ShardMember): number => (id === shard?.leaderId ? 0 : isOnline ? 1 : 2)
  return shard?.members.toSorted((a, b) => rankOf(a) - rankOf(b)) ?? []
}

export class RouteTable {
  #map: ShardMap
  /** The address of each slot that was looked up or redirected since the map last changed. */
  readonly #addresses = new Map<number, string>()

  constructor(map: ShardMap) {
    this.#map = map
  }

  get map(): ShardMap {
    return this.#map
  }

  ownerOf(slot: number): string | undefined {
    return rangeOf(this.#map.ranges, slot)?.shardId
  }

  membersOf(shardId: string | undefined): ShardMember[] {
    return leaderFirst(shardOf(this.#map, shardId))
  }

  /** The address of the slot's leader, as host:port. */
  addressOf(slot: number): string | undefined {
    if (!this.#addresses.has(slot)) {
      const [leader] = this.membersOf(this.ownerOf(slot))
      if (leader !== undefined) this.#addresses.set(slot, endpointText(leader))
    }
    return this.#addresses.get(slot)
  }

  /** Merges a map into the table. Returns false, and changes nothing, if it is the map of another cluster. */
  learn(told: ShardMap): boolean {
    if (told.id !== this.#map.id) return false
    this.#replace(mergeMaps(this.#map, told))
    return true
  }

  /** Takes the member at this address for the leader of its shard. An address that no member has is ignored. */
  learnLeader(address: string): void {
    const shards = this.#map.shards.map((shard) => {
      const leader = shard.members.find((member) => endpointText(member) === address)
      return leader === undefined ? shard : { ...shard, leaderId: leader.id }
    })
    this.#replace({ ...this.#map, shards })
  }

  /** Makes `addressOf` return this address for the slot. It may belong to a shard that the map lacks. */
  learnRedirect(slot: number, address: string): void {
    this.#addresses.set(slot, address)
  }

  #replace(map: ShardMap): void {
    this.#map = map
    this.#addresses.clear()
  }
}
