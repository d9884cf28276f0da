// Tests that the test of turns detects faults: it must find the expected violation in each mutant within two minutes,
// and none in the unchanged sources.
import { afterAll, describe, expect, test } from 'vitest'
import { type HuntResult, Hunts } from '../server/cli/simulation/support/hunt.ts'
import { mutate } from '../server/cli/simulation/support/mutants.ts'
import { readTurnSources, turnMutants } from '../server/core/execute/support/mutants.ts'
import { report } from '../support/campaign.ts'

const huntSeconds = 120
const cleanSeconds = 2

const sources = readTurnSources()
const hunts = new Hunts(sources)
const found: Record<string, HuntResult> = {}

afterAll(() => {
  hunts.close()
  report('mutants of turns', { built: turnMutants.length, found: Object.keys(found).length, mutants: found })
})

describe('mutants of turns', () => {
  test.each(turnMutants)('detects a server that $name', async (mutant) => {
    const result = await hunts.hunt(mutate(sources, mutant), { seconds: huntSeconds, form: 'turns' })
    const [sentence = ''] = (result.sentence ?? '').split('\n')
    console.log(`${mutant.name}: ${result.promised ?? 'NOT SEEN'} after ${result.seeds} seeds. ${sentence}`)
    expect(mutant.violates, result.sentence).toContain(result.promised)
    // A patch that breaks the program is not a valid mutant.
    expect(sentence).not.toMatch(/is not (defined|a function|iterable)|Cannot (read|access)/)
    found[mutant.name] = { ...result, sentence }
  })

  test('finds no violation in the unchanged sources', async () => {
    const result = await hunts.hunt(sources, { seconds: cleanSeconds, form: 'turns' })
    expect(result.sentence).toBeUndefined()
    expect(result.seeds).toBeGreaterThan(0)
  })
})
