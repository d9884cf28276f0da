// Which values the comparison of a following import takes for equal. test/system/redis/open-import.test.ts has Redis.
import { expect, test } from 'vitest'
import { differenceOf } from '../../../../server/migration/import/redis/follow/meaning.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { startServer } from '../../cli/support/local-server.ts'

const stream = 'XADD k 1 f v; XADD k 2 f v; XGROUP CREATE k g 0; XREADGROUP GROUP g ann COUNT 1 STREAMS k >'

/** The commands at the source, those at the target, and the verdict. JSON.SET at the source makes a document. */
const cases: readonly (readonly [string, string, string?])[] = [
  ['PFADD k a b', 'PFADD k b a; PFDEBUG TODENSE k'],
  ['PFADD k a b; PFCOUNT k', 'PFADD k a b'],
  ['PFADD k a b', 'PFADD k a c; PFDEBUG TODENSE k', 'value'],
  ['PFADD k a; APPEND k x', 'PFADD k a', 'value'],
  ['SET k HYLL1', 'SET k HYLL2', 'value'],
  ['SET k a; SETBIT k 99 0', 'SET k a', 'padding'],
  ['SETBIT k 99 0', 'DEL k', 'padding'],
  ['SET k a; SETBIT k 99 1', 'SET k a', 'value'],
  ['SET k a', 'SET k a; SETBIT k 99 0', 'value'],
  ['SET k ', 'DEL k', 'missing'],
  ['ZADD k -0 a inf b', 'ZADD k 0 a inf b'],
  ['ZADD k 0.30000000000000004 a', 'ZADD k 0.3 a', 'rounding'],
  ['ZADD k 0.30000000000000004 a 1 b', 'ZADD k 0.3 a 2 b', 'value'],
  ['ZADD k 0.3 a', 'ZADD k 0.3000000000001 a', 'value'],
  ['ZADD k 1700000000000001 a', 'ZADD k 1700000000000002 a', 'value'],
  ['ZADD k inf a', 'ZADD k 1e308 a', 'value'],
  ['ZADD k 0 a', 'ZADD k 0 b', 'value'],
  ['ZADD k 0 a', 'ZADD k 0 a 0 b', 'value'],
  ['SADD k a b', 'SADD k b a'],
  ['RPUSH k a b', 'RPUSH k b a', 'value'],
  ['RPUSH k b a a; SORT k ALPHA STORE k', 'RPUSH k a a b'],
  ['RPUSH k b a a; SORT k ALPHA STORE k', 'RPUSH k a b a', 'order'],
  ['RPUSH k b a a; SORT k ALPHA STORE k', 'RPUSH k b b a', 'value'],
  ['HSET k a 1 b 2', 'HSET k b 2 a 1'],
  ['HSET k a 1', 'HSETEX k PXAT 4000000000000 FIELDS 1 a 1', 'value'],
  ['JSON.SET k $ {"a":1.0,"b":1e300}', 'SET k {"b":10e299,"a":1}'],
  ['JSON.SET k $ [1e300]', 'SET k [2e300]', 'value'],
  ['JSON.SET k $ [1e-60]', 'SET k [0]', 'value'],
  [stream, `${stream}; XGROUP CREATECONSUMER k g bob; XCLAIM k g ann 0 1 RETRYCOUNT 7 TIME 5`],
  [stream, `${stream}; XCLAIM k g bob 0 1`, 'value'],
  [stream, `${stream}; XACK k g 1`, 'value'],
  [stream, `${stream}; XGROUP SETID k g 2`, 'value']
]

test('values are compared by their meaning', async () => {
  await using server = await startServer()
  await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  const rowAfter = async (lines: string) => {
    for (const line of ['DEL k', ...lines.split('; ')]) await wire.request(line.split(' '))
    const row = await Promise.all(['TYPE', 'PEXPIRETIME', 'DUMP'].map((name) => wire.call(name, 'k')))
    return lines.startsWith('JSON') ? row.with(0, 'ReJSON-RL') : row
  }
  for (const [source, target, verdict] of cases) {
    const found = differenceOf(await rowAfter(source), await rowAfter(target), 0, source.includes('SORT'))
    expect.soft(found, `${source} | ${target}`).toBe(verdict)
  }
})
