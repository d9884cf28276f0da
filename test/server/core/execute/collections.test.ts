// Long requests on large collections: many commands in one transaction or script, and builds beside the library.
import { expect, test } from 'vitest'
import { opened, redisOf, served } from '../../start/support.ts'

test('the heads and pages that a script has replaced do not count against its limit', async () => {
  const redis = redisOf(await served({ temporary: true, config: { limits: { script_memory: '128MiB' } } }))
  // Each call writes a head of 8 KB.
  const fields = Array.from({ length: 120 }, (_, i) => [`f${i}`, '0'.repeat(60)])
  await redis.hset('h', ...fields.flat())
  const script = "for i = 1, 20000 do redis.call('hset', 'h', 'f' .. i % 120, string.format('%060d', i)) end"
  await redis.eval(script, 0)
  const last = (i: number) => String(20_000 - ((20_000 - i) % 120)).padStart(60, '0')
  expect(await redis.hvals('h')).toEqual(fields.map((_, i) => last(i)))
})

test('a copy in several batches begins again if the program changes its source', async () => {
  const db = await opened()
  const redis = redisOf(await served({ db }))
  const list = db.list('list')
  await list.pushMany(Array.from({ length: 10_000 }, (_, i) => String(i)))
  const written = db.stats().writes.records
  const copied = redis.copy('list', 'copy')
  while (db.stats().writes.records === written) await new Promise(setImmediate)
  await Promise.all([list.set(0, 'first'), list.set(-1, 'last'), copied])
  const copy = await db.list('copy').toArray()
  expect([copy.length, copy[0], copy.at(-1)]).toEqual([10_000, 'first', 'last'])
})
