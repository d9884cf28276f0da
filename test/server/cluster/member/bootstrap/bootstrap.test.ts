// Tests how new nodes agree on the members of a cluster, and which nodes they refuse.
import { describe, expect, test } from 'vitest'
import {
  Bootstrap,
  type BootstrapRecord,
  type Candidate,
  type Plan
} from '../../../../../server/cluster/member/bootstrap/bootstrap.ts'
import { formedOf, World } from '../../support/bootstrap-world.ts'

describe('without faults', () => {
  test.each([{ isNamed: true }, { isNamed: false }])('all nodes form the same plan: %j', (setup) => {
    const world = new World({ ...setup, names: ['n2', 'n10', 'n1'] })
    world.settle()
    expect(world.outcomes()).toEqual(['formed', 'formed', 'formed'])
    const plan = formedOf(world, 'n2')
    expect(plan.members.map(({ name }) => name)).toEqual(['n1', 'n10', 'n2'])
    expect(plan.members).toContainEqual({ id: 101, name: 'n10', addresses: { peer: ['n10:1'], client: ['n10:2'] } })
    expect(plan).toMatchObject({ clusterId: 'cluster 1', round: 1, dataHolder: 0, firstCampaigner: 102 })
    expect(world.formed.every((formed) => formed === plan)).toBe(true)
  })

  test('a single node forms a cluster', () => {
    const world = new World({ names: ['a'] })
    expect([world.keep('a'), world.keep('a'), world.keep('a')]).toEqual([true, true, false])
    expect(world.outcomes()).toEqual(['formed'])
  })

  test.each([
    [
      { data: ['b'], leaders: ['c'] },
      { firstCampaigner: 101, dataHolder: 101 }
    ],
    [{ leaders: ['c', 'b'] }, { firstCampaigner: 101, dataHolder: 0 }],
    [{}, { firstCampaigner: 100, dataHolder: 0 }]
  ])('the plan names the first campaigner and the node whose data the cluster begins with: %j', (setup, roles) => {
    const world = new World(setup)
    world.settle()
    expect(formedOf(world, 'c')).toMatchObject(roles)
  })

  test('no cluster is formed while a node is missing', () => {
    const world = new World({ isNamed: true })
    for (let i = 0; i < 5; i++) world.ask('a', 'b')
    expect(world.keep('a')).toBe(false)
    expect(world.node('a').outcome()).toEqual({ kind: 'waiting', sentence: 'Waiting for c to be there.' })
  })

  test('a node accepts a plan only if it can reach all peers itself', () => {
    const world = new World()
    world.ask('a', 'b')
    world.ask('a', 'c')
    expect(world.keep('a')).toBe(true)
    world.ask('b', 'a')
    expect(world.keep('b')).toBe(false)
    world.ask('b', 'c')
    expect(world.keep('b')).toBe(true)
  })
})

describe('nodes that cannot form a cluster', () => {
  /** A node that expects a cluster of `count` nodes, whatever their names. */
  const expecting = (name: string, count: number) =>
    new Bootstrap({
      self: new World().candidate(name),
      expected: Array(count - 1).fill(undefined),
      mintClusterId: () => 'x'
    })

  test('if two nodes hold data, all nodes refuse and name both', () => {
    const world = new World({ data: ['c', 'b'] })
    world.settle()
    expect(world.outcomes()).toEqual(['refused', 'refused', 'refused'])
    for (const name of world.names) {
      expect(world.node(name).outcome()).toMatchObject({
        sentence: expect.stringMatching(/"b" and Node "c" hold data/)
      })
    }
    expect(world.formed).toEqual([])
  })

  test('a node learns the fault from a failing node that it has not asked yet', () => {
    const world = new World({ data: ['a', 'b'] })
    world.ask('a', 'b')
    world.ask('a', 'c')
    expect(world.node('c').outcome().kind).toBe('refused')
  })

  test('nodes that expect different numbers of nodes refuse each other', () => {
    const a = expecting('a', 2)
    a.hear(0, expecting('b', 3).statement())
    expect(a.outcome()).toMatchObject({ kind: 'refused', sentence: expect.stringMatching(/"b" expects 3 .* "a" 2/) })
  })

  test('a node refuses the plan of a cluster that does not contain it', () => {
    const b = expecting('b', 2)
    b.hear(0, expecting('c', 2).statement())
    const lowest = expecting('a', 2)
    lowest.hear(0, b.statement())
    lowest.persisted(lowest.toPersist() as BootstrapRecord)
    const c = expecting('c', 2)
    c.hear(0, lowest.statement())
    expect(c.outcome()).toMatchObject({
      kind: 'refused',
      sentence: expect.stringMatching(/cluster of "a", "b"; node "c"/)
    })
  })

  test('a node refuses two peers with the same name', () => {
    const world = new World()
    const node = world.node('a')
    node.hear(0, world.node('b').statement())
    node.hear(1, { ...world.node('c').statement(), candidate: { ...world.candidate('c'), name: 'b' } })
    expect(node.outcome()).toMatchObject({ kind: 'refused', sentence: expect.stringMatching(/called "b"/) })
  })

  test('a member that lost its disk is refused under its old name, without stopping the others', () => {
    const world = new World()
    world.settle()
    world.wipe('b')
    world.settle()
    expect(world.outcomes()).toEqual(['formed', 'refused', 'formed'])
    expect(world.node('b').outcome()).toMatchObject({
      sentence: expect.stringMatching(/in which "b" is member 101; this directory is of 103/)
    })
    expect(world.node('b').statement().fault).toBeUndefined()
  })

  test('a node that is not among the members of a formed cluster is refused', () => {
    const world = new World()
    world.settle()
    const stranger = new Bootstrap({
      self: { ...world.candidate('a'), name: 'd', id: 9 },
      expected: [undefined],
      mintClusterId: () => 'x'
    })
    stranger.hear(0, world.node('a').statement())
    expect(stranger.outcome()).toMatchObject({ kind: 'refused', sentence: expect.stringMatching(/none of its first/) })
  })
})

describe('an existing cluster', () => {
  const world = new World()
  const plan = (clusterId: string, round: number, lowest: number): Plan => ({
    clusterId,
    round,
    members: ['a', 'b', 'c'].map((name, i) => ({ ...world.candidate(name), id: i === 0 ? lowest : 100 + i })),
    firstCampaigner: lowest,
    dataHolder: 0
  })
  const old = plan('old', 1, 100)
  const next = plan('next', 2, 200)

  /** B has accepted `agreed`, and learns from another node that `old` is formed. */
  function hears(agreed: Plan | undefined, informer: Candidate): Bootstrap {
    const record = agreed && { plan: agreed, isFormed: false }
    const expected = [undefined, undefined]
    const b = new Bootstrap({ self: world.candidate('b'), expected, record, mintClusterId: () => 'never' })
    b.hear(0, { candidate: informer, count: 3, record: { plan: old, isFormed: true }, fault: undefined })
    return b
  }

  test('is joined by a node that has accepted its plan, whichever node it learns it from', () => {
    for (const informer of ['a', 'c']) {
      const b = hears(old, world.candidate(informer))
      expect(b.toPersist()).toEqual({ plan: old, isFormed: true })
    }
  })

  test('is not joined by a node without a persisted plan', () => {
    const b = hears(undefined, world.candidate('c'))
    expect([b.toPersist(), b.outcome().kind]).toEqual([undefined, 'refused'])
  })

  test('is joined instead of the last accepted plan only if that plan can no longer be formed', () => {
    // C would have to accept the new plan, but has formed the old one.
    expect(hears(next, world.candidate('c')).toPersist()).toEqual({ plan: old, isFormed: true })
    // The new plan does not need the old A, so it may be formed.
    const b = hears(next, world.candidate('a'))
    expect(b.outcome()).toMatchObject({
      kind: 'refused',
      sentence: expect.stringMatching(/agreed to begin cluster next/)
    })
  })
})
