// Fills caches, and measures them by reading all entries.
import { type CacheStats, type Database, type OpenOptions, open, type Space } from '../../../lib/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratchInMemory } from '../../support/directory.ts'

export async function opened(options: OpenOptions = {}, path = scratchInMemory()): Promise<Database> {
  const db = (await open(path, options)) as Database
  atEnd(() => db.close())
  return db
}

export const keyAt = (number: number): string => `k${String(number).padStart(7, '0')}`

export const keysFrom = (start: number, end: number): string[] =>
  Array.from({ length: end - start }, (_, at) => keyAt(start + at))

/** With a key of `keyAt`, the entry counts this many bytes. */
export const valueFor = (entryBytes: number): string => 'v'.repeat(entryBytes - 24)

export function putAll(space: Space, keys: readonly string[], entryBytes = 1000, ttl?: number): Promise<void> {
  const value = valueFor(entryBytes)
  return space.batch(keys.map((key) => ({ type: 'put', key, value, ...(ttl !== undefined && { ttl }) })))
}

export async function settledStats(db: Database): Promise<CacheStats> {
  await db.drain()
  return db.stats().caches?.[0] as CacheStats
}

/** The size of the subkeys of all collections. */
export async function subkeyBytes(db: Database): Promise<number> {
  const entries = await db.systemBytes.iterator({ prefix: Buffer.of(1) }).all()
  return entries.reduce((sum, [key, value]) => sum + key.length + value.length + 16, 0)
}
