// Fills a real server with all types of Redis 7.0 in all their encodings, in several databases, with expiry times and
// function libraries.
import { createHash } from 'node:crypto'
import { expect } from 'vitest'
import type { Wire } from '../../../../server/tooling/connection/wire.ts'
import { connectTo, type Reachable } from './content.ts'

type Word = string | number | Buffer
/** A request without its key. */
type Request = readonly Word[]

interface Filling {
  readonly key: string | Buffer
  /** What OBJECT ENCODING answers. Of two, the first is that of Redis 7.0 and the second that of later versions. */
  readonly encoding: string | readonly [string, string]
  readonly requests: readonly Request[]
}

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const parsed = (...lines: string[]): string[][] => lines.map((line) => line.split(' '))
/** Bytes that LZF cannot compress. */
const noise = (length: number): Buffer => createHash('shake128', { outputLength: length }).update('varve').digest()

/** Both sides of each width of an integer. The last is too large for one. */
const integers = [7n, 12n, 15n, 23n, 31n, 63n].flatMap((bits) =>
  [2n ** bits - 1n, -(2n ** bits), -(2n ** bits) - 1n, 2n ** bits].map(String)
)
const int64s = integers.slice(0, -2)
/** Both sides of each width of a length, forwards and backwards. */
const texts = [63, 64, 125, 126, 4_095, 4_096, 16_377, 16_378, 16_379, 70_000].map((length) => 'x'.repeat(length))
/** Redis 8.8 and Valkey 9.1 frame it differently in a listpack than Redis 7.0. */
const isFramedByVersion = (text: string): boolean => text.length === 16_378
const odd = ['', '007', '-0', '+1', '1.0', ' 1', 'a\r\nb', 'größe', Buffer.of(0xff, 0)]
const scores = ['-inf', 'inf', '0', '-0', '0.1', '1e300', '5e-324', '-7', '9007199254740993', '1.7976931348623157e308']
const twice = (words: readonly Word[]): Word[] => words.flatMap((word) => [word, word])

const filling = (key: Filling['key'], encoding: Filling['encoding'], ...requests: Request[]): Filling => ({
  key,
  encoding,
  requests
})

const strings: readonly Filling[] = [
  ...['0', '-1', ...int64s].map((integer) => filling(`string:int:${integer}`, 'int', ['SET', integer])),
  ...[...odd, ...integers.slice(-2)].map((value, i) => filling(`string:embstr:${i}`, 'embstr', ['SET', value])),
  ...[300, 16_383, 16_384, 70_000].map((length) => filling(`string:raw:${length}`, 'raw', ['SET', noise(length)])),
  filling('string:lzf', 'raw', ['SET', `${'varve '.repeat(20_000)}${range(2_000)}`]),
  filling('string:appended', 'raw', ['SET', 1], ['APPEND', 2]),
  ...['', '12345', '-7', 'with space', '__proto__', 'ключ', Buffer.of(0xff, 0, 0xfe), Buffer.of(0, 1)].map((key) =>
    filling(key, 'embstr', ['SET', 'odd key'])
  ),
  filling('k'.repeat(1_000), 'raw', ['SET', 'long key '.repeat(30)]),
  filling('bitmap:small', 'raw', ['SETBIT', 7, 1], ['BITFIELD', 'SET', 'i13', 20, -100]),
  filling('bitmap:large', 'raw', ...[0, 99_999, 2_400_000].map((bit) => ['SETBIT', bit, 1])),
  filling('hyperloglog:sparse', 'raw', ['PFADD', ...range(50)]),
  filling('hyperloglog:dense', 'raw', ['PFADD', ...range(5_000)])
]

const collections: readonly Filling[] = [
  filling('hash:listpack', 'listpack', ['HSET', ...twice([...integers, ...odd])]),
  filling('hash:hashtable', 'hashtable', ['HSET', ...twice([...odd, ...texts, ...range(1_000)])]),
  filling('list:small', ['quicklist', 'listpack'], ['RPUSH', ...integers, ...odd, 'same', 'same']),
  filling('list:nodes', 'quicklist', ['RPUSH', ...odd, ...texts, ...range(5_000)]),
  filling('set:intset:16', 'intset', ['SADD', -5, 3]),
  filling('set:intset:32', 'intset', ['SADD', -5, 2 ** 20]),
  filling('set:intset:64', 'intset', ['SADD', ...int64s]),
  filling('set:small', ['hashtable', 'listpack'], ['SADD', ...integers, ...odd]),
  filling('set:hashtable', 'hashtable', ['SADD', ...odd, ...texts, ...range(1_000)]),
  filling('zset:listpack', 'listpack', ['ZADD', ...twice(scores), ...odd.flatMap((member, i) => [i % 2, member])]),
  filling('zset:skiplist', 'skiplist', [
    'ZADD',
    ...[...odd, ...texts, ...range(1_000)].flatMap((member, i) => [scores[i] ?? i / 7, member])
  ]),
  filling(Buffer.of(0xfe, 0, 0x80), 'listpack', ['HSET', 'binary', 'key']),
  filling('geo:listpack', 'listpack', ['GEOADD', 13.405, 52.52, 'Berlin', -70.669, -33.449, 'Santiago']),
  filling('geo:skiplist', 'skiplist', ['GEOADD', ...range(300).flatMap((i) => [i - 150, i / 2 - 75, `place ${i}`])])
]

/** Made while lists compress their inner nodes, and give values of 1,000 bytes plain nodes. */
const specialLists: readonly Filling[] = [
  filling('list:compressed', 'quicklist', ['RPUSH', ...range(3_000).map((i) => `element ${i}`)]),
  filling('list:plain', 'quicklist', ['RPUSH', noise(20_000), 1, 'y'.repeat(20_000), noise(20_001), 'z'.repeat(20_000)])
]

/** Stands for the key in a request that does not begin with it. */
const itsKey = '<key>'
const idParts = [0n, 127n, 128n, 2n ** 31n, 2n ** 32n, 2n ** 53n + 1n, 2n ** 63n, 2n ** 64n - 1n]
const stream = (name: string, requests: readonly Request[]): Filling => filling(`stream:${name}`, 'stream', ...requests)

const streams: readonly Filling[] = [
  stream('empty', parsed('XGROUP CREATE <key> g $ MKSTREAM', 'XGROUP CREATECONSUMER <key> g idle')),
  stream('framed', [['XADD', '1-1', 'f', ...texts.filter(isFramedByVersion), 'g', 1]]),
  stream('trimmed', parsed('XADD MAXLEN 0 7-7 f 1')),
  stream(
    'emptied',
    parsed('XADD 5-1 f 1', 'XGROUP CREATE <key> g 0', 'XREADGROUP GROUP g c STREAMS <key> >', 'XDEL 5-1')
  ),
  stream(
    'wide-ids',
    idParts.flatMap((ms) => idParts.slice(1).map((sequence) => ['XADD', `${ms}-${sequence}`, 'f', `${sequence}`]))
  ),
  stream(
    'fields',
    [
      ['a'],
      ['a', 'a'],
      [...integers, ...odd],
      ...texts.filter((text) => !isFramedByVersion(text)).map((text) => [text]),
      range(300)
    ].map((fields, i) => [...['XADD', `${i + 1}-0`], ...twice(fields)])
  ),
  stream('groups', [
    ...range(600).map((i) => ['XADD', `${1 + (i >> 2)}-*`, i % 7 === 0 ? 'rare' : 'f', i, 'g', odd[i % 9] as Word]),
    ...parsed('XGROUP CREATE <key> 7 0', 'XGROUP CREATE <key> late 100 ENTRIESREAD 397'),
    ['XGROUP', 'CREATE', itsKey, Buffer.alloc(300, 0xff), '$'],
    ...range(10).map((i) => ['XREADGROUP', 'GROUP', 7, `c${i % 4}`, 'COUNT', 30, 'STREAMS', itsKey, '>']),
    ...parsed('XCLAIM 7 other 0 50-1 TIME 1234 RETRYCOUNT 70000', 'XACK 7 60-0', 'XDEL 50-2 140-0', 'XTRIM MINID 30-2'),
    ...parsed('XREADGROUP GROUP late c COUNT 3 STREAMS <key> >', 'XSETID 9000-9 ENTRIESADDED 5000000000')
  ])
]

/** The keys of each further database. Some names also exist in database 0, with another type. */
const others: readonly Filling[] = [
  filling('hash:listpack', 'embstr', ['SET', 'a string here']),
  filling('string:lzf', 'intset', ['SADD', 1, 2, 3]),
  filling('', 'listpack', ['ZADD', 1.5, 'member']),
  stream('small', parsed('XADD 1-1 f v', 'XGROUP CREATE <key> g 0', 'XREADGROUP GROUP g c STREAMS <key> >'))
]

/** FCALL echo 0 x answers x. */
export const libraries: Readonly<Record<string, string>> = {
  basics: "#!lua name=basics\nredis.register_function('echo', function(keys, args) return args[1] end)",
  reading: `#!lua name=reading
-- ${'größe '.repeat(100)}
redis.register_function{function_name = 'peek', flags = {'no-writes'}, callback = function(keys)
  return redis.call('GET', keys[1])
end}`
}

export interface FillOptions {
  /** The databases besides 0. The default is 1, 9 and 15. */
  readonly databases?: readonly number[]
}

/** The server has to allow DEBUG, as those of products.ts do. Every third key expires, in a day or later. */
export async function fill(server: Reachable, { databases = [1, 9, 15] }: FillOptions = {}): Promise<void> {
  await using wire = await connectTo(server)
  const isFirstVersion = String(await wire.call('INFO', 'server')).includes('redis_version:7.0.')
  const addAll = (fillings: readonly Filling[]) =>
    Promise.all(fillings.map((one, i) => add(wire, one, i, isFirstVersion)))
  await addAll([...strings, ...collections, ...streams])
  await wire.call('CONFIG', 'SET', 'list-compress-depth', 1)
  await wire.call('DEBUG', 'QUICKLIST-PACKED-THRESHOLD', 1_000)
  await addAll(specialLists)
  expect(String(await wire.call('DEBUG', 'OBJECT', 'list:compressed'))).toContain('ql_compressed:1')
  expect(String(await wire.call('DEBUG', 'OBJECT', 'list:plain'))).toContain('ql_nodes:5')
  await wire.call('CONFIG', 'SET', 'list-compress-depth', 0)
  for (const [key, number] of [['sparse', 1] as const, ['dense', 0] as const])
    expect(((await wire.call('GET', `hyperloglog:${key}`)) as Buffer)[4], key).toBe(number)
  for (const code of Object.values(libraries)) await wire.call('FUNCTION', 'LOAD', code)
  for (const database of databases) {
    await wire.call('SELECT', database)
    await addAll([...others, filling('database', 'int', ['SET', database])])
  }
}

const dayMs = 86_400_000
/** The second lies beyond 32 bits of seconds. */
const lifetimesMs = [dayMs, 100 * 365 * dayMs]

async function add(wire: Wire, { key, encoding, requests }: Filling, index: number, isFirstVersion: boolean) {
  const complete = ([name = '', ...words]: Request): Word[] =>
    words.includes(itsKey) ? [name, ...words.map((word) => (word === itsKey ? key : word))] : [name, key, ...words]
  const expiry = index % 3 === 0 ? [['PEXPIRE', (lifetimesMs[index % 2] as number) + index]] : []
  const all = [...requests, ...expiry, ['OBJECT', 'ENCODING', itsKey]]
  const replies = await Promise.all(all.map((request) => wire.request(complete(request))))
  const expected = typeof encoding === 'string' ? encoding : encoding[isFirstVersion ? 0 : 1]
  expect(String(replies.at(-1)), `the encoding of ${key}`).toBe(expected)
}
