// The requests that a run sends, by the type of their key. These words of a template stand for drawn ones:
//
//   K  the key          K2  another key of its type     KS  nine keys of its type      D  a database
//   M  a member         MS  ten members                 MVS, NMS  ten pairs of M and V, or of N and M
//   N  a small number   V   a value                     U   a number that no other request has
//   T  a time to live   E   a value of the unique index C   a value of the other index J  a document in JSON
//
// A plain SET has U or J, by which its write is recognized. So has each other write that an index may refuse.

export const types = ['string', 'hash', 'set', 'sortedSet', 'list', 'stream', 'queue', 'document'] as const
export type Type = (typeof types)[number]

export interface Templates {
  readonly writes: readonly string[]
  readonly reads: readonly string[]
}

const templates = (writes: string, reads: string): Templates => ({
  writes: writes.split(/,\s+/),
  reads: reads.split(/,\s+/)
})

export const templatesOf: Readonly<Record<Type, Templates>> = {
  string: templates(
    `SET K U, SET K U, INCR K, INCR K, INCRBY K N, APPEND K x, GETSET K V, GETDEL K, SETNX K V, SET K U GET, SET K U XX,
    MSET K V K2 V`,
    'GET K, GET K, GET K, STRLEN K, MGET K K2, MGET KS'
  ),
  hash: templates(
    'HSET K M V, HSET K M V, HSET K MVS, HINCRBY K M N, HINCRBY K M N, HSETNX K M V, HDEL K M, HDEL K MS',
    'HGET K M, HGET K M, HGET K M, HEXISTS K M, HMGET K MS, HLEN K, HSTRLEN K M, HGETALL K'
  ),
  set: templates(
    'SADD K M, SADD K M, SADD K MS, SREM K M, SREM K M, SREM K MS, SMOVE K K2 M, SUNIONSTORE K K K2',
    'SISMEMBER K M, SISMEMBER K M, SMISMEMBER K MS, SCARD K, SMEMBERS K, SINTERCARD 2 K K2'
  ),
  sortedSet: templates(
    `ZADD K N M, ZADD K N M, ZADD K NMS, ZADD K GT CH N M, ZINCRBY K N M, ZINCRBY K N M, ZREM K M, ZPOPMIN K, ZPOPMAX K 2,
    ZREMRANGEBYRANK K 0 N`,
    'ZSCORE K M, ZSCORE K M, ZRANK K M, ZMSCORE K MS, ZCARD K, ZRANGE K 0 3 WITHSCORES, ZCOUNT K N +inf'
  ),
  list: templates(
    `LPUSH K V, RPUSH K V, RPUSH K V V V, LPOP K, RPOP K, RPOP K 3, LSET K N V, LREM K 1 N, LTRIM K 1 -1,
    LMOVE K K2 LEFT RIGHT`,
    'LLEN K, LINDEX K N, LRANGE K 0 3, LRANGE K -3 -1, LPOS K N'
  ),
  stream: templates(
    `XADD K * M V, XADD K * M V, XADD K MAXLEN 20 * M V, XTRIM K MAXLEN N, XGROUP CREATE K group 0 MKSTREAM,
    XREADGROUP GROUP group M COUNT 2 STREAMS K >`,
    'XLEN K, XREVRANGE K + - COUNT 2, XRANGE K - + COUNT 2, XPENDING K group'
  ),
  // Lists and sorted sets that are often empty, so that clients wait for them.
  queue: templates(
    'RPUSH K U, RPUSH K U, RPUSH K U, LPUSH K U U, LPOP K, RPOP K, LPOP K 4, LMOVE K K2 LEFT RIGHT, ZADD K N M',
    'LLEN K, LRANGE K 0 -1'
  ),
  // Hashes and strings with indexed fields.
  document: templates(
    `HSET K email E serial U, HSET K email E city C serial U, HSET K city C, HINCRBY K visits N, HDEL K email, HDEL K city,
    SET K J`,
    'HGET K email, HGETALL K, VARVE.QUERY WHERE email = E, VARVE.QUERY WHERE city = C KEYS, VARVE.COUNT WHERE city = C'
  )
}

export const ofAnyType = templates(
  'DEL K, DEL K, UNLINK K K2, RENAME K K2, RENAMENX K K2, COPY K K2 REPLACE, PEXPIRE K 0',
  'EXISTS K, EXISTS K K2, TYPE K, OBJECT ENCODING K, DBSIZE, KEYS *'
)
export const ofExpiry = templates('PEXPIRE K T, PEXPIRE K T, PERSIST K', 'PTTL K')
export const ofFieldExpiry = templates(
  'HPEXPIRE K T FIELDS 1 M, HPEXPIRE K T FIELDS 10 MS, HPERSIST K FIELDS 1 M',
  'HPTTL K FIELDS 1 M'
)
export const ofDatabases: readonly string[] = ['MOVE K D', 'COPY K K DB D REPLACE', 'COPY K K2 DB D']

export const blockingTemplates: readonly string[] = [
  'BLPOP K 0',
  'BLPOP K 0',
  'BRPOP K K2 0',
  'BLMOVE K K2 LEFT RIGHT 0',
  'BZPOPMIN K 0'
]

/** The request that shows all of a key, by the reply of TYPE. */
export const dumpTemplates: Readonly<Record<string, string>> = {
  '+string': 'GET K',
  '+hash': 'HGETALL K',
  '+set': 'SMEMBERS K',
  '+zset': 'ZRANGE K 0 -1 WITHSCORES',
  '+list': 'LRANGE K 0 -1',
  '+stream': 'XINFO STREAM K FULL COUNT 0'
}

/** ARGV has a serial number, and then for each call the number of its words and these words. SCAN takes up to four steps. */
const scriptOf = (call: string, end: string): string => `local replies, at = {}, 2
while at <= #ARGV do
  local count = tonumber(ARGV[at])
  if ARGV[at + 1] == 'SCAN' then
    local cursor = ARGV[at + 2]
    for step = 1, 4 do
      local page = redis.call('SCAN', cursor, 'COUNT', 1)
      cursor, replies[#replies + 1] = page[1], page[2]
      if cursor == '0' then break end
    end
  else
    replies[#replies + 1] = redis.${call}(unpack(ARGV, at + 1, at + count))
  end
  at = at + count + 1
end
${end}`

export const scripts: readonly string[] = [
  scriptOf('call', 'return replies'),
  scriptOf('pcall', 'return replies'),
  scriptOf('pcall', 'error("given up")')
]
