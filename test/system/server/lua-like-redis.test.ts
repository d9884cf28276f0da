// Sends the same scripts, shard messages and tracking requests to varve and to redis-server, and compares the bytes.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { generatedScripts } from '../../server/core/scripts/generated.ts'
import { library, longPrefix, start } from '../../server/core/scripts/support.ts'
import { connectTo } from '../../server/support/ask.ts'
import { requestOf } from '../../server/support/raw-client.ts'
import { startRedis } from '../../server/support/redis-server.ts'
import { atEnd } from '../../server/support/served.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const examples = readFileSync(new URL('../../server/core/scripts/examples.txt', import.meta.url), 'latin1')
  .split(/\r?\n/)
  .filter((line) => line !== '' && !line.startsWith('--'))

/** Returns a function that expects the same reply from both servers. An empty line stands for a pushed message. */
async function comparison(version: number) {
  const server = await startRedis()
  atEnd(() => server.stop())
  const both = [(await start()).ask, await connectTo({ path: server.path })]
  for (const ask of both) await ask(`HELLO ${version}`)
  return async (line: string, ...more: readonly (string | number)[]) => {
    const [ours, theirs] = await Promise.all(both.map((ask) => (line === '' ? ask.next() : ask(line, ...more))))
    expect.soft(ours, `${line} ${more[0] ?? ''}`).toBe(theirs)
  }
}

/** The digest of `return(1)`. */
const sha = '930269f31393d0be681588b6ab08dccee7d6bb67'

const dialogues = {
  'the cache of scripts': `EVALSHA ${sha} 0|SCRIPT LOAD return(1)|EVALSHA_RO ${sha.toUpperCase()} 0|SCRIPT EXISTS ${sha} x
    SCRIPT FLUSH now|SCRIPT FLUSH ASYNC|SCRIPT EXISTS ${sha}|EVAL return(1) 0|EVALSHA ${sha} 0|SCRIPT LOAD (|SCRIPT KILL`,
  'wrong requests': `EVAL x|EVAL x y|EVAL x -1|EVAL x 2 a|EVALSHA x 0|EVAL_RO redis.call('del','a') 0|SCRIPT NOPE
    COMMAND GETKEYS EVAL x 2 a b c`,
  'scripts in transactions': `MULTI|SET a 1|EVAL return(redis.call('incr','a')) 0|EVAL error('x') 0|GET a|SELECT 2
    EVAL return(redis.call('incr',KEYS[1])) 1 a|EXEC|GET a|WATCH a|SET a 5|MULTI|EVAL return(1) 0|EXEC`,
  'shard channels': `SUNSUBSCRIBE|SUBSCRIBE a|PSUBSCRIBE *|SSUBSCRIBE b c||SPUBLISH a m|PUBSUB SHARDCHANNELS b*
    PUBSUB CHANNELS|PUBSUB SHARDNUMSUB a b|SPUBLISH b m||SUNSUBSCRIBE b|UNSUBSCRIBE|SUNSUBSCRIBE`,
  'options of tracking': `CLIENT TRACKINGINFO|CLIENT GETREDIR|CLIENT CACHING yes|CLIENT TRACKING maybe
    CLIENT TRACKING on PREFIX a|CLIENT TRACKING on REDIRECT 999|CLIENT TRACKING on REDIRECT x|CLIENT TRACKING on what
    CLIENT TRACKING on BCAST OPTIN|CLIENT TRACKING on OPTIN OPTOUT|CLIENT TRACKING on BCAST PREFIX a PREFIX ab
    CLIENT TRACKING on OPTIN NOLOOP|CLIENT TRACKING on OPTOUT|CLIENT TRACKING on BCAST|CLIENT CACHING no|CLIENT CACHING x
    CLIENT CACHING yes|CLIENT TRACKINGINFO|CLIENT GETREDIR|CLIENT TRACKING off|CLIENT TRACKING on BCAST PREFIX b
    CLIENT TRACKING on BCAST PREFIX bc|CLIENT TRACKING on BCAST PREFIX a|CLIENT TRACKINGINFO|RESET|CLIENT GETREDIR`,
  invalidations: `CLIENT TRACKING on|MGET a b z|MSET a 1 z 1|||SET a 2|MULTI|GET c|EXEC|MULTI|INCR c|EXEC|
    CLIENT TRACKING on NOLOOP|SET b 1
    CLIENT TRACKING off|CLIENT TRACKING on OPTIN|GET d|CLIENT CACHING yes|GET e|GET f|MSET d 1 e 1 f 1||CLIENT TRACKING off
    CLIENT TRACKING on OPTOUT|CLIENT CACHING no|GET d|GET e|DEL d e||CLIENT TRACKING off
    CLIENT TRACKING on BCAST PREFIX p PREFIX r|MSET p1 1 p2 2 q 3 r 4|||FLUSHALL||PING`
}

describe.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'varve answers like Redis',
  () => {
    test.each([
      [2, ''],
      [3, ''],
      [2, longPrefix]
    ])('example scripts in RESP%i, beginning with "%s"', async (version, prefix) => {
      const compare = await comparison(version)
      for (const script of examples) await compare('EVAL', prefix + script, 2, 'k', 'other', 7, '\0\xff')
    })

    test.each([1, 2])('cjson, cmsgpack and struct on the values of seed %i', async (seed) => {
      const compare = await comparison(2)
      for (const script of generatedScripts(seed, 150)) await compare('EVAL', script, 0)
    })

    test('each restores the functions that the other has dumped', async () => {
      const server = await startRedis()
      atEnd(() => server.stop())
      const both = [(await start()).ask, await connectTo({ path: server.path })]
      for (const [i, ask] of both.entries())
        await ask('FUNCTION LOAD', library(`return #'${'x'.repeat(500 + i)}'`, `f${i}`))
      const dumps = await Promise.all(both.map(({ peer }) => peer.ask([requestOf('FUNCTION', 'DUMP')])))
      for (const [i, ask] of both.entries()) {
        const payload = (dumps[1 - i]?.[0] ?? '').replace(/^.*\r\n/, '').slice(0, -2)
        expect(await ask('FUNCTION RESTORE', payload)).toBe('+OK')
        expect(await ask('FUNCTION RESTORE', payload)).toContain('already exists')
        expect([await ask('FCALL f0 0'), await ask('FCALL f1 0')]).toEqual([':500', ':501'])
      }
    })

    test.each([2, 3])('functions in RESP%i', async (version) => {
      const compare = await comparison(version)
      const write = "redis.register_function('put', function(k, a) return redis.call('set', k[1], a[1]) end) -- end"
      const read = `redis.register_function{ function_name = 'Get', description = 'r\xe9ad', flags = { 'no-writes' },
        callback = function(keys) return redis.call('get', keys[1]) end }`
      const heads = 'x|#!lua|#!js name=a|#!lua name=a-b|#!lua x=y|#!lua name=a|#!lua name=a|#!lua name=b'
      for (const head of heads.split('|')) await compare('FUNCTION LOAD', `${head}\n${write}`)
      for (const code of ['', read, read]) await compare('FUNCTION LOAD REPLACE', `#!lua name=r\n${code}`)
      const dialogue = `FCALL put 1 k v|FCALL_RO get 1 k|FCALL_RO put 1 k w|FCALL none 0|FCALL put 3 k|FUNCTION LIST x
        FUNCTION LIST LIBRARYNAME r* WITHCODE|FUNCTION DELETE r|FUNCTION DELETE r|FCALL get 1 k|FUNCTION LIST
        FUNCTION STATS|FUNCTION RESTORE x|FUNCTION LIST WITHCODE WITHCODE|FUNCTION KILL|FUNCTION LOAD x y|FUNCTION FLUSH x|FUNCTION FLUSH|FUNCTION LIST`
      for (const line of dialogue.split(/\||\n */)) await compare(line)
    })

    test('flags in the first line of a script', async () => {
      const compare = await comparison(2)
      for (const line of ['lua', 'lua flags=no-writes,allow-oom', 'lua flags=x', 'lua name=x', 'js']) {
        await compare('EVAL', `#!${line}\nreturn redis.call('del', 'a')`, 0)
      }
    })

    test.each(Object.entries(dialogues))('%s', async (_, dialogue) => {
      const compare = await comparison(3)
      for (const line of dialogue.split(/\||\n */)) await compare(line)
    })
  }
)
