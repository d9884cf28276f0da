// Servers, databases and clients that end with their test.
import { Redis, type RedisOptions } from 'ioredis'
import { type Database, type OpenOptions, open } from '../../../lib/index.ts'
import { type EmbeddedServer, type ServeOptions, serve } from '../../../server/start/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'

export async function served(options: ServeOptions = { temporary: true }): Promise<EmbeddedServer> {
  const server = await serve(options)
  atEnd(() => server.close())
  return server
}

export async function opened<Value = string>(options: OpenOptions = {}): Promise<Database<string, Value>> {
  const db = await open(scratch(), options)
  atEnd(() => db.close())
  return db as unknown as Database<string, Value>
}

export function redisOf(server: EmbeddedServer, options: Pick<RedisOptions, 'db' | 'password'> = {}): Redis {
  const redis = new Redis({ ...server.connection, ...options })
  atEnd(() => redis.disconnect())
  return redis
}

/** Collects the messages of a pattern as `channel message`. */
export async function messagesOf(redis: Redis, pattern: string): Promise<string[]> {
  const messages: string[] = []
  redis.on('pmessage', (_, channel, message) => messages.push(`${channel} ${message}`))
  await redis.psubscribe(pattern)
  return messages
}
