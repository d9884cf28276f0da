// db.migrate in a database that a server shares, or that the command line reads.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { run } from '../cli/support/in-process.ts'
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

test.each(['jsonl', 'rdb'])('an export as %s does not have the record', async (format) => {
  const db = await opened()
  await db.migrate([{ name: 'the first step', run: () => db.put('the key', 'value') }])
  await db.close()
  const file = join(scratch(), `export.${format}`)
  expect(await run(['export', file, '--dir', db.path])).toMatchObject({ code: 0 })
  const text = readFileSync(file, 'latin1')
  expect(['the key', 'migrations', 'the first step'].filter((part) => text.includes(part))).toEqual(['the key'])
})
