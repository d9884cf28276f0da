// The text of `varve shards status`, and of the moves in a plan.
import { type ShardMap, shardOf } from '../../topology/shards/map.ts'
import { type ShardOperation, titleOf } from '../../topology/shards/operation.ts'
import { intersectionOf, type Slots, sizeOf, slotsText } from '../../topology/shards/slot-set.ts'
import type { ShardStatus, ShardsStatus, Transfer } from '../../topology/shards/status.ts'
import { slotCount } from '../../topology/slots.ts'
import { plural } from '../local/copying.ts'
import { alignedRows, sizeText } from '../terminal/output.ts'

const pictureColumns = 32
const shownRangesMax = 4

const percent = (share: number): string => `${Math.floor(100 * share)} %`

export const rateText = ({ bytesPerSecond }: ShardOperation): string => `${sizeText(bytesPerSecond)}/s`

export function moveText({ sourceId, targetId, slots }: Transfer, map: ShardMap): string {
  const [source, target] = [sourceId, targetId].map((id) => shardOf(map, id)?.name ?? id)
  const ranges = `${slotsText(slots.slice(0, shownRangesMax))}${slots.length > shownRangesMax ? ' ...' : ''}`
  return `${source} -> ${target}: ${plural(sizeOf(slots), 'slot')} (${ranges})`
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

export const shardLines = ({ shards }: ShardsStatus): string[] =>
  alignedRows([
    ['shard', `0${String(slotCount - 1).padStart(pictureColumns - 1)}`, 'slots', 'keys', 'size', 'leader', 'state'],
    ...shards.map((shard) => [
      shard.name,
      pictureOf(shard),
      String(shard.slotCount),
      String(shard.keys ?? '-'),
      shard.bytes === undefined ? '-' : sizeText(shard.bytes),
      shard.leader ?? '-',
      !shard.isReachable ? 'unreachable' : shard.missingSlots?.length ? 'outdated' : (shard.move?.step ?? 'ok')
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

function faultLines({ name, error, missingSlots = [] }: ShardStatus): string[] {
  if (error !== undefined) return [`${name} is unreachable: ${error}`]
  if (missingSlots.length === 0) return []
  return [
    `${name} does not serve its slots ${slotsText(missingSlots)}, because its disks are older than a move.`,
    '  Start its members with their current disks. If those are lost, use "varve shards rejoin".'
  ]
}

export function statusLines(status: ShardsStatus): string[] {
  const { shards, controller, etcd } = status
  return [
    ...shardLines(status),
    '(# owned, + partly owned, > leaving, < arriving)',
    '',
    ...shards.flatMap(faultLines),
    ...operationLines(status),
    `controller: ${controller === undefined ? 'none' : `member ${controller.member} of ${controller.shard}`}`,
    etcd.isAvailable
      ? `etcd: available at ${etcd.endpoints.join(', ')}, prefix ${etcd.prefix}`
      : `etcd: unavailable, so the shards cannot be changed. ${etcd.error}`
  ]
}
