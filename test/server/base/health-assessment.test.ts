// Tests the assessment of a cluster: the count of the failures that it survives, and the findings for each member.
import { describe, expect, test } from 'vitest'
import { PeerDispatcher } from '../../../server/base/peers/dispatcher.ts'
import { encodePeerMessage } from '../../../server/base/peers/messages.ts'
import type { CatchUp } from '../../../server/base/topology/catch-up.ts'
import type { Condition } from '../../../server/base/topology/condition.ts'
import { assessCluster } from '../../../server/base/topology/health/assessment.ts'
import { Conditions } from '../../../server/base/topology/health/conditions.ts'
import type { AssessedView } from '../../../server/base/topology/health/findings.ts'
import { MemberStates } from '../../../server/base/topology/member-states.ts'
import type { ClusterMember, ClusterView } from '../../../server/base/topology/view.ts'

const well: Condition = { unreachable: [], lookups: [] }

/**
 * Each letter is a member, of which the first one leads and is asked. v: a voter that works, x: offline, b: behind,
 * u: without reports, l: a learner, k: an offline learner.
 */
function assess(
  letters: string,
  view: Partial<AssessedView> = {},
  conditions: Record<string, Partial<Condition>> = {}
) {
  const letterOf = (id: string) => letters[Number(id) - 1] as string
  const members = [...letters].map((letter, i): ClusterMember => {
    const role = i === 0 ? 'leader' : 'lk'.includes(letter) ? 'learner' : 'follower'
    return { id: `${i + 1}`, name: `${i + 1}`, host: '', port: 0, tls: false, role }
  })
  const peers = members.slice(1).map(({ id }) => ({ id, isConnected: !'xk'.includes(letterOf(id)), matchIndex: 0 }))
  return assessCluster({
    view: { members, peers, ownId: '1', lastIndex: 0, ...view },
    conditionOf: (id) =>
      'xku'.includes(letterOf(id))
        ? undefined
        : { ...well, ...(letterOf(id) === 'b' && { trouble: 'stale' }), ...conditions[id] }
  })
}

const textsOf = (...args: Parameters<typeof assess>) => assess(...args).findings.map(({ text }) => text)

test.each([
  ['v', 'at-risk', 0],
  ['vll', 'at-risk', 0],
  ['vv', 'at-risk', 0],
  ['vx', 'unavailable', 0],
  ['vvv', 'healthy', 1],
  ['vvx', 'at-risk', 0],
  ['vvb', 'at-risk', 0],
  ['vvxl', 'at-risk', 0],
  ['vvvk', 'degraded', 1],
  ['vbx', 'unavailable', 0],
  ['vvu', 'unchecked', 1],
  ['vux', 'at-risk', 0],
  ['vvvv', 'healthy', 1],
  ['vvvx', 'at-risk', 0],
  ['vvxx', 'unavailable', 0],
  ['vvvvv', 'healthy', 2],
  ['vvvvx', 'degraded', 1],
  ['vvvbx', 'at-risk', 0],
  ['vvxxx', 'unavailable', 0]
])('the members %s are %s, and survive %i more failures', (letters, verdict, failuresTolerated) => {
  expect(assess(letters)).toMatchObject({ verdict, failuresTolerated })
})

test('the summary counts the voters', () => {
  expect(['v', 'vv', 'vvx', 'vbx', 'vvvvv', 'vvu'].map((letters) => assess(letters).summary)).toEqual([
    'One more failure would stop the cluster: there is only 1 voter. It takes 3 voters to survive a failure.',
    'One more failure would stop the cluster: 2 of 2 voters work. It takes 3 voters to survive a failure.',
    'One more failure would stop the cluster: 2 of 3 voters work.',
    'Writes may wait or fail: 1 of 3 voters works, which is no majority.',
    'The cluster survives 2 more failures: 5 of 5 voters work.',
    'The cluster survives one more failure, if the unchecked members work.'
  ])
})

test('a joint membership is as weak as its weaker half', () => {
  const joint = (...halves: string[]) => ({ voterSets: halves.map((half) => [...half]) })
  expect(assess('vvxv', joint('124', '123'))).toMatchObject({
    verdict: 'at-risk',
    summary: expect.stringContaining('2 of 3 voters work during a change of members')
  })
  expect(assess('vvv', joint('123', '12')).verdict).toBe('at-risk')
  expect(assess('vvvvv', joint('12345', '123')).failuresTolerated).toBe(1)
  // The member list no longer has the outgoing voter.
  expect(assess('vvv', joint('123', '129')).verdict).toBe('at-risk')
})

test('followers that do not reach each other could not replace the leader', () => {
  const cut = { 2: { unreachable: ['3'] } }
  expect(assess('vvv', {}, cut)).toMatchObject({ verdict: 'at-risk', findings: [{ kind: 'cut', member: '2' }] })
  expect(assess('vvvvv', {}, cut)).toMatchObject({ verdict: 'degraded', failuresTolerated: 1 })
  expect(assess('vvx', {}, cut).findings).toMatchObject([{ kind: 'offline' }])
})

test('the leader judges a member without reports by its lag', () => {
  expect(assess('vvu', { lastIndex: 10_001 })).toMatchObject({ verdict: 'at-risk', findings: [{ kind: 'behind' }] })
})

test.each(['damaged', 'stopped', 'stalled', 'silent'] as const)('a voter that is %s does not count', (trouble) => {
  expect(assess('vvv', {}, { 3: { trouble } })).toMatchObject({ verdict: 'at-risk', findings: [{ kind: trouble }] })
})

test('the malformed parts of a report are dropped', () => {
  const peerMessages = new PeerDispatcher<string>()
  const view = {
    ownId: '1',
    members: [],
    peers: [],
    peerMessages,
    states: new MemberStates()
  } as unknown as ClusterView
  const conditions = new Conditions(view, () => undefined)
  conditions.start()
  const odd = [null, 7, { toString: 1 }]
  for (const body of [
    ...odd,
    { unreachable: 'x', lookups: 1 },
    { unreachable: odd, lookups: odd.map((id) => ({ id })) }
  ]) {
    peerMessages.dispatch('2', encodePeerMessage('condition', body))
    expect(conditions.of('2')).toEqual(well)
  }
})

test('a stop of the writes is recent for three ticks, unless the member has started with it', () => {
  let trouble: 'stopped' | undefined = 'stopped'
  const conditions = new Conditions({ members: [], peers: [] } as unknown as ClusterView, () => trouble)
  const beforeTick = () => {
    const { hasJustStopped } = conditions
    conditions.tick()
    return hasJustStopped
  }
  conditions.start()
  expect(beforeTick()).toBe(false)
  for (let stop = 0; stop < 2; stop++) {
    trouble = undefined
    expect(beforeTick()).toBe(false)
    trouble = 'stopped'
    expect(Array.from({ length: 5 }, beforeTick)).toEqual([true, true, true, false, false])
  }
})

describe('the findings', () => {
  const ofThird =
    <Fact>(fact: Fact) =>
    (id: string) =>
      id === '3' ? fact : undefined
  const catchUp: CatchUp = {
    snapshot: { source: '1', bytes: 5 * 2 ** 30, receivedBytes: 2 * 2 ** 30, remainingMs: 48_000 },
    receiveBytesPerSecond: 64 * 2 ** 20,
    writeBytesPerSecond: 80 * 2 ** 20,
    obstacle: undefined
  }

  test('name a slow disk, whose member still counts', () => {
    expect(assess('vvv', { diskOf: ofThird({ isSlow: true, syncMs: 700 }) })).toMatchObject({
      verdict: 'degraded',
      failuresTolerated: 1,
      findings: [{ text: expect.stringContaining('Member 3 has a slow disk: a sync takes 700 ms.') }]
    })
  })

  test('name a slow lookup on another member', () => {
    expect(textsOf('vvx', {}, { 2: { lookups: [{ id: '3', isSlow: true, ms: 5_000 }] } })[1]).toContain(
      'The lookup of the name of member 3 is slow: it takes 5.0 s on member 2.'
    )
  })

  test('have the progress of a snapshot, in place of its effects', () => {
    expect(textsOf('vvv', { catchUpOf: ofThird(catchUp) }, { 3: { trouble: 'silent' } })).toEqual([
      'Member 3 receives a snapshot: 40 % of 5.0 GiB at 64.0 MiB/s, 48 s left.'
    ])
    expect(assess('vvv', { catchUpOf: ofThird(catchUp) }).verdict).toBe('at-risk')
  })

  test.each(['rate', 'log'] as const)('have both rates of a member that the %s keeps behind', (obstacle) => {
    expect(textsOf('vvb', { catchUpOf: ofThird({ ...catchUp, obstacle }) })[0]).toMatch(
      /^Member 3 cannot catch up.* It receives 64.0 MiB\/s, and the cluster writes 80.0 MiB\/s/
    )
  })

  test('have the disk space that a member lacks', () => {
    const shortage = { state: 'too-small', snapshotBytes: 2 ** 30, missingBytes: 2 ** 20, linkedBytes: 0 } as const
    expect(assess('vvb', { shortageOf: ofThird(shortage) })).toMatchObject({
      verdict: 'at-risk',
      findings: [{ text: expect.stringContaining('lacks 1.0 MiB of disk space for a snapshot of 1.0 GiB') }]
    })
  })
})
