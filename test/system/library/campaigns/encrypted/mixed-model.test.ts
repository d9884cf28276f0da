// The mixed model of test/lib/campaigns/ with a key, which changes on the way. Its power cuts, restores and older copies of
// the directory must not repeat a nonce.
import { expect, test } from 'vitest'
import { auditNonces } from '../../../../lib/support/encryption.ts'
import { encryptedStepNames, roundSteps, runMixed } from '../../../../lib/support/mixed/run.ts'
import { campaign, seedOf } from '../../../../support/campaign.ts'

auditNonces()

test('an encrypted database equals the model through all kinds of steps', async () => {
  const { runs, rounds } = campaign('encrypted model', { short: { runs: 1, rounds: 1 }, long: { runs: 20, rounds: 3 } })
  const first = seedOf('encrypted model')
  const counts = new Map<string, number>()
  for (let seed = first; seed < first + runs; seed++) {
    const { violation } = await runMixed({ seed, steps: rounds * roundSteps, counts, isEncrypted: true })
    if (violation !== undefined) expect.fail(`Violated: ${violation.promised}. ${violation.sentence}`)
  }
  expect(encryptedStepNames.filter((name) => !counts.has(name))).toEqual([])
})
