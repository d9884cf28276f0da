// Runs ioredis 6 and 5, unmodified.
import { readFileSync } from 'node:fs'
import { Redis as Redis6 } from 'ioredis'
import { Redis as Redis5 } from 'ioredis5'
import { describe, expect, test, vi } from 'vitest'
import { Users } from '../../../server/core/auth/users.ts'
import type { ServerOptions } from '../../../server/start/server.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { atEnd, databaseStore, served } from '../../server/support/served.ts'
import { usersWith } from '../../server/support/users.ts'
import { stopClock } from '../../support/clock.ts'
import { scratch } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const versions = [
  ['ioredis 6', Redis6],
  // Both versions have the same interface; their types differ only in names that are not used here.
  ['ioredis 5', Redis5 as unknown as typeof Redis6]
] as const

describe.each(versions)('%s', (_, Redis) => {
  async function connect(options: Partial<ServerOptions> = {}, settings: object = {}) {
    const server = await served({ store: await databaseStore(), ...options })
    const clientOf = () => {
      const client = new Redis({ port: server.address.port, ...settings })
      atEnd(() => client.disconnect())
      return client
    }
    return { client: clientOf(), clientOf }
  }

  test('connects, stores, reads, deletes', async () => {
    stopClock()
    const { client } = await connect()
    expect(await client.ping()).toBe('PONG')
    expect(await client.set('a', '1')).toBe('OK')
    expect(await client.get('a')).toBe('1')
    expect(await client.get('b')).toBeNull()
    expect(await client.set('a', '2', 'EX', 100, 'NX')).toBeNull()
    expect(await client.set('a', '2', 'EX', 100, 'XX')).toBe('OK')
    expect(await client.ttl('a')).toBe(100)
    expect(await client.mset({ b: '2', c: '3' })).toBe('OK')
    expect(await client.mget('a', 'b', 'x', 'c')).toEqual(['2', '2', null, '3'])
    expect(await client.incrby('n', 5)).toBe(5)
    expect(await client.del('a', 'b', 'x')).toBe(2)
    expect(await client.exists('a')).toBe(0)
    expect(await client.hset('h', { a: '1', b: '2' })).toBe(2)
    expect(await client.hgetall('h')).toEqual({ a: '1', b: '2' })
    await expect(client.lpush('c', '1')).rejects.toThrow(/^WRONGTYPE/)
    expect(await client.quit()).toBe('OK')
  })

  test('logs in after it has connected, unless the server has a default user or a configured password', async () => {
    vi.spyOn(console, 'warn').mockImplementation(() => {})
    const users = new Users()
    const { client, clientOf } = await connect({ users }, { protocol: 2, retryStrategy: null })
    const late = () => clientOf().on('error', () => {})
    await client.acl('SETUSER', 'root', 'on', '>root', '~*', '&*', '+@all')
    await expect(late().info()).rejects.toThrow(/^NOAUTH Authentication required\./)
    await expect(late().get('a')).rejects.toThrow(/^NOAUTH Authentication required\.$/)
    expect(await late().auth('root', 'root')).toBe('OK')
    await users.change('default', [])
    await expect(late().auth('root', 'root')).rejects.toThrow(/^NOAUTH Authentication required\.$/)
    await users.remove('default')
    await users.seed('root', Buffer.from('root'))
    await expect(late().auth('root', 'root')).rejects.toThrow(/^NOAUTH Authentication required\.$/)
  })

  test('a pipeline of 10 000', async () => {
    const { client } = await connect()
    const pipeline = client.pipeline()
    for (let i = 0; i < 5_000; i++) pipeline.set(`k${i}`, `v${i}`)
    for (let i = 0; i < 5_000; i++) pipeline.get(`k${i}`)
    const results = (await pipeline.exec()) ?? []
    expect(results).toHaveLength(10_000)
    const wanted = (i: number) => (i < 5_000 ? 'OK' : `v${i - 5_000}`)
    expect(results.every(([error, value], i) => error === null && value === wanted(i))).toBe(true)
  })

  test('MULTI, and WATCH that fails', async () => {
    const { client, clientOf } = await connect()
    expect(await client.multi().set('a', '1').incr('a').get('a').exec()).toEqual([
      [null, 'OK'],
      [null, 2],
      [null, '2']
    ])
    const other = clientOf()
    await client.watch('a')
    await other.set('a', '5')
    expect(await client.multi().set('a', '9').exec()).toBeNull()
    expect(await other.get('a')).toBe('5')
  })

  test('SCAN finds every key', async () => {
    const { client } = await connect()
    const wanted = Array.from({ length: 500 }, (_, i) => `key:${i}`)
    await client.mset(...wanted.flatMap((key) => [key, '1']), 'other', '1')
    const found = new Set<string>()
    for await (const keys of client.scanStream({ match: 'key:*', count: 50 })) for (const key of keys) found.add(key)
    expect([...found].sort()).toEqual([...wanted].sort())
  })

  test('stores binary keys and values', async () => {
    const { client } = await connect()
    const key = Buffer.from([0, 255, 13, 10, 36])
    const value = Buffer.from(Array.from({ length: 256 }, (_, i) => i))
    await client.set(key, value)
    expect(await client.getBuffer(key)).toEqual(value)
    expect(await client.keys('*')).toHaveLength(1)
  })

  test('subscribes and publishes', async () => {
    const { client, clientOf } = await connect()
    const subscriber = clientOf()
    expect(await subscriber.subscribe('news', 'weather')).toBe(2)
    expect(await subscriber.psubscribe('n*')).toBe(3)
    const heard: unknown[] = []
    const done = new Promise<void>((resolve) => {
      subscriber.on('message', (...words) => heard.push(words))
      subscriber.on('pmessage', (...words) => {
        heard.push(words)
        resolve()
      })
    })
    expect(await client.publish('news', 'hello')).toBe(2)
    await done
    expect(heard).toEqual([
      ['news', 'hello'],
      ['n*', 'news', 'hello']
    ])
    // With RESP2, replies in subscriber mode have the form of messages.
    expect(['PONG', ['pong', '']]).toContainEqual(await subscriber.ping())
    expect(await subscriber.unsubscribe('news', 'weather')).toBe(1)
    expect(await client.publish('weather', 'rain')).toBe(0)
  })

  test('logs in', async () => {
    const { client } = await connect(
      { users: await usersWith('ada', '+@read +@write ~a*') },
      { username: 'ada', password: 'ada' }
    )
    expect(await client.set('a', '1')).toBe('OK')
    expect(await client.call('ACL', 'WHOAMI')).toBe('ada')
    await expect(client.set('b', '1')).rejects.toThrow(/^NOPERM /)
  })

  test.runIf(skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates; Debian has it as openssl'))(
    'TLS',
    async () => {
      const { ca, first } = makeCertificates(scratch())
      const { client } = await connect({ tls: first }, { tls: { ca: readFileSync(ca.cert) } })
      expect(await client.set('a', '1')).toBe('OK')
      expect(await client.get('a')).toBe('1')
    }
  )

  test('names itself, and asks about the server', async () => {
    const { client } = await connect()
    await client.client('SETNAME', 'me')
    expect(await client.client('GETNAME')).toBe('me')
    expect(await client.info()).toMatch(/redis_version:8\.2\.\d+\r\n[\s\S]*\r\nrole:master\r\n/)
    expect(String(await client.client('LIST'))).toMatch(/ name=me .* lib-name=ioredis/)
    expect(await client.command('COUNT')).toBeGreaterThan(80)
  })
})
