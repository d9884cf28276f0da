// Clients arrive at half the capacity, time out, close and retry. Soon after one disturbance, all are answered again.
// test/server/support/recovery/run.ts has the steps.
import { describe, expect, test } from 'vitest'
import { disturbancesOf, planOf } from '../../../server/support/recovery/plan.ts'
import { runRecovery } from '../../../server/support/recovery/run.ts'
import { meetsRareEvents, progress, report, seedCountOf, seedOf } from '../../../support/campaign.ts'

describe.each(['server', 'cluster'] as const)('a %s', (kind) => {
  const name = `${kind} recovery`
  const first = seedOf(name)
  const seeds = seedCountOf(name, { short: disturbancesOf[kind].length, long: 300 })

  test('answers all clients again soon after a disturbance', async () => {
    const counts = disturbancesOf[kind].map((disturbance) => ({ disturbance, runs: 0, outages: 0, lengthsMax: 0 }))
    const violations: string[] = []
    for (let seed = first; seed < first + seeds; seed++) {
      progress(`${name}: seed ${seed - first + 1} of ${seeds}`)
      const { figures, violation } = await runRecovery({ seed, seedClass: kind })
      if (violation !== undefined) violations.push(`seed ${seed}: ${violation.sentence}`)
      const count = counts.find(({ disturbance }) => disturbance === planOf(kind, seed).disturbance)
      if (figures === undefined || count === undefined) continue
      count.runs++
      if (figures.failures > 0) count.outages++
      count.lengthsMax = Math.max(count.lengthsMax, figures.lengths)
    }
    console.log(`${name}: ${JSON.stringify(counts)}`)
    report(name, { counts })
    expect(violations).toEqual([])
    if (meetsRareEvents) expect(counts.some(({ outages }) => outages > 0)).toBe(true)
  })

  test('repeats a run from its seed', async () => {
    const run = () => runRecovery({ seed: first, seedClass: kind })
    expect(await run()).toEqual(await run())
  })
})
