import { expect, test } from 'vitest'
import { isCount } from '../../../../lib/base/fields.ts'
import { PeerDispatcher } from '../../../../server/base/peers/dispatcher.ts'
import { encodePeerMessage } from '../../../../server/base/peers/messages.ts'

test('a handler gets only the valid messages of its kind, until it is removed', () => {
  const dispatcher = new PeerDispatcher<string>()
  const received: unknown[] = []
  const parse = (body: unknown): number | undefined => (isCount(body) ? body : undefined)
  const stop = dispatcher.on('clock', parse, (from, body) => received.push([from, body]))
  const valid = encodePeerMessage('clock', 0)
  for (const message of [valid, valid.subarray(0, -1), encodePeerMessage('clock', 'text')])
    expect(dispatcher.dispatch('a', message)).toBe(true)
  for (const message of [encodePeerMessage('disk', 1), Buffer.of(200), Buffer.alloc(0)])
    expect(dispatcher.dispatch('a', message)).toBe(false)
  stop()
  expect(dispatcher.dispatch('a', valid)).toBe(false)
  expect(received).toEqual([['a', 0]])
})
