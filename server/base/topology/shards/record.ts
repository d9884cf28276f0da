// The system record `shard`. A group serves a slot only if this record says so; without it, the group serves all slots.

import { fieldsOf } from '../../../../lib/internal/base.ts'
import type { OwnedRange, ShardMap } from './map.ts'
import { parseMap, parseRanges } from './map-parser.ts'
import type { EndedMove, Move } from './moves.ts'
import type { ShardOperation } from './operation.ts'
import type { Slots } from './slot-set.ts'

export const shardRecordKey = 'shard'

/** The system key that stays when the last shard becomes a cluster without shards. */
export const formerShardKey = 'shard:left'

export interface Suspension {
  readonly cause: 'copy' | 'replaced' | 'removed'
  readonly sinceMs: number
}

export interface ShardRecord {
  readonly formatVersion: 1
  readonly shardId: string
  /** In ascending order. It includes the slots of a fenced move, which are not served. */
  readonly owned: readonly OwnedRange[]
  readonly move?: Move | undefined
  /** The latest moves whose outcome is decided, the newest one last. */
  readonly ended: readonly EndedMove[]
  /** The latest operation of the cluster that the controller has announced to this shard. */
  readonly operation?: ShardOperation | undefined
  /** The group serves none of `owned` (suspension.ts). */
  readonly suspension?: Suspension | undefined
  /** The slots that were taken from `owned` without a move, and whose keys are still stored. It is never empty. */
  readonly outdated?: Slots | undefined
  /** The name with which the cluster was forked from another one. */
  readonly fork?: string | undefined
  /** The last known map. */
  readonly map: ShardMap
}

const steps: readonly unknown[] = ['copying', 'fenced', 'receiving', 'cleaning'] satisfies Move['step'][]

/** Checks all fields on which ownership depends, and throws an error that names the first fault. */
export function parseRecord(value: unknown): ShardRecord {
  const { formatVersion, shardId, owned, move, ended, map, outdated, suspension } = fieldsOf(value)
  if (formatVersion !== 1) throw new Error('The record has an unknown format.')
  if (typeof shardId !== 'string' || !Array.isArray(ended)) throw new Error('The record is incomplete.')
  parseRanges(owned)
  parseMap(map)
  if (suspension !== undefined && !Number.isSafeInteger(fieldsOf(suspension)['sinceMs']))
    throw new Error('The record has an invalid suspension.')
  if (outdated !== undefined && !(Array.isArray(outdated) && outdated.every(Array.isArray)))
    throw new Error('The record has invalid outdated slots.')
  if (move !== undefined) {
    const { step, slots, epoch } = fieldsOf(move)
    if (!steps.includes(step) || !Array.isArray(slots) || !slots.every(Array.isArray))
      throw new Error('The record has an invalid move.')
    parseRanges(slots.map(([first, last]) => ({ first, last, shardId, epoch })))
  }
  return value as ShardRecord
}
