// db.migrate in a database that a server shares.
import { expect, test } from 'vitest'
import { opened, redisOf, served } from './support.ts'

test('clients neither see nor remove the record of migrations', async () => {
  const db = await opened()
  const redis = redisOf(await served({ db }))
  const steps = [{ name: 'a', run: () => db.put('key', 'value') }]
  await db.migrate(steps)
  expect([await redis.dbsize(), await redis.keys('*'), await redis.get('key')]).toEqual([1, ['key'], 'value'])
  await redis.flushall()
  expect([await db.migrate(steps), await redis.dbsize()]).toEqual([[], 0])
})
