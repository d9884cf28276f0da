// Asks the leaders of all shards for their state.

import { type Fields, withinMs } from '../../../../lib/internal/base.ts'
import { deadlines, msOf } from '../../../base/topology/deadlines.ts'
import type { Assessment } from '../../../base/topology/health/assessment.ts'
import type { ShardHealth } from '../../../base/topology/shards/health.ts'
import { mergeRanges, type ShardMap } from '../../../base/topology/shards/map.ts'
import type { MoveProgress } from '../../../base/topology/shards/moves.ts'
import type { ShardOperation } from '../../../base/topology/shards/operation.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { type ControlContext, mapOf } from './context.ts'

export interface Report extends Pick<ShardRecord, 'owned' | 'move'> {
  /** Of the shard's operation; 0 without one. */
  readonly serial: number
  /** Only if it is newer than that of the caller. */
  readonly operation?: ShardOperation | undefined
  /** The latest aborted attempt of each move out of this shard, by the id of the planned move. */
  readonly aborts: Readonly<Record<string, { readonly count: number; readonly reason?: string | undefined }>>
  /** Why the shard could not begin the last move that was ordered. */
  readonly refusal?: string | undefined
  readonly progress?: MoveProgress | undefined
  readonly health?: ShardHealth | undefined
  readonly assessment?: Assessment | undefined
  readonly keys?: number
  readonly bytes?: number
}

/** The result of asking the leaders of all shards once. */
export interface Poll {
  readonly map: ShardMap
  /** Each shard is in one of the two, by its id. */
  readonly reports: ReadonlyMap<string, Report>
  readonly errors: ReadonlyMap<string, string>
  /** The newest one that any shard knows. */
  readonly operation: ShardOperation | undefined
}

/** A poll has to end before the command line gives up, after 30 seconds. */
const answerMsMax = 20_000

export const newestOf = (...operations: readonly (ShardOperation | undefined)[]): ShardOperation | undefined =>
  operations.reduce((newest, each) => ((each?.serial ?? 0) > (newest?.serial ?? 0) ? each : newest))

export async function ask(
  { shards, clock }: ControlContext,
  shardId: string,
  name: string,
  fields: Fields
): Promise<Fields> {
  const answer = shards.calls.call(shardId, `control.${name}`, { fields })
  const ms = Math.min(msOf(deadlines.leader, shards.calls.syncMsOf?.(shardId)), answerMsMax)
  return (await withinMs(clock, ms, answer, `Its leader has not answered for ${Math.round(ms / 1_000)} s.`)).fields
}

/** The live map learns the slots of the answers. */
export async function pollShards(context: ControlContext, hasSizes = false): Promise<Poll> {
  const known = context.store.shard?.record?.operation
  const reports = new Map<string, Report>()
  const errors = new Map<string, string>()
  const asked = mapOf(context)
  const answers = asked.shards.map(({ id }) =>
    ask(context, id, 'report', { serial: known?.serial ?? 0, hasSizes }).then(
      (report) => reports.set(id, report as unknown as Report),
      (error: Error) => errors.set(id, error.message.replace(/\.?$/, '.'))
    )
  )
  await Promise.all(answers)
  const all = [...reports.values()]
  const learned = { ...asked, ranges: mergeRanges(asked.ranges, ...all.map(({ owned }) => owned)) }
  context.shards.learn(learned)
  const map = context.shards.map ?? learned
  for (const { id } of map.shards) if (!reports.has(id) && !errors.has(id)) errors.set(id, 'It has only just joined.')
  return { map, reports, errors, operation: newestOf(known, ...all.map(({ operation }) => operation)) }
}
