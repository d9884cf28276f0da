// Tests that a cluster of production code makes progress under lasting conditions.
import { describe, expect, test } from 'vitest'
import { lastingClasses } from '../../../server/simulation/production/lasting/plan.ts'
import { simulateLasting } from '../../../server/simulation/production/simulation.ts'
import { report, seedCountOf, seedOf } from '../../support/campaign.ts'

const steps = 3_000
const name = 'simulation of lasting conditions'

describe(name, () => {
  test('no seed violates a guarantee', async () => {
    const seeds = seedCountOf(name, { short: lastingClasses.length, long: 300 })
    const first = seedOf(name)
    const sums = { snapshots: 0, neededBytes: 0, sentBytes: 0, stalls: 0 }
    for (let seed = first; seed < first + seeds; seed++) {
      const { violation, totals } = await simulateLasting({ seed, steps })
      expect(violation, `varve simulate --lasting --seed ${seed}`).toBeUndefined()
      sums.snapshots += totals.snapshots
      sums.neededBytes += totals.neededBytes ?? 0
      sums.sentBytes += totals.sentBytes ?? 0
      sums.stalls += totals.stalls ?? 0
    }
    report(name, { seeds, violations: 0, ...sums })
    // The classes `joins` and `interruptions` always need one.
    expect(sums.snapshots).toBeGreaterThanOrEqual(2 * Math.floor(seeds / lastingClasses.length))
    // The class `packets` always has one.
    expect(sums.stalls).toBeGreaterThanOrEqual(Math.floor(seeds / lastingClasses.length))
  })

  test.for([
    ['a power cut after a snapshot leaves room to open the database', 106, 'joins'],
    ['the log is kept until a member on a narrow link has caught up', 234, 'joins'],
    ['a leader that is elected again sends no second snapshot', 2796136482, 'joins'],
    ['a snapshot outlasts a compaction that briefly takes the free space', 3806769098, 'joins'],
    ['five kills cost a receiver at most five tables', 4004169315, 'interruptions'],
    ['a stalled leader does not return after a split vote', 3249299567, 'packets'],
    ['a member next to the lost leader leaves the election to a distant one', 36, 'distances']
  ] as const)('%s', { tags: 'long' }, async ([, seed, seedClass]) => {
    expect((await simulateLasting({ seed, steps, seedClass })).violation).toBeUndefined()
  })

  test('the same seed gives the same simulation', { tags: 'long' }, async () => {
    for (const { name: seedClass } of lastingClasses) {
      const options = { seed: seedOf(name), steps, seedClass }
      expect(await simulateLasting(options)).toEqual(await simulateLasting(options))
    }
  })
})
