// A data directory whose time is ahead of the clock, for the operator of a server.
import { expect, test, vi } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { run } from '../cli/support/in-process.ts'
import { redisOf, served } from './support.ts'

test('the server and doctor report it, and reset-time lets keys expire again', async () => {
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
