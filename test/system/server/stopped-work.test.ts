// Work that resumes at a start is stopped once it has ended the process twice at the same place.
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { expect, test } from 'vitest'
import { destroy, open, verify } from '../../../lib/index.ts'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { memberConfig, serving } from '../../../scripts/support/servers.mjs'
import { atEndOfFile } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { root, runNode, spawnServer } from '../../support/varve.ts'

const fatal = ['--require', join(root, 'test/system/server/support/fatal-document.cjs')]
const stopped = /is stopped, because the process has ended twice .* delete the file \.stopped-[0-9a-f]{8} /
const padding = 'x'.repeat(2_000)
const fatalDocument = JSON.stringify({ fatal: true, n: 0, padding })
const hiddenIn = (path: string): string[] => readdirSync(path).filter((name) => name.startsWith('.'))

async function withEntries(text: string): Promise<string> {
  const path = scratch()
  await using db = await open(path, { valueEncoding: 'json' })
  await db.batch(Array.from({ length: 50 }, (_, n) => ({ type: 'put', key: `k${n}`, value: { n, text } })))
  return path
}

/** Runs a program that builds an index, and is killed at the entry with this number. Returns what it prints. */
async function build(path: string, fatalNumber: number): Promise<string> {
  const program = `
    const db = await (await import('./dist/lib/index.js')).open(process.argv[1], { valueEncoding: 'json' })
    const index = db.index('n', ({ n }) => (n === Number(process.argv[2]) ? process.kill(process.pid, 'SIGKILL') : n))
    console.log(await index.ready.then(() => 'ready', (error) => error.message), db.stats().stoppedWork?.length ?? 0)
    await db.close()`
  const { code, stdout, stderr } = await runNode(['--input-type=module', '-e', program, path, String(fatalNumber)])
  return code === null ? 'killed' : (stdout + stderr).trim()
}

test('the library stops a build until its file is deleted', async () => {
  const path = await withEntries(padding)
  expect([await build(path, 7), await build(path, 7)]).toEqual(['killed', 'killed'])
  expect(await build(path, 7)).toMatch(stopped)
  expect(await build(path, -1)).toMatch(/start again\. 1$/)
  expect(await verify(path)).toMatchObject({ ok: true })
  for (const name of hiddenIn(path)) rmSync(join(path, name))
  expect(await build(path, -1)).toBe('ready 0')
  expect(hiddenIn(path)).toEqual([])
})

test('a program that exits right after it has declared an index stops nothing', async () => {
  const path = await withEntries(padding)
  expect(await build(path, -1)).toBe('ready 0')
  const program = `
    const db = await (await import('./dist/lib/index.js')).open(process.argv[1], { valueEncoding: 'json' })
    db.index('n', ({ n }) => (n === Number(process.argv[2]) ? process.kill(process.pid, 'SIGKILL') : n))
    process.exit()`
  for (let i = 0; i < 3; i++) expect((await runNode(['--input-type=module', '-e', program, path])).code).toBe(0)
  expect(await build(path, -1)).toBe('ready 0')
})

test('kills at different places stop nothing, and a damaged file is ignored', { tags: 'long' }, async () => {
  const path = await withEntries(padding)
  for (const number of [7, 8, 9, 10, 11]) expect(await build(path, number)).toBe('killed')
  writeFileSync(join(path, '.attempt'), 'damaged')
  expect(await build(path, 11)).toBe('killed')
  expect(await build(path, -1)).toBe('ready 0')
})

test('a small entry takes one end more, and destroy removes the files', { tags: 'long' }, async () => {
  const path = await withEntries('')
  for (let i = 0; i < 3; i++) expect(await build(path, 7)).toBe('killed')
  expect(await build(path, 7)).toMatch(stopped)
  await destroy(path)
  expect(() => readdirSync(path)).toThrow(/ENOENT/)
})

async function serverOf(kind: 'server' | 'leader') {
  const [port, peerPort] = (await steadyPorts(2)) as [number, number]
  const [directory, file] = [scratch(), join(scratch(), 'varve.yaml')]
  writeFileSync(
    file,
    memberConfig({ id: 1, port, peerPort, directory, peers: [peerPort] }, { node: { role: 'leader' } })
  )
  const args = kind === 'leader' ? ['-f', file] : ['--port', String(port), '--data-dir', directory]
  const spawn = (node: string[], ...more: string[]) =>
    spawnServer([...args, ...more], { node: [process.execPath, ...node] })
  const start = async (node: string[], ...more: string[]) => {
    const server = await serving(spawn(node, ...more))
    const redis = new Redis(port, '127.0.0.1', { retryStrategy: null }).on('error', () => {})
    atEndOfFile(() => redis.disconnect())
    await expect.poll(() => redis.del('none').catch(String)).toBe(0)
    return { server, redis }
  }
  return { spawn, start }
}

async function stopsBuild(kind: 'server' | 'leader'): Promise<void> {
  const { spawn, start } = await serverOf(kind)
  const first = await start(fatal)
  await first.redis.mset(Array.from({ length: 400 }, (_, n) => [`a${n}`, `{"n":${n}}`]).flat())
  await first.redis.set('z', fatalDocument)
  await first.redis.call('FT.CREATE', 'n', 'ON', 'JSON', 'SCHEMA', '$.n', 'AS', 'n', 'NUMERIC').catch(String)
  await first.server.exited
  await spawn(fatal).exited
  const { redis } = await start(fatal)
  const status = async () => String(await redis.call('VARVE.INDEX', 'LIST'))
  await expect.poll(status).toMatch(stopped)
  expect(await status()).toContain('state,failed')
  expect(await status()).toContain('declare it again, which is the only way in a cluster')
  expect(await redis.info('varve')).toMatch(/^stopped_work0:The build of the index 'n' is stopped/m)
  await redis.call('FT.DROPINDEX', 'n')
  await redis.del('z')
  await redis.call('FT.CREATE', 'n', 'ON', 'JSON', 'SCHEMA', '$.n', 'AS', 'n', 'NUMERIC')
  await expect.poll(status).toContain('state,ready')
  expect(await redis.info('varve')).not.toContain('stopped_work')
}

test('a server stops a build until the index is dropped', () => stopsBuild('server'))
test('so does a leader', { tags: 'long' }, () => stopsBuild('leader'))

test('a server stops eviction, and then refuses to grow', { tags: 'long' }, async () => {
  const { spawn, start } = await serverOf('server')
  const first = await start([])
  await first.redis.call('VARVE.INDEX', 'CREATE', 'n')
  // The sample that checks the index at a start ends after 1 MiB, before the fatal document.
  await first.redis.set('a', JSON.stringify({ padding: padding.repeat(600) }))
  await first.redis.set('z', fatalDocument.replace('"n":0,', ''), 'EX', 100_000)
  await first.server.end('SIGTERM')
  const bound = ['--maxmemory', '1mb', '--maxmemory-policy', 'volatile-lru']
  for (let i = 0; i < 2; i++) await spawn(fatal, ...bound).exited
  const { redis } = await start(fatal, ...bound)
  await expect.poll(() => redis.info('varve')).toMatch(/^stopped_work0:Eviction is stopped/m)
  await expect.poll(() => redis.set('b', '1').catch(String)).toMatch(/OOM/)
  expect(await redis.exists('z')).toBe(1)
})
