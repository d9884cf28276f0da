// A sample of each kind of data that a server stores, as requests that write it and requests that read it. The tests of
// upgrades and test/fixtures/formats.mjs have one version write them, and compare the replies of another to the reads.
import { releaseOf, releases } from '../../../../scripts/support/releases.mjs'

const later = Date.UTC(2096, 0, 1)
/** Too long for a packed collection, and long enough for a value file. */
const long = 'sediment'.repeat(600)
const many = (wordsOf) => Array.from({ length: 300 }, (_, i) => wordsOf(i)).join(' ')
/** The numbers above it round to the same float. */
const longInteger = 2n ** 60n

/** By the first release that has them. Spaces separate the arguments, a tab is a space inside one, and `~` is a prefix. */
const samples = {
  '0.1.0': {
    writes: ['SET ~a text', `SET ~b expires PXAT ${later}`, 'INCRBY ~c 42', `SET ~d ${long}`, 'SET ~e gone', 'DEL ~e'],
    reads: ['MGET ~a ~b ~c ~d ~e', 'PEXPIRETIME ~b']
  },
  '0.3.0': {
    writes: [
      'HSET ~hash a 1 b 2',
      'RPUSH ~list a b c',
      'SADD ~set a b',
      'ZADD ~zset 1.5 a -2 b',
      `PEXPIREAT ~zset ${later}`,
      `HSET ~Hash long ${long} ${many((i) => `f${i} ${i}`)}`,
      'HDEL ~Hash f7',
      `RPUSH ~List ${long} ${many((i) => i)}`,
      'LINSERT ~List BEFORE 100 inserted',
      `SADD ~Set ${long} ${many((i) => `m${i}`)}`,
      `ZADD ~Zset 0 ${long} ${many((i) => `${i % 50} m${i}`)}`,
      'ZREMRANGEBYSCORE ~Zset 10 12',
      ...[1, 2, 3].map((i) => `XADD ~stream ${i}-0 field ${i}`),
      'XGROUP CREATE ~stream group 0',
      'XREADGROUP GROUP group ann COUNT 2 STREAMS ~stream >',
      'XACK ~stream group 1-0',
      'SETBIT ~bitmap 7 1',
      'SETBIT ~bitmap 50000 1',
      'PFADD ~visitors a b c',
      // The first count is stored in the value.
      'PFCOUNT ~visitors',
      "FUNCTION LOAD #!lua\tname=~library\nredis.register_function('~answer',function()return(42)end)"
    ],
    reads: [
      'HMGET ~hash a b',
      'LRANGE ~list 0 -1',
      'SORT ~set ALPHA',
      'ZRANGE ~zset 0 -1 WITHSCORES',
      'PEXPIRETIME ~zset',
      'HLEN ~Hash',
      `HMGET ~Hash long ${many((i) => `f${i}`)}`,
      'LRANGE ~List 0 -1',
      'SORT ~Set ALPHA',
      'ZRANGE ~Zset 0 -1 WITHSCORES',
      'ZRANK ~Zset m299',
      'XRANGE ~stream - +',
      'XPENDING ~stream group',
      'BITCOUNT ~bitmap',
      'BITPOS ~bitmap 1 1',
      'PFCOUNT ~visitors',
      'FCALL ~answer 0'
    ]
  },
  '0.4.0': {
    writes: [
      'HSET ~fields a 1 b 2',
      `HPEXPIREAT ~fields ${later} FIELDS 1 a`,
      'VARVE.INDEX CREATE ~born',
      'JSON.SET ~ada $ {"~born":1815,"tags":["maths"]}',
      'JSON.SET ~alan $ {"~born":1912}',
      'FT.CREATE ~lakes PREFIX 1 ~lake: SCHEMA about TEXT land TAG depth NUMERIC at VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
      'HSET ~lake:garda about glacial,mild land it depth 346 at AAAA',
      'HSET ~lake:geneva about glacial,large land ch depth 310 at BBBB'
    ],
    reads: [
      'HPEXPIRETIME ~fields FIELDS 2 a b',
      'JSON.GET ~ada $',
      'VARVE.COUNT WHERE ~born GT 1900',
      'FT.SEARCH ~lakes glacial NOCONTENT SORTBY depth',
      'FT.SEARCH ~lakes @land:{it} NOCONTENT',
      'FT.SEARCH ~lakes *=>[KNN\t1\t@at\t$at] PARAMS 2 at BBBC NOCONTENT DIALECT 2'
    ]
  },
  '0.5.0': {
    writes: ['VARVE.INDEX CREATE ~id UNIQUE', ...[0n, 1n].map((i) => `SET ~user${i} {"~id":${longInteger + i}}`)],
    reads: [0n, 1n].map((i) => `VARVE.COUNT WHERE ~id GTE ${longInteger + i}`)
  },
  '0.9.0': {
    writes: [
      'VARVE.INDEX CREATE ~due NULLS',
      'VARVE.INDEX CREATE ~urgency COLUMNS 2 ~priority ~due',
      'SET ~open {"~priority":1}',
      'SET ~planned {"~priority":1,"~due":5}'
    ],
    reads: [
      'VARVE.COUNT WHERE ~urgency = [1,null]',
      'VARVE.COUNT WHERE ~urgency PREFIX [1]',
      'VARVE.COUNT WHERE ~due GT 1'
    ]
  }
}

function requestsOf(kind, release, prefix) {
  return Object.entries(samples)
    .filter(([version]) => releases.indexOf(releaseOf(version)) <= releases.indexOf(release))
    .flatMap(([, sample]) => sample[kind])
    .map((line) => ({ line, args: line.split(' ').map((word) => word.replaceAll('~', prefix).replaceAll('\t', ' ')) }))
}

/** Writes all samples that the release has. `call` sends the requests in order, and rejects if a reply is an error. */
export async function writeSamples(call, release, prefix) {
  await Promise.all(requestsOf('writes', release, prefix).map(({ args }) => call(args)))
}

export const textOf = (reply) =>
  Array.isArray(reply) || reply instanceof Map ? [...reply].map(textOf).join() : String(reply)

/** Each read with its reply as text. The result is the same for each prefix. */
export async function readSamples(call, release, prefix) {
  const read = async ({ line, args }) => [line.slice(0, 60), textOf(await call(args)).replaceAll(prefix, '~')]
  return Object.fromEntries(await Promise.all(requestsOf('reads', release, prefix).map(read)))
}
