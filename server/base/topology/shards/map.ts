// ShardMap: what is known about the shards of a cluster and their slots. It only directs clients; the record of a shard
// decides what that shard serves. Maps can be merged in any order, so an old copy never replaces newer knowledge.
import { intersectionOf, type SlotRange, type Slots, unionOf } from './slot-set.ts'

export interface ShardMember {
  readonly id: string
  readonly name: string
  /** The address for clients. */
  readonly host: string
  readonly port: number
  readonly clusterPort?: number | undefined
  readonly tls: boolean
  /** The addresses for other members, as host:port. */
  readonly peer: readonly string[]
  readonly isOnline: boolean
}

/** A shard as its own leader has described it. */
export interface Shard {
  /** Random. It outlasts a recovery of the group, and a group that is added again gets a new one. */
  readonly id: string
  readonly name: string
  readonly members: readonly ShardMember[]
  /** The current leader, or the last known one. */
  readonly leaderId: string | undefined
  /** Orders the descriptions of one shard. The generation grows when the group is restored or claimed. */
  readonly stamp: readonly [generation: number, term: number, serial: number]
}

/** The epoch of a slot grows with each change of its owner. */
export interface OwnedRange {
  readonly first: number
  readonly last: number
  readonly shardId: string
  readonly epoch: number
}

export interface ShardMap {
  readonly id: string
  readonly shards: readonly Shard[]
  readonly removedIds: readonly string[]
  /** In ascending order. */
  readonly ranges: readonly OwnedRange[]
}

export const shardOf = ({ shards }: ShardMap, id: string | undefined): Shard | undefined =>
  shards.find((shard) => shard.id === id)

export const slotsIn = (ranges: readonly OwnedRange[]): Slots =>
  unionOf(ranges.map(({ first, last }): SlotRange => [first, last]))

export const slotsOfShard = ({ ranges }: ShardMap, id: string): Slots =>
  slotsIn(ranges.filter(({ shardId }) => shardId === id))

/** The parts of the ranges that lie in these slots. */
export const within = (ranges: readonly OwnedRange[], slots: Slots): OwnedRange[] =>
  ranges.flatMap((range) =>
    intersectionOf([[range.first, range.last]], slots).map(([first, last]) => ({ ...range, first, last }))
  )

/** The range that contains a slot, among ranges in ascending order. */
export function rangeOf(ranges: readonly OwnedRange[], slot: number): OwnedRange | undefined {
  for (let low = 0, high = ranges.length; low < high;) {
    const middle = (low + high) >>> 1
    const range = ranges[middle] as OwnedRange
    if (slot < range.first) high = middle
    else if (slot > range.last) low = middle + 1
    else return range
  }
  return undefined
}

/** Gives each slot to the range with the highest epoch. */
export function mergeRanges(...lists: readonly (readonly OwnedRange[])[]): OwnedRange[] {
  const ranges = lists.flat().sort((a, b) => a.epoch - b.epoch)
  const edges = [...new Set(ranges.flatMap(({ first, last }) => [first, last + 1]))].sort((a, b) => a - b)
  const indexes = new Map(edges.map((edge, index) => [edge, index]))
  /** For the slots from each edge to the next one. */
  const winners = new Array<OwnedRange | undefined>(edges.length)
  for (const range of ranges) winners.fill(range, indexes.get(range.first), indexes.get(range.last + 1))
  const merged: OwnedRange[] = []
  for (let start = 0, end = 1; end < edges.length; start = end++) {
    const winner = winners[start]
    if (winner === undefined) continue
    const { shardId, epoch } = winner
    while (winners[end]?.epoch === epoch && winners[end]?.shardId === shardId) end++
    merged.push({ first: edges[start] as number, last: (edges[end] as number) - 1, shardId, epoch })
  }
  return merged
}

export const byStamp = ({ stamp: a }: Shard, { stamp: b }: Shard): number => a[0] - b[0] || a[1] - b[1] || a[2] - b[2]

/** Merges two maps of the same cluster. */
export function mergeMaps(a: ShardMap, b: ShardMap): ShardMap {
  const removedIds = [...new Set([...a.removedIds, ...b.removedIds])].sort()
  const newest = new Map([...a.shards, ...b.shards].sort(byStamp).map((shard) => [shard.id, shard]))
  for (const id of removedIds) newest.delete(id)
  const shards = [...newest.values()].sort((x, y) => (x.id < y.id ? -1 : 1))
  return { id: a.id, shards, removedIds, ranges: mergeRanges(a.ranges, b.ranges) }
}

export const hasTls = ({ members }: Shard): boolean => members.some(({ tls }) => tls)
