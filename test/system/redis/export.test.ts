// `varve export dump.rdb`: what the flags choose, and what remains when it fails. Redis 7.0 reads the files.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { openSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import type { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { type LocalServer, startServer } from '../../server/cli/support/local-server.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { isLinux, skipUnless } from '../../support/skip.ts'
import { program, tracked } from '../../support/varve.ts'
import { fileSystemsNeed, hasFileSystems, Mounts } from '../support/file-systems.ts'
import { type Content, connectTo, contentOf } from './support/content.ts'
import { libraries } from './support/fill.ts'
import { redis7 } from './support/products.ts'

let server: LocalServer
let wire: Wire
let place: string[]
beforeAll(async () => {
  server = await startServer()
  wire = await connectTo(server)
  place = ['--port', String(server.port)]
  await wire.call('FUNCTION', 'LOAD', libraries['basics'] as string)
  for (const database of [3, 0]) {
    await wire.call('SELECT', database)
    await wire.call('HSET', 'a:hash', 'f', database)
    await wire.call('MSET', 'a:string', database, 'b', database)
  }
  await wire.request(['RPUSH', 'long', ...Array.from({ length: 3_000 }, (_, i) => `${i}`.padEnd(1_000))])
})
afterAll(async () => {
  await wire.close()
  await server[Symbol.asyncDispose]()
})

async function loaded(file: string): Promise<Content> {
  await using redis = await redis7.start({ loads: file })
  return await contentOf(redis)
}

async function exported(...flags: string[]) {
  const file = join(server.directory, 'dump.rdb')
  const { code, stderr } = await run(['export', file, ...flags])
  expect(code, stderr).toBe(0)
  const content = await loaded(file)
  return { keys: Object.keys(content.keys).sort(), libraries: Object.keys(content.libraries), stderr }
}

describe.runIf(redis7.isThere())('Redis loads', () => {
  test.each(['--rdb', '--functions-rdb'])('the file of redis-cli %s', async (flag) => {
    const file = join(server.directory, `cli${flag}.rdb`)
    const cli = tracked(spawn(redis7.tool('redis-cli'), ['-p', String(server.port), flag, file], { stdio: 'ignore' }))
    expect(await once(cli, 'close')).toEqual([0, null])
    const content = await contentOf(server)
    expect(await loaded(file)).toEqual(flag === '--rdb' ? content : { ...content, keys: {} })
  })

  test.each([
    ['--db 3', ['3 a:hash', '3 a:string', '3 b'], ['basics']],
    ['--db 7', [], ['basics']],
    ['--prefix a:', ['0 a:hash', '0 a:string', '3 a:hash', '3 a:string'], []],
    ['--limit 3 --skip-collections', ['0 a:string', '0 b', '3 a:string'], []]
  ])('an export with %s', async (flags, keys, libraries) => {
    expect(await exported(...place, ...flags.split(' '))).toMatchObject({ keys, libraries })
  })

  test('an export to stdout', async () => {
    const file = join(server.directory, 'piped')
    const child = tracked(spawn(process.execPath, [program, 'export', '-', '--format', 'rdb', ...place]))
    writeFileSync(file, Buffer.concat(await child.stdout.toArray()))
    expect(await loaded(file)).toEqual(await contentOf(server))
  })

  test('the keys of a user who may list no functions and read only some keys', async () => {
    await using guarded = await startServer({ password: 'secret' })
    await using root = await connectTo({ port: guarded.port, user: 'root', password: 'secret' })
    await root.call('FUNCTION', 'LOAD', libraries['basics'] as string)
    await root.call('MSET', 'a:1', 1, 'b:1', 1)
    await root.call('ACL', 'SETUSER', 'all', 'on', '>pw', '~*', '+@all', '-function')
    await root.call('ACL', 'SETUSER', 'some', 'on', '>pw', '~a:*', '+@read', '+@connection')
    const as = (user: string) => ['--url', `redis://${user}:pw@127.0.0.1:${guarded.port}`]
    expect(await exported(...as('all'))).toEqual({
      keys: ['0 a:1', '0 b:1'],
      libraries: [],
      stderr: expect.stringContaining('this user may not list them')
    })
    expect((await exported(...as('some'), '--prefix', 'a:')).keys).toEqual(['0 a:1'])
    expect(await run(['export', '-', '--format', 'rdb', ...as('some')])).toMatchObject({ code: 1, stdout: '' })
  })

  test('a directory of the library, whose spaces are exported one by one', async () => {
    using directory = temporaryDirectory()
    const db = await open(directory.path)
    await db.put('top', '1')
    await db.space('users').hash('ada').set('name', 'Ada')
    await db.close()
    expect((await exported('--dir', directory.path, '--db', '0')).keys).toEqual(['0 top'])
    expect((await exported('--dir', directory.path, '--space', 'users')).keys).toEqual(['0 ada'])
  })
})

test('an export names a stream that only some versions can load, unless --for has chosen them', async () => {
  await wire.call('XADD', 'framed', '*', 'f', 'x'.repeat(16_378))
  const said = async (...flags: string[]) => (await run(['export', '-', '--format', 'rdb', ...place, ...flags])).stderr
  expect(await said()).toMatch(/^The stream framed has .* --for redis-8\.8/m)
  expect(await said('--for', 'redis-7.0')).not.toContain('framed')
  await wire.call('DEL', 'framed')
  expect(await said()).not.toContain('--for')
})

test.each(['SIGINT', 'a lost server'] as const)('%s leaves the former file and no other', async (end) => {
  using directory = temporaryDirectory()
  const file = join(directory.path, 'dump.rdb')
  writeFileSync(file, 'former')
  // It passes on about a third of the replies.
  let cut = () => {}
  const proxy = createServer((client) => {
    const upstream = connect(server.port, '127.0.0.1')
    client.on('error', () => {}).pipe(upstream)
    upstream.on('data', (chunk) => upstream.bytesRead < 2 ** 20 && client.write(chunk))
    cut = () => [client, upstream].map((socket) => socket.destroy())
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const port = String((proxy.address() as AddressInfo).port)
  const child = tracked(spawn(process.execPath, [program, 'export', file, '--port', port]))
  const ended = once(child, 'exit')
  await expect.poll(() => statSync(`${file}.${child.pid}.part`).size).toBeGreaterThan(0)
  if (end === 'a lost server') cut()
  else child.kill(end)
  expect(await ended).toEqual(end === 'a lost server' ? [3, null] : [null, end])
  expect([readdirSync(directory.path), readFileSync(file, 'utf8')]).toEqual([['dump.rdb'], 'former'])
  cut()
  proxy.close()
})

test.runIf(skipUnless('disk full on a disk of its own', hasFileSystems, fileSystemsNeed))(
  'a full disk leaves the former file and no other',
  async () => {
    using mounts = new Mounts()
    const disk = mounts.mount('small', '-t', 'tmpfs', '-o', 'size=1m', 'tmpfs')
    const file = join(disk, 'dump.rdb')
    writeFileSync(file, 'former')
    const { code, stderr } = await run(['export', file, ...place])
    expect([code, stderr]).toEqual([1, expect.stringContaining(`${file} cannot be written: the disk is full.`)])
    expect([readdirSync(disk), readFileSync(file, 'utf8')]).toEqual([['dump.rdb'], 'former'])
  }
)

test.runIf(skipUnless('disk full on a disk of its own', isLinux, 'needs /dev/full'))(
  'a full disk behind stdout ends the export with a message',
  async () => {
    using directory = temporaryDirectory()
    await (await open(directory.path)).close()
    const args = [program, 'export', '-', '--format', 'rdb', '--dir', directory.path]
    const { status, stderr } = spawnSync(process.execPath, args, {
      stdio: ['ignore', openSync('/dev/full', 'w'), 'pipe']
    })
    expect([status, String(stderr)]).toEqual([1, 'The output cannot be written: the disk is full.\n'])
  }
)
