// ShardFigures: what one member knows of the shards without asking, for the metrics, INFO and the console.
import type { KnownHealth } from './health.ts'
import { type ShardMap, shardOf, slotsIn } from './map.ts'
import type { Move, MoveControl, MoveProgress } from './moves.ts'
import { isActive, plannedIdOf } from './operation.ts'
import type { ShardRecord } from './record.ts'
import { sizeOf, unionOf } from './slot-set.ts'
import type { ControlFigures, ShardControl } from './status.ts'

export interface MoveFigures {
  /** The names of the two shards. */
  readonly source: string
  readonly target: string
  readonly step: Move['step']
  readonly slots: number
  /** Only the leader knows it. */
  readonly progress: MoveProgress | undefined
}

export interface ShardFigures extends ControlFigures {
  readonly name: string
  readonly shards: number
  readonly slots: number
  readonly unownedSlots: number
  /** The slots that two shards claim, and those that this one has given up because its disks are outdated. */
  readonly contestedSlots: number
  readonly problems: readonly string[]
  /** The names of the shards that the leader of this one does not reach. */
  readonly unreachable: readonly string[]
  readonly move: MoveFigures | undefined
  /** The aborted attempts of the moves out of this shard that are still wanted, by the name of their target. */
  readonly aborts: readonly { readonly target: string; readonly count: number }[]
  /** For how long this process has seen the present fence; 0 without one. */
  readonly fenceMs: number
}

interface FigureSources {
  readonly map: ShardMap | undefined
  readonly moves: Pick<MoveControl, 'progress'>
  readonly control: Pick<ShardControl, 'figures'>
  isReachable(shardId: string): boolean
  health(): KnownHealth | undefined
}

/** Undefined if the group is no shard, or has been removed. */
export const shardNameOf = (record: ShardRecord | undefined): string | undefined =>
  record && shardOf(record.map, record.shardId)?.name

export function figuresOf(
  shards: FigureSources,
  record: ShardRecord | undefined,
  fenceMs: number
): ShardFigures | undefined {
  const { map } = shards
  const name = shardNameOf(record)
  const health = shards.health()
  if (map === undefined || health === undefined || record === undefined || name === undefined) return undefined
  const { owned, move, outdated = [] } = record
  const names = new Map(map.shards.map((shard) => [shard.id, shard.name]))
  return {
    ...shards.control.figures,
    name,
    shards: names.size,
    slots: sizeOf(slotsIn(owned)),
    unownedSlots: sizeOf(health.unowned),
    contestedSlots: sizeOf(unionOf(health.contested, outdated)),
    problems: health.problems,
    unreachable: map.shards.flatMap((shard) => (shards.isReachable(shard.id) ? [] : shard.name)).sort(),
    move: move && {
      source: names.get(move.sourceId) ?? move.sourceId,
      target: names.get(move.targetId) ?? move.targetId,
      step: move.step,
      slots: sizeOf(move.slots),
      progress: shards.moves.progress
    },
    aborts: [...abortsIn(record)].map(([id, count]) => ({ target: names.get(id) ?? id, count })),
    fenceMs
  }
}

function abortsIn({ shardId, operation, ended }: ShardRecord): Map<string, number> {
  const counts = new Map<string, number>()
  if (operation === undefined || !isActive(operation)) return counts
  for (const { id, sourceId, targetId, isCancelled } of operation.moves) {
    if (sourceId !== shardId || isCancelled) continue
    const attempts = ended.filter((move) => plannedIdOf(move) === id)
    if (attempts.at(-1)?.outcome === 'aborted') counts.set(targetId, (counts.get(targetId) ?? 0) + attempts.length)
  }
  return counts
}

/** Measures the age of a fence by the clock of this process. */
export class FenceAge {
  #moveId: string | undefined
  #sinceMs = 0

  /** Has to be called for each change of the record, too. */
  measure(record: ShardRecord | undefined, nowMs: number): number {
    const moveId = record?.move?.step === 'fenced' ? record.move.id : undefined
    if (moveId === undefined || moveId !== this.#moveId) this.#sinceMs = nowMs
    this.#moveId = moveId
    return nowMs - this.#sinceMs
  }
}
