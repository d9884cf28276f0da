// The decisions of the controller, on maps and reports alone.
import { expect, test } from 'vitest'
import { mergeRanges, type ShardMap, slotsOfShard } from '../../../../../server/base/topology/shards/map.ts'
import type { Move } from '../../../../../server/base/topology/shards/moves.ts'
import type { PlannedMove, ShardOperation } from '../../../../../server/base/topology/shards/operation.ts'
import { sizeOf, without } from '../../../../../server/base/topology/shards/slot-set.ts'
import type { ShardChange, Transfer } from '../../../../../server/base/topology/shards/status.ts'
import { decideChange } from '../../../../../server/cluster/shards/controller/changes.ts'
import { planTransfers } from '../../../../../server/cluster/shards/controller/plan.ts'
import type { Poll, Report } from '../../../../../server/cluster/shards/controller/poll.ts'
import { endOf, startable, statusOfOperation } from '../../../../../server/cluster/shards/controller/progress.ts'

/** The shards s0, s1 and so on, with these numbers of slots. */
function mapWith(...sizes: number[]): ShardMap {
  const shards = sizes.map((_, i) => ({
    id: `s${i}`,
    name: `s${i}`,
    members: [],
    leaderId: undefined,
    stamp: [0, 0, 0] as const
  }))
  let end = 0
  const ranges = sizes.flatMap((size, i) => {
    end += size
    return size === 0 ? [] : { first: end - size, last: end - 1, shardId: `s${i}`, epoch: 1 }
  })
  return { id: 'cluster', shards, ranges, removedIds: [] }
}

function after(map: ShardMap, transfers: readonly Transfer[], epoch = 2): ShardMap {
  for (const { slots, sourceId } of transfers) expect(without(slots, slotsOfShard(map, sourceId))).toEqual([])
  const moved = transfers.flatMap(({ slots, targetId }) =>
    slots.map(([first, last]) => ({ first, last, shardId: targetId, epoch }))
  )
  return { ...map, ranges: mergeRanges(map.ranges, moved) }
}

const sizesOf = (map: ShardMap): number[] => map.shards.map(({ id }) => sizeOf(slotsOfShard(map, id)))

function pollOf(
  map: ShardMap,
  operation?: ShardOperation,
  special: Record<string, Partial<Report> | 'down'> = {}
): Poll {
  const [reports, errors] = [new Map<string, Report>(), new Map<string, string>()]
  for (const { id } of map.shards) {
    const [more, owned] = [special[id], map.ranges.filter(({ shardId }) => shardId === id)]
    if (more === 'down') errors.set(id, 'It is down.')
    else reports.set(id, { owned, serial: operation?.serial ?? 0, aborts: {}, ...more })
  }
  return { map, reports, errors, operation }
}

const decided = (change: ShardChange, poll: Poll): ShardOperation => decideChange(change, poll, 1) as ShardOperation
const rebalance = { kind: 'rebalance' } as const
const attemptOf = (move: PlannedMove | undefined, step: Move['step']): Partial<Report> => ({
  move: { ...(move as PlannedMove), id: `${move?.id}.1.x`, step, epoch: 2, startedAt: 0, bytesPerSecond: 1 }
})

function outlookOf(poll: Poll): string | string[] {
  const operation = poll.operation as ShardOperation
  const status = statusOfOperation(operation, poll)
  return (
    endOf(operation, status, poll)?.state ??
    startable(status.moves, poll).map((move) => `${move.sourceId}>${move.targetId}`)
  )
}

test.each([
  [[16_384, 0, 0]],
  [[5_462, 5_461, 5_461, 0]],
  [[1, 9_000, 0, 7_000, 383]],
  [[16_384, ...new Array<number>(99).fill(0)]]
])('a rebalance needs fewer moves than shards, and the next one needs none (%#)', (sizes) => {
  const transfers = planTransfers(mapWith(...sizes))
  const balanced = after(mapWith(...sizes), transfers)
  expect(transfers.length).toBeLessThan(sizes.length)
  expect(transfers.filter(({ targetId }) => transfers.some(({ sourceId }) => sourceId === targetId))).toEqual([])
  expect(Math.max(...sizesOf(balanced)) - Math.min(...sizesOf(balanced))).toBeLessThanOrEqual(1)
  expect(planTransfers(balanced)).toEqual([])
})

test('a removal moves only the slots of that shard, to the smallest others', () => {
  const map = mapWith(10_000, 4_000, 2_000, 384)
  expect(sizesOf(after(map, planTransfers(map, 's1')))).toEqual([10_000, 0, 3_192, 3_192])
})

test('disjoint pairs move in parallel, and a shard has one move at a time, including its cleanup', () => {
  const wide = mapWith(8_192, 8_192, 0, 0)
  expect(outlookOf(pollOf(wide, decided(rebalance, pollOf(wide))))).toEqual(['s0>s2', 's1>s3'])
  const map = mapWith(16_384, 0, 0)
  const operation = decided(rebalance, pollOf(map))
  const { moves } = operation
  expect(outlookOf(pollOf(map, operation))).toEqual(['s0>s1'])
  expect(outlookOf(pollOf(map, operation, { s1: 'down' }))).toEqual(['s0>s2'])
  expect(outlookOf(pollOf(after(map, moves.slice(0, 1)), operation, { s0: attemptOf(moves[0], 'cleaning') }))).toEqual(
    []
  )
  expect(outlookOf(pollOf(after(map, moves), operation, { s0: attemptOf(moves[1], 'cleaning') }))).toEqual([])
  expect(outlookOf(pollOf(after(map, moves), operation, { s0: 'down' }))).toEqual([])
  expect(outlookOf(pollOf(after(map, moves), operation))).toBe('done')
})

test('an old operation does not move slots that have left and returned', () => {
  const map = mapWith(16_384, 0)
  const operation = decided(rebalance, pollOf(map))
  const moved = after(map, operation.moves)
  expect(outlookOf(pollOf(after(moved, planTransfers(moved, 's1'), 3), operation))).toBe('done')
})

test('a cancellation ends when the source knows it and the target has cleaned up', () => {
  const map = mapWith(16_384, 0)
  const operation = { ...decided({ kind: 'cancel' }, pollOf(map, decided(rebalance, pollOf(map)))), serial: 2 }
  expect(outlookOf(pollOf(map, operation, { s0: { serial: 1 } }))).toEqual([])
  expect(outlookOf(pollOf(map, operation, { s1: attemptOf(operation.moves[0], 'cleaning') }))).toEqual([])
  expect(outlookOf(pollOf(map, operation, { s1: 'down' }))).toBe('cancelled')
})

test('a lost shard can be removed only if it cannot have slots', () => {
  const map = mapWith(16_000, 384, 0)
  const remove = (name: string, special = {}) =>
    decided({ kind: 'remove', name }, pollOf(map, undefined, { [name]: 'down', ...special }))
  expect(remove('s2')).toMatchObject({ moves: [], shard: { id: 's2' } })
  expect(() => remove('s1')).toThrow('The shard s1 does not answer')
  expect(() => remove('s2', { s0: attemptOf(decided(rebalance, pollOf(map)).moves[1], 'fenced') })).toThrow(
    'earlier move'
  )
})

test('a removal never ends with a removed shard that has slots', () => {
  const operation = decided({ kind: 'remove', name: 's1' }, pollOf(mapWith(16_384, 0)))
  expect(outlookOf(pollOf(mapWith(16_384, 0), operation))).toBe('done')
  expect(outlookOf(pollOf(mapWith(16_000, 384), operation))).toBe('cancelled')
})
