// Libraries from npm that use Redis, unmodified and set up as their documentation says. connect-redis is tested in
// express-session.test.ts, @keyv/redis in keyv.test.ts, and job queues in bullmq.test.ts and queue-workers.test.ts.
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import fastifyRateLimit from '@fastify/rate-limit'
import { createKeyv } from '@keyv/redis'
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter'
import { createAdapter as createStreamsAdapter } from '@socket.io/redis-streams-adapter'
import Bottleneck from 'bottleneck'
import { createCache } from 'cache-manager'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import fastify from 'fastify'
import { RedisPubSub } from 'graphql-redis-subscriptions'
import { Redis } from 'ioredis'
import { Redis as Redis5 } from 'ioredis5'
import { RedisStore } from 'rate-limit-redis'
import { RateLimiterRedis } from 'rate-limiter-flexible'
import { createClient } from 'redis'
import { Server as SocketServer } from 'socket.io'
import { io } from 'socket.io-client'
import { beforeEach, expect, test } from 'vitest'
import { eventually, start } from '../../server/core/scripts/support.ts'
import type { Ask } from '../../server/support/ask.ts'
import { atEnd } from '../../server/support/served.ts'

const hourMs = 3_600_000
let url: string
let ask: Ask

beforeEach(async () => {
  const started = await start()
  url = `redis://127.0.0.1:${started.server.address.port}`
  ask = started.ask
})

function ioredis(): Redis {
  const client = new Redis(url, { connectTimeout: hourMs })
  atEnd(async () => void (await client.quit()))
  return client
}

const unhurried = { socket: { connectTimeout: hourMs }, commandOptions: { timeout: hourMs } }

async function nodeRedis() {
  const client = await createClient({ url, ...unhurried }).connect()
  atEnd(() => client.close())
  return client
}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  atEnd(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make)

test.each([
  ['with ioredis', createAdapter, ioredis],
  ['with node-redis', createAdapter, nodeRedis],
  ['sharded, with ioredis', createShardedAdapter, ioredis],
  ['sharded, with node-redis', createShardedAdapter, nodeRedis]
])('@socket.io/redis-adapter reaches a room on another server: %s', async (_, adapterOf, connect) => {
  const startNode = async () => {
    const http = createServer()
    const subscriber: { ping(): Promise<string> } = await connect()
    await subscriber.ping()
    const sockets = new SocketServer(http, { adapter: adapterOf(await connect(), subscriber) })
    const address = await listen(http)
    atEnd(() => sockets.close())
    return { sockets, address, subscriber }
  }
  const [near, far] = [await startNode(), await startNode()]
  const client = io(near.address, { transports: ['websocket'] })
  atEnd(() => void client.close())
  await new Promise((resolve) => near.sockets.on('connection', (socket) => resolve(socket.join('room'))))
  // The subscriptions are in place when a later request is answered.
  for (const { subscriber } of [near, far]) await subscriber.ping()
  const received = new Promise((resolve) => client.on('news', resolve))
  far.sockets.to('room').emit('news', { bytes: Buffer.of(0, 255) })
  expect(await received).toEqual({ bytes: Buffer.of(0, 255) })
  await expect.poll(async () => (await far.sockets.fetchSockets()).map(({ id }) => id), eventually).toEqual([client.id])
})

test.each([
  ['ioredis', ioredis],
  ['node-redis', nodeRedis]
])('@socket.io/redis-streams-adapter broadcasts, and repeats what a client has missed: %s', async (_, connect) => {
  const startNode = async () => {
    const http = createServer()
    const adapter = createStreamsAdapter(await connect(), { blockTimeInMs: hourMs })
    const sockets = new SocketServer(http, { adapter, connectionStateRecovery: { maxDisconnectionDuration: hourMs } })
    const address = await listen(http)
    atEnd(() => sockets.close())
    return { sockets, address }
  }
  const [near, far] = [await startNode(), await startNode()]
  // An adapter reads only the entries that are added after it has begun to wait.
  await expect.poll(() => ask('INFO clients'), eventually).toMatch(/blocked_clients:2\b/)
  const client = io(near.address, { transports: ['websocket'], reconnection: false })
  atEnd(() => void client.close())
  const received: unknown[] = []
  client.on('news', (news) => received.push(news))
  await new Promise((resolve) => near.sockets.once('connection', (socket) => resolve(socket.join('room'))))
  far.sockets.to('room').emit('news', Buffer.of(0, 255))
  await expect.poll(() => received, eventually).toEqual([Buffer.of(0, 255)])

  client.io.engine.close()
  await expect.poll(() => ask('KEYS sio:session:*'), eventually).toMatch(/^\*1 /)
  far.sockets.to('room').emit('news', 'missed')
  await expect.poll(() => ask('XREVRANGE socket.io + - COUNT 1'), eventually).toContain('missed')
  client.connect()
  await expect.poll(() => received.slice(0, 2), eventually).toEqual([Buffer.of(0, 255), 'missed'])
  expect(client.recovered).toBe(true)
})

test('bottleneck shares its concurrency and its reservoir between two limiters', async () => {
  const limiters = times(2, () => {
    const connection = new Bottleneck.IORedisConnection({ client: new Redis5(url, { connectTimeout: hourMs }) })
    const timing = { heartbeatInterval: 50, clientTimeout: hourMs }
    const limiter = new Bottleneck({ id: 'api', connection, maxConcurrent: 2, reservoir: 5, ...timing })
    atEnd(async () => {
      await limiter.disconnect()
      await connection.disconnect(true)
    })
    return limiter
  })
  const [first, second] = limiters as [Bottleneck, Bottleneck]
  await Promise.all(limiters.map((limiter) => limiter.ready()))
  const running: (() => void)[] = []
  const work = () => new Promise<void>((resolve) => running.push(resolve))
  const all = Promise.all(limiters.flatMap((limiter) => times(3, () => limiter.schedule(work))))
  for (let done = 0; done < 5; done++) {
    const expected = Math.min(2, 5 - done)
    await expect.poll(() => first.done(), eventually).toBe(done)
    await expect.poll(() => running.length, eventually).toBe(expected)
    expect(await second.running()).toBe(expected)
    running.shift()?.()
  }
  await expect.poll(() => first.done(), eventually).toBe(5)
  expect([running.length, await second.currentReservoir()]).toEqual([0, 0])
  await second.incrementReservoir(1)
  await expect.poll(() => running.length, eventually).toBe(1)
  running.shift()?.()
  await all
})

test('cache-manager computes a value once, and again after the cache is cleared', async () => {
  const store = createKeyv({ url, ...unhurried }, { namespace: 'app' })
  const cache = createCache({ stores: [store], ttl: hourMs })
  atEnd(() => cache.disconnect())
  let computed = 0
  const read = () => cache.wrap('report', () => ++computed)
  expect([await read(), await read()]).toEqual([1, 1])
  await cache.mset([{ key: 'a', value: { n: 1 } }])
  expect(await cache.mget(['a', 'none'])).toEqual([{ n: 1 }, undefined])
  expect(await ask('DBSIZE')).toBe(':2')
  await cache.clear()
  expect(await read()).toBe(2)
})

test('graphql-redis-subscriptions delivers by name and by pattern', async () => {
  const pubsub = new RedisPubSub({ connection: url })
  atEnd(async () => void (await pubsub.close()))
  const received: unknown[] = []
  await pubsub.getSubscriber().ping()
  await pubsub.subscribe('post.added', (post) => received.push(post))
  await pubsub.subscribe('user.*', (user) => received.push(user), { pattern: true })
  await pubsub.publish('post.added', { id: 1 })
  await pubsub.publish('user.left', { id: 2 })
  await expect.poll(() => received, eventually).toEqual([{ id: 1 }, { id: 2 }])
})

test.each([
  ['ioredis', ioredis],
  ['node-redis', nodeRedis]
])('rate-limiter-flexible admits exactly its points, with %s', async (name, connect) => {
  const options = { storeClient: await connect(), useRedisPackage: name === 'node-redis', points: 20, duration: 3_600 }
  const limiter = new RateLimiterRedis(options)
  const outcomes = await Promise.allSettled(times(50, () => limiter.consume('ada')))
  expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(20)
  await limiter.reward('ada', 35)
  expect(await limiter.get('ada')).toMatchObject({ consumedPoints: 15, remainingPoints: 5 })
})

test('rate-limit-redis limits an Express app, also after SCRIPT FLUSH', async () => {
  const client = await nodeRedis()
  const store = new RedisStore({ sendCommand: (...words: string[]) => client.sendCommand(words) })
  const app = express().use(rateLimit({ windowMs: hourMs, limit: 2, store }), (_, response) => response.end())
  const address = await listen(createServer(app))
  const status = async () => (await fetch(address)).status
  expect([await status(), await ask('SCRIPT FLUSH'), await status(), await status()]).toEqual([200, '+OK', 200, 429])
})

test('@fastify/rate-limit shares a limit between two apps', async () => {
  const statuses: number[] = []
  for (const app of [fastify(), fastify()]) {
    await app.register(fastifyRateLimit, { redis: ioredis(), max: 3, timeWindow: hourMs })
    app.get('/', () => 'ok')
    for (let i = 0; i < 2; i++) statuses.push((await app.inject('/')).statusCode)
    await app.close()
  }
  expect(statuses).toEqual([200, 200, 200, 429])
})

interface Lock {
  extend(ms: number): Promise<Lock>
  unlock(): Promise<void>
}

/** The package has no types. */
const Redlock = createRequire(import.meta.url)('redlock') as new (
  clients: Redis[],
  options: object
) => { lock(keys: string[], ms: number): Promise<Lock> }

test('redlock gives a lock to one owner at a time', async () => {
  const take = (...keys: string[]) => new Redlock([ioredis()], { retryCount: 0 }).lock(keys, hourMs)
  const lock = await take('a', 'b')
  await expect(take('b')).rejects.toThrow('attempts to lock')
  await (await lock.extend(2 * hourMs)).unlock()
  await take('b')
  expect(await ask('KEYS *')).toBe('*1 $1 b')
})

test('ioredis runs a command of defineCommand in a pipeline, in a transaction and after SCRIPT FLUSH', async () => {
  const client = ioredis() as Redis & { add(key: string, amount: number): Promise<number> }
  client.defineCommand('add', { numberOfKeys: 1, lua: "return redis.call('incrby', KEYS[1], ARGV[1])" })
  const twice = times(2, () => ['add', 'n', 1])
  expect((await client.pipeline(twice).exec())?.flat()).toEqual([null, 1, null, 2])
  expect((await client.multi(twice).exec())?.flat()).toEqual([null, 3, null, 4])
  await ask('SCRIPT FLUSH')
  expect(await client.add('n', 10)).toBe(14)
})

test('node-redis answers from its client-side cache until the key changes', async () => {
  const client = await createClient({ url, ...unhurried, RESP: 3, clientSideCache: { ttl: 0 } }).connect()
  atEnd(() => client.close())
  await ask('SET k 1')
  expect([await client.get('k'), await client.get('k')]).toEqual(['1', '1'])
  expect(client.clientSideCache?.stats()).toMatchObject({ missCount: 1, hitCount: 1 })
  for (const [write, value] of [
    ['INCR k', '2'],
    ['FLUSHALL', null],
    ['SET k 3', '3'],
    ['PEXPIRE k 50', null]
  ] as const) {
    await ask(write)
    await expect.poll(() => client.get('k'), eventually).toBe(value)
  }
})
