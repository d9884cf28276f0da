// Random requests of all commands with which Redis 7.0, Redis 8.8 and Valkey 9 change the types of Redis 7.0. A server
// refuses those that it lacks. In a form, `a|b` is one of the words, and `$name` is drawn from `draws` below.
import { drawsOf } from '../../../support/random.mjs'

const ttl = 'EX,90000|PX,2|PXAT,4000000000000|PXAT,1000|KEEPTTL|'
const policy = 'KEEPREF|DELREF|ACKED||'
const trim = 'MAXLEN,$size|MAXLEN,~,$size|MINID,$id|MINID,~,$id,LIMIT,4'

const forms = `
SET $string $n NX|XX||| GET|| ${ttl}; SET $string $n IFEQ|IFNE $n ${ttl}; SETNX $string $n; SETEX $string 90000 $n
PSETEX $string 2 $n; GETSET $string $n; GETDEL $string; GETEX $string PERSIST|EX,90000|PXAT,1000; APPEND $string $n
MSET|MSETNX $string $n $string $n; MSETEX 2 $string $n $string $n NX|XX| ${ttl}; SETRANGE $string $n $n
DELEX $string IFEQ,$n|IFNE,$n|; DELIFEQ $string $n; INCR|DECR $string; INCRBY|DECRBY|INCRBYFLOAT $string $n
INCRBYFLOAT $string 0.1; INCREX $string BYINT $n EX,90000|
SETBIT $bits $n|70|5000 0|1|1; BITFIELD $bits INCRBY|SET u5 $n $n; BITOP NOT $bits $bits
BITOP AND|OR|XOR|DIFF|DIFF1|ANDOR|ONE $bits $bits $bits|$string $bits|; PFADD $log $n $member; PFMERGE $log $log; PFCOUNT $log
DEL|UNLINK $any; EXPIRE $any 90000|90001|-1 NX|XX|GT|LT|; PEXPIRE $any 2; PERSIST $any; EXPIREAT $any 4000000000
RENAME|RENAMENX $any renamed; COPY $any copied DB,1| REPLACE|; MOVE $any 0|1; SELECT 0|0|0|0|0|1
HSET|HSETNX|HINCRBY|HINCRBYFLOAT $hash $member $n; HMSET $hash $member $n $member $n; HDEL $hash $member
HGETDEL $hash FIELDS 1 $member; HSETEX $hash FNX|FXX| ${ttl} FIELDS 2 $member $n $member $n
HEXPIRE $hash 90000|80000|0 NX|XX|GT|LT| FIELDS 2 $member $member; HPEXPIRE|HPEXPIREAT $hash 2|3000000000000 FIELDS 1 $member
HEXPIREAT $hash 4000000000 FIELDS 1 $member; HPERSIST $hash FIELDS 1 $member; HGETEX $hash PERSIST|EX,90000|PX,2| FIELDS 1 $member
LPUSH|RPUSH|LPUSHX|RPUSHX $list $n $n $n; LPOP|RPOP $list 2|; LSET $list 1 $n; LREM $list -1|1 $n
LINSERT $list BEFORE|AFTER $n $n; LTRIM $list 1 -2; RPOPLPUSH $list $list; LMOVE $list $list LEFT|RIGHT LEFT|RIGHT
LMPOP 2 $list $list LEFT|RIGHT COUNT 2; SORT $list|$set DESC| ALPHA| LIMIT,0,5 STORE $list
SADD $set $n $n $member; SREM $set $n; SPOP $set 2|; SMOVE $set $set $n; SUNIONSTORE|SINTERSTORE|SDIFFSTORE $set $set $set
ZADD $zset NX|XX|GT|LT|| $n $member 0.1 $member; ZINCRBY $zset 0.3 $member; ZREM $zset $member; ZPOPMIN|ZPOPMAX $zset
ZMPOP 1 $zset MIN|MAX; ZREMRANGEBYRANK|ZREMRANGEBYSCORE $zset 1 2; ZRANGESTORE $zset $zset 0 3; ZDIFFSTORE $zset 2 $zset $zset
ZUNIONSTORE|ZINTERSTORE $zset 2 $zset $zset|$set WEIGHTS,2,0.5| AGGREGATE SUM|MIN|MAX|COUNT
GEOADD places $n $n $member; GEORADIUS places 3 3 400 km STORE $zset; GEOSEARCHSTORE near places FROMLONLAT 3 3 BYBOX 900 500 km
XADD $stream $next f $n; XADD $stream $next f $n; XADD $stream $next g $n; XADD $stream NOMKSTREAM| ${policy} ${trim} $next f $n
XADD idempotent IDMP,p,$n|IDMPAUTO,p| * f $n; XCFGSET idempotent IDMP-MAXSIZE 50; XTRIM $stream ${trim} ${policy}
XDEL $stream $id; XDELEX $stream ${policy} IDS 2 $id $id; XACKDEL $stream $group ${policy} IDS 2 $id $id; XACK $stream $group $id $id
XGROUP CREATE $stream $group 0|$|$id MKSTREAM ENTRIESREAD,$n|; XGROUP SETID $stream $group 0|$|$id ENTRIESREAD,$n|
XGROUP CREATECONSUMER|DELCONSUMER $stream $group $member; XSETID $stream $next
XREADGROUP GROUP $group $member COUNT 3 NOACK||| STREAMS $stream >; XREADGROUP GROUP $group $member CLAIM,0| STREAMS $stream >|0
XCLAIM $stream $group $member 0 $id $id FORCE| JUSTID| RETRYCOUNT,7| LASTID,$id|; XAUTOCLAIM $stream $group $member 0 $id COUNT 2
EVAL redis.call('INCR',KEYS[1])redis.call('SPOP',KEYS[2]) 2 $string $set`
  .split(/[;\n]/)
  .map((form) => form.trim())
  .filter(Boolean)

const rare = ['XGROUP DESTROY $stream $group', 'MULTI', 'EXEC', 'EXEC', 'EXEC']

/** Returns a function that draws the next requests. */
export function randomWrites(random: () => number): (count: number) => string[][] {
  const { below, oneOf } = drawsOf(random)
  let lastId = 1
  const draws: Record<string, () => string | number> = {
    n: () => below(6),
    size: () => 5 + below(20),
    member: () => `m${below(5)}`,
    group: () => `g${below(2)}`,
    next: () => `${++lastId}-0`,
    id: () => `${Math.max(1, lastId - below(25))}-0`,
    any: () => `${oneOf(['string', 'bits', 'log', 'hash', 'list', 'set', 'zset'])}${below(3)}`,
    stream: () => `stream${below(2)}`
  }
  const drawn = (word: string): string =>
    word.replace(/\$(\w+)/, (_, name: string) => String(draws[name]?.() ?? `${name}${below(3)}`))
  const requestOf = (form: string): string[] =>
    form
      .split(' ')
      .flatMap((choices) => (choices.startsWith('redis.') ? choices : oneOf(choices.split('|')).split(',')))
      .filter(Boolean)
      .map(drawn)
  return (count) => [...Array.from({ length: count }, () => requestOf(oneOf(below(50) === 0 ? rare : forms))), ['EXEC']]
}
