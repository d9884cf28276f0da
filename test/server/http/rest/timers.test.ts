// The heartbeat of a subscription, and the time limit of a client that does not read.
import type { ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import { expect, test, vi } from 'vitest'
import { send } from '../../../../server/http/rest/response.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { opened, servedRest, shareOf } from './support.ts'

test('a silent subscription gets comments', async () => {
  const { rest } = await servedRest()
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  atEnd(() => vi.useRealTimers())
  const events = (await opened(rest, '/subscribe/a')).setEncoding('utf8')[Symbol.asyncIterator]()
  expect((await events.next()).value).toBe('data: subscribe,a,1\n\n')
  vi.advanceTimersByTime(15_000)
  expect((await events.next()).value).toBe(':\n\n')
})

test('a response that is not read ends after 30 seconds', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  atEnd(() => vi.useRealTimers())
  const response = new PassThrough()
  const sent = send(response as unknown as ServerResponse, ['x'.repeat(2 ** 20), 'y'], true, shareOf(Infinity))
  vi.advanceTimersByTime(29_999)
  expect(response.destroyed).toBe(false)
  vi.advanceTimersByTime(1)
  await sent
  expect([response.destroyed, response.writableEnded]).toEqual([true, false])
})
