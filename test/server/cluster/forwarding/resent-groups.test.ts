// A follower sends the rest of a mixed group again if the leader's job has ended early.
import { expect, test, vi } from 'vitest'
import { Requests } from '../../../../server/core/connection/requests.ts'
import { seedOf } from '../../../support/campaign.ts'
import { askLines, peerAt } from '../../support/ask.ts'
import { ServedMembers } from '../support/served-members.ts'

test('the requests that are sent again grow linearly with a pipeline whose long replies end each job', async () => {
  const group = await ServedMembers.start(seedOf('resent groups'))
  const client = await peerAt(group.server(2).address)
  const value = 'x'.repeat(70_000)
  await askLines(client, `SET long ${value}`)
  using putBack = vi.spyOn(Requests.prototype, 'putBack')
  const pairs = 150
  const replies = await askLines(
    client,
    ...Array.from({ length: pairs }, (_, i) => [`SET key${i} v`, 'GET long']).flat()
  )
  expect(replies.filter((reply) => reply.includes(value))).toHaveLength(pairs)
  const resent = putBack.mock.calls.reduce((sum, [requests]) => sum + requests.length, 0)
  expect(resent).toBeLessThan(40 * pairs)
})
