// Tests that new nodes form one cluster although they stop and restart, lose their disks, and receive late statements.
import { describe, expect, test } from 'vitest'
import type { Statement } from '../../../../server/cluster/member/bootstrap/bootstrap.ts'
import { formedOf, nameOf, type Setup, World } from '../../../server/cluster/support/bootstrap-world.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

describe('nodes that restart', () => {
  /**
   * Runs a fixed sequence of 8 rounds. Node `who` stops at step `at`: before its write, after it, or losing its disk.
   */
  function run(who: string, at: number, how: 'before' | 'after' | 'wiped', setup: Setup): World | undefined {
    const world = new World(setup)
    let steps = 0
    for (let round = 0; round < 8; round++) {
      for (const asker of world.names) {
        for (const peer of world.names) {
          if (peer === asker) continue
          world.ask(asker, peer)
          for (const name of world.names) {
            if (name === who && steps++ === at) {
              if (how === 'after') world.keep(name, true)
              else if (how === 'before') world.start(name)
              else world.wipe(name)
            } else {
              world.keep(name)
            }
          }
        }
      }
    }
    if (steps <= at) return undefined
    world.settle()
    return world
  }

  test.each(['before', 'after', 'wiped'] as const)(
    'form one cluster if a node stops at any step (%s its write)',
    (how) => {
      const seen = { runs: 0, whole: 0 }
      for (const setup of [{}, { isNamed: true }, { data: ['b'] }]) {
        for (const who of ['a', 'b', 'c']) {
          for (let at = 0; ; at++) {
            const world = run(who, at, how, setup)
            if (world === undefined) break
            seen.runs++
            const kinds = world.outcomes()
            const isWhole = kinds.every((kind) => kind === 'formed')
            if (isWhole) seen.whole++
            const others = world.names.filter((name) => name !== who)
            const clusters = new Set(others.map((name) => formedOf(world, name).clusterId))
            expect([who, at, clusters.size]).toEqual([who, at, 1])
            // A node that lost its disk after another one had formed the cluster is refused under its old name.
            if (how !== 'wiped') expect([who, at, kinds]).toEqual([who, at, ['formed', 'formed', 'formed']])
            else if (!isWhole) expect(world.node(who).outcome().kind).toBe('refused')
          }
        }
      }
      expect(seen.runs).toBeGreaterThan(300)
      expect(seen.whole).toBeGreaterThan(20)
    }
  )

  /** One random run. Returns the number of lost disks and duplicate names, and the outcome. */
  function course(seed: number): { readonly world: World; readonly strange: number } {
    const { below, oneOf } = drawsOf(randomOf(seed))
    const names = oneOf([
      ['a', 'b'],
      ['a', 'b', 'c'],
      ['a', 'b', 'c', 'd', 'e']
    ])
    const world = new World({ names, isNamed: below(2) === 0, data: below(3) === 0 ? [oneOf(names)] : [] })
    const strangeMax = below(3)
    let strange = 0
    // Statements that are sent and not received yet.
    const late: { readonly to: string; readonly slot: number; readonly statement: Statement }[] = []
    for (let step = below(160); step > 0; step--) {
      const asker = oneOf(world.actors)
      const peer = oneOf(world.actors.filter((other) => nameOf(other) !== nameOf(asker)))
      const what = below(20)
      if (what < 8) world.ask(asker, peer)
      else if (what < 11) {
        late.push({ to: asker, slot: world.slotOf(asker, peer), statement: world.node(peer).statement() })
      } else if (what < 14) {
        const [said] = late.splice(below(late.length), 1)
        if (said !== undefined) world.node(said.to).hear(said.slot, said.statement)
      } else if (what < 18) world.keep(asker)
      else if (what === 18) world.keep(asker, true)
      else if (strange < strangeMax && below(3) === 0) {
        strange++
        if (below(2) === 0) world.wipe(asker)
        else world.twin(nameOf(asker))
      } else world.start(asker)
    }
    for (const actor of world.actors) if (world.node(actor).outcome().kind !== 'formed') world.start(actor)
    world.settle(20)
    return { world, strange }
  }

  test('random runs with delayed statements, restarts, lost disks and duplicate names keep the invariants', () => {
    const first = seedOf('bootstrap')
    const count = campaign('bootstraps', { short: 1_000, long: 400_000 })
    const seen = { formed: 0, strange: 0, again: 0 }
    for (let i = 0; i < count; i++) {
      try {
        const { world, strange } = course(first + i)
        const kinds = world.outcomes()
        seen.formed += kinds.filter((kind) => kind === 'formed').length
        seen.again += world.formed.filter(({ round }) => round > 1).length
        if (strange > 0) seen.strange++
        // Without lost disks and duplicate names, exactly one cluster is formed in the end; with them, `#checkFormed`
        // applies.
        else {
          expect(kinds.every((kind) => kind === 'formed')).toBe(true)
          expect(new Set(world.formed.map(({ clusterId }) => clusterId)).size).toBe(1)
        }
      } catch (error) {
        throw new Error(`seed ${first + i}: ${error instanceof Error ? error.message : error}`, { cause: error })
      }
    }
    expect(seen.formed).toBeGreaterThan(count)
    expect(Math.min(seen.strange, seen.again)).toBeGreaterThan(count / 50)
  })
})
