// Runs sharded clusters of production code with moves and faults: no seed may violate a guarantee.
import { describe, expect, test } from 'vitest'
import { lineOf } from '../../../server/cli/simulate.ts'
import { shardClasses } from '../../../server/simulation/shards/plan.ts'
import { simulateShards } from '../../../server/simulation/shards/simulation.ts'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { varve } from '../../support/varve.ts'

describe('simulation of shards', () => {
  test('no seed violates a guarantee', { tags: 'long' }, async () => {
    const seeds = campaign('simulation of shards', { short: shardClasses.length, long: 600 })
    const first = seedOf('simulation of shards')
    const sums: Record<string, number> = {}
    // The long form must see each event, such as a kill of either leader after each step, more than once per 100
    // seeds. Further seeds run while one is too rare.
    let runs = 0
    const tooRare = (): string[] =>
      Object.keys(sums).filter((name) => isLong && name !== 'undecided' && (sums[name] ?? 0) <= runs / 100)
    for (; runs < seeds || (tooRare().length > 0 && runs < 2 * seeds); runs++) {
      const seed = first + runs
      const { violation, totals } = await simulateShards({ seed, steps: 3_000 })
      expect(violation, `varve simulate --shards --seed ${seed}`).toBeUndefined()
      for (const [name, count] of Object.entries(totals)) sums[name] = (sums[name] ?? 0) + count
    }
    report('simulation of shards', { seeds: runs, totals: sums })
    const { undecided, ...seen } = sums
    expect(undecided).toBeLessThanOrEqual(seeds / 20)
    for (const name of ['movesDone', 'redirects', 'faults', 'keys']) expect(seen[name], name).toBeGreaterThan(seeds)
    expect(tooRare()).toEqual([])
  })

  test('the members of a simulation put elements back in other shards', { tags: 'long' }, async () => {
    let putBacks = 0
    for (let seed = 2; seed < 100 && putBacks === 0; seed++) {
      const { violation, totals } = await simulateShards({ seed, steps: 3_000, seedClass: 'queues' })
      expect(violation, `seed ${seed}`).toBeUndefined()
      putBacks += totals.putBacks
    }
    expect(putBacks).toBeGreaterThan(0)
  })

  test('a seed also determines the ids of client sessions', async () => {
    const options = { seed: 3, steps: 1_500, seedClass: 'orders' }
    expect(await simulateShards(options)).toEqual(await simulateShards(options))
  })

  test('a seed gives the same simulation with its recorded plan, and on the command line', {
    tags: 'long'
  }, async () => {
    const options = { seed: 7, steps: 1_500 }
    const once = await simulateShards(options)
    expect(await simulateShards({ ...options, plan: once.plan })).toEqual(once)
    const { code, stdout, stderr } = await varve([
      'simulate',
      '--shards',
      '--seed',
      '7',
      '--seeds',
      '2',
      '--steps',
      '1500'
    ])
    expect([code, stdout.split('\n')[0]]).toEqual([0, lineOf(once)])
    expect(stderr).toMatch(/seeds 2 {2}broken 0 {2}events \d+ .* movesDone \d+ /)
  })
})
