import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { PeerCalls } from '../../../../server/base/peers/calls.ts'
import { PeerDispatcher } from '../../../../server/base/peers/dispatcher.ts'

test('the calls to a member whose process has ended fail at once, and the others go on', async () => {
  const dispatcher = new PeerDispatcher<number>()
  const neverTimesOut = () => () => {}
  const link = { send: () => true, isConnected: () => true, after: neverTimesOut }
  const calls = new PeerCalls({ dispatcher, ownId: 1, newId: randomUUID, ...link })
  const outcomes = Promise.all([2, 3].map((to) => calls.call(to, 'up-to-date').catch(({ message }) => message)))
  dispatcher.lost(2)
  calls.close()
  expect(await outcomes).toEqual(['The member has closed its connections.', 'This member is stopping.'])
})
