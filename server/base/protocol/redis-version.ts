// The highest version of Redis whose core commands varve has. Clients choose their commands by it. Redis 8.4 would need
// DIGEST and the conditions on it.

export const redisVersion = '8.2.0'

/** A byte for each of the three parts, as in `redis.REDIS_VERSION_NUM`. */
export const redisVersionNumber = 0x08_02_00

/** The name in messages. */
export const redisRelease = 'Redis 8.2'
