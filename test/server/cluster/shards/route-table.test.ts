import { expect, test } from 'vitest'
import type { Shard, ShardMap, ShardMember } from '../../../../server/base/topology/shards/map.ts'
import { RouteTable } from '../../../../server/base/topology/shards/route-table.ts'

/** The first member is offline, and the last one leads. */
const shard = (id: string): Shard => ({
  id,
  name: id,
  members: [1, 2, 3].map((port) => ({ id: `${id}${port}`, host: id, port, isOnline: port > 1 }) as ShardMember),
  leaderId: `${id}3`,
  stamp: [0, 0, 0]
})

const mapWith = (shardId: string, epoch: number, id = 'cluster'): ShardMap => ({
  id,
  shards: [shard('a'), shard('b')],
  removedIds: [],
  ranges: [{ first: 0, last: 9, shardId, epoch }]
})

test('a slot goes to the leader of its owner, and an offline member is tried last', () => {
  const routes = new RouteTable(mapWith('a', 1))
  expect([routes.ownerOf(9), routes.ownerOf(10)]).toEqual(['a', undefined])
  expect(routes.membersOf('a').map(({ port }) => port)).toEqual([3, 2, 1])
})

test('only a later map of the same cluster moves a slot', () => {
  const routes = new RouteTable(mapWith('a', 1))
  expect([routes.learn(mapWith('b', 2, 'other')), routes.learn(mapWith('b', 0))]).toEqual([false, true])
  expect(routes.ownerOf(0)).toBe('a')
  routes.learn(mapWith('b', 2))
  expect(routes.ownerOf(0)).toBe('b')
})
