// Which commands count as a use of a key. A command that is in no list fails the test.
import { expect, test, vi } from 'vitest'
import { encodedKeyHash } from '../../../../lib/base/hash.ts'
import { commandNamed, keysOf } from '../../../../server/base/protocol/description.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import type { Eviction } from '../../../../server/core/services/eviction/eviction.ts'
import { askLines, connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

const words = (text: string): string[] => text.split(/\s+/)

const usingTheirKeys = words(`GET MGET SETNX MSETNX GETSET GETDEL GETEX DELEX DELIFEQ INCR DECR INCRBY DECRBY
  INCRBYFLOAT STRLEN GETRANGE SUBSTR APPEND SETRANGE LCS SETBIT GETBIT BITCOUNT BITPOS BITOP BITFIELD BITFIELD_RO HSET
  HMSET HSETNX HDEL HINCRBY HINCRBYFLOAT HGET HMGET HEXISTS HSTRLEN HLEN HRANDFIELD HSCAN HGETALL HKEYS HVALS HEXPIRE
  HPEXPIRE HEXPIREAT HPEXPIREAT HTTL HPTTL HEXPIRETIME HPEXPIRETIME HPERSIST HGETDEL HGETEX HSETEX LPUSH RPUSH LPUSHX
  RPUSHX LPOP RPOP BLPOP BRPOP LMPOP BLMPOP LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH LLEN LINDEX LRANGE LSET LINSERT LREM
  LTRIM LPOS SADD SREM SMOVE SPOP SCARD SISMEMBER SMISMEMBER SMEMBERS SRANDMEMBER SSCAN SUNION SUNIONSTORE SINTER
  SINTERSTORE SDIFF SDIFFSTORE SINTERCARD ZADD ZINCRBY ZREM ZCARD ZSCORE ZMSCORE ZRANDMEMBER ZSCAN ZRANK ZREVRANK
  ZPOPMIN ZPOPMAX BZPOPMIN BZPOPMAX ZMPOP BZMPOP ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX
  ZREVRANGEBYLEX ZRANGESTORE ZCOUNT ZLEXCOUNT ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREMRANGEBYLEX ZUNION ZUNIONSTORE
  ZINTER ZINTERSTORE ZDIFF ZDIFFSTORE ZINTERCARD XADD XTRIM XDEL XLEN XRANGE XREVRANGE XSETID XREAD XREADGROUP XACK
  XPENDING XCLAIM XAUTOCLAIM XDELEX XACKDEL XGROUP|CREATE XGROUP|SETID XGROUP|DESTROY XGROUP|CREATECONSUMER
  XGROUP|DELCONSUMER XINFO|STREAM XINFO|GROUPS XINFO|CONSUMERS XIMPORT GEOADD GEODIST GEOPOS GEOHASH GEOSEARCH
  GEOSEARCHSTORE GEORADIUS GEORADIUS_RO GEORADIUSBYMEMBER GEORADIUSBYMEMBER_RO PFADD PFCOUNT PFMERGE PFDEBUG JSON.SET
  JSON.MSET JSON.MERGE JSON.GET JSON.MGET JSON.TYPE JSON.DEL JSON.FORGET JSON.CLEAR JSON.NUMINCRBY JSON.NUMMULTBY
  JSON.TOGGLE JSON.STRAPPEND JSON.STRLEN JSON.ARRAPPEND JSON.ARRINSERT JSON.ARRPOP JSON.ARRTRIM JSON.ARRLEN
  JSON.ARRINDEX JSON.OBJKEYS JSON.OBJLEN TOUCH RENAME RENAMENX SORT SORT_RO COPY MOVE DUMP RESTORE-ASKING EXPIRE
  PEXPIRE EXPIREAT PEXPIREAT PERSIST CAS ENTRIES`)
/** They read no value. The evictor sees their writes in the log. */
const overwriting = words(`SET SETEX PSETEX MSET MSETEX RESTORE DEL UNLINK APPLY`)
/** They return facts about a key, or export it. */
const inspecting = words(`EXISTS TYPE TTL PTTL EXPIRETIME PEXPIRETIME MEMORY|USAGE OBJECT|ENCODING OBJECT|FREQ
  OBJECT|IDLETIME OBJECT|REFCOUNT WATCH ELEMENTS MIGRATE`)
/** Only their calls count. */
const scripts = words(`EVAL EVALSHA FCALL EVAL_RO EVALSHA_RO FCALL_RO`)
const withoutValues = words(`XGROUP|HELP XINFO|HELP PFSELFTEST FT.CREATE FT.DROPINDEX FT.EXPLAIN FT.INFO FT._LIST
  FLUSHDB FLUSHALL SWAPDB MULTI EXEC DISCARD UNWATCH SCRIPT FUNCTION DELRANGE CHANGES STATUS VARVE.CLUSTER
  VARVE.SHARDS VARVE.IMPORT VARVE.SESSION VARVE.ONCE VARVE.INDEX PING ECHO HELLO AUTH QUIT RESET SELECT CLIENT
  SUBSCRIBE PSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE PUBLISH PUBSUB SSUBSCRIBE SUNSUBSCRIBE SPUBLISH MEMORY|PURGE
  MEMORY|STATS MEMORY|DOCTOR MEMORY|MALLOC-STATS MEMORY|HELP OBJECT|HELP ROLE TIME WAIT WAITAOF MODULE DEBUG LOLWUT
  CLUSTER READONLY READWRITE ASKING SENTINEL FAILOVER BGSAVE SAVE LASTSAVE VARVE.BACKUP REPLCONF SYNC ACL COMMAND INFO
  CONFIG SLOWLOG LATENCY MONITOR SHUTDOWN VARVE.CONSOLE`)

/** Requests that read keys which they do not name, or in some forms only, and the keys that they use. */
const examples: Readonly<Record<string, string>> = {
  'FT.SEARCH search * SORTBY n LIMIT 1 1': 'h2',
  'FT.SEARCH search @n:[1,1] RETURN 1 n': 'h1',
  'FT.SEARCH search * NOCONTENT': '',
  'VARVE.QUERY WHERE n >= 1 LIMIT 1': 'j1',
  'VARVE.QUERY WHERE n >= 1 KEYS': '',
  'VARVE.COUNT WHERE n >= 1': '',
  'VARVE.EXPLAIN WHERE n >= 1': '',
  'SORT_RO list BY h*->n GET j* GET #': 'list h1 j1',
  'SORT list STORE sorted': 'list sorted',
  'GEORADIUS places 0 0 1 km STORE near': 'places near',
  'GEORADIUSBYMEMBER places a 1 km STOREDIST near': 'places near',
  'XREAD STREAMS s1 s2 0 0': 's1 s2',
  "EVAL return(redis.call('zunionstore','sum',2,'z1','z2')) 0": 'sum z1 z2',
  'SET j1 other NX GET': 'j1',
  'SET j1 other NX': '',
  "EVAL return(redis.call('get','j1')) 1 j2": 'j1',
  'RANGE a z': '',
  'PAGE a z': '',
  'SCAN 0': '',
  'KEYS *': '',
  RANDOMKEY: '',
  DBSIZE: ''
}

/** In a request of other commands, each argument is 1: the key, and also the number of keys. */
const argumentsOf: Readonly<Record<string, string>> = {
  XREAD: 'STREAMS 1 0',
  XREADGROUP: 'GROUP g c STREAMS 1 >',
  APPLY: 'PUT 1 1'
}

async function start() {
  const server = await served({ store: await databaseStore(), dataBytesMax: 1e6, evictionPolicy: 'allkeys-lru' })
  const ask = await connectTo(server.address)
  const touch = vi.spyOn((server.quota.eviction as Eviction).evictor.usage, 'touch')
  const usedBy = async (line: string) => {
    touch.mockClear()
    return { reply: await ask(line), hashes: new Set(touch.mock.calls.flat()) }
  }
  return { ask, usedBy }
}

test('each command is classified', () => {
  const names = [usingTheirKeys, overwriting, inspecting, scripts, withoutValues].flat()
  const classified = new Set([...names, ...Object.keys(examples).map((line) => words(line)[0])])
  const all = [...commands.values()].flatMap((command) => {
    const subcommands = [...(command.subcommands?.values() ?? [])]
    return subcommands.some(({ keys, keysIn }) => keys ?? keysIn) ? subcommands : [command]
  })
  expect(all.map(({ name }) => name.replace(' ', '|')).filter((name) => !classified.has(name))).toEqual([])
})

test('a command uses the keys that it names, unless it overwrites or inspects them', async () => {
  const { ask, usedBy } = await start()
  const using: string[] = []
  for (const name of [
    ...usingTheirKeys,
    ...overwriting,
    ...inspecting.filter((one) => one !== 'MIGRATE'),
    ...scripts
  ]) {
    const command = name.split('|')
    const count = Math.abs(commandNamed(commands, name)?.arity ?? 0) - command.length
    // A blocking command refuses a string at once.
    await ask('SET 1 1')
    const { hashes } = await usedBy([...command, argumentsOf[name] ?? Array(count || 1).fill(1)].flat().join(' '))
    if (hashes.has(encodedKeyHash('1'))) using.push(name)
  }
  expect(using).toEqual(usingTheirKeys)
})

test('a command uses each of several keys, wherever it stands among the arguments', async () => {
  const { ask, usedBy } = await start()
  const [unused, withSeveral] = [new Set<string>(), new Set<string>()]
  for (const name of usingTheirKeys) {
    const command = commandNamed(commands, name) as NonNullable<ReturnType<typeof commandNamed>>
    const first = name.split('|')
    const count = Math.abs(command.arity) - first.length
    const forms = [Array(count).fill('1'), ...(command.arity < 0 ? [Array(count + 2).fill('2')] : [])]
    for (const form of name in argumentsOf ? [words(argumentsOf[name] as string)] : forms) {
      for (const at of form.keys()) {
        const request = [...first, ...form.with(at, 'own')]
        const keys = keysOf(
          command,
          request.slice(1).map((word) => Buffer.from(word))
        ).map(String)
        if (!keys.includes('own') || keys.length === 1) continue
        withSeveral.add(name)
        await ask('MSET 1 1 2 1 own 1')
        if (!(await usedBy(request.join(' '))).hashes.has(encodedKeyHash('own'))) unused.add(request.join(' '))
      }
    }
  }
  expect([...unused]).toEqual([])
  expect([...withSeveral]).toEqual(expect.arrayContaining(words('MGET ZUNIONSTORE ZINTERCARD BITOP BLMPOP COPY')))
})

test('a transaction uses only the keys that its commands use', async () => {
  const { ask, usedBy } = await start()
  await askLines(ask.peer, 'MULTI', 'GET read', 'EXISTS tested')
  expect((await usedBy('EXEC')).hashes).toEqual(new Set([encodedKeyHash('read')]))
})

test('a query uses the keys whose values it returns, unless the connection has NO-TOUCH', async () => {
  const { ask, usedBy } = await start()
  await askLines(ask.peer, 'FT.CREATE search PREFIX 1 h SCHEMA n NUMERIC', 'VARVE.INDEX CREATE n ON n', 'RPUSH list 1')
  for (const n of [1, 2, 3]) await askLines(ask.peer, `HSET h${n} n ${n}`, `SET j${n} {"n":${n}}`)
  for (const isNoTouch of [false, true]) {
    await ask(`CLIENT NO-TOUCH ${isNoTouch ? 'ON' : 'OFF'}`)
    for (const [line, keys] of Object.entries(examples)) {
      const { reply, hashes } = await usedBy(line)
      expect(reply, line).not.toMatch(/^-/)
      expect(hashes, line).toEqual(new Set(keys === '' || isNoTouch ? [] : words(keys).map(encodedKeyHash)))
    }
  }
})
