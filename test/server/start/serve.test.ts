// Tests `serve` of varve/server: its options, its connections in memory, and its end.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { Redis as Redis5 } from 'ioredis5'
import { expect, test } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { MemorySocket } from '../../../server/base/net/memory-socket.ts'
import { type ServeOptions, serve } from '../../../server/start/index.ts'
import { scratch, temporaryDirectory } from '../../support/directory.ts'
import { needsUnixSockets, skipUnless } from '../../support/skip.ts'
import { messagesOf, opened, redisOf, served } from './support.ts'

test('a temporary server answers in memory, listens nowhere, and removes its directory', async () => {
  const signals = () => ['SIGINT', 'SIGTERM', 'SIGHUP', 'exit'].map((name) => process.listenerCount(name))
  const before = signals()
  const server = await served()
  const [redis, client] = [redisOf(server), await server.client({ valueEncoding: 'json' })]
  await client.put('lake', { depth: 12 })
  expect(await redis.get('lake')).toBe('{"depth":12}')
  expect(await redis.eval('return redis.call("incr", KEYS[1])', 1, 'n')).toBe(1)
  expect(await redis.client('LIST')).toContain('addr=memory:0')
  await expect(redis.shutdown()).rejects.toThrow('stopped by the program')
  expect(server.port).toBeUndefined()
  expect(() => server.url).toThrow('nothing listens')
  expect(signals()).toEqual(before)
  const ended = once(redis, 'end')
  await Promise.all([server.close(), server.close(), ended])
  expect(existsSync(server.path)).toBe(false)
  await expect(client.get('lake')).rejects.toMatchObject({ code: 'CLOSED' })
  await expect(server.client()).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
})

test('both versions of ioredis duplicate, subscribe, and connect again', async () => {
  const server = await served()
  for (const redis of [redisOf(server), new Redis5(server.connection) as unknown as Redis]) {
    const subscriber = redis.duplicate()
    const messages = await messagesOf(subscriber, 'news.*')
    expect(await redis.publish('news.lakes', 'thaw')).toBe(1)
    await expect.poll(() => messages).toEqual(['news.lakes thaw'])
    const ready = once(subscriber, 'ready')
    await redis.call('CLIENT', 'KILL', 'TYPE', 'pubsub')
    await ready
    await Promise.all([subscriber.quit(), redis.quit()])
  }
})

test('long values and pipelines pass unchanged, and the buffers of the client stay usable', async () => {
  const redis = redisOf(await served())
  const value = randomBytes(3 << 20)
  const copy = Buffer.from(value)
  await redis.set('long', value)
  const replies = await Promise.all(Array.from({ length: 2_000 }, () => redis.incr('n')))
  expect(replies).toEqual(replies.map((_, i) => i + 1))
  expect([(await redis.getBuffer('long'))?.equals(copy), value.equals(copy)]).toEqual([true, true])
})

test('a side of a connection in memory that does not read holds back the other', async () => {
  const { client, server } = MemorySocket.pair()
  expect(server.write(Buffer.alloc(1 << 20))).toBe(false)
  await once(server.setTimeout(5), 'timeout')
  expect(client.readableLength).toBeLessThanOrEqual(128 << 10)
  server.end().resume()
  expect(Buffer.concat(await client.toArray())).toHaveLength(1 << 20)
})

test('the url names the port or the socket, and the data stays in the path', async () => {
  const path = scratch()
  // TMPDIR may have a space, which ioredis turns into %20 when it takes the path from a URL.
  const socket = () => join(temporaryDirectory('/tmp').path, 's')
  const places = [{ port: 0 }, ...(skipUnless(...needsUnixSockets) ? [{ socket: socket() }] : [])]
  for (const [i, place] of places.entries()) {
    await using server = await serve({ path, ...place })
    const redis = new Redis(server.url)
    expect(await redis.incr('starts')).toBe(i + 1)
    await redis.quit()
  }
  await using db = await open(path)
  expect(await db.get('starts')).toBe(String(places.length))
})

test('config has the keys of the file, and the logger gets the log', async () => {
  const lines: string[] = []
  const write = (line: string) => void lines.push(line)
  const server = await served({
    temporary: true,
    config: { auth: { password: 'secret' }, limits: { bulk: '1KiB' }, http: { port: 0 } },
    logger: { info: write, warn: write, error: write }
  })
  expect(lines).toContainEqual(expect.stringMatching(/^varve: listening dataDir=/))
  expect(await redisOf(server).ping()).toBe('PONG')
  await expect((await server.client()).put('a', 'b'.repeat(2_000))).rejects.toThrow()
  await expect(server.client({ password: 'wrong' })).rejects.toMatchObject({ code: 'DENIED' })
  for (const route of ['readyz', '']) {
    expect((await fetch(`http://127.0.0.1:${server.httpPort}/${route}`)).status).toBe(200)
  }
})

test.each<readonly [unknown, string]>([
  [undefined, 'give { temporary: true }, { path } or { db }'],
  [{ temporary: true, path: 'a' }, 'temporary and path each say where'],
  [{ temporary: true, prot: 1 }, "no option 'prot'"],
  [{ temporary: true, port: 70_000 }, 'port must be a whole number from 0 to 65535, not 70000'],
  [{ temporary: true, port: 0, config: { server: { port: 1 } } }, 'port and config.server.port'],
  [{ temporary: true, config: { limits: { conections: 1 } } }, 'limits.conections; did you mean connections?'],
  [{ temporary: true, config: { peers: [{ host: 'a' }] } }, 'peers[0] needs a host and a port'],
  [{ temporary: true, config: 'varve.yaml' }, 'config must be an object'],
  [{ temporary: true, config: { node: { role: 'follower' } } }, 'needs peers'],
  [{ temporary: true, logger: true }, 'logger must have the methods'],
  [{ db: {} }, 'db must be a result of open()'],
  [{ db: {}, config: { storage: { durability: 'sync' } } }, 'give the option to open()'],
  [{ db: {}, config: { peers: [{ host: 'a', port: 1 }] } }, 'db cannot be a member']
])('%j is refused', async (options, message) => {
  const error = { code: 'VARVE_INVALID_ARGUMENT', message: expect.stringContaining(message) }
  await expect(serve(options as ServeOptions)).rejects.toMatchObject(error)
})

test('a start that fails releases the directory', async () => {
  const [first, path] = [await served({ temporary: true, port: 0 }), scratch()]
  const taken = { code: 'EADDRINUSE', message: expect.stringContaining('Choose another with the option port') }
  await expect(serve({ path, port: first.port })).rejects.toMatchObject(taken)
  await expect(serve({ path: first.path })).rejects.toMatchObject({ code: 'VARVE_LOCKED' })
  await served({ path })
})

test('the signal ends the wait of a member for its peers', async () => {
  // The peer is a port of this test that does not speak the protocol of members.
  const [other, path] = [await served({ temporary: true, port: 0 }), scratch()]
  const controller = new AbortController()
  const config = { replication: { port: 0 }, peers: [{ host: '127.0.0.1', port: other.port as number }] }
  const started = serve({ path, config, signal: controller.signal })
  await expect.poll(() => readdirSync(path)).not.toEqual([])
  controller.abort(new Error('enough'))
  await expect(started).rejects.toThrow('enough')
})

test('a database that cannot be written any more resolves failed, and is still read', async () => {
  const db = await opened()
  const server = await served({ db })
  const redis = redisOf(server)
  await redis.set('a', '1')
  Database.componentsOf(db).poison(new Error('the disk is gone'))
  expect(await server.failed).toMatchObject({ code: 'VARVE_POISONED' })
  await expect(redis.set('a', '2')).rejects.toThrow('MISCONF')
  expect(await redis.get('a')).toBe('1')
})

test('a password is read from its file', async () => {
  const file = join(scratch(), 'password')
  writeFileSync(file, 'secret\n')
  const server = await served({ temporary: true, config: { auth: { password_file: file } } })
  expect(server.connection.password).toBe('secret')
  writeFileSync(file, 'secret\n', 'utf16le')
  await expect(served({ temporary: true, config: { auth: { password_file: file } } })).rejects.toThrow(
    'Save the file as UTF-8'
  )
})
