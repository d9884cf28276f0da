// Imports the append-only files of Redis 7.0, Redis 8.8 and Valkey 9. Every key has to read as in the server itself after it
// has loaded them.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { closeAll, openFiles } from '../../../server/cli/import/redis/aof/files.ts'
import type { Wire } from '../../../server/cli/support/wire.ts'
import { serve } from '../../../server/embed/index.ts'
import { scratch } from '../../lib/support/databases.ts'
import { directoryOf, logOf } from '../../server/cli/support/aof.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { randomOf } from '../../support/random.mjs'
import { program, tracked } from '../../support/varve.ts'
import { connectTo, contentOf } from './support/content.ts'
import { fill } from './support/fill.ts'
import { products, redis7 } from './support/products.ts'
import { randomWrites } from './support/random-writes.ts'

const options = '--appendonly yes --appendfsync no --aof-timestamp-enabled yes --stream-node-max-entries 4'.split(' ')

async function rewrite(wire: Wire): Promise<void> {
  await wire.call('BGREWRITEAOF')
  while (/aof_rewrite_(in_progress|scheduled):1/.test(String(await wire.call('INFO', 'persistence')))) await sleep(10)
}

async function write(wire: Wire, random: () => number, count: number): Promise<void> {
  await Promise.allSettled(randomWrites(random, count).map((words) => wire.request(words)))
  // The shortest lifetimes end, so that both servers agree on them.
  await sleep(5)
}

describe.each(products)('$name', (product) => {
  test.runIf(product.isThere())('every key reads the same, with a base in either form', async () => {
    const random = randomOf(seedOf('append-only files'))
    const rounds = campaign('append-only files', { short: 2, long: 100 })
    await using redis = await product.start({ options: [...options, '--hz', '100'] })
    await using wire = await connectTo(redis)
    for (let round = 0; round < rounds; round++) {
      const isRdb = round % 2 === 0
      await wire.call('CONFIG', 'SET', 'aof-use-rdb-preamble', isRdb ? 'yes' : 'no')
      if (round === 0) await fill(redis, { databases: [9] })
      else if (round > 1) await wire.call('FLUSHALL')
      await write(wire, random, 1_000)
      await rewrite(wire)
      if (round === 0) await changeFilled(wire)
      await write(wire, random, 3_000)
      const path = scratch()
      if (isRdb) expect(await run(['import', redis.directory, '--dir', path])).toMatchObject({ code: 0 })
      await using varve = await serve({ path, port: 0 })
      const port = varve.port as number
      if (!isRdb)
        expect(await run(['import', join(redis.directory, 'appendonlydir'), '--port', `${port}`])).toMatchObject({
          code: 0
        })
      await wire.call('DEBUG', 'LOADAOF')
      const expected = await contentOf(redis, { hasSeenTimes: false })
      expect(Object.keys(expected.keys).length).toBeGreaterThan(round < 2 ? 100 : 10)
      expect(await contentOf({ port }, { hasSeenTimes: false })).toEqual(expected)
    }
  })
})

/** Uses every second key of the base, and restores a copy of it. */
async function changeFilled(wire: Wire): Promise<void> {
  await wire.call('SELECT', 0)
  const keys = ((await wire.call('KEYS', '*:*')) as Buffer[]).sort(Buffer.compare).filter((_, i) => i % 2 === 0)
  for (const key of keys) {
    await wire.call('PEXPIRE', key, 10 ** 9)
    await wire.call('RESTORE', `restored ${key}`, 10 ** 9, (await wire.call('DUMP', key)) as Buffer)
  }
  const functions = (await wire.call('FUNCTION', 'DUMP')) as Buffer
  await wire.call('FUNCTION', 'FLUSH')
  await wire.call('FUNCTION', 'RESTORE', functions)
  await wire.call('FUNCTION', 'DELETE', 'basics')
  await wire.call('FUNCTION', 'LOAD', "#!lua name=later\nredis.register_function('one', function() return 1 end)")
}

test.runIf(redis7.isThere())('a Redis may go on writing and rewriting during an import', async () => {
  await using redis = await redis7.start({ options: [...options, '--hz', '100'] })
  await using wire = await connectTo(redis)
  await using varve = await serve({ temporary: true, port: 0 })
  const transfer = () =>
    Promise.all([['MULTI'], ['INCR', 'a'], ['DECR', 'b'], ['EXEC']].map((words) => wire.request(words)))
  await transfer()
  const files = openFiles(join(redis.directory, 'appendonlydir', 'appendonly.aof.manifest'))
  await rewrite(wire)
  expect(String(files[1]?.file.from(0, 0))).toContain('DECR')
  closeAll(files)
  let isImporting = true
  const writing = (async () => {
    while (isImporting) await Promise.all([transfer(), wire.call('BGREWRITEAOF').catch(() => {})])
  })()
  try {
    for (let round = 0; round < 5; round++) {
      const least = Number(String(await wire.call('GET', 'a')))
      expect(await run(['import', redis.directory, '--port', `${varve.port}`])).toMatchObject({ code: 0 })
      const [a, b] = (await (await varve.client()).getMany(['a', 'b'])).map(Number) as [number, number]
      expect([a >= least, a + b]).toEqual([true, 0])
    }
  } finally {
    isImporting = false
    await writing
  }
})

test.each(['SIGINT', 'SIGTERM'] as const)('%s removes the scratch database', async (signal) => {
  const TMPDIR = scratch()
  const directory = directoryOf({ 'a.aof': logOf('SET a 1', ['EVAL', 'while true do end', '0']) })
  const child = spawn(process.execPath, [program, 'import', directory, '--dry-run'], {
    env: { ...process.env, TMPDIR }
  })
  const ended = once(tracked(child), 'exit')
  while (child.exitCode === null && readdirSync(TMPDIR, { recursive: true }).length < 3) await sleep(10)
  child.kill(signal)
  expect([(await ended)[0], readdirSync(TMPDIR)]).toEqual([signal === 'SIGINT' ? 130 : 143, []])
})
