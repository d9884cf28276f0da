// RouteTable: where a client sends the requests of a slot. It begins with a map of the shards, and learns from later
// maps. A wrong route costs only a redirect, because each shard checks its slots itself.
import { mergeMaps, rangeOf, type Shard, type ShardMap, type ShardMember, shardOf } from './map.ts'

/** The members in the order in which a client tries them: the last known leader, those that are online, and the rest. */
export function leaderFirst(shard: Shard | undefined): ShardMember[] {
  const rankOf = ({ id, isOnline }: ShardMember): number => (id === shard?.leaderId ? 0 : isOnline ? 1 : 2)
  return shard?.members.toSorted((a, b) => rankOf(a) - rankOf(b)) ?? []
}

export class RouteTable {
  #map: ShardMap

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

  /** Merges a map into the table. Returns false, and changes nothing, if it is the map of another cluster. */
  learn(told: ShardMap): boolean {
    if (told.id !== this.#map.id) return false
    this.#map = mergeMaps(this.#map, told)
    return true
  }
}
