// Tests that the watches of a leader see writes before these are applied.
import { expect, test } from 'vitest'
import type { ClusterMember } from '../../../../../server/cluster/member/member.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { Members } from '../../support/members.ts'

test('a decision sees that a watched key was created and deleted earlier in its batch', async () => {
  const members = await Members.start(3, seedOf('watches of a leader'))
  try {
    await members.until(() => members.leader?.store?.leadership.isReady === true)
    const store = members.leader?.store as ClusterMember
    const key = Buffer.from('lock')
    const watch = store.watches.begin(0, key)
    const written = store.write([
      { type: 'put', key, value: key },
      { type: 'del', key }
    ])
    const [isTouched] = await Promise.all([store.decide({ keys: [], decide: () => watch.isTouched }), written])
    expect(isTouched).toBe(true)
  } finally {
    await members.close()
  }
})
