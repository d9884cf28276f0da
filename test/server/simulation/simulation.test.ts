// Runs whole clusters of the model under faults: no seed may violate a guarantee, and the same seed must give the same
// run.
import { describe, expect, test } from 'vitest'
import { seedClasses } from '../../../server/simulation/plan.ts'
import { simulate, type Totals } from '../../../server/simulation/simulation.ts'
import { campaign, isLong, meetsRareEvents, report, seedOf } from '../../support/campaign.ts'

const steps = 5_000
const operationsMin = 200
const faultsMin = 5
// The long form must have seen each of these events at least `countedMin` times.
const counted = ['elections', 'truncations', 'snapshots', 'crashes', 'membershipChanges'] as const
const countedMin = 10_000

type Sum = { -readonly [Name in keyof Totals]: number }

function add(sum: Sum | undefined, totals: Totals): Sum {
  if (sum === undefined) return { ...totals }
  for (const name of Object.keys(totals) as (keyof Totals)[]) sum[name] += totals[name]
  return sum
}

describe('simulation', () => {
  test('no seed violates a guarantee', () => {
    const seeds = campaign('simulation', { short: 25, long: 20_000 })
    const first = seedOf('simulation')
    let sum: Sum | undefined
    for (let seed = first; seed < first + seeds; seed++) {
      const { violation, totals } = simulate({ seed, steps })
      if (violation) throw new Error(`varve simulate --seed ${seed} --steps ${steps}: ${JSON.stringify(violation)}`)
      if (totals.events < steps || totals.operations < operationsMin || totals.faults < faultsMin) {
        throw new Error(`varve simulate --seed ${seed} --steps ${steps} shows too little: ${JSON.stringify(totals)}`)
      }
      sum = add(sum, totals)
    }
    console.log(`simulation of ${seeds} seeds: ${JSON.stringify(sum)}`)
    report('simulation', { seeds, steps, violations: 0, totals: sum })
    if (!meetsRareEvents) return
    for (const name of counted) expect(sum?.[name]).toBeGreaterThanOrEqual(isLong ? countedMin : 1)
  })

  test('a leader keeps its disk while the others know only two voters', () => {
    expect(simulate({ seed: 3423899370, steps }).violation).toBeUndefined()
  })

  test('the same seed gives the same trace hash', () => {
    const reruns = campaign('simulation reruns', { short: seedClasses.length, long: 1_000 })
    const first = seedOf('simulation reruns')
    const hashes = new Set<string>()
    for (let seed = first; seed < first + reruns; seed++) {
      const options = { seed, steps: isLong ? steps : 1_000 }
      const once = simulate(options)
      const again = simulate(options)
      if (once.traceHash !== again.traceHash) throw new Error(`Seed ${seed} made two different runs.`)
      expect(again).toEqual(once)
      hashes.add(once.traceHash)
    }
    expect(hashes.size).toBe(reruns)
    report('simulation reruns', { reruns, identical: reruns })
  })

  test('a listener gets all events and does not change the simulation', () => {
    const lines: string[] = []
    const heard = simulate({ seed: 3, steps: 500, listener: (line) => lines.push(line) })
    expect(heard.traceHash).toBe(simulate({ seed: 3, steps: 500 }).traceHash)
    expect(lines.length).toBeGreaterThan(500)
    expect(lines[0]).toBe('0 ms  start 1 1 1 0')
  })

  test.each([0, 1, 10, 100])('a simulation of only %i steps violates no guarantee', (few) => {
    for (let seed = 1; seed <= 3; seed++) expect(simulate({ seed, steps: few }).violation).toBeUndefined()
  })

  test('without faults no log is truncated and no membership changes', () => {
    const { violation, totals } = simulate({ seed: 1, steps: 2_000, plan: [], seedClass: 'mixed' })
    expect(violation).toBeUndefined()
    expect(totals).toMatchObject({ faults: 0, truncations: 0, membershipChanges: 0 })
    // The last phase of a simulation crashes the leader.
    expect(totals.crashes).toBe(1)
  })

  test('the error for an unknown class lists the existing ones', () => {
    expect(() => simulate({ seed: 1, steps: 100, seedClass: 'nonsense' })).toThrow(/"nonsense".*mixed, partitions/)
  })
})
