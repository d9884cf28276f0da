// Tests the cost of a read for the group: which peers the leader asks to confirm its leadership, and when it need not
// ask any.
import { expect, test } from 'vitest'
import type { PeerMessage } from '../../../../server/cluster/raft/types.ts'
import { Group } from '../support/group.ts'

/** The no-op of the first leader. */
const committed = 2

/** Returns the peers that were sent heartbeats since the last call. */
function heartbeats(group: Group): readonly number[] {
  const sent = group.sent.splice(0)
  return sent.flatMap((message) => (message.kind === 'heartbeat' ? [message.to] : []))
}

/** Node `id` requests a read, and all messages are delivered. */
function read(group: Group, id: number): readonly number[] {
  const { reads } = group.member(id)
  reads.length = 0
  const asked = group.node(id).readIndex()
  group.settle()
  return reads.map((answer) => (answer.id === asked ? answer.index : -1))
}

test('the leader asks only a quorum: the peers that answered first', () => {
  const group = new Group(5).elect(1)
  group.isLost = ({ from }) => from === 2 || from === 4
  group.tick(1)
  group.isLost = () => false
  heartbeats(group)
  expect(read(group, 1)).toEqual([committed])
  expect(heartbeats(group)).toEqual([3, 5])
})

test('if one of them is silent, the next heartbeat asks all peers, and later reads ask another one', () => {
  const group = new Group(3).elect(1)
  expect(read(group, 1)).toEqual([committed])
  const [first] = heartbeats(group)
  const other = first === 2 ? 3 : 2
  group.crash(first ?? 0)
  expect(read(group, 1)).toEqual([])
  expect(heartbeats(group)).toEqual([first])
  group.tick(1)
  expect(group.member(1).reads).toHaveLength(1)
  heartbeats(group)
  expect(read(group, 1)).toEqual([committed])
  expect(heartbeats(group)).toEqual([other])
})

test('a request from a follower in the leader’s term counts as its response', () => {
  const group = new Group(3).elect(1)
  heartbeats(group)
  expect(read(group, 2)).toEqual([committed])
  expect(heartbeats(group)).toEqual([])
  // With two more voters, these two nodes are not a quorum.
  const larger = new Group(5).elect(1)
  heartbeats(larger)
  expect(read(larger, 2)).toEqual([committed])
  expect(heartbeats(larger)).toHaveLength(2)
})

test('a lease ends before the shortest election timeout that any node may have', () => {
  const group = new Group(3, { config: { reads: 'lease', electionTicks: 100, electionTicksMin: 10 } }).elect(1)
  group.tick(1)
  group.isLost = () => true
  expect(read(group, 1)).toEqual([committed])
  for (let ticks = 0; ticks < 10; ticks++) group.tick(1)
  expect(read(group, 1)).toEqual([])
})

test('a request from another term confirms nothing', () => {
  const group = new Group(3).elect(1)
  const isAnswer = ({ kind }: PeerMessage) => kind === 'heartbeatResponse'
  group.isLost = isAnswer
  heartbeats(group)
  group.node(1).step({ kind: 'readIndex', from: 2, to: 1, term: 0, id: 7 })
  group.settle()
  expect(heartbeats(group)).toHaveLength(1)
  expect(group.sent.filter(({ kind }) => kind === 'readIndexResponse')).toEqual([])
  group.isLost = () => false
  group.tick(1)
  expect(group.sent.filter(({ kind }) => kind === 'readIndexResponse')).toHaveLength(1)
})
