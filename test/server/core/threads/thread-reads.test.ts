import { randomBytes } from 'node:crypto'
import { serialize } from 'node:v8'
import { describe, expect, it, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { StoredSource } from '../../../../lib/engine/write/workspace/stored-source.ts'
import { type Access, accessOf, fullAccess } from '../../../../server/core/auth/access.ts'
import { resolveAll } from '../../../../server/core/commands/base/resolved.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import type { DatabaseStoreOptions } from '../../../../server/core/store/stand-alone.ts'
import type { Attachable } from '../../../../server/core/store/store.ts'
import { isLeased } from '../../../../server/core/threads/leased-input.ts'
import { profileNumberOf, states } from '../../../../server/core/threads/shared.ts'
import { ThreadReads } from '../../../../server/core/threads/thread-reads.ts'
import { scratch } from '../../../support/directory.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { chunkOf, withThreads } from './support/threaded.ts'

interface Settings {
  readonly access?: Access
  readonly database?: number
  readonly version?: 2 | 3
}

/** A server without threads, and the reader of a thread on its database. */
async function attached(options: DatabaseStoreOptions = {}) {
  const store = await databaseStore(scratch(), options)
  const ask = await connectTo((await withThreads(0, () => served({ store }))).address)
  const state = new Int32Array(states.length)
  state[states.epoch] = 1
  state[states.slowMicros] = 2 ** 31 - 1
  const reads = await ThreadReads.attach({ ...(store.attachable as Attachable), state })
  atEnd(() => reads.close())
  const answer = (chunks: readonly Buffer[], { access = fullAccess, database = 0, version = 2 }: Settings = {}) => {
    const profile = reads.profileOf(profileNumberOf(1, database, version), serialize(access))
    return reads.answer(
      chunks.map((kept) => ({ kept, profile })),
      true,
      () => {}
    )
  }
  /** Undefined if the chunk is left to the main thread. Its requests are divided by commas. */
  const read = (lines: string, settings?: Settings): string | undefined =>
    textOf(answer([chunkOf(...lines.split(', '))], settings)[0]?.reply)
  return { store, ask, state, answer, read }
}

const textOf = (reply: Buffer | undefined): string | undefined =>
  reply?.toString('latin1').slice(0, -2).replaceAll('\r\n', ' ')

const many = (each: (i: number) => string): string => Array.from({ length: 200 }, (_, i) => each(i)).join(' ')
const data = [
  'MSET s ohmytext t mynewtext',
  'HSET h f 1 g 2',
  'HPEXPIREAT h 9000000000000 FIELDS 1 g',
  'HSET h1 f 1',
  `HSET long-h ${many((i) => `f${i} ${i}`)}`,
  'RPUSH l 3 1 2',
  `RPUSH long-l ${many(String)}`,
  'SADD e a b',
  'SADD e1 a',
  `SADD long-e ${many((i) => `m${i}`)}`,
  'ZADD z 0 a 0 b 0 c',
  'ZADD z1 1 a',
  `ZADD long-z ${many((i) => `${i} m${i}`)}`,
  'XADD x 1-1 f v',
  'XGROUP CREATE x group 0',
  'GEOADD g 13.36 38.11 a 15.08 37.5 b',
  'JSON.SET j $ {"a":[1,2],"s":"text"}'
]
const samples = `
  GET s, GET none, MGET s none t, STRLEN s, GETRANGE s 1 3, SUBSTR s 1 3, TOUCH s none,
  HGET h f, HGET long-h f7, HMGET h f none, HEXISTS h f, HSTRLEN h f, HLEN h, HRANDFIELD h1, HGETALL h, HGETALL long-h,
  HGETALL none, HKEYS h, HVALS h, HTTL h FIELDS 1 f, HPTTL h FIELDS 1 f, HEXPIRETIME h FIELDS 1 g, HPEXPIRETIME h FIELDS 1 g,
  LLEN l, LINDEX l 1, LRANGE l 0 -1, LRANGE long-l 150 160, LPOS l 2,
  SCARD e, SISMEMBER e a, SISMEMBER long-e m7, SMISMEMBER e a c, SMEMBERS e, SRANDMEMBER e1, SUNION e e1, SINTER e e1, SDIFF e e1,
  SINTERCARD 2 e e1, ZCARD z, ZSCORE z1 a, ZMSCORE z a none, ZRANDMEMBER z1, ZRANK long-z m150, ZREVRANK z a,
  ZRANGE long-z 5 9 WITHSCORES, ZREVRANGE z 0 -1, ZRANGEBYSCORE z 0 1, ZREVRANGEBYSCORE z 1 0, ZRANGEBYLEX z - +,
  ZREVRANGEBYLEX z + -, ZCOUNT z 0 1, ZLEXCOUNT z - +, ZUNION 2 z z1 WITHSCORES, ZINTER 2 z z1, ZDIFF 2 z z1, ZINTERCARD 2 z z1,
  XLEN x, XRANGE x - +, XREVRANGE x + -, XPENDING x group, GEODIST g a b, GEOPOS g a, GEOHASH g a,
  GEOSEARCH g FROMMEMBER a BYRADIUS 500 km ASC COUNT 5, GEORADIUS_RO g 15 37 500 km ASC COUNT 5, GEORADIUSBYMEMBER_RO g a 500 km ASC COUNT 5,
  JSON.GET j $.a, JSON.MGET j none $.s, JSON.TYPE j $.a, JSON.STRLEN j $.s, JSON.ARRLEN j $.a, JSON.ARRINDEX j $.a 2,
  JSON.OBJKEYS j $, JSON.OBJLEN j $`
  .split(',')
  .map((line) => line.trim())

describe('ThreadReads', () => {
  it.each([2, 3] as const)('gives the reply of the main thread to each leased read, in RESP%i', async (version) => {
    const { ask, read } = await attached()
    for (const line of [...data, `HELLO ${version}`]) expect(await ask(line)).not.toMatch(/^-/)
    const leased = [...resolveAll(commands).values()].filter((command) => isLeased(command) && command.kind === 'read')
    expect(new Set(samples.map((line) => line.split(' ')[0]))).toEqual(new Set(leased.map(({ name }) => name)))
    for (const line of samples) expect.soft(read(line, { version }), line).toBe(await ask(line))
  })

  it('answers a chunk as a whole or not at all, and does not give up the chunks beside it', async () => {
    const { ask, answer, read } = await attached()
    await ask('MSET a 1 long', 'x'.repeat(2 ** 16))
    await ask('HSET h f 2')
    expect(read('GET a, HGET h f, GET none')).toBe('$1 1 $1 2 $-1')
    const left = ['GET h', 'GET long', 'STRLEN', 'PING', 'INCR a', 'SET a 2', 'NONSENSE', 'MGET long a']
    const chunks = left.flatMap((line) => [chunkOf('GET a', line), chunkOf('GET a'), chunkOf('HGET h f')])
    expect(answer(chunks).map((one) => textOf(one?.reply))).toEqual(left.flatMap(() => [undefined, '$1 1', '$1 2']))
  })

  it('begins anew after a chunk that ends within a request', async () => {
    const { answer } = await attached()
    const chunks = [chunkOf('GET a', 'GET b').subarray(0, -3), Buffer.from('GET a\r\n'), chunkOf('GET a')]
    expect(answer(chunks).map((one) => textOf(one?.reply))).toEqual([undefined, undefined, '$-1'])
  })

  it('names the command of a single write, and of no other', async () => {
    const { answer } = await attached()
    const chunks = [['SET a 1'], ['INCR a'], ['SET a 1', 'SET b 1'], ['INCR a', 'INCR a'], ['BLPOP l 0'], ['FLUSHALL']]
    const names = answer(chunks.map((lines) => chunkOf(...lines))).map(
      (one) => one && one.reply === undefined && [...commands.keys()][one.command]
    )
    expect(names).toEqual(['SET', 'INCR', undefined, undefined, undefined, undefined])
  })

  it('leaves the reads that the user may not make', async () => {
    const { ask, read } = await attached()
    await ask('MSET own:a 1 other 2')
    const access = accessOf('read', [{ bytes: Buffer.from('own:'), isExact: false }], [])
    const replies = ['GET own:a', 'GET other', 'GET own:a, GET other', 'MGET own:a other'].map((lines) =>
      read(lines, { access })
    )
    expect(replies).toEqual(['$1 1', undefined, undefined, undefined])
  })

  it('follows new databases, swaps, flushes and expiry', async () => {
    const { ask, read } = await attached()
    const both = () => [0, 5].flatMap((database) => [read('GET a', { database }), read('STRLEN a', { database })])
    expect(both()).toEqual(['$-1', ':0', '$-1', ':0'])
    for (const line of ['SET a x', 'SELECT 5', 'SET a yy']) await ask(line)
    expect(both()).toEqual(['$1 x', ':1', '$2 yy', ':2'])
    await ask('SWAPDB 0 5')
    expect(both()).toEqual(['$2 yy', ':2', '$1 x', ':1'])
    await ask('SWAPDB 0 5')
    await ask('FLUSHDB')
    expect(both()).toEqual(['$1 x', ':1', '$-1', ':0'])
    for (const line of ['SELECT 0', 'PEXPIRE a 1', 'HSET h f 1 g 2', 'HPEXPIRE h 1 FIELDS 1 g']) await ask(line)
    await expect.poll(() => ask('HLEN h')).toBe(':1')
    expect(read('GET a, HGETALL h')).toBe('$-1 *2 $1 f $1 1')
  })

  it.each([
    ['GET a', '$-1'],
    ['STRLEN a', ':0']
  ])('leaves %s to the main thread while the record of its database is only on disk', async (line, reply) => {
    const { read } = await attached()
    const { get } = StoredSource.prototype
    const fetch = vi.fn(async () => {})
    const cold = vi.spyOn(StoredSource.prototype, 'get').mockImplementation(function (this: StoredSource, ...args) {
      if (String(args[1]) === 'space:redis-db5') throw new CacheMiss(fetch)
      return get.apply(this, args)
    })
    const whileCold = [read(line, { database: 5 }), read(line)]
    cold.mockRestore()
    expect(whileCold).toEqual([undefined, reply])
    expect(fetch).toHaveBeenCalledOnce()
    expect(read(line, { database: 5 })).toBe(reply)
  })

  it('reads the cached tables of an encrypted database', async () => {
    const { store, ask, read } = await attached({ encryptionKey: randomBytes(32) })
    await ask('SET a 1')
    await store.database.flush()
    await ask('GET a')
    expect([read('GET a'), read('STRLEN a')]).toEqual(['$1 1', ':1'])
  })

  it('answers nothing in another epoch, and nothing that the slow log would note', async () => {
    const { state, read } = await attached()
    const both = () => [read('GET a'), read('STRLEN a')]
    expect(both()).toEqual(['$-1', ':0'])
    state[states.epoch] = 2
    expect(both()).toEqual([undefined, undefined])
    state[states.epoch] = 1
    state[states.slowMicros] = 0
    expect(both()).toEqual([undefined, undefined])
  })
})
