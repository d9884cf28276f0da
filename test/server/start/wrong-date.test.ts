// A data directory whose time is ahead of the clock, for the operator of a server.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { open } from '../../../lib/index.ts'
import { serve } from '../../../server/start/index.ts'
import { scratch } from '../../support/directory.ts'
import { run } from '../cli/support/in-process.ts'
import { redisOf, served } from './support.ts'

test('the server and doctor report it, and reset-time sets it back', async () => {
  const path = scratch()
  {
    await using db = await open(path, { clock: () => Date.now() + 86_400_000 })
    await db.put('started', 'yes')
  }
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const warnings = () => logger.warn.mock.calls.filter((call) => JSON.stringify(call).includes('varve reset-time'))
  await (await served({ path, logger })).close()
  expect(warnings()).toHaveLength(1)
  expect((await run(['doctor', path])).stdout).toContain('ahead of the clock')

  const reset = await run(['reset-time', path])
  expect(reset).toMatchObject({ code: 0, stdout: expect.stringMatching(/is set back by 8\d{4} s/) })
  expect(await run(['reset-time', path, '--json'])).toMatchObject({ code: 0, stdout: '{"aheadMs":0}\n' })
  const redis = redisOf(await served({ path, logger }))
  await redis.set('lock', 'held', 'PX', 1)
  await expect.poll(() => redis.mget('lock', 'started')).toEqual([null, 'yes'])
  expect(warnings()).toHaveLength(1)
})

async function directoryAhead(): Promise<string> {
  const path = scratch()
  {
    await using db = await open(path, { clock: () => Date.now() + 86_400_000 })
    await db.put('kept', 'old')
    await db.hash('h').set('kept', 'old')
  }
  return path
}

const servedAhead = async () =>
  served({ path: await directoryAhead(), logger: { info: vi.fn(), warn: vi.fn(), error: vi.fn() } })

test('while the time is ahead, keys and fields expire with their notifications', async () => {
  const server = await servedAhead()
  const [redis, subscriber] = [redisOf(server), redisOf(server)]
  const events: string[] = []
  await redis.config('SET', 'notify-keyspace-events', 'Exh')
  await subscriber
    .on('message', (_, key) => events.push(key))
    .subscribe('__keyevent@0__:expired', '__keyevent@0__:hexpired')
  await redis.set('lock', 'held', 'PX', 50)
  await redis.call('HPEXPIRE', 'h', 50, 'FIELDS', 1, 'kept')
  await expect.poll(() => events.toSorted()).toEqual(['h', 'lock'])
  expect(await redis.exists('lock', 'h')).toBe(0)
})

test('a date that only the lead has passed is refused, and changes nothing', async () => {
  const redis = redisOf(await servedAhead())
  const ms = Date.now() + 3_600_000
  const seconds = Math.floor(ms / 1000)
  const requests: [string, ...(string | number | Buffer)[]][] = [
    ['SET', 'kept', 'new', 'EXAT', seconds],
    ['MSETEX', 1, 'kept', 'new', 'PXAT', ms],
    ['GETEX', 'kept', 'PXAT', ms],
    ['EXPIREAT', 'kept', seconds],
    ['PEXPIREAT', 'h', ms],
    ['RESTORE', 'kept', ms, await redis.dumpBuffer('kept'), 'REPLACE', 'ABSTTL'],
    ['HEXPIREAT', 'h', seconds, 'FIELDS', 1, 'kept'],
    ['HGETEX', 'h', 'PXAT', ms, 'FIELDS', 1, 'kept'],
    ['HSETEX', 'h', 'PXAT', ms, 'FIELDS', 1, 'kept', 'new'],
    ['APPLY', 'DEL', 'kept', 'PUTPXAT', 'new', 'v', ms],
    ['APPLY', 'TOUCHPXAT', 'kept', ms],
    ['APPLY', 'INCRBYPXAT', 'new', 1, ms]
  ]
  for (const request of requests)
    await expect(redis.call(...request), request[0]).rejects.toThrow(/ahead of the clock.*varve reset-time/)
  expect([await redis.mget('kept', 'new'), await redis.hget('h', 'kept')]).toEqual([['old', null], 'old'])
  expect([await redis.pexpireat('kept', seconds), await redis.exists('kept')]).toEqual([1, 0])
})

test('the client refuses an expiresAt in seconds', async () => {
  await using server = await serve({ temporary: true })
  const client = await server.client()
  const options = { expiresAt: Math.floor(Date.now() / 1000) + 60 }
  await Promise.all([client.put('kept', 'old'), client.hash('h').set('kept', 'old')])
  const calls = [
    () => client.put('kept', 'new', options),
    () => client.touch('kept', options),
    () => client.update('kept', () => 'new', options),
    () => client.increment('count', 1, options),
    () => client.batch([{ type: 'put', key: 'kept', value: 'new', ...options }]),
    () => client.hash('h').set('kept', 'new', options),
    () => client.hash('h').touch('kept', options)
  ]
  for (const call of calls) await expect(call(), String(call)).rejects.toThrow('looks like seconds')
  expect([await client.get('kept'), await client.hash('h').get('kept')]).toEqual(['old', 'old'])
})

test("a server refuses the path ':memory:'", async () => {
  await expect(serve({ path: ':memory:' })).rejects.toThrow('temporary: true')
})

test.each([
  { key: 'a', value: 'v', expiresAt: Date.now() + 3_600_000 },
  { key: 'h', type: 'hash', elements: [['a', 'v', Date.now() + 3_600_000]] }
])('an import into a directory refuses $key, which only the lead has expired', async (entry) => {
  const file = join(scratch(), 'entries.jsonl')
  writeFileSync(file, `${JSON.stringify(entry)}\n`)
  const { code, stderr } = await run(['import', file, '--dir', await directoryAhead()])
  expect([code, stderr]).toEqual([1, expect.stringContaining('would be gone at once')])
})
