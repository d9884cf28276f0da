// Tests which changes of the members the leader refuses.
import { expect, test } from 'vitest'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { changeTo, memberListOf, storedOf } from '../../../../server/cluster/member/membership/member-list.ts'
import * as rules from '../../../../server/cluster/member/membership/rules.ts'
import { changeMembership, emptyMembership } from '../../../../server/cluster/raft/membership.ts'

const nodeOf = (id: number, name = String(id)) => ({ id, name, addresses: { peer: [`node${name}:1`], client: [] } })

function situationOf({ voters = [1, 2, 3], offline = 0, version = 7 } = {}): rules.Situation {
  const memberList = memberListOf(
    storedOf({ ...emptyMembership, voters }, { version, members: voters.map((id) => nodeOf(id)) })
  )
  return {
    leader: 1,
    voters,
    memberList,
    nowMs: 0,
    isOnline: (id) => id !== offline,
    versionOf: () => newestClusterVersion,
    releaseOf: () => '0.9.0',
    isRefused: () => false
  }
}

const request = { name: '4', as: 'voter', token: 'secret', validMs: 10 } as const
const invited = { ...situationOf(), ...rules.invite(situationOf(), request) }

test('a token admits its node as a learner', () => {
  expect(rules.admit({ ...invited, nowMs: 9 }, nodeOf(4), 'secret')).toMatchObject({
    changes: [{ kind: 'learner', id: 4 }]
  })
})

test.each([
  ['wrong', invited, 4, 'guess'],
  ['for another name', invited, 5, 'secret'],
  ['expired', { ...invited, nowMs: 10 }, 4, 'secret'],
  ['withdrawn', { ...invited, ...rules.beginRemoval(invited, '4') }, 4, 'secret'],
  ['superseded', { ...invited, ...rules.invite(invited, { ...request, token: 'newer' }) }, 4, 'secret']
])('a token that is %s is refused', (_, situation, id, token) => {
  expect(rules.admit(situation, nodeOf(id), token)).toMatchObject({ kind: 'refused' })
})

test('a node with too old a varve is refused, with a token or in the place of a member', () => {
  const situation = {
    ...invited,
    isOnline: (id: number) => id !== 3,
    memberList: { ...invited.memberList, version: 3 }
  }
  for (const node of [nodeOf(4), nodeOf(9, '3')]) {
    expect(rules.admit(situation, { ...node, version: 3 }, 'secret')).toHaveProperty('changes')
    expect(rules.admit(situation, { ...node, version: 2 }, 'secret')).toEqual({
      kind: 'refused',
      sentence: expect.stringContaining('Upgrade varve')
    })
  }
})

test('a running member is not replaced', () => {
  expect(rules.admit(situationOf(), nodeOf(9, '3'))).toMatchObject({ kind: 'waiting' })
})

test('a member is not replaced while the others are no majority', () => {
  expect(rules.admit(situationOf({ offline: 3 }), nodeOf(9, '3'))).toHaveProperty('changes')
  expect(rules.admit(situationOf({ voters: [1, 3], offline: 3 }), nodeOf(9, '3'))).toMatchObject({ kind: 'waiting' })
})

test('a member that is being removed does not come back with an empty directory', () => {
  const leaving = { ...situationOf({ offline: 3 }), ...rules.beginRemoval(situationOf(), '3') }
  expect(rules.admit(leaving, nodeOf(9, '3'))).toMatchObject({ kind: 'refused' })
})

test('a removal must leave a majority online', () => {
  expect(() => rules.beginRemoval(situationOf({ offline: 3 }), '2')).toThrow('only 1 of 2 voters')
  expect(() => rules.beginRemoval(situationOf({ voters: [1] }), '1')).toThrow('the only voter')
})

test('finalizing needs the newer varve on all members, except on offline ones if it is forced', () => {
  const old = situationOf({ offline: 3 })
  expect(() => rules.finalize({ ...old, versionOf: () => 7 }, true)).toThrow('Member 2 runs an older varve')
  expect(() => rules.finalize({ ...old, isRefused: (id) => id === 3 }, true)).toThrow('Member 3 runs an older varve')
  expect(() => rules.finalize(old, false)).toThrow('Member 3 is offline')
  expect(rules.finalize(old, true).memberList.version).toBe(newestClusterVersion)
  expect(rules.finalize(situationOf(), false).memberList.version).toBe(newestClusterVersion)
})

test.each([
  [['0.10.0', '0.9.1', '0.10.0'], 2],
  [['0.9.0', '0.9.0', '0.9.1'], 1],
  [['1.0.0', '1.0.0', '0.12.3'], 3]
])('finalizing tells the releases %j apart, although they have one cluster version', (releases, earlier) => {
  const situation = { ...situationOf({ version: newestClusterVersion }), releaseOf: (id: number) => releases[id - 1] }
  expect(() => rules.finalize(situation, true)).toThrow(`Member ${earlier} runs an older varve`)
})

test('once a member shows a third voter, any two voters are a majority for it', () => {
  const { memberList } = situationOf()
  const before = { ...emptyMembership, voters: [1, 2], learners: [3] }
  const promoted = changeMembership(before, changeTo(memberList, [{ kind: 'voter', id: 3 }]))
  expect(promoted).toMatchObject({ membership: { voters: [1, 2, 3], votersOutgoing: [] } })
})
