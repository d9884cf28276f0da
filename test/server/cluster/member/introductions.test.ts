// Tests what a member concludes from an introduction. Member 1 judges a node that calls itself member 3.
import { expect, test } from 'vitest'
import type { Acknowledgements } from '../../../../server/cluster/member/membership/acknowledgements.ts'
import { Introductions } from '../../../../server/cluster/member/membership/introductions.ts'
import { type TermHistory, withRange } from '../../../../server/cluster/member/membership/term-history.ts'

interface Side {
  readonly history: TermHistory
  /** Where it knows the members 1 to 3: `o` is the original address, `n` a new one. */
  readonly places?: string
  /** What it knows the other side to have acknowledged. */
  readonly acknowledged?: number
  readonly reaches?: number
  /** Default: it leads. */
  readonly leader?: number
  readonly members?: readonly number[]
  readonly memberListIndex?: number
  readonly removed?: number
}

function sideOf(id: number, side: Side) {
  const { history, places = 'ooo', acknowledged = 0, reaches } = side
  const identityOf = (id: number) => ({
    id,
    name: String(id),
    clusterId: 'lakes',
    addresses: { peer: [`${places[id - 1]}${id}:1`], client: [] }
  })
  const { term = 0, last: lastIndex = 0 } = history.at(-1) ?? {}
  const state = { isStopped: false }
  const acknowledgements: Partial<Acknowledgements> = {
    history,
    of: (id) => ({ id, term: 0, index: acknowledged, logTerm: 0 }),
    check: ({ index }) => {
      state.isStopped = index > lastIndex
      return !state.isStopped
    },
    stopDiverged: () => {
      state.isStopped = true
    }
  }
  const introductions = new Introductions({
    isEncrypted: false,
    identity: identityOf(id),
    incarnation: id,
    acknowledgements: acknowledgements as Acknowledgements,
    status: () => ({ term, lastIndex }),
    members: () => (side.members ?? [1, 2, 3]).map(identityOf),
    memberListIndex: () => side.memberListIndex ?? 0,
    wasRemoved: (id) => id === side.removed,
    welcomeOf: (id) => (id === reaches ? { protocol: 1, features: 0, identity: identityOf(id) } : undefined),
    leader: () => side.leader ?? id,
    isArriving: () => false
  })
  return { introductions, state, identity: identityOf(id) }
}

const old = [{ term: 1, first: 1, last: 10, leader: 1 }]
const current = withRange(old, { term: 1, first: 20, last: 20 })
const ledBy = (leader: number) => withRange(old, { term: 2, first: 11, last: 30, leader })

test.each<[string, Side, Side, 'accepts' | 'refuses' | 'stops']>([
  ['a member that lags', { history: current, acknowledged: 10 }, { history: old }, 'accepts'],
  ['a later leader', { history: old }, { history: ledBy(3), acknowledged: 10 }, 'accepts'],
  [
    'a clone whose next leader has committed an entry that the original has dropped',
    { history: ledBy(2) },
    {
      history: [
        { ...old[0], last: 11, lastByLeader: 10 },
        { term: 2, first: 12, last: 12, leader: 3 }
      ] as TermHistory
    },
    'refuses'
  ],
  [
    'a member that has an entry which the common leader has committed',
    { history: ledBy(2) },
    { history: withRange(old, { term: 1, first: 11, last: 12, lastByLeader: 11 }) },
    'stops'
  ],
  ['a moved member', { history: current, acknowledged: 20 }, { history: current, places: 'oon' }, 'accepts'],
  ['an old copy at a new address', { history: current, acknowledged: 20 }, { history: old, places: 'oon' }, 'refuses'],
  [
    'a clone that reaches another clone',
    { history: old, reaches: 2 },
    { history: old, places: 'onn', reaches: 2 },
    'refuses'
  ],
  [
    'a clone that has run while the original was idle',
    { history: old },
    { history: ledBy(3), places: 'nnn', acknowledged: 30 },
    'refuses'
  ],
  [
    'such a clone at the address of its original',
    { history: old },
    { history: ledBy(3), places: 'nno', acknowledged: 30 },
    'refuses'
  ],
  [
    'a clone with another leader in the same term',
    { history: ledBy(1) },
    { history: ledBy(3), places: 'nno', acknowledged: 30 },
    'refuses'
  ],
  [
    'a clone from a network with the same addresses',
    { history: ledBy(1), acknowledged: 30 },
    { history: ledBy(3), acknowledged: 30 },
    'refuses'
  ],
  ['an old disk that has continued', { history: current }, { history: ledBy(3), acknowledged: 30 }, 'refuses'],
  [
    'a later snapshot at a new address, after a restore',
    { history: ledBy(1) },
    { history: current, places: 'oon' },
    'refuses'
  ],
  [
    'a later leader at a new address, for a replica whose leader has fallen silent',
    { history: old, leader: 2 },
    { history: ledBy(3), places: 'onn' },
    'accepts'
  ],
  [
    'the same while its leader is connected',
    { history: old, leader: 2, reaches: 2 },
    { history: ledBy(3), places: 'onn' },
    'refuses'
  ],
  [
    'a member that was removed after a restore',
    { history: ledBy(1), members: [1, 2], memberListIndex: 12 },
    { history: current, acknowledged: 20 },
    'refuses'
  ],
  [
    'such a member whose member list has the higher index',
    { history: ledBy(1), members: [1, 2], memberListIndex: 12, removed: 3 },
    { history: current, acknowledged: 20, memberListIndex: 15 },
    'refuses'
  ],
  [
    'the same when the history has dropped the terms that differ',
    { history: [{ term: 20, first: 90, last: 99 }], members: [1, 2], memberListIndex: 12, removed: 3 },
    { history: current, acknowledged: 20, memberListIndex: 15 },
    'refuses'
  ],
  [
    'a member that joined after the disk of the judge was copied',
    { history: ledBy(1), members: [1] },
    { history: current, memberListIndex: 15 },
    'stops'
  ],
  ['a member with entries that the judge has lost', { history: ledBy(1) }, { history: current }, 'stops'],
  [
    'a member that knows the judge from another history',
    { history: ledBy(1) },
    { history: ledBy(3), acknowledged: 30 },
    'stops'
  ],
  ['a member that knows the judge to be old', { history: old }, { history: current, acknowledged: 20 }, 'stops']
])('%s', (_, own, other, outcome) => {
  const [judge, node] = [sideOf(1, own), sideOf(3, other)]
  const objection = judge.introductions.objectionTo(node.identity, node.introductions.introductionFor(1))
  expect(judge.state.isStopped ? 'stops' : objection === undefined ? 'accepts' : 'refuses').toBe(outcome)
})

test('a missing or malformed introduction meets no objection', () => {
  const { introductions, identity } = sideOf(1, { history: old })
  for (const text of [undefined, '{', 'null', '{"incarnation":1,"term":1,"lastIndex":1,"history":[null],"reached":3}'])
    expect(introductions.objectionTo(identity, text)).toBeUndefined()
})
