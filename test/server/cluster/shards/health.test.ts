// The verdicts on the owners of the slots, and the progress of a cancelled operation.
import { expect, test } from 'vitest'
import { clusterHealthOf, healthOfRecord } from '../../../../server/base/topology/shards/health.ts'
import type { ShardMap } from '../../../../server/base/topology/shards/map.ts'
import type { Move } from '../../../../server/base/topology/shards/moves.ts'
import type { ShardRecord } from '../../../../server/base/topology/shards/record.ts'
import { statusOfOperation } from '../../../../server/cluster/shards/controller/progress.ts'
import type { LinksContext } from '../../../../server/cluster/shards/links/context.ts'
import { HealthReports } from '../../../../server/cluster/shards/links/health-reports.ts'
import type { LiveMap } from '../../../../server/cluster/shards/links/live-map.ts'

const all = { first: 0, last: 16_383, shardId: 'a', epoch: 1 }
const slots = [[0, 99]] as const
/** After a move from a to b. */
const map: ShardMap = {
  id: 'cluster',
  shards: ['a', 'b'].map((id) => ({ id, name: id, members: [], leaderId: undefined, stamp: [0, 1, 0] })),
  removedIds: [],
  ranges: [
    { first: 0, last: 99, shardId: 'b', epoch: 2 },
    { ...all, first: 100 }
  ]
}

test.each([
  ['a', undefined, [], slots],
  ['a', 'copying', [], slots],
  ['a', 'fenced', [], []],
  ['b', undefined, slots, []],
  ['b', 'receiving', slots, []]
] as const)('the record of %s from before the end of the move, at the step %s', (shardId, step, unowned, contested) => {
  const move = step && ({ step, slots } as unknown as Move)
  const record: ShardRecord = { formatVersion: 1, shardId, owned: shardId === 'a' ? [all] : [], ended: [], map, move }
  const health = clusterHealthOf(map, new Map([[shardId, healthOfRecord(record, map)]]))
  expect(health).toMatchObject({ unowned, contested })
  expect(health.problems).toEqual(step === 'fenced' ? [] : [expect.stringMatching(/0-99.*varve shards rejoin/)])
})

test('a follower that only lags behind a move is not outdated, although no leader has told it so', () => {
  const problemWith = (recordedMap: ShardMap) => {
    const record: ShardRecord = { formatVersion: 1, shardId: 'b', owned: [], ended: [], map: recordedMap }
    const view = { ownId: '1', members: [{ id: '1', role: 'follower' }] }
    const context = { state: { record }, view } as unknown as LinksContext
    const live = { map, ownId: 'b', own: map.shards[1], others: [] } as unknown as LiveMap
    return new HealthReports(context, live, () => true).known?.ownProblem
  }
  expect(problemWith({ ...map, ranges: [all] })).toBeUndefined()
  expect(problemWith(map)).toContain('0-99')
})

test('an owner that is unknown, or unreachable from one shard, is a problem', () => {
  expect(clusterHealthOf({ ...map, shards: map.shards.slice(0, 1) }, new Map())).toMatchObject({
    unowned: slots,
    problems: ['No known shard owns the slots 0-99.']
  })
  expect(clusterHealthOf(map, new Map([['a', { missing: [], contested: [], unreachable: ['b'] }]]))).toMatchObject({
    unreachable: ['b'],
    problems: [expect.stringContaining('b is unreachable from a')]
  })
})

test.each(['cancelling', 'cancelled'] as const)('a %s removal counts no cancelled move as progress', (state) => {
  const moves = [{ id: 'move', sourceId: 'b', targetId: 'a', slots, fromEpoch: 2, isCancelled: true }]
  const operation = { id: 'id', serial: 2, kind: 'remove', state, moves, bytesPerSecond: 1, startedAt: 0 } as const
  const reports = new Map([['b', { owned: map.ranges.slice(0, 1), serial: 2, aborts: {} }]])
  expect(statusOfOperation(operation, { map, reports, errors: new Map(), operation }).share).toBe(0)
})
