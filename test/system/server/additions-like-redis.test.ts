// The additions of Redis 7.2 to 8.8 and Valkey 9 have the replies, events and descriptions of the server that brought them.
import { expect, test } from 'vitest'
import { type Ask, askLines, connectTo } from '../../server/support/ask.ts'
import { databaseStore, served } from '../../server/support/served.ts'
import { redis8, valkey9 } from '../redis/support/products.ts'

const ids = (count: number, idAt: (i: number) => number): string =>
  `IDS ${count} ${Array.from({ length: count }, (_, i) => idAt(i)).join(' ')}`

/** Each line begins with this data. */
const start = `CONFIG SET notify-keyspace-events Kg$tz
FLUSHALL; SET k v; HSET h f 1 g 2; ZADD z 1.5 a 2 b; SADD t a c; XADD s 1 f v; XADD s 2 f v; XADD s 3 f v
XADD s 4 f v; XGROUP CREATE s g 0; XGROUP CREATE s o 2; XREADGROUP GROUP g c COUNT 3 STREAMS s >`
const end = 'MGET k m; PEXPIRETIME k; PEXPIRETIME m; XRANGE s - +; XINFO GROUPS s; XPENDING s g'

const ofRedis = `
ZRANK z b WITHSCORE; ZREVRANK z a withscore; ZRANK z x WITHSCORE; ZRANK m x WITHSCORE; ZRANK k a x; ZRANK z a WITHSCORE x
HSCAN h 0 NOVALUES; HSCAN h 0 novalues MATCH f; SSCAN t 0 NOVALUES; SCAN 0 NOVALUES; ZSCAN m 0 NOVALUES
ZUNION 2 z t AGGREGATE COUNT WITHSCORES; ZINTER 2 z t AGGREGATE count WEIGHTS 2 5 WITHSCORES; ZDIFF 1 z AGGREGATE COUNT
SET k w IFEQ x; SET k w IFEQ v GET; SET k x IFNE w GET; SET m 1 IFEQ 1; SET m 1 IFNE 1 EXAT 4000000000; SET m 2 IFEQ 1 KEEPTTL
SET h 1 IFEQ 1; SET h 1 IFNE 1; SET k 1 IFEQ; SET k 1 NX IFEQ v; SET k 1 IFEQ v IFNE w; SET k 1 IFEQ x IFEQ v
DELEX k IFEQ x; DELEX k IFNE v; DELEX k IFEQ; DELEX k x y; DELEX m x y; DELEX h IFEQ 1; DELEX h; DELEX m IFNE 1; DELEX k ifeq v
SETBIT b 40000 1; SET b 1 IFEQ 1; EVAL return(redis.call('DELEX','b','IFEQ',redis.call('GET','b'))) 0; EXISTS b
MSETEX 2 k 1 m 2 NX; MSETEX 2 k 1 m 2 XX; MSETEX 2 k 1 h 2 XX EXAT 4000000000; MSETEX 3 k 3 m 4 m 5 KEEPTTL; GET h
MSETEX 0 k v; MSETEX x k v; MSETEX 2 k v; MSETEX 2147483648 k v; MSETEX 1 k v GET; MSETEX 1 k v EX 0; MSETEX 1 k v IFEQ v
MSETEX 1 k v EX 1 KEEPTTL; MSETEX 1 k v NX XX; MSETEX 1 k v EX; COMMAND GETKEYS MSETEX 3 k v
BITOP diff m k; BITOP DIFF1 m k; BITOP ANDOR m k; BITOP ONE m k; BITOP DIFF m k h; BITOP DIFF m x y
XDELEX s IDS 3 1 1 9; XDELEX s DELREF IDS 2 2 1; XDELEX s IDS 4 3 4 9 1 ACKED; XDELEX m IDS 2 x y; XDELEX k x y z
XDELEX s IDS 0 1; XDELEX s IDS 2 1; XDELEX s IDS 1 1 2; XDELEX s ACKED ACKED IDS 1 1; XDELEX s IDS 2 1 x; XDELEX s IDS 1 1 IDS 1 2
XDEL s 2; XACKDEL s g ACKED IDS 5 3 1 1 2 4; XACKDEL s x IDS 1 x; XACKDEL m g IDS 1 1; XACKDEL k g IDS 0 1; XACKDEL s g IDS 1 x
XACK s g 2; XTRIM s MAXLEN 3 ACKED; XADD s ACKED MAXLEN 0 5 f v; XTRIM s DELREF MINID 4; XTRIM s ACKED DELREF MAXLEN 1
XADD s DELREF 5 f v; XADD s ACKED KEEPREF 6 f v; XADD s MAXLEN 0 DELREF 7 f v; XADD m ACKED MINID 9 1 f v; XLEN m
XREADGROUP GROUP g d CLAIM 0 COUNT 2 NOACK STREAMS s >; XREADGROUP GROUP g e CLAIM 9000000 STREAMS s >
XDEL s 1; XREADGROUP GROUP g d CLAIM 0 COUNT 2 STREAMS s >
XDEL s 1; XREADGROUP GROUP g d CLAIM 0 STREAMS s >; XREADGROUP GROUP g e CLAIM 0 STREAMS s 0; XREADGROUP GROUP g d CLAIM 0 STREAMS s 0
XREADGROUP GROUP g d CLAIM -1 STREAMS s >; XREADGROUP GROUP g d CLAIM x STREAMS s >; XREAD CLAIM 1 STREAMS s 0; XREAD STREAMS s m + +
XCLAIM s g d 0 1; XAUTOCLAIM s g e 0 2; XREADGROUP GROUP g f STREAMS s >; XREADGROUP GROUP g f BLOCK 1 STREAMS s >
CONFIG SET notify-keyspace-events K; EVAL for\ti=5,6000\tdo\tredis.call('XADD','s',i,'f',i)end 0; XREADGROUP GROUP g c STREAMS s >; XGROUP SETID s o 5500; \
XACKDEL s g ACKED ${ids(2_500, (i) => (i * 37) % 6_001)}; XDELEX s DELREF ${ids(2_100, (i) => 3 * (i % 700))}; XACK s g 3000 4000 5900; \
XTRIM s ACKED MINID 5950; XREADGROUP GROUP g d CLAIM 0 STREAMS s >; XTRIM s DELREF MAXLEN 9
EVAL return(redis.call('XREAD','BLOCK',0,'STREAMS','s','$')) 0; EVAL return(redis.call('WAIT',1,0)) 0
EVAL return{type(os.clock()),next(os),next(os,'clock')} 0; EVAL return(redis.call('WAITAOF',0,1,0)) 0
WAITAOF 2 0 0; WAITAOF x 0 0; WAITAOF 0 -1 0; WAITAOF 0 x 0; WAITAOF 0 0 -1; WAITAOF 0 0 x
CLIENT KILL MAXAGE 0; CLIENT KILL MAXAGE x; CLIENT KILL MAXAGE 9999; CLIENT KILL ID 1 MAXAGE
COMMAND INFO MSETEX; COMMAND INFO XDELEX; COMMAND INFO XACKDEL; COMMAND INFO ZRANK; COMMAND INFO DELEX; COMMAND INFO WAITAOF
COMMAND GETKEYSANDFLAGS MSETEX 2 a 1 b 2 NX; COMMAND GETKEYSANDFLAGS SET k v IFEQ v
COMMAND GETKEYSANDFLAGS DELEX k; COMMAND GETKEYSANDFLAGS DELEX k IFEQ v`

const ofValkey = `
ZSCAN z 0 NOSCORES; ZSCAN z 0 MATCH a noscores; HSCAN h 0 NOSCORES; ZSCAN z 0 NOVALUES; SCAN 0 NOSCORES; CLIENT KILL TYPE PRIMARY
DELIFEQ k x; DELIFEQ m v; DELIFEQ h v; DELIFEQ k; DELIFEQ k v; COMMAND INFO DELIFEQ`

/** Leaves out the idle times of claimed entries, and the tip to split a command, which varve never gives. */
const comparable = (reply: string): string =>
  reply.replace(/(?<=\$1 f \$\d \w+ ):\d+(?= :)/g, 'idle').replace(/2 \S+ request_policy:multi_shard \S+ \S+/, '0')

async function eventsOf(ask: Ask, listener: Ask): Promise<string[]> {
  await ask('PUBLISH end end')
  const events: string[] = []
  while (events.at(-1)?.endsWith(' end') !== true) events.push(await listener.next())
  return events
}

for (const [product, text] of [
  [redis8, ofRedis],
  [valkey9, ofValkey]
] as const)
  test.runIf(product.isThere())(`varve answers like ${product.name}`, async () => {
    await using other = await product.start()
    const targets = [(await served({ store: await databaseStore() })).address, { port: other.port }]
    const sides = await Promise.all(targets.map((target) => Promise.all([connectTo(target), connectTo(target)])))
    for (const [, listener] of sides) await listener('PSUBSCRIBE *')
    for (const version of [2, 3]) {
      for (const [ask] of sides) await ask(`HELLO ${version}`)
      for (const line of text.trim().split('\n')) {
        const requests = `${start}\n${line}\n${end}`.split(/; |\n/)
        const replies = await Promise.all(sides.map(([{ peer }]) => askLines(peer, ...requests)))
        for (const [i, request] of requests.entries()) {
          const [ours, theirs] = replies.map((all) => comparable(all[i] as string))
          expect.soft(ours, `${request.slice(0, 80)} in ${line.slice(0, 40)}`).toBe(theirs)
        }
        const [ours, theirs] = await Promise.all(sides.map((side) => eventsOf(...side)))
        expect.soft(ours, line.slice(0, 80)).toEqual(theirs)
      }
    }
  })
