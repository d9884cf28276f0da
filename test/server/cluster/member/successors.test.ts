// Which member a leader hands over to.
import { expect, test } from 'vitest'
import native from '#native'
import { rankSuccessors } from '../../../../server/cluster/member/successors.ts'
import { emptyMembership } from '../../../../server/cluster/raft/membership.ts'
import type { ProgressStatus } from '../../../../server/cluster/raft/types.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { ServedMembers } from '../support/served-members.ts'
import { runSuccessors } from '../support/successors.ts'

test('the ranking prefers a connection, then the will to lead, the longest log, activity and nearness', () => {
  const peer = (id: number, match = 10, isActive = true) => ({ id, match, isActive }) as ProgressStatus
  const [own, learner, offline, unwilling, lagging, inactive, far, best] = [1, 2, 3, 4, 5, 6, 7, 8] as const
  const progress = [own, learner, offline, unwilling].map((id) => peer(id))
  progress.push(peer(lagging, 9), peer(inactive, 10, false), peer(far), peer(best))
  const membership = { ...emptyMembership, voters: [1, 3, 4, 5, 6, 7, 8], learners: [learner] }
  const ranked = rankSuccessors(
    { id: own, membership, progress },
    {
      isConnected: (id) => id !== offline,
      mayLead: (id) => id !== unwilling,
      isFarther: (id, other) => id === far && other !== far
    }
  )
  expect(ranked.map(({ id }) => id)).toEqual([best, far, inactive, lagging, unwilling, offline])
})

const troubles = {
  full({ members }: ServedMembers, id: number) {
    native.memoryCapacity(members.node(id).fs, 1)
    members.node(id).member?.checkSpace()
  },
  drained({ members }: ServedMembers, id: number) {
    for (const { store } of members.nodes)
      Object.assign(store?.cluster ?? {}, { drains: { member: { id: String(id) } } })
  }
}

test.each([
  ['full', 2, '3'],
  ['full', 3, '2'],
  ['drained', 2, '3'],
  ['drained', 3, '2']
] as const)('a stopping leader passes over the %s member %i', async (trouble, id, successor) => {
  const group = await ServedMembers.start(seedOf('successors'))
  await group.members.quiet()
  troubles[trouble](group, id)
  await group.members.pass(30)
  expect(await group.members.store(1).cluster?.transferLeadership()).toBe(successor)
})

test('a leader that stops, or whose disk fails, hands over to a member that can lead', async () => {
  const first = seedOf('successors')
  for (let seed = first; seed < first + campaign('successors', { short: 6, long: 300 }); seed++)
    expect(await runSuccessors({ seed }), `seed ${seed}`).toEqual({})
})
