// The requests of the benchmark `commands`, and their data. In a request,
//
// - a name of `fixtures` is a key with that content, and `new` is a missing key;
// - `!` after a name says that the request changes the fixture, which is therefore built again for the next one;
// - `(name)` needs a fixture without being an argument, and `dump:name` is its payload of DUMP;
// - `{…}` is repeated for each element, and `[…]` for each second one, with the words of `elements` replaced;
// - N is the size, N/2 half of it, BYTES a string with 10 bytes for each element, and ROOT one of √N bytes;
// - `;` separates the requests of a pipeline.

/** Distinct numbers in no order. */
const scattered = (i) => (i * 48_271) % 16_777_259

export const elements = {
  member: (i) => `member:${i}`,
  /** Half of these are members too. */
  other: (i) => `member:${2 * i}`,
  value: (i) => `value:${i}`,
  key: (i) => `key:${scattered(i)}`,
  number: scattered,
  index: (i) => i,
  fraction: (i) => scattered(i) / 1000,
  parity: (i) => i % 2,
  id: (i) => `${i + 1}-0`,
  longitude: (i) => (10 + (scattered(i) % 4093) / 4093).toFixed(6),
  latitude: (i) => (50 + (scattered(i) % 4099) / 4099).toFixed(6)
}

const streamOf = (key) => `{XADD ${key} id field value ;} XGROUP CREATE ${key} group 0`

export const fixtures = {
  new: 'DEL new',
  keys: 'MSET {key index}',
  nokeys: 'DEL {member}',
  string: 'SET string BYTES',
  texts: 'MSET one ROOT two ROOT',
  list: 'RPUSH list {number}',
  bits: 'RPUSH bits {parity}',
  hash: 'HSET hash {member value}',
  set: 'SADD set {member}',
  set2: 'SADD set2 {other}',
  zset: 'ZADD zset {number member}',
  zset2: 'ZADD zset2 {fraction other}',
  lex: 'ZADD lex {0 member}',
  geo: 'GEOADD geo {longitude latitude member}',
  sketch: 'PFADD sketch {member}',
  stream: streamOf('stream'),
  pending: `${streamOf('pending')} ; XREADGROUP GROUP group first STREAMS pending >`
}

const lines = (text) => text.trim().split(/\s*\n\s*/)
const types = ['list', 'hash', 'set', 'zset']
const transfersOf = (key) => [`DUMP ${key}`, `RESTORE new! 0 dump:${key}`, `COPY ${key} new!`, `DEL ${key}!`]
const circle = 'FROMLONLAT 10.5 50.5 BYRADIUS 100 km'

export const cases = {
  string: lines(`
    SET new! BYTES
    GET string
    GETRANGE string 1 -2
    BITCOUNT string
    BITPOS string 0
    BITOP XOR new! string string
    BITFIELD_RO string {GET u8 index}
    BITFIELD string! {SET u8 index 1}
    APPEND string! BYTES
    SETRANGE string! N BYTES
    LCS one two (texts)
    PFADD new! {member}
    PFCOUNT sketch
    PFMERGE new! sketch
    MGET {key} (keys)
    MSET {key index} (keys)
    MSETNX {member value} (nokeys!)`),
  key: lines(`
    EXISTS {key} (keys)
    KEYS * (keys)
    SCAN 0 COUNT N (keys)
    DBSIZE (keys)
    DEL {key} (keys!)
    FLUSHDB (keys!)`),
  transfer: types.flatMap(transfersOf),
  list: lines(`
    RPUSH new! {member}
    LPUSH new! {member}
    LRANGE list 0 -1
    LPOS bits 1 COUNT 0
    LINSERT list BEFORE missing x
    LREM bits! 0 1
    LTRIM list! N/2 -1
    LPOP list! N
    RPOP list! N/2
    LMPOP 1 list! LEFT COUNT N`),
  sort: lines(`
    SORT list
    SORT list LIMIT 0 10
    SORT list STORE new!
    SORT set ALPHA
    SORT list BY key:* GET key:* (keys)`),
  hash: lines(`
    HSET new! {member value}
    HMGET hash {member}
    HGETALL hash
    HKEYS hash
    HVALS hash
    HSCAN hash 0 COUNT N
    HRANDFIELD hash N/2 WITHVALUES
    HRANDFIELD hash -N
    HSET hash {member value}
    HSETEX hash! EX 100000 FIELDS N {member value}
    HEXPIRE hash! 100000 FIELDS N {member}
    HTTL hash FIELDS N {member}
    HGETDEL hash! FIELDS N {member}
    HDEL hash! {member}`),
  set: lines(`
    SADD new! {member}
    SMISMEMBER set {other}
    SMEMBERS set
    SSCAN set 0 COUNT N
    SRANDMEMBER set N/2
    SRANDMEMBER set -N
    SUNION set set2
    SINTER set set2
    SDIFF set set2
    SINTERCARD 2 set set2
    SUNIONSTORE new! set set2
    SINTERSTORE new! set set2
    SDIFFSTORE new! set set2
    SPOP set! N/2
    SREM set! {member}`),
  zset: lines(`
    ZADD new! {index member}
    ZADD new! {number member}
    ZMSCORE zset {member}
    ZRANGE zset 0 -1
    ZRANGE zset2 0 -1 WITHSCORES
    ZREVRANGE zset 0 -1 WITHSCORES
    ZRANGEBYSCORE zset -inf +inf
    ZREVRANGEBYSCORE zset +inf -inf
    ZRANGEBYLEX lex - +
    ZREVRANGEBYLEX lex + -
    ZSCAN zset 0 COUNT N
    ZRANDMEMBER zset N/2
    ZRANDMEMBER zset -N
    ZUNION 2 zset zset2
    ZINTER 2 zset zset2
    ZDIFF 2 zset zset2
    ZINTERCARD 2 zset zset2
    ZRANGESTORE new! zset 0 -1
    ZUNIONSTORE new! 2 zset zset2
    ZINTERSTORE new! 2 zset zset2
    ZDIFFSTORE new! 2 zset zset2
    ZADD zset! {index member}
    ZREM zset! [member]
    ZPOPMIN zset! N
    ZPOPMAX zset! N/2
    ZMPOP 1 zset! MIN COUNT N/2
    ZREMRANGEBYRANK zset! 1 N/2
    ZREMRANGEBYSCORE zset2! 1 +inf
    ZREMRANGEBYLEX lex! (member:5 +`),
  geo: lines(`
    GEOADD new! {longitude latitude member}
    GEOPOS geo {member}
    GEOHASH geo {member}
    GEOSEARCH geo ${circle}
    GEORADIUS geo 10.5 50.5 100 km ASC WITHDIST WITHCOORD
    GEORADIUSBYMEMBER geo member:1 200 km DESC
    GEOSEARCHSTORE new! geo ${circle}
    GEOSEARCHSTORE new! geo ${circle} STOREDIST`),
  stream: [
    ...lines(`
      XADD new! * {member value}
      XRANGE stream - +
      XREVRANGE stream + -
      XREAD STREAMS stream 0
      XREADGROUP GROUP group first STREAMS stream! >
      XDEL stream! [id]
      XTRIM stream! MAXLEN 1
      XPENDING pending group - + N
      XINFO STREAM pending FULL COUNT 0
      XREADGROUP GROUP group first STREAMS pending 0
      XCLAIM pending! group second 0 {id}
      XAUTOCLAIM pending! group second 0 0 COUNT N
      XACK pending! group {id}
      XGROUP DELCONSUMER pending! group first
      XGROUP DESTROY pending! group`),
    ...transfersOf('pending')
  ]
}

/** The commands on data that have no case, by the reason. */
export const leftOut = {
  'The cost is constant or logarithmic.': `
    INCR DECR INCRBY DECRBY INCRBYFLOAT STRLEN SETBIT GETBIT HSETNX HINCRBY HINCRBYFLOAT HGET HEXISTS HSTRLEN HLEN BLPOP
    BRPOP LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH LLEN LINDEX LSET SMOVE SCARD SISMEMBER ZINCRBY ZCARD ZSCORE ZRANK ZREVRANK
    BZPOPMIN BZPOPMAX ZCOUNT ZLEXCOUNT XLEN XSETID GEODIST PFDEBUG PFSELFTEST TYPE RENAME RENAMENX RANDOMKEY MOVE SWAPDB
    EXPIRE PEXPIRE EXPIREAT PEXPIREAT PERSIST TTL PTTL EXPIRETIME PEXPIRETIME OBJECT WAIT WAITAOF`,
  'It does the work of a command that has a case.': `
    SETNX SETEX PSETEX GETSET GETDEL GETEX SUBSTR HMSET LPUSHX RPUSHX BLMPOP BZMPOP GEORADIUS_RO GEORADIUSBYMEMBER_RO
    UNLINK TOUCH FLUSHALL SORT_RO RESTORE-ASKING MIGRATE
    HPEXPIRE HEXPIREAT HPEXPIREAT HPERSIST HGETEX HPTTL HEXPIRETIME HPEXPIRETIME MSETEX DELEX DELIFEQ XDELEX XACKDEL`,
  'Redis does not have it.': 'XIMPORT'
}
