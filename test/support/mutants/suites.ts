// Which random test must detect which mutants. The files of test/long/ run these suites.
import { readFileSync } from 'node:fs'
import { afterAll, describe, expect, test } from 'vitest'
import { inRoot } from '../../../scripts/support/project.mjs'
import { mixedMutants } from '../../lib/support/mixed/mutants.ts'
import { pipelineMutants } from '../../server/cluster/support/pipelines/mutants.ts'
import { successorMutants } from '../../server/cluster/support/successors.ts'
import { turnMutants } from '../../server/core/execute/support/mutants.ts'
import { mutants as coreMutants } from '../../server/simulation/support/mutants.ts'
import { lastingMutants, productionMutants } from '../../server/simulation/support/production-mutants.ts'
import { shardMutants } from '../../server/simulation/support/shard-mutants.ts'
import { recoveryMutants } from '../../server/support/recovery/mutants.ts'
import { report, seedOf } from '../campaign.ts'
import type { Mutant } from './patches.ts'
import type { RandomTest } from './program.ts'
import { MutantRunner } from './runner.ts'

export interface Suite {
  readonly mutants: readonly Mutant[]
  readonly randomTest: RandomTest
  /** How many seeds are searched if the stored one does not detect a mutant. */
  readonly seedsMax: number
}

const simulation = (file: string, exportName: string): RandomTest => ({
  file: `server/simulation/${file}`,
  exportName,
  steps: 3_000
})

export const suites = {
  core: { mutants: coreMutants, randomTest: simulation('simulation.ts', 'simulate'), seedsMax: 10_000 },
  production: {
    mutants: productionMutants,
    randomTest: simulation('production/simulation.ts', 'simulateProduction'),
    seedsMax: 1_000
  },
  lasting: {
    mutants: lastingMutants,
    randomTest: simulation('production/simulation.ts', 'simulateLasting'),
    seedsMax: 100
  },
  shards: { mutants: shardMutants, randomTest: simulation('shards/simulation.ts', 'simulateShards'), seedsMax: 500 },
  library: {
    mutants: mixedMutants,
    randomTest: { file: 'test/lib/support/mixed/run.ts', exportName: 'runMixed', steps: 250 },
    seedsMax: 200
  },
  turns: {
    mutants: turnMutants,
    randomTest: { file: 'test/server/core/execute/support/run.ts', exportName: 'runTurns' },
    seedsMax: 2_000
  },
  pipelines: {
    mutants: pipelineMutants,
    randomTest: { file: 'test/server/cluster/support/pipelines/run.ts', exportName: 'runPipelines' },
    seedsMax: 100
  },
  successors: {
    mutants: successorMutants,
    randomTest: { file: 'test/server/cluster/support/successors.ts', exportName: 'runSuccessors' },
    seedsMax: 100
  },
  recovery: {
    mutants: recoveryMutants,
    randomTest: { file: 'test/server/support/recovery/run.ts', exportName: 'runRecovery' },
    seedsMax: 300
  }
} satisfies Record<string, Suite>

const seedsFile = 'test/support/mutants/seeds.json'

/** The seeds by the names of suite and mutant. */
export const storedSeeds: Record<string, Record<string, number>> = JSON.parse(readFileSync(inRoot(seedsFile), 'utf8'))

/** Defines a test for each mutant of a suite. */
export function describeMutants(suite: keyof typeof suites): void {
  const { mutants, randomTest, seedsMax } = suites[suite]
  const runner = new MutantRunner(randomTest)
  const firstSeed = seedOf('mutants')
  const seeds: Record<string, number> = {}

  // A search is limited by its number of seeds, and program.ts ends a seed that hangs.
  describe(`${suite} mutants`, { timeout: 0 }, () => {
    afterAll(() => report(`${suite} mutants`, { mutants: mutants.length, seeds }))

    for (const mutant of mutants) {
      const { name } = mutant
      test(`detects code that ${name}`, async () => {
        const storedSeed = storedSeeds[suite]?.[name]
        const { seed, reason } = await runner.detect(mutant, { storedSeed, firstSeed, seedsMax })
        seeds[name] = seed
        console.log(`${name}: seed ${seed}. ${reason.split('\n')[0]}`)
        // CI runs only the stored seed.
        expect(seed, `Store in ${seedsFile}, under "${suite}": "${name}": ${seed}`).toBe(storedSeed)
      })
    }
  })
}
