// The text of `varve shards status`, and of the moves in a plan.
import { concernsOf } from '../../base/topology/health/assessment.ts'
import { briefSlotsText, clusterHealthOf, problemOf, type ShardHealth } from '../../base/topology/shards/health.ts'
import { type ShardMap, shardOf } from '../../base/topology/shards/map.ts'
import { type ShardOperation, titleOf } from '../../base/topology/shards/operation.ts'
import { intersectionOf, type Slots, sizeOf } from '../../base/topology/shards/slot-set.ts'
import type { ShardStatus, ShardsStatus, Transfer } from '../../base/topology/shards/status.ts'
import { slotCount } from '../../base/topology/slots.ts'
import { alignedRows, plural, sizeText } from '../../tooling/terminal/output.ts'

const pictureColumns = 32

const percent = (share: number): string => `${Math.floor(100 * share)} %`

export const rateText = ({ bytesPerSecond }: ShardOperation): string => `${sizeText(bytesPerSecond)}/s`

export function moveText({ sourceId, targetId, slots }: Transfer, map: ShardMap): string {
  const [source, target] = [sourceId, targetId].map((id) => shardOf(map, id)?.name ?? id)
  return `${source} -> ${target}: ${plural(sizeOf(slots), 'slot')} (${briefSlotsText(slots)})`
}

function pictureOf({ id, slots, move }: ShardStatus): string {
  const width = slotCount / pictureColumns
  const marks = Array.from({ length: pictureColumns }, (_, i) => {
    const count = (set: Slots): number => sizeOf(intersectionOf(set, [[i * width, (i + 1) * width - 1]]))
    if (move !== undefined && move.step !== 'cleaning' && count(move.slots) > 0) return move.sourceId === id ? '>' : '<'
    return count(slots) === width ? '#' : count(slots) > 0 ? '+' : '.'
  })
  return marks.join('')
}

const healthOf = ({ missingSlots = [], contestedSlots = [], reason, unreachableIds }: ShardStatus): ShardHealth => ({
  missing: missingSlots,
  contested: contestedSlots,
  reason,
  unreachable: unreachableIds
})

function stateOf(shard: ShardStatus, all: readonly ShardStatus[]): string {
  if (problemOf(shard.name, healthOf(shard)) !== undefined) return 'outdated'
  if (!shard.isReachable || all.some(({ unreachableIds }) => unreachableIds?.includes(shard.id))) return 'unreachable'
  return shard.move?.step ?? 'ok'
}

export const shardLines = ({ shards }: ShardsStatus): string[] =>
  alignedRows([
    [
      'shard',
      `0${String(slotCount - 1).padStart(pictureColumns - 1)}`,
      'slots',
      'keys',
      'size',
      'leader',
      'members',
      'state'
    ],
    ...shards.map((shard) => [
      shard.name,
      pictureOf(shard),
      String(shard.slotCount),
      String(shard.keys ?? '-'),
      shard.bytes === undefined ? '-' : sizeText(shard.bytes),
      shard.leader ?? '-',
      shard.health?.verdict ?? 'unchecked',
      stateOf(shard, shards)
    ])
  ])

function operationLines({ operation, lastOperation: last, map }: ShardsStatus): string[] {
  if (operation === undefined) return last === undefined ? [] : [`last operation: ${titleOf(last)}, ${last.state}`]
  return [
    `${titleOf(operation)}: ${operation.state}, ${percent(operation.share)}, at most ${rateText(operation)} for each move`,
    ...operation.moves.flatMap(({ state, share, obstacle, ...move }) => [
      `  ${moveText(move, map)}, ${state}${share > 0 && share < 1 ? `, ${percent(share)}` : ''}`,
      ...(obstacle === undefined ? [] : [`    ${obstacle}`])
    ])
  ]
}

/** Empty if each slot has one owner, and all shards reach each other. */
export const problemsOf = ({ map, shards }: ShardsStatus): string[] => [
  ...shards.flatMap(({ name, error }) => (error === undefined ? [] : `${name} is unreachable: ${error}`)),
  ...clusterHealthOf(map, new Map(shards.map((shard) => [shard.id, healthOf(shard)]))).problems
]

/** The concerns about the members of each shard. Unlike problems, they do not change an exit code. */
const warningsOf = (shards: readonly ShardStatus[]): string[] =>
  shards.flatMap(({ name, health }) =>
    health === undefined ? [] : concernsOf(health).map((text) => `${name}: ${text}`)
  )

export function statusLines(status: ShardsStatus): string[] {
  const { controller, etcd } = status
  return [
    ...shardLines(status),
    '(# owned, + partly owned, > leaving, < arriving)',
    '',
    ...problemsOf(status),
    ...warningsOf(status.shards),
    ...operationLines(status),
    `controller: ${controller === undefined ? 'none' : `member ${controller.member} of ${controller.shard}`}`,
    etcd.isAvailable
      ? `etcd: available at ${etcd.endpoints.join(', ')}, prefix ${etcd.prefix}`
      : `etcd: unavailable, so the shards cannot be changed. ${etcd.error}`
  ]
}
