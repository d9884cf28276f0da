// Histories of deep pipelines at all members, under partitions and changes of leader. support/pipelines/ has the checks.
import { expect, test } from 'vitest'
import { seedCountOf, seedOf } from '../../support/campaign.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { runPipelines } from './support/pipelines/run.ts'

const firstSeed = seedOf('pipelines')
const seeds = Array.from({ length: seedCountOf('pipelines', { short: 3, long: 300 }) }, (_, i) => firstSeed + i)

test.each(sampleInCi(seeds, 3))(
  'pipelines are linearizable and atomic, no write runs twice, and messages keep their order (seed %i)',
  async (seed) => {
    expect((await runPipelines({ seed })).violation).toBeUndefined()
  }
)
