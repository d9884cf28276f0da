// Imports the append-only files of Redis 7.0, Redis 8.8 and Valkey 9. Every key has to read as in the server itself after it
// has loaded them.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { closeAll, openFiles } from '../../../server/migration/import/redis/aof/files.ts'
import { serve } from '../../../server/start/index.ts'
import type { Wire } from '../../../server/tooling/connection/wire.ts'
import { directoryOf, logOf } from '../../server/cli/support/aof.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { scratch } from '../../support/directory.ts'
import { randomOf } from '../../support/random.mjs'
import { program, tracked } from '../../support/varve.ts'
import { type Content, connectTo, contentOf } from './support/content.ts'
import { fill } from './support/fill.ts'
import { products, redis7 } from './support/products.ts'
import { randomWrites } from './support/random-writes.ts'

const settings = {
  appendonly: 'yes',
  appendfsync: 'no',
  hz: 100,
  'aof-timestamp-enabled': 'yes',
  'stream-node-max-entries': 4
}
const options = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)])
const withoutTimes = { hasSeenTimes: false }

async function rewrite(wire: Wire): Promise<void> {
  await wire.call('BGREWRITEAOF')
  while (/aof_rewrite_(in_progress|scheduled):1/.test(String(await wire.call('INFO', 'persistence')))) await sleep(10)
}

async function write(wire: Wire, requests: readonly string[][]): Promise<void> {
  await Promise.allSettled(requests.map((words) => wire.request(words)))
  // The shortest lifetimes end, so that both servers agree on them.
  await sleep(5)
}

async function importing(path: string, ...flags: string[]): Promise<void> {
  const { code, stderr } = await run(['import', path, ...flags])
  expect([code, stderr]).toEqual([0, expect.not.stringContaining('fail in Redis too')])
}

describe.each(products)('$name', (product) => {
  test.runIf(product.isThere())('every key reads the same, with a base in either form', async () => {
    // The seed is fixed, because Redis 8.8 loads some of its own logs wrongly after trimming with ACKED.
    const draw = randomWrites(randomOf(36))
    await using redis = await product.start({ options })
    await using wire = await connectTo(redis)
    const loaded = (): Promise<Content> => wire.call('DEBUG', 'LOADAOF').then(() => contentOf(redis, withoutTimes))
    await fill(redis, { databases: [9] })
    await write(wire, draw(500))
    await rewrite(wire)
    await changeFilled(wire)
    await write(wire, draw(2_500))
    const path = scratch()
    await importing(redis.directory, '--dir', path)
    await using varve = await serve({ path, port: 0 })
    const target = { port: varve.port as number }
    const expected = await loaded()
    expect(Object.keys(expected.keys).length).toBeGreaterThan(150)
    expect(await contentOf(target, withoutTimes)).toEqual(expected)

    await wire.call('SELECT', 0)
    await wire.request(['DEL', ...((await wire.call('KEYS', 'restored *')) as Buffer[])])
    await wire.call('CONFIG', 'SET', 'aof-use-rdb-preamble', 'no')
    await rewrite(wire)
    await write(wire, draw(500))
    await (await varve.client()).call(['FLUSHALL'])
    await importing(join(redis.directory, 'appendonlydir'), '--port', String(target.port))
    expect(ofAnyVersion(await contentOf(target, withoutTimes))).toEqual(ofAnyVersion(await loaded()))
  })
})

interface Stream {
  readonly 'entries-added': number
  readonly groups?: { 'entries-read': number | null; consumers: { readonly pending: readonly unknown[] }[] }[]
}

/** Only an RDB base tells the version of the server. Leaves out the three things that the versions load differently. */
function ofAnyVersion(content: Content): Content {
  for (const stream of Object.values(content.keys).map(({ value }) => value as Stream)) {
    for (const group of stream.groups ?? []) {
      group.consumers = group.consumers.filter(({ pending }) => pending.length > 0)
      group['entries-read'] &&= Math.min(group['entries-read'], stream['entries-added'])
    }
  }
  // Valkey keeps the score -0 if a long member follows in the same ZADD, and Redis 7.0 does not.
  for (const { value } of Object.values(content.keys))
    if (Array.isArray(value)) for (const pair of value) if (Object.is(pair?.[1], -0)) pair[1] = 0
  return content
}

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
  await using redis = await redis7.start({ options })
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
    for (let round = 0; round < 3; round++) {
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

test('a signal removes the scratch database', async () => {
  const TMPDIR = scratch()
  const directory = directoryOf({ 'a.aof': logOf('SET a 1', ['EVAL', 'while true do end', '0']) })
  const child = spawn(process.execPath, [program, 'import', directory, '--dry-run'], {
    env: { ...process.env, TMPDIR }
  })
  const ended = once(tracked(child), 'exit')
  while (child.exitCode === null && readdirSync(TMPDIR, { recursive: true }).length < 5) await sleep(10)
  child.kill('SIGTERM')
  expect([(await ended)[0], readdirSync(TMPDIR)]).toEqual([143, []])
})
