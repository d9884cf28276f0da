// Whether each slot has exactly one owner, which all shards reach. Every status and health check takes its verdict from here.
import { mergeRanges, type ShardMap, shardOf, slotsIn, slotsOfShard } from './map.ts'
import type { ShardRecord } from './record.ts'
import { allSlots, type Slots, slotsText, unionOf, without } from './slot-set.ts'
import { outdatedAdvice, suspensionAdvice } from './suspension.ts'

export interface ShardHealth {
  /** The slots that the map gives to the shard, and that it does not serve. */
  readonly missing: Slots
  /** The slots that it claims, although the map gives them to another shard. */
  readonly contested: Slots
  /** Sentences with the cause and the remedy, if the record has them. */
  readonly reason?: string | undefined
  /** The ids of the shards that its leader does not reach. */
  readonly unreachable?: readonly string[] | undefined
}

export interface ClusterHealth {
  readonly unowned: Slots
  readonly contested: Slots
  /** The ids of the shards that some shard does not reach. */
  readonly unreachable: readonly string[]
  /** For the operator. Empty if all is well. */
  readonly problems: readonly string[]
}

/** The health as one member knows it without asking. */
export interface KnownHealth extends ClusterHealth {
  readonly own: ShardHealth
  /** Only this may take the member out of service. The problem of another shard must not spread to healthy ones. */
  readonly ownProblem: string | undefined
}

const shownRangesMax = 4

export const briefSlotsText = (slots: Slots): string =>
  `${slotsText(slots.slice(0, shownRangesMax))}${slots.length > shownRangesMax ? ' ...' : ''}`

const mapIn = ({ map, owned }: ShardRecord): ShardMap => ({ ...map, ranges: mergeRanges(map.ranges, owned) })

export function healthOfRecord(record: ShardRecord, map: ShardMap = mapIn(record)): ShardHealth {
  const { shardId, owned, move, suspension } = record
  const given = map.removedIds.includes(shardId) ? [] : slotsOfShard(map, shardId)
  if (suspension) return { missing: given, contested: [], reason: suspensionAdvice(suspension.cause, record) }
  // The target takes fenced slots before their source releases them.
  const served = without(slotsIn(owned), move?.step === 'fenced' ? move.slots : [])
  return { missing: without(given, slotsIn(owned)), contested: without(served, given), reason: outdatedAdvice(record) }
}

export function problemOf(name: string, { missing, contested, reason }: ShardHealth): string | undefined {
  if (reason !== undefined) return `${name}: ${reason}`
  const faults = [
    ...(missing.length > 0 ? [`does not serve its slots ${briefSlotsText(missing)}`] : []),
    ...(contested.length > 0 ? [`claims the slots ${briefSlotsText(contested)} of another shard`] : [])
  ]
  if (faults.length === 0) return undefined
  return (
    `${name} ${faults.join(' and ')}, because its disks are older than a move. ` +
    'Start its members with their current disks. If those are lost, use "varve shards rejoin".'
  )
}

/** `shards` has what is known of each shard, by its id. */
export function clusterHealthOf(map: ShardMap, shards: ReadonlyMap<string, ShardHealth>): ClusterHealth {
  const known = [...shards].map(([id, health]) => ({ ...health, name: shardOf(map, id)?.name ?? 'A removed shard' }))
  const ids = new Set(map.shards.map(({ id }) => id))
  const unassigned = without(allSlots, slotsIn(map.ranges.filter(({ shardId }) => ids.has(shardId))))
  const problems = known.flatMap((health) => problemOf(health.name, health) ?? [])
  if (unassigned.length > 0) problems.push(`No known shard owns the slots ${briefSlotsText(unassigned)}.`)
  const unreachable: string[] = []
  for (const { id, name } of map.shards) {
    const callers = known.filter((health) => health.unreachable?.includes(id)).map((health) => health.name)
    if (callers.length === 0) continue
    unreachable.push(id)
    problems.push(
      `${name} is unreachable from ${callers.sort().join(', ')}. Check its members and their replication.port.`
    )
  }
  return {
    unowned: unionOf(unassigned, ...known.map(({ missing }) => missing)),
    contested: unionOf(...known.map(({ contested }) => contested)),
    unreachable,
    problems
  }
}
