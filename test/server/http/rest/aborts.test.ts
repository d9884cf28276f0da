// The writes of an aborted request run before later requests for their keys, like those of a closed connection.
import { request } from 'node:http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { ok } from '../../../../server/base/protocol/reply.ts'
import type { Command } from '../../../../server/core/commands/base/command.ts'
import { commands as table } from '../../../../server/core/commands/table.ts'
import { ClosedConnections } from '../../../../server/core/services/closed-connections.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { turns } from '../../support/turns.ts'
import { call, commands, servedRest } from './support.ts'

test.each([
  ['/pipeline', '/get/key'],
  ['/pipeline', '/getset/key/new'],
  ['/multi-exec', '/get/key'],
  ['/multi-exec', '/getset/key/new']
])('an aborted %s that waits for the disk runs before %s', async (path, later) => {
  onTestFinished(() => void vi.restoreAllMocks())
  let read = () => {}
  const whenRead = new Promise<void>((resolve) => (read = resolve))
  const unlink = vi.spyOn(table.get('UNLINK') as { run: NonNullable<Command['run']> }, 'run').mockImplementation(() => {
    throw new CacheMiss(() => whenRead)
  })
  const endRead = (): void => {
    unlink.mockReturnValue(ok)
    read()
  }
  const { rest } = await servedRest()
  atEnd(endRead)
  const sent = request(rest.url + path, { method: 'POST', headers: { authorization: `Bearer ${rest.token}` } })
  sent.on('error', () => {}).end(JSON.stringify(commands('UNLINK other', 'SET key old')))
  await expect.poll(() => unlink).toHaveBeenCalled()
  const add = vi.spyOn(ClosedConnections.prototype, 'add')
  sent.destroy()
  await expect.poll(() => add).toHaveBeenCalled()
  const delay = vi.spyOn(ClosedConnections.prototype, 'delay')
  const reply = call(rest, later)
  await expect.poll(() => delay).toHaveBeenCalled()
  await turns(20)
  endRead()
  expect(await reply).toBe('200 {"result":"old"}')
})
