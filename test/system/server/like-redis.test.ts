// Compares varve with redis-server where random commands cannot: messages, dropped replies, and long values.

import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { commands } from '../../../server/core/commands/table.ts'
import { type Ask, connectTo } from '../../server/support/ask.ts'
import { randomOf } from '../../server/support/random.ts'
import { requestOf } from '../../server/support/raw-client.ts'
import { type RedisServer, startRedis } from '../../server/support/redis-server.ts'
import { databaseStore, served } from '../../server/support/served.ts'
import { watchCases, wrongCases } from '../../server/support/watch-cases.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { redis8 } from '../redis/support/products.ts'

const requestsOf = (lines: string) => lines.split(/;\s*/).map((line) => requestOf(...line.split(' ')))

function letters(seed: number, length: number): string {
  const random = randomOf(seed)
  return Array.from({ length }, () => random.pick([...'ACGT'])).join('')
}

async function messagesUntilEnd(listener: Ask): Promise<string[]> {
  const messages: string[] = []
  while (!messages.at(-1)?.includes('the-end')) messages.push(await listener.next())
  return messages
}

let redis: RedisServer

async function bothServers(): Promise<[() => Promise<Ask>, () => Promise<Ask>]> {
  const { port } = (await served({ store: await databaseStore() })).address
  await (await connectTo({ path: redis.path }))('FLUSHALL')
  return [() => connectTo({ path: redis.path }), () => connectTo({ port })]
}

async function expectSame(use: (client: Ask, other: Ask) => Promise<unknown>): Promise<void> {
  const [theirs, ours] = await bothServers()
  expect(await use(await ours(), await ours())).toEqual(await use(await theirs(), await theirs()))
}

const dialogues = [
  'AUTH x; AUTH default x; MULTI; AUTH x; AUTH default x; SET a 1; EXEC',
  'CLIENT KILL USER nobody; CLIENT PAUSE -1; CLIENT PAUSE x; CLIENT PAUSE 1 SOME; CLIENT UNPAUSE; CLIENT REPLY x',
  'SET a 12; OBJECT ENCODING a; SETRANGE a 0 3; OBJECT ENCODING a; INCR a; OBJECT ENCODING a; APPEND b x; OBJECT ENCODING b; APPEND b x; OBJECT ENCODING b',
  'SET a 12; SETBIT a 6 1; OBJECT ENCODING a; BITOP OR b a; OBJECT ENCODING b; COMMAND GETKEYSANDFLAGS BITOP OR a b c',
  'COMMAND GETKEYSANDFLAGS BITFIELD a GET u8 0; COMMAND GETKEYSANDFLAGS BITFIELD a GET u8 0 SET u8 0 1; COMMAND GETKEYSANDFLAGS BITFIELD a GET u8',
  'COMMAND INFO config|get config|get|x get copy rename incr multi; COMMAND LIST FILTERBY PATTERN CONFIG|G*',
  'COMMAND GETKEYSANDFLAGS SET a b; COMMAND GETKEYSANDFLAGS SET a b GET; COMMAND GETKEYSANDFLAGS RENAMENX a b',
  // Later versions spell these numbers differently, so differential.test.ts compares only their values.
  'ZADD z 0.1 a 1e17 b 1e-7 c -3.3 d 1e300 e 123456789012345678 f; ZRANGE z 0 -1 WITHSCORES; ZINCRBY z 0.2 a; ZSCAN z 0; ZPOPMIN z',
  'GEOADD g 13.4 52.5 a 0.0001 -0.0001 b; GEOPOS g a b; GEOSEARCH g FROMMEMBER a BYRADIUS 1 m WITHCOORD',
  'CONFIG SET notify-keyspace-events EA; CONFIG GET notify*; CONFIG GET databases',
  'CONFIG SET zset-max-listpack-entries 0; ZADD a -0 x -0 y -0 z; ZADD b 0 x 0 v 0 w 0 u; CONFIG SET zset-max-listpack-entries 2; ZADD c -0 x; ZSCORE c x; ' +
    [
      'ZUNIONSTORE c 2 a b',
      'ZINTERSTORE c 2 a b WEIGHTS 1 -1',
      'ZRANGESTORE c a 0 -1',
      'ZRANGESTORE c a 0 0 BYSCORE REV'
    ]
      .map((line) => `${line}; ZRANGE c 0 -1 WITHSCORES; `)
      .join('') +
    'CONFIG SET zset-max-listpack-entries 128',
  'PFSELFTEST; CONFIG SET hll-sparse-max-bytes -1; MULTI; PFADD h a; PFCOUNT h; GET h; GEOADD g 1 2 m; GEOPOS g m; EXEC',
  'SELECT 3; SET a 1; RESET; GET a; WATCH a; SWAPDB 0 3; MULTI; GET a; EXEC; GET a'
]

const writes = `SET a 1; SET a 2 EX 900; SET a 3 KEEPTTL; SET a 4 NX; INCR a; DECRBY a 2; INCRBYFLOAT a 1; APPEND a x; SETRANGE a 0 y;
  PERSIST a; PERSIST a; EXPIRE a 900; GETEX a PERSIST; GETEX a EX 900; RENAME a b; COPY b c DB 2; MOVE b 1; MSET d 1 e 2;
  SETEX f 900 1; GETSET f 2; GETDEL f; DEL d nothing; EXPIRE e -1; MULTI; SELECT 2; INCR n; UNLINK c; EXEC; FLUSHALL`

test('CLIENT REPLY OFF is accepted by default', async () => {
  const { peer } = await connectTo((await served()).address)
  const replies = await peer.ask(requestsOf('CLIENT REPLY OFF; SET a 1; INCR a; CLIENT REPLY ON; GET a'), 2)
  expect(replies).toEqual(await peer.ask(requestsOf('CLIENT REPLY ON; ECHO 2')))
})

test('a geo search refuses to sort more than limits.request allows, and needs less with COUNT', {
  tags: 'long'
}, async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  await ask('CONFIG SET client-query-buffer-limit 32mb')
  for (let i = 0; i < 33; i++) await ask(`GEOADD g ${i / 100} 0`, String(i).padEnd(2 ** 21))
  expect(await ask('GEORADIUS_RO g 0 0 100 km ASC')).toMatch(/^-TOO_LARGE .* COUNT/)
  expect((await ask('GEORADIUS_RO g 0 0 100 km DESC COUNT 1')).trim()).toBe('*1 $2097152 32')
})

test('CLIENT REPLY OFF can be forbidden', async () => {
  const client = await connectTo((await served()).address)
  await client('CONFIG SET client-reply-off no')
  expect(await client('CLIENT REPLY OFF')).toContain('CONFIG SET client-reply-off yes')
})

describe.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'like Redis',
  () => {
    beforeAll(async () => {
      redis = await startRedis()
    })
    afterAll(() => redis.stop())

    test.each(dialogues)('%s', (lines) => expectSame(({ peer }) => peer.ask(requestsOf(lines))))

    test('an unknown class of events is refused, with the list of the classes', () =>
      expectSame(async (ask) => [(await ask('CONFIG SET notify-keyspace-events Q')).replace("dn'", "dnoc'")]))

    test.runIf(redis8.isThere()).each(['hash', 'list', 'set', 'sorted-set'])(
      'COMMAND describes the group %s',
      async (group) => {
        const names = [...commands.values()].filter((command) => command.group === group).map(({ name }) => name)
        const requests = ['2 a b c', 'd 2 a b', '0 a b', '9 a b', 'd 9 a', 'a']
        const lines = names.flatMap((name) => [
          `COMMAND INFO ${name}`,
          ...requests.map((words) => `COMMAND GETKEYSANDFLAGS ${name} ${words}`)
        ])
        expect(names.length).toBeGreaterThan(15)
        await using newer = await redis8.start()
        const [theirs, ours] = [await connectTo({ port: newer.port }), await connectTo((await served()).address)]
        const withoutRemark = (reply: string): string => reply.replace(/\*8 \$5 notes .*?(?= \$5 flags)/, '*6')
        for (const line of lines) expect.soft(await ours(line), line).toBe(withoutRemark(await theirs(line)))
      }
    )

    test('COMMAND tells cluster clients where to send requests without keys', async () => {
      const channels = 'COMMAND INFO spublish ssubscribe sunsubscribe; COMMAND GETKEYS SPUBLISH a b'
      await expectSame(({ peer }) => peer.ask(requestsOf(channels)))
      const names = `keys dbsize flushdb flushall script|load script|exists script|flush script|kill
        function|load function|delete function|flush function|restore function|kill`
      const lines = names.split(/\s+/).map((name) => `COMMAND INFO ${name}`)
      const policiesIn = (reply: string): string => String(reply.match(/\w+_policy:\w+/g))
      await expectSame(async ({ peer }) => (await peer.ask(requestsOf(lines.join(';')))).map(policiesIn))
    })

    test('COMMAND describes the commands of streams', () => {
      // XREADGROUP needs a grant to write, and Redis has a remark on the key of XADD.
      const names =
        'XTRIM XDEL XLEN XRANGE XREVRANGE XSETID XREAD XACK XPENDING XCLAIM XAUTOCLAIM XGROUP|CREATE XINFO|STREAM'
      const lines = [
        ...names.split(' ').map((name) => `COMMAND INFO ${name}`),
        'COMMAND GETKEYSANDFLAGS XADD a * f v',
        'COMMAND GETKEYS XREAD COUNT 1 STREAMS a b 0 0',
        'COMMAND GETKEYS XREADGROUP GROUP STREAMS c NOACK STREAMS a >'
      ]
      return expectSame(({ peer }) => peer.ask(requestsOf(lines.join(';'))))
    })

    test('COMMAND describes the geo commands and those of HyperLogLogs', () => {
      const own = [...commands.values()].filter(({ group }) => group === 'geo' || group === 'hyperloglog')
      const lines = [
        // Redis has a remark on the keys of PFCOUNT.
        ...own.flatMap(({ name }) => (name === 'PFCOUNT' ? [] : [`COMMAND INFO ${name}`])),
        ...own.map(({ name }) => `COMMAND GETKEYSANDFLAGS ${name} a b c d e STORE f`),
        'COMMAND GETKEYSANDFLAGS GEORADIUS a 1 1 1 m STORE b STOREDIST c',
        'COMMAND GETKEYS GEORADIUSBYMEMBER a STORE 1 m STOREDIST b'
      ]
      expect(own.length).toBe(15)
      return expectSame(({ peer }) => peer.ask(requestsOf(lines.join(';'))))
    })

    test('a HyperLogLog with a long element goes to varve and back by DUMP and RESTORE', async () => {
      const [theirs, ours] = (await Promise.all((await bothServers()).map((connect) => connect()))) as [Ask, Ask]
      for (const count of [50, 5_000]) {
        const elements = [letters(5, 2 ** 17 + count), ...Array.from({ length: count }, (_, i) => i)]
        for (const ask of [theirs, ours]) await ask('PFADD k', ...elements)
        for (const [from, to] of [
          [theirs, ours],
          [ours, theirs]
        ] as const) {
          const [reply = ''] = await from.peer.ask(requestsOf('DUMP k'))
          await to('RESTORE copy 0', reply.slice(reply.indexOf('\n') + 1, -2), 'REPLACE')
          expect([await to('PFCOUNT copy'), await to('GET copy')]).toEqual([await to('PFCOUNT k'), await to('GET k')])
        }
      }
    })

    test('Redis counts the same writes as a change of a watched key', async () => {
      const clients = [await connectTo({ path: redis.path }), await connectTo({ path: redis.path })] as const
      const shared = watchCases.filter(({ isOwn }) => isOwn !== true)
      expect(await wrongCases(shared, clients)).toEqual([])
    })

    test('CLIENT REPLY drops replies, but the requests run', () => {
      const lines =
        'CLIENT REPLY SKIP; SET a 1; SET b 2; CLIENT REPLY OFF; CLIENT REPLY SKIP; INCR a; NOSUCH; GET a; CLIENT REPLY ON; GET a'
      return expectSame(({ peer }) => peer.ask(requestsOf(lines), 3))
    })

    test('CLIENT INFO begins with the same fields', () =>
      expectSame(async (client) => (await client('CLIENT INFO')).match(/[a-z-]+=/g)?.slice(0, 28)))

    test.each([
      ['KEA', writes],
      ['K$', writes],
      ['Enm', 'SET a 1; SET a 2; MSET a 1 b 2; INCR c; GET x; MGET a y; TTL z']
    ])('notifications with %s', (flags, lines) =>
      expectSame(async (client, listener) => {
        await listener('PSUBSCRIBE *')
        await client.peer.ask(requestsOf(`CONFIG SET notify-keyspace-events ${flags}; ${lines}; PUBLISH a the-end`))
        return messagesUntilEnd(listener)
      })
    )

    test('MONITOR', () =>
      expectSame(async (client, monitor) => {
        await monitor('MONITOR')
        const lines =
          'SET a "\\\n\xff; get a; AUTH default pw; CONFIG GET port; NOSUCH; MULTI; INCR n; DISCARD; MULTI; incr m; EXEC'
        await client.peer.ask(requestsOf(`${lines}; ECHO the-end`))
        return (await messagesUntilEnd(monitor)).map((line) => line.replace(/^\+\d+\.\d{6} \[0 \S+\]/, ''))
      }))

    test('LCS of long values', () =>
      expectSame(async (client) => {
        await client('MSET a', letters(1, 1_500), 'b', letters(2, 1_100), 'c', letters(3, 12_000))
        return client.peer.ask(requestsOf('LCS a b; LCS b a IDX WITHMATCHLEN; LCS c c'))
      }))

    test.each([70, 20_000, 3_000_000])(
      'a value of %i bytes goes to varve and back by DUMP and RESTORE',
      async (length) => {
        const [theirs, ours] = (await Promise.all((await bothServers()).map((connect) => connect()))) as [Ask, Ask]
        const value = Buffer.alloc(length, letters(4, 300)).toString()
        await theirs('SET k', value)
        for (const [from, to] of [
          [theirs, ours],
          [ours, theirs]
        ] as const) {
          const [reply = ''] = await from.peer.ask(requestsOf('DUMP k'))
          expect(await to('RESTORE k 0', reply.slice(reply.indexOf('\n') + 1, -2), 'REPLACE')).toBe('+OK')
          expect((await to('GET k')) === `$${length} ${value}`).toBe(true)
        }
      }
    )
  }
)
