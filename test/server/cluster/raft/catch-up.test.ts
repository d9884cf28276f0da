// Tests the rate at which the core sends a returning peer the entries that it has missed.
import { expect, test } from 'vitest'
import { Group } from '../support/group.ts'

const words = (count: number): string[] => Array(count).fill('w'.repeat(100))
const start = (): Group => new Group(3, { config: { messageBytesMax: 0, catchUpBytesPerTick: 200 } }).elect(1).tick(1)
const lagOf = (group: Group): number => group.node(1).status().lastIndex - group.node(3).status().lastIndex

/** Node 3 has missed 50 entries, and has been back for one tick. */
function returned(): Group {
  const group = start().crash(3)
  group.node(1).reportUnreachable(3)
  group.propose(1, ...words(50))
  return group.restart(3).tick(1)
}

test.each([0, 10])('a returning peer gains at the configured rate while %i entries are written per tick', (count) => {
  const group = returned()
  expect(lagOf(group)).toBe(48)
  for (let tick = 0; tick < 5; tick++) {
    for (const word of words(count)) group.propose(1, word)
    group.tick(1)
  }
  expect(lagOf(group)).toBe(38)
})

test('the check of the quorum does not lift the limit', () => {
  expect(lagOf(returned().tick(1, 20))).toBe(8)
})

test('a peer that is needed for a majority is not delayed', () => {
  const group = returned().crash(2)
  group.node(1).reportUnreachable(2)
  group.propose(1, 'last')
  expect(group.words(1).at(-1)).toBe('last')
})

test('a peer that is to become the leader is not delayed', () => {
  const group = returned()
  group.node(1).transferLeader(3)
  expect(group.settle().leaders).toEqual([3])
})

test('a peer that was slow but stayed connected is not delayed', () => {
  const group = start()
  group.slow.add(3)
  group.propose(1, ...words(400))
  group.tick(1).slow.clear()
  expect(lagOf(group.sync(3).settle())).toBe(0)
})
