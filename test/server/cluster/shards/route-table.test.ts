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
  expect([routes.ownerOf(9), routes.addressOf(9), routes.addressOf(10)]).toEqual(['a', 'a:3', undefined])
  expect(routes.membersOf('a').map(({ port }) => port)).toEqual([3, 2, 1])
})

test('a new leader concerns all slots of its shard, and a redirect only one', () => {
  const routes = new RouteTable(mapWith('a', 1))
  expect(routes.addressOf(0)).toBe('a:3')
  routes.learnLeader('a:2')
  routes.learnLeader('c:1')
  routes.learnRedirect(1, 'c:1')
  expect([0, 1, 2].map((slot) => routes.addressOf(slot))).toEqual(['a:2', 'c:1', 'a:2'])
})

test('only a later map of the same cluster moves a slot', () => {
  const routes = new RouteTable(mapWith('a', 1))
  expect([routes.learn(mapWith('b', 2, 'other')), routes.learn(mapWith('b', 0))]).toEqual([false, true])
  expect(routes.addressOf(0)).toBe('a:3')
  routes.learn(mapWith('b', 2))
  expect(routes.addressOf(0)).toBe('b:3')
})
