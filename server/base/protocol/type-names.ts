// The names of the types of collections in replies and in exported files, which are those of TYPE in Redis.

export const redisTypes = ['hash', 'list', 'set', 'zset', 'stream'] as const
export type RedisType = (typeof redisTypes)[number]

export const isRedisType = (name: unknown): name is RedisType => redisTypes.includes(name as RedisType)

export const redisNameOf = <Name extends string>(type: Name): Exclude<Name, 'sortedSet'> | 'zset' =>
  type === 'sortedSet' ? 'zset' : (type as Exclude<Name, 'sortedSet'>)

/** The name for people. */
export const nounOf = (type: string): string => (type === 'zset' ? 'sorted set' : type)
