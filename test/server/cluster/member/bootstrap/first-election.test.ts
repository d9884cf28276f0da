// A new cluster gets its first leader without an election timeout, also if its first messages are lost.
import { expect, test } from 'vitest'
import { seedOf } from '../../../../support/campaign.ts'
import { atEnd } from '../../../../support/cleanup.ts'
import { Members } from '../../support/members.ts'

test('the first member repeats a pre-vote that got no answer', async () => {
  const members = await Members.start(3, seedOf('first election'))
  atEnd(() => members.close())
  members.isolate(1)
  await members.pass(2)
  expect(members.node(1).store?.raftStatus.role).toBe('preCandidate')
  members.mend()
  await members.elected()
  // The election timeout of these members is 20 ticks.
  expect(members.ticks).toBeLessThan(20)
})
