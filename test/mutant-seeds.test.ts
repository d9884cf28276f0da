// Runs the random tests at the seeds that detect their mutants. So CI fails for each of those faults, without patching a
// source. The release check shows that the seeds still detect them.
import { describe, expect, test } from 'vitest'
import { simulateLasting, simulateProduction } from '../server/simulation/production/simulation.ts'
import { simulateShards } from '../server/simulation/shards/simulation.ts'
import { simulate } from '../server/simulation/simulation.ts'
import { runMixed } from './lib/support/mixed/run.ts'
import { runPipelines } from './server/cluster/support/pipelines/run.ts'
import { runSuccessors } from './server/cluster/support/successors.ts'
import { runTurns } from './server/core/execute/support/run.ts'
import { runRecovery } from './server/support/recovery/run.ts'
import { type Suite, storedSeeds, suites } from './support/mutants/suites.ts'

type Run = (options: never) => object | Promise<object>

// The suites name these by their files, which a test that imported them by name would get as sources and not from dist/.
const runs: Record<string, Run> = {
  simulate,
  simulateProduction,
  simulateLasting,
  simulateShards,
  runMixed,
  runTurns,
  runPipelines,
  runSuccessors,
  runRecovery
}

describe.each(Object.entries<Suite>(suites))('%s', (suite, { mutants, randomTest: { exportName, steps } }) => {
  const seeds = storedSeeds[suite] ?? {}

  test('test/support/mutants/seeds.json has one seed for each mutant', () => {
    expect(Object.keys(seeds).sort()).toEqual(mutants.map(({ name }) => name).sort())
  })

  const distinct = new Map(
    mutants.map(({ name, seedClass }) => [`${seeds[name]} ${seedClass ?? ''}`.trim(), { seed: seeds[name], seedClass }])
  )
  test.each([...distinct])('seed %s violates no guarantee', async (_, options) => {
    const { violation }: { violation?: unknown } = await (runs[exportName] as Run)({ ...options, steps } as never)
    expect(violation).toBeUndefined()
  })
})
