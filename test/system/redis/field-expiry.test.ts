// Hashes whose fields expire travel between varve, Redis 8.8 and Valkey 9 in every way, and keep their times.
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { serve } from '../../../server/start/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { scratch } from '../../support/directory.ts'
import { connectTo, contentOf, type Reachable } from './support/content.ts'
import { redis8, valkey9 } from './support/products.ts'

const later = 4_000_000_000_000
const keys = ['small', 'all', 'large', 'plain']
const at = ({ port }: Reachable): string[] => ['--port', String(port)]
const headerOf = (file: string): string => readFileSync(file).toString('latin1', 0, 9)

async function varve(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(args)
  expect(code, stdout + stderr).toBe(0)
  return stdout + stderr
}

async function start(path = scratch()) {
  const server = await serve({ path, port: 0 })
  return { port: server.port as number, [Symbol.asyncDispose]: () => server.close() }
}

async function fill(server: Reachable) {
  await using wire = await connectTo(server)
  const set = (key: string, atMs: number, name: string) =>
    wire.call('HSETEX', key, 'PXAT', atMs, 'FIELDS', 1, name, 'v')
  await Promise.all([
    ...['small', 'large', 'plain'].map((key) => wire.call('HSET', key, 'lasting', 1)),
    ...['small', 'all'].flatMap((key) => [set(key, later, 'a'), set(key, later + 2 ** 33, 'b')]),
    ...Array.from({ length: 2_500 }, (_, i) => set('large', later + ((i * 7) % 900), `f${i}`))
  ])
  return contentOf(server)
}

for (const [product, loader] of [
  [redis8, 'redis-8.8'],
  [valkey9, 'valkey-9.1']
] as const) {
  test.runIf(product.isThere())(`from ${product.name} and back`, async () => {
    await using redis = await product.start()
    await using source = await connectTo(redis)
    const [content, url, path] = [await fill(redis), `redis://127.0.0.1:${redis.port}`, scratch()]
    expect(content.keys['0 all']?.value).toContainEqual(['a', 'v', String(later)])
    expect(await varve('doctor', url)).not.toContain('BAD')
    await varve('import', url, '--dir', path)
    expect((await verify(path)).ok).toBe(true)
    await using server = await start(path)
    await using wire = await connectTo(server)
    expect(await contentOf(server)).toEqual(content)
    for (const copy of [
      () => varve('import', url, '--method', 'scan', ...at(server)),
      () => source.call('MIGRATE', '127.0.0.1', server.port, '', 0, 60_000, 'KEYS', ...keys)
    ]) {
      await wire.call('FLUSHALL')
      await copy()
      expect(await contentOf(server)).toEqual(content)
    }
    await varve('export', join(redis.directory, 'dump.rdb'), '--for', loader, ...at(server))
    await source.call('DEBUG', 'RELOAD', 'NOSAVE')
    expect(await contentOf(redis)).toEqual(content)
  })
}

test.runIf(redis8.isThere())('SYNC and MIGRATE reach Redis, and only such data has the later version', async () => {
  await using redis = await redis8.start()
  await using server = await start()
  await using target = await connectTo(redis)
  await using wire = await connectTo(server)
  const [content, file] = [await fill(server), join(redis.directory, 'dump.rdb')]
  const sync = () => promisify(execFile)(redis8.tool('redis-cli'), ['-p', String(server.port), '--rdb', file])
  await sync()
  await target.call('DEBUG', 'RELOAD', 'NOSAVE')
  expect([headerOf(file), await contentOf(redis)]).toEqual(['REDIS0012', content])
  await varve('export', file, '--prefix', 'plain', ...at(server))
  expect(headerOf(file)).toBe('REDIS0010')
  expect((await run(['export', file, '--for', 'redis-7.0', ...at(server)])).stderr).toContain('Redis 7.0 cannot load')
  const versionOf = async (key: string) => ((await wire.call('DUMP', key)) as Buffer).at(-10)
  expect(await Promise.all(keys.map(versionOf))).toEqual([12, 12, 12, 10])
  await target.call('FLUSHALL')
  await wire.call('MIGRATE', '127.0.0.1', redis.port, '', 0, 60_000, 'KEYS', ...keys)
  await sync()
  expect([headerOf(file), await contentOf(redis)]).toEqual(['REDIS0010', content])
})

test.each(['jsonl', 'rdb'])('an export as %s goes from a server to a directory, and back', async (format) => {
  await using server = await start()
  await using wire = await connectTo(server)
  await fill(server)
  await wire.call('PEXPIREAT', 'all', 2 * later)
  const [content, path, file] = [await contentOf(server), scratch(), join(scratch(), `all.${format}`)]
  await varve('export', file, ...at(server))
  await varve('import', file, '--dir', path)
  await varve('export', file, '--dir', path)
  await wire.call('FLUSHALL')
  await varve('import', file, ...at(server))
  expect(await contentOf(server)).toEqual(content)
})

test('fields that have expired are left out, and a hash of only such fields deletes its key', async () => {
  const [path, file] = [scratch(), join(scratch(), 'old.jsonl')]
  const old = ['old', 'v', 1_000_000_000_000]
  const records = [
    { key: 'gone', value: 'before' },
    { key: 'gone', type: 'hash', elements: [old] },
    { key: 'some', type: 'hash', elements: [old, ['a', 'v']] }
  ]
  writeFileSync(file, records.map((record) => JSON.stringify(record)).join('\n'))
  await using server = await start()
  for (const place of [at(server), ['--dir', path]])
    expect(await varve('import', file, ...place)).toMatch(
      /hash fields that had expired: 2.*entries that had expired: 1/s
    )
  expect((await contentOf(server)).keys).toEqual({ '0 some': { type: 'hash', expiresAt: -1, value: [['a', 'v']] } })
  await using db = await open(path)
  expect([await db.has('gone'), await db.hash('some').size()]).toEqual([false, 1])
})

test('RESTORE leaves out the fields that have expired since the DUMP', async () => {
  await using server = await start()
  await using wire = await connectTo(server)
  await wire.call('HSET', 'some', 'a', 'v')
  for (const key of ['some', 'gone']) {
    const requests = ['MULTI', `HSETEX ${key} PX 1 FIELDS 1 old v`, `DUMP ${key}`, 'EXEC']
    const replies = await Promise.all(requests.map((line) => wire.request(line.split(' '))))
    await expect.poll(() => wire.call('HEXISTS', key, 'old'), { timeout: 60_000 }).toBe(0)
    await wire.call('SET', key, 'before')
    await wire.call('RESTORE', key, 0, (replies[3] as Buffer[])[1] as Buffer, 'REPLACE')
  }
  expect((await contentOf(server)).keys).toEqual({ '0 some': { type: 'hash', expiresAt: -1, value: [['a', 'v']] } })
})
