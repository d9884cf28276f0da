// An import that 0.4.0 has left open ends in this version, with or without its source.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { startRedisProcess } from '../../../scripts/support/servers.mjs'
import { serve } from '../../../server/start/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { finish, importArgs } from '../redis/support/following.ts'
import { keysOf, startMove } from '../redis/support/move.ts'
import { redis7 } from '../redis/support/products.ts'
import { repeatAt, repliesAt, unpackStored } from './support/stored.ts'

const later = Date.UTC(2096, 0, 1)

async function served(path: string) {
  const server = await serve({ path, port: 0 })
  return { port: server.port as number, [Symbol.asyncDispose]: () => server.close() }
}

test('its directory shows the true times, and is whole and writable after --detach', async () => {
  const { directory, replies } = unpackStored('import-0.4.0')
  const path = join(directory, 'data')
  expect(await run(['export', '-', '--dir', path, '--prefix', 'followed_text'])).toMatchObject({
    stdout: `{"key":"followed_text","value":"a","expiresAt":${later}}\n`,
    stderr: expect.stringContaining('An import from Redis is open')
  })
  {
    await using server = await served(path)
    expect(await repliesAt(server, 'INCR new')).toEqual([expect.stringContaining('import')])
    const [absentPort = 0] = await steadyPorts(1)
    expect(await run([...importArgs({ port: absentPort }, server), '--detach'])).toMatchObject({ code: 0 })
    expect(await repeatAt(server, replies)).toEqual(replies)
    expect(await repliesAt(server, 'INCR new')).toEqual(['1'])
  }
  await using server = await served(path)
  expect(await repliesAt(server, 'GETDEL new')).toEqual(['1'])
  expect(await repeatAt(server, replies)).toEqual(replies)
})

test.runIf(redis7.isThere())('it is not erased for another source, and continues with its own', async () => {
  const { directory } = unpackStored('import-0.4.0')
  const path = join(directory, 'data')
  await using move = await startMove()
  const other = await move.redis()
  await other.call('MSET a 1 b 1')
  expect((await run([...importArgs(other, path), '--follow'])).stderr).toContain('Nothing was erased')

  // Redis takes its replication id and its offset from dump.rdb.
  const [port = 0] = await steadyPorts(1)
  const flags = ['--port', `${port}`, '--bind', '127.0.0.1', '--save', '', '--dir', directory]
  await using _redis = await startRedisProcess(flags, { program: redis7.tool('redis-server') })
  expect(await repliesAt({ port }, `SET missed b PXAT ${later + 1}`)).toEqual(['OK'])
  await finish(importArgs({ port }, path))
  expect(await repliesAt({ port }, 'INFO stats')).toEqual([expect.stringContaining('sync_full:0')])
  await using server = await served(path)
  expect(await keysOf(server)).toEqual(await keysOf({ port }))
})

test.runIf(redis7.isThere())(
  'an incomplete copy needs --start-over, because it may not have been the first',
  async () => {
    const path = join(unpackStored('import-0.4.0').directory, 'incomplete')
    await using move = await startMove()
    const source = await move.redis()
    await source.call('SET late 1')
    const args = [...importArgs(source, path), '--follow']
    expect((await run(args)).stderr).toMatch(/incomplete copy.*--start-over/)
    expect((await run([...args, '--start-over', '--finish'])).code).toBe(0)
    await using server = await served(path)
    expect(await keysOf(server)).toEqual(await keysOf(source))
  }
)
