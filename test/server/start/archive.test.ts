// The archive of a server, as its operator sees it.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { errorReply, type MockS3, startMockS3 } from '../../support/buckets/mock-s3.ts'
import { credentials } from '../../support/buckets/servers.ts'
import { holdTime } from '../../support/buckets/time.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { run } from '../cli/support/in-process.ts'
import { archiveKeys, archiveVariables, encryptionKey } from '../support/archive.ts'
import { opened, redisOf, served } from './support.ts'

const url = 's3://bucket/orders'
const denied = errorReply(403, 'AccessDenied')
let s3: MockS3

beforeEach(async () => {
  s3 = await startMockS3()
  atEnd(() => s3.close())
})

async function start(changes = {}) {
  const lines: string[] = []
  const write = (line: string): void => void lines.push(line)
  const [port] = await steadyPorts(1)
  const config = { archive: { ...archiveKeys(s3), ...changes }, http: { port }, auth: { password: 'word' } }
  const server = await served({ temporary: true, port: 0, config, logger: { info: write, warn: write, error: write } })
  const http = async (path: string, init = {}) => (await fetch(`http://127.0.0.1:${port}/${path}`, init)).text()
  return { server, redis: redisOf(server), http, log: () => lines.join('\n') }
}

const varve = (...args: string[]) => run(args, { env: { ...s3.env, ...archiveVariables(s3) } })

test('a new server starts from the archive, with all databases and users, and never empty', async () => {
  const first = await start()
  await first.redis.pipeline().acl('SETUSER', 'ann').select(3).hset('lake', 'depth', 7).exec()
  await first.server.close()
  s3.fault = denied
  await expect(start()).rejects.toThrow('AccessDenied')
  s3.fault = undefined
  const { server, redis, log } = await start()
  expect(await redisOf(server, { db: 3 }).hgetall('lake')).toEqual({ depth: '7' })
  expect(await redis.acl('USERS')).toContain('ann')
  expect(log()).toContain('archive-restoring')

  await expect(start({ restore_if_missing: false })).rejects.toThrow('archive.restore_if_missing')
  s3.fault = denied
  const stranger = await start({ restore_if_missing: false })
  s3.fault = undefined
  await expect.poll(stranger.log).toContain('archive-conflict')
  expect(await stranger.http('metrics')).toContain('varve_archive_state{state="conflict"} 1')
})

test('a failure and its end are shown everywhere, and secrets nowhere', async () => {
  s3.fault = denied
  const { redis, http, log } = await start({ restore_if_missing: false })
  await redis.set('a', '1')
  await expect.poll(() => redis.info()).toMatch(/archive_state:failing\s+archive_lag_ms:[1-9]/)
  const [metrics, status] = [await http('metrics'), await redis.call('VARVE.BACKUP', 'STATUS')]
  const state = await http('console/state', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}'
  })
  expect(metrics).toMatch(/^varve_archive_lag_seconds [\d.]*[1-9].*^varve_archive_failures_total [1-9]/ms)
  expect(status).toContain('AccessDenied')
  expect(JSON.parse(state).archive).toMatchObject({ state: 'failing' })
  expect(state).not.toContain(url)
  expect(log()).toMatch(/archive-failed.*AccessDenied/)
  expect(await http('readyz')).toMatch(/^ok/)
  const shown = [metrics, status, state, log(), await redis.info('everything'), await redis.config('GET', '*')].join()
  for (const secret of [encryptionKey, ...Object.values(credentials)]) expect(shown).not.toContain(secret)
  s3.fault = undefined
  await expect.poll(() => redis.info()).toMatch(/archive_state:ok\s+archive_lag_ms:0/)
  expect(log()).toContain('archive-back')
})

test('the timeout of requests comes from a key or a flag', async () => {
  const held = holdTime()
  s3.fault = () => {
    held.advance(120_000)
    return 'hang'
  }
  expect((await varve('backups', url, '--request-timeout', '90')).stderr).toContain('no answer within 90000 ms')
  await expect(start({ request_timeout: '2m' })).rejects.toThrow('no answer within 120000 ms')
})

test('backup --archive makes a base, and a loss is shown everywhere', async () => {
  const { server, redis, http, log } = await start()
  const args = ['backup', '--archive', '--host', '127.0.0.1', '--port', String(server.port), '--user', 'default']
  const base = (...flags: string[]) => run([...args, ...flags], { env: { VARVE_PASSWORD: 'word' } })
  await redis.set('a', '1')
  expect(await base()).toMatchObject({ code: 0, stdout: expect.stringMatching(`^base backup \\d+ in ${url}: `) })
  for (const name of s3.objects.keys()) if (name.endsWith('.sst')) s3.objects.delete(name)
  expect(JSON.parse((await base('--full', '--json')).stdout)).toMatchObject({ url })
  expect((await varve('restore', url, scratch())).code).toBe(0)
  expect(log()).toMatch(/archive-damaged.*A table of the base backup is missing/)
  expect(await http('metrics')).toContain('varve_archive_losses_total 1')
  expect(await redis.info()).toContain('archive_losses:1')
  s3.fault = denied
  expect(await base()).toMatchObject({ code: 1, stderr: expect.stringContaining('AccessDenied') })
  expect((await base('--keep', '1')).code).toBe(2)
})

test('backup --archive asks the owner of a shared directory', async () => {
  const db = await opened({ shared: true, archive: { url, ...s3.options } })
  await db.put('a', '1')
  expect(JSON.parse((await varve('backup', '--archive', db.path, '--json')).stdout)).toMatchObject({ url, sequence: 1 })
  await db.close()
  expect((await varve('backup', '--archive', db.path)).stderr).toContain('Only the writer of an archive')
})

test('backup --archive tells of an open import, in a server and in a shared directory', async () => {
  const { server, redis } = await start()
  await redis.call('VARVE.IMPORT', 'CLAIM', 'stopped', '')
  const args = ['backup', '--archive', '--host', '127.0.0.1', '--port', String(server.port), '--user', 'default']
  const warned = { code: 0, stderr: expect.stringContaining('An import from Redis is open') }
  expect(await run(args, { env: { VARVE_PASSWORD: 'word' } })).toMatchObject(warned)
  const db = await opened({ shared: true, archive: { url: 's3://bucket/others', ...s3.options } })
  await db.system.put('import', JSON.parse(String(await redis.call('VARVE.IMPORT', 'STATE'))))
  expect(await varve('backup', '--archive', db.path)).toMatchObject(warned)
})

test('keys that would have no effect are reported', async () => {
  await expect(start({ url: undefined })).rejects.toThrow('needs archive.url')
  expect((await start({ url: undefined, restore_if_missing: false })).log()).toContain('has no archive, despite')
  await expect(served({ db: await opened(), config: { archive: archiveKeys(s3) } })).rejects.toThrow(
    'give the option to open()'
  )
})

test('the command line lists, restores and verifies an archive', async () => {
  let nowMs = Date.parse('2024-01-31T14:00Z')
  const db = await opened({ archive: { url, ...s3.options, encryptionKey }, clock: () => nowMs })
  for (const value of ['first', 'second', 'third']) {
    await db.put('lake', value)
    await db.flushArchive()
    nowMs += 60_000
  }
  await db.close()
  const restored = async (...flags: string[]) => {
    const path = scratch()
    expect(await varve('restore', url, path, ...flags)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('the state of 2024')
    })
    await using copy = await open(path)
    return await copy.get('lake')
  }
  expect(await restored('--time', '2024-01-31 15:01:30 +01:00')).toBe('second')
  expect([await restored('--sequence', '1'), await restored()]).toEqual(['first', 'third'])
  expect((await varve('backups', `${url}/`)).stdout).toMatch(/^restorable {2}2024-01-31T14:00:00.000Z to .* to 3 /m)
  expect(JSON.parse((await varve('backups', url, '--json')).stdout).spans).toMatchObject([{ last: { sequence: 3 } }])
  expect((await varve('restore', url, scratch(), '--time', '2023-01-01 0:00 UTC')).code).toBe(1)
  const dryRun = async (flag: string) => (await varve('restore', url, scratch(), '--dry-run', flag)).code
  expect([await dryRun('--sequence=3'), await dryRun('--sequence=4'), await dryRun('--backup=99')]).toEqual([0, 1, 1])
  expect(await run(['backups', url], { env: s3.env })).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--encryption-key-file')
  })
  expect((await varve('verify', url)).code).toBe(0)
  const [name = '', chunk] = [...s3.objects].filter(([key]) => key.includes('/log/'))[1] ?? []
  chunk?.bytes.subarray(-16).fill(0)
  const { code, stdout } = await varve('verify', url)
  expect([code, stdout]).toEqual([1, expect.stringMatching(`^DAMAGED .*${name.slice('orders/'.length)}`)])
})

test('the command line keeps plain backups in a bucket', async () => {
  const db = await opened()
  await db.put('lake', 'deep')
  await db.close()
  const keyFile = join(scratch(), 'key')
  writeFileSync(keyFile, `${'d5'.repeat(32)}\r\n`)
  const withKey = (...args: string[]) => varve(...args, '--encryption-key-file', keyFile, '--json')
  await withKey('backup', db.path, url)
  expect(JSON.parse((await withKey('backup', db.path, url, '--keep', '1')).stdout)).toMatchObject({
    id: 2,
    removed: [1]
  })
  expect(JSON.parse((await withKey('restore', url, scratch())).stdout)).toMatchObject({ id: 2, sequence: 1 })
  expect((await varve('restore', url, scratch())).code).toBe(2)
  expect((await withKey('backup', db.path, scratch())).stderr).toContain('need s3://')
})

test('doctor finds a store that cannot keep two writers apart', async () => {
  expect((await varve('doctor', url)).code).toBe(0)
  s3.ignoresConditions = true
  expect(await varve('doctor', url)).toMatchObject({ code: 1, stdout: expect.stringMatching(/^BAD +writes/) })
})
