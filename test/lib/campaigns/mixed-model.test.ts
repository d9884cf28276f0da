// The features of the library work together: seeded runs mix them with restarts, crashes, copies and tools, and compare
// the database, its indexes and the mirrors of its feeds with a model. support/mixed/run.ts has the steps.
import { expect, test } from 'vitest'
import { campaign, meetsRareEvents, progress, report, seedOf } from '../../support/campaign.ts'
import { roundSteps, runMixed, stepNames } from '../support/mixed/run.ts'

const extraRunsMax = 10
const outcomes = [
  'a flush',
  'a compaction',
  'a key is evicted',
  'a crash loses writes',
  'a crash interrupts an open',
  'the files are replaced by an older copy',
  'a time is restored after a jump',
  'a duplicate is refused',
  'an increment is not awaited',
  'a build reports old duplicates',
  'an index by field is declared again',
  'an index by function is declared again',
  'an index is compared with a scan',
  'a transaction that reads an index runs again',
  'a feed meets a value that is not JSON',
  ...['token', 'sequence'].flatMap((kind) => [`a feed continues after a ${kind}`, `a feed refuses a ${kind}`]),
  ...['put', 'del', 'deleteRange', 'expire'].map((type) => `a feed yields '${type}'`),
  ...['backup', 'checkpoint', 'compact', 'export', 'import', 'repair', 'restore', 'verify'].map(
    (name) => `varve ${name}`
  )
]

test('a database, its indexes and the mirrors of its feeds equal the model through all kinds of steps', async () => {
  const { runs, rounds } = campaign('mixed model', { short: { runs: 2, rounds: 1 }, long: { runs: 100, rounds: 3 } })
  const steps = rounds * roundSteps
  const first = seedOf('mixed model')
  const counts = new Map<string, number>()
  const violations: string[] = []
  const missing = (): string[] => [...stepNames, ...outcomes].filter((name) => !counts.has(name))
  // Steps on real files can change the course of a seed, so further runs follow while an outcome is missing.
  for (let seed = first; seed < first + runs + (missing().length > 0 ? extraRunsMax : 0); seed++) {
    progress(`mixed model: run ${seed - first + 1} of ${runs}`)
    const { violation } = await runMixed({ seed, steps, counts })
    if (violation === undefined) continue
    // The runs go on, so that one campaign shows all that its seeds can find.
    violations.push(`Violated: ${violation.promised}. ${violation.sentence}`)
    console.log(violations.at(-1))
  }
  if (violations.length > 0) expect.fail(violations.join('\n\n'))
  report('mixed model', { runs, steps, counts: Object.fromEntries(counts) })
  if (meetsRareEvents) expect(missing()).toEqual([])
})
