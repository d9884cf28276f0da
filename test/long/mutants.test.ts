// Tests that the simulator detects bugs: it must find a violation in each mutant of the core within two minutes, and
// none in the unchanged sources.
import { afterAll, describe, expect, test } from 'vitest'
import { type HuntResult, Hunts } from '../server/cli/simulation/support/hunt.ts'
import { mutants, mutate, readSources } from '../server/cli/simulation/support/mutants.ts'
import { report } from '../support/campaign.ts'

const huntSeconds = 120
const cleanSeconds = 2

const sources = readSources()
const hunts = new Hunts(sources)
const found: Record<string, { readonly seconds: number } & HuntResult> = {}

afterAll(() => {
  hunts.close()
  report('simulation mutants', { built: mutants.length, found: Object.keys(found).length, mutants: found })
})

describe('mutants', () => {
  test.each(mutants)('detects a core that $name', async (mutant) => {
    const start = performance.now()
    const { seedClass } = mutant
    const result = await hunts.hunt(mutate(sources, mutant), { seedClass, seconds: huntSeconds, form: 'model' })
    const seconds = Math.round((performance.now() - start) / 100) / 10
    console.log(`${mutant.name}: ${result.promised ?? 'NOT SEEN'} after ${result.seeds} seeds, ${seconds} s`)
    expect(result).toHaveProperty('promised')
    // A patch that breaks the program is not a valid mutant.
    expect(result.sentence).not.toMatch(/is not (defined|a function|iterable)|Cannot (read|access)/)
    found[mutant.name] = { seconds, ...result }
  })

  test('finds no violation in the unchanged sources', async () => {
    const result = await hunts.hunt(sources, { seedClass: 'mixed', seconds: cleanSeconds, form: 'model' })
    expect(result.promised).toBeUndefined()
    expect(result.seeds).toBeGreaterThan(0)
  })
})
