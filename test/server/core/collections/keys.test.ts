// The table of features, first part: the commands on keys of any type. Each row runs with each type, packed and large.
// The other files here and test/system/cluster/collection-features.test.ts have the other rows.
import { expect, test } from 'vitest'
import { systemClock } from '../../../../server/base/net/clock.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { stopClock } from '../../../support/clock.ts'
import { type Call, outcomeOf, type Words } from '../../support/decoding-client.ts'
import { clientOf } from '../../support/served.ts'
import { examplesOf } from './support/examples.ts'
import {
  add,
  count,
  eachSample,
  expectAll,
  expectAt,
  fill,
  pop,
  read,
  type Sample,
  sampleKeys,
  samples,
  sizeOf,
  types,
  verbs
} from './support/samples.ts'
import { expectNoOrphans, filledWorld, idsOfHeads } from './support/world.ts'

/** The requests whose outcome is not the expected one. */
async function others(call: Call, requests: readonly Words[], outcome: string): Promise<string[]> {
  const replies = await Promise.all(requests.map((words) => call(...words)))
  return replies.flatMap((reply, i) => (outcomeOf(reply) === outcome ? [] : `${requests[i]?.join(' ')}: ${reply}`))
}

/** A large collection of another type. */
const strangerTo = ({ type }: Sample): Sample => samples.find((one) => one.isLarge && one.type !== type) as Sample

const encodings = {
  hash: ['listpack', 'hashtable'],
  list: ['quicklist', 'quicklist'],
  set: ['hashtable', 'hashtable'],
  zset: ['listpack', 'skiplist'],
  stream: ['stream', 'stream']
}

/** After each row, no subkeys may be left without their head. */
const rows: Record<string, (call: Call, sample: Sample) => Promise<void>> = {
  'TYPE, EXISTS, TOUCH and OBJECT': async (call, { key, type, isLarge }) => {
    expect([await call('TYPE', key), await call('EXISTS', key), await call('TOUCH', key)]).toEqual([type, 1, 1])
    expect(await call('OBJECT', 'ENCODING', key)).toBe(encodings[type][Number(isLarge)])
    expect([await call('OBJECT', 'REFCOUNT', key), await call('OBJECT', 'IDLETIME', key)]).toEqual([
      1,
      expect.any(Number)
    ])
  },
  'MEMORY USAGE': async (call, { key, type, members }) => {
    const bytes = members.join('').length
    const usage = await call('MEMORY', 'USAGE', key)
    expect(usage).toBeGreaterThan(bytes)
    expect(usage).toBeLessThan((type === 'stream' ? 50 : 20) * bytes)
    if (type !== 'stream') return
    await call('XGROUP', 'DELCONSUMER', key, 'g', 'c')
    expect(await call('MEMORY', 'USAGE', key)).toBeLessThan((usage as number) - 60 * members.length)
  },
  'WRONGTYPE for the commands of strings': async (call, sample) => {
    const { key } = sample
    const blind = ['SET', 'SETEX', 'PSETEX', 'MSET', 'SETNX', 'MSETNX', 'MSETEX', 'DELEX', 'MGET', 'LCS']
    const requests: Words[] = [
      ...examplesOf('string', key).filter(([name]) => !blind.includes(name as string)),
      ['SET', key, 1, 'GET'],
      ['SET', key, 1, 'IFNE', 2],
      ['GETEX', key, 'PERSIST'],
      ['SETRANGE', key, 0, ''],
      ['CAS', key, 1, 2],
      ['ENTRIES', key],
      ['APPLY', 'IFVALUE', key, 1, 'DEL', key]
    ]
    expect(requests.length).toBeGreaterThan(18)
    expect(await others(call, requests, '-WRONGTYPE')).toEqual([])
    expect(await call('LCS', key, key)).toBe('-ERR The specified keys must contain string values')
    const untouched = [call('MGET', key), call('SETNX', key, 1), call('MSETNX', key, 1), call('SET', key, 1, 'NX')]
    expect(await Promise.all(untouched)).toEqual([[null], 0, 0, null])
    await expectAt(call, sample)
  },
  'WRONGTYPE for the commands of other collections': async (call, sample) => {
    const takesSets = /^Z(UNION|INTER|DIFF)/
    const requests = types
      .flatMap((type) => (type === sample.type ? [] : examplesOf(verbs[type].group, sample.key)))
      .filter(([name]) => sample.type !== 'set' || !takesSets.test(name as string))
    expect(requests.length).toBeGreaterThan(40)
    expect(await others(call, requests, '-WRONGTYPE')).toEqual([])
    await expectAt(call, sample)
  },
  'DEL and UNLINK': async (call, sample) => {
    const { key } = sample
    await fill(call, sample, 'twin')
    expect([await call('DEL', key, key), await call('UNLINK', 'twin'), await call('EXISTS', key, 'twin')]).toEqual([
      1, 1, 0
    ])
    await call(...add(sample))
    await expectAt(call, { ...sample, members: ['m900'] })
  },
  'the removal of the last member deletes the key, except that of a stream': async (call, { key, type, members }) => {
    if (type === 'stream') {
      await Promise.all([
        call('XTRIM', key, 'MAXLEN', 0),
        call('COPY', key, 'copy', 'REPLACE'),
        call('RENAME', 'copy', key)
      ])
      expect([await call('TYPE', key), await call('XLEN', key)]).toEqual(['stream', 0])
      expect(await call('XPENDING', key, 'g')).toContain(members.length)
      expect(await call('XADD', key, '2-0', 'f', 1)).toMatch(/equal or smaller/)
      return
    }
    const remove = { hash: 'HDEL', set: 'SREM', zset: 'ZREM' }
    await (type === 'list' ? call('RPOP', key, members.length) : call(remove[type], key, ...members))
    expect(await call('TYPE', key)).toBe('none')
  },
  'EXPIRE, TTL and PERSIST': async (call, sample) => {
    const { key } = sample
    const atMs = Date.now() + 3_600_000
    expect([await call('TTL', key), await call('PEXPIREAT', key, atMs)]).toEqual([-1, 1])
    await expectAt(call, sample)
    await Promise.all([call(...add(sample)), call(...pop(sample))])
    expect([await call('PEXPIRETIME', key), await call('PERSIST', key), await call('TTL', key)]).toEqual([atMs, 1, -1])
    expect(await call(...count(sample))).toBe(sizeOf(sample))
    expect([await call('EXPIRE', key, -1), await call('EXISTS', key)]).toEqual([1, 0])
  },
  'RENAME, also over a collection and under a string': async (call, sample) => {
    const { key } = sample
    await Promise.all([fill(call, strangerTo(sample), 'target'), call('EXPIRE', key, 3_600)])
    expect([await call('RENAMENX', key, 'target'), await call('RENAME', key, key)]).toEqual([0, 'OK'])
    expect([await call('RENAME', key, 'target'), await call('EXISTS', key)]).toEqual(['OK', 0])
    await expectAt(call, sample, 'target')
    expect(await call('TTL', 'target')).toBeGreaterThan(0)
    await Promise.all([call('SET', key, 'text'), call('RENAME', key, 'target')])
    expect(await call('GETDEL', 'target')).toBe('text')
  },
  'COPY, also over a collection and into another database': async (call, sample) => {
    const { key, type } = sample
    await Promise.all([fill(call, strangerTo(sample), 'copy'), call('EXPIRE', key, 3_600)])
    const copied = [call('COPY', key, 'copy'), call('COPY', key, 'copy', 'REPLACE'), call('COPY', key, key, 'DB', 1)]
    expect(await Promise.all(copied)).toEqual([0, 1, 1])
    expect(await call('PEXPIRETIME', 'copy')).toBe(await call('PEXPIRETIME', key))
    await call(...verbs[type].pop('copy'))
    await expectAt(call, sample)
    await call('DEL', key)
    expect(await call(...count(sample, 'copy'))).toBe(sizeOf(sample) - 1)
    await Promise.all([call('DEL', 'copy'), call('SELECT', 1), expectAt(call, sample), call('SELECT', 0)])
  },
  MOVE: async (call, sample) => {
    const { key } = sample
    expect([await call('MOVE', key, 3), await call('EXISTS', key)]).toEqual([1, 0])
    await call(...add(sample))
    expect(await call('MOVE', key, 3)).toBe(0)
    await Promise.all([call('SELECT', 3), expectAt(call, sample), call('SELECT', 0)])
  },
  SWAPDB: async (call, sample) => {
    expect([await call('SWAPDB', 0, 2), await call('EXISTS', sample.key)]).toEqual(['OK', 0])
    await Promise.all([fill(call, sample, `new ${sample.key}`), call('SELECT', 2), expectAt(call, sample)])
    await Promise.all([call('SWAPDB', 0, 2), expectAt(call, sample, `new ${sample.key}`), call('SELECT', 0)])
  },
  'STORE over a key, with a result and without': async (call, sample) => {
    await Promise.all([call('SADD', 'members', 'a', 'b'), call('ZADD', 'scores', 1, 'a')])
    const requests: [Words, string][] = [
      [['SUNIONSTORE', 'target', 'members'], 'set'],
      [['ZINTERSTORE', 'target', 1, 'members'], 'zset'],
      [['ZRANGESTORE', 'target', 'scores', 0, -1], 'zset'],
      [['SDIFFSTORE', 'target', 'members', 'members'], 'none']
    ]
    for (const [words, type] of requests) {
      await Promise.all([call('COPY', sample.key, 'target', 'REPLACE'), call('EXPIRE', 'target', 100), call(...words)])
      expect([await call('TYPE', 'target'), await call('TTL', 'target')]).toEqual([type, type === 'none' ? -2 : -1])
    }
    if (sample.type !== 'set' && sample.type !== 'zset') return
    const { key } = sample
    await (sample.type === 'set' ? call('SINTERSTORE', key, key) : call('ZUNIONSTORE', key, 1, key))
    await expectAt(call, sample)
  }
}

test.each(sampleInCi(Object.entries(rows), 2))('%s', async (_, row) => {
  const world = await filledWorld()
  await eachSample((sample) => row(world.call, sample))
  await expectNoOrphans(world)
})

test('the large samples have subkeys, and the packed ones have none', async () => {
  const { store, call } = await filledWorld()
  expect(await idsOfHeads(store)).toHaveLength(types.length)
  await call('DEL', ...samples.flatMap(({ key, isLarge }) => (isLarge ? key : [])))
  expect(await idsOfHeads(store)).toEqual([])
})

test('WRONGTYPE for the commands of collections on a string, also one with the bytes of a head', async () => {
  const { store, call } = await filledWorld()
  await eachSample(async ({ key, type }) => {
    const [head] = await store.getEntries([Buffer.from(key)])
    await call('SET', 'text', head?.value as Buffer)
    expect(await others(call, examplesOf(verbs[type].group, 'text'), '-WRONGTYPE')).toEqual([])
    expect([await call('TYPE', 'text'), await call('GET', 'text')]).toEqual(['string', head?.value.toString('latin1')])
  })
})

test('expiry', async () => {
  const pass = stopClock()
  const { call } = await filledWorld({ clock: { ...systemClock, dateMs: Date.now } })
  await eachSample(async (sample) => {
    await call('PEXPIRE', sample.key, 1_000)
    pass(999)
    await expectAt(call, sample)
    pass(1)
    const replies = [call('TYPE', sample.key), call(...read(sample)), call('KEYS', sample.key)]
    expect(await Promise.all(replies)).toEqual(['none', [], []])
    await call(...add(sample))
    await expectAt(call, { ...sample, members: ['m900'] })
    expect(await call('TTL', sample.key)).toBe(-1)
  })
  expect(await call('INFO', 'stats')).toContain('expired_keys:10\r')
})

test('SET, MSET and APPLY replace a collection', async () => {
  const { call } = await filledWorld()
  await eachSample(async (sample) => {
    const { key } = sample
    const requests = [
      ['SET', key, 1],
      ['SET', key, 1, 'XX', 'KEEPTTL'],
      ['MSET', key, 1],
      ['APPLY', 'PUT', key, 1]
    ]
    for (const words of requests) {
      expect([await call(...words), await call('GETDEL', key)]).toEqual(['OK', '1'])
      await fill(call, sample)
    }
    await expectAt(call, sample)
  })
})

test.each([[['FLUSHDB']], [['FLUSHALL']], [['DELRANGE', 'h', '{']]])('%s', async (words) => {
  const { call } = await filledWorld()
  await eachSample(({ key }) => call('COPY', key, key, 'DB', 1))
  expect([await call(...words), await call('DBSIZE')]).toEqual(['OK', 0])
  await eachSample(async (sample) => {
    await call(...add(sample))
    await expectAt(call, { ...sample, members: ['m900'] })
  })
  await call('SELECT', 1)
  if (words[0] === 'FLUSHALL') expect(await call('DBSIZE')).toBe(0)
  else await expectAll(call)
})

test('SCAN with TYPE, KEYS, RANDOMKEY, DBSIZE and INFO count each collection as one key', async () => {
  const { call } = await filledWorld()
  await Promise.all([call('SET', 'text', 1), call('EXPIRE', 'set:large', 3_600)])
  const all = [...sampleKeys, 'text'].sort()
  expect([await call('KEYS', '*'), await call('SCAN', 0, 'COUNT', 20), await call('DBSIZE')]).toEqual([
    all,
    ['0', all],
    11
  ])
  for (const type of types)
    expect(await call('SCAN', 0, 'TYPE', type, 'COUNT', 20)).toEqual(['0', [`${type}:large`, `${type}:packed`]])
  expect(await call('SCAN', 0, 'TYPE', 'string', 'COUNT', 20)).toEqual(['0', ['text']])
  expect(await call('INFO', 'keyspace')).toMatch(/^# Keyspace\r\ndb0:keys=11,expires=1,avg_ttl=\d+,subexpiry=0\r\n$/)
  await call('DEL', 'text')
  expect(sampleKeys).toContain(await call('RANDOMKEY'))
})

test('a program for strings sees neither heads nor subkeys', async () => {
  const { call, server, store } = await filledWorld()
  await call('MSET', 'a', 1, 'm', 2, 'zz', 3)
  const strings = ['a', '1', 'm', '2', 'zz', '3']
  expect([await call('RANGE', '', ''), await call('PAGE', '', '')]).toEqual([strings, [0, ...strings]])
  expect([await call('RANGE', 'b', '', 'LIMIT', 1), await call('PAGE', '', 'z', 'REV', 'KEYS', 'COUNT', 1)]).toEqual([
    ['m', '2'],
    [1, 'm']
  ])
  // Pipelined GETs take the fast path.
  const replies = await Promise.all(sampleKeys.flatMap((key) => [call('GET', 'a'), call('GET', key)]))
  expect(replies.map(outcomeOf)).toEqual(sampleKeys.flatMap(() => ['done', '-WRONGTYPE']))
  const line = await clientOf(server)
  line.send(`${sampleKeys.map((key) => `GET ${key}\n`).join('')}SCAN a zzz\nQUIT\n`)
  expect(await line.rest()).toMatch(/^(-WRONGTYPE .*\n){10}a 1\nm 2\nzz 3\n/)
  expect((await store.database.iterator().all()).flat().map(String)).toEqual(strings)
})
