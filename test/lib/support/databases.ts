// Databases for tests, in temporary directories or on an in-memory file system that can fail and crash.

import native from '#native'
import type { SharedBudget } from '../../../lib/components/memory-budget.ts'
import { Database } from '../../../lib/database/database.ts'
import { openIn } from '../../../lib/database/open.ts'
import { createMemoryBudget, open, VarveError } from '../../../lib/index.ts'
import type { OpenOptions } from '../../../lib/options/options.ts'
import { scratch } from '../../support/directory.ts'

/** Opens a database on an in-memory file system. */
export function openMemory(fs: native.FileSystem, options: OpenOptions = {}): Promise<Database> {
  return openIn<string, string>('/data', options, () => ({
    fs,
    executor: native.threadExecutor(2, 1),
    random: (bytes) => crypto.getRandomValues(new Uint8Array(bytes))
  }))
}

/**
 * Replaces the cache of the options by one of `cacheBytes`. No option gives less than 1 MiB, which holds all indexes and
 * filters of a small database. The budget sets the capacity only when its own figure changes, which it never does here.
 */
export function withTinyCache(options: OpenOptions, cacheBytes: number): OpenOptions {
  const memoryBudget = createMemoryBudget({ blockCacheBytes: 0 })
  const { cache } = memoryBudget as SharedBudget
  const [executor, fs] = [native.steppedExecutor(0), native.memoryFileSystem()]
  const engine = native.createEngine(executor, fs, 0, cache)
  native.setCacheBytes(engine, cacheBytes)
  for (const handle of [engine, executor, fs]) native.release(handle)
  const { blockCacheBytes: _cache, memoryBytes: _memory, ...others } = options
  return { ...others, memoryBudget }
}

/** Returns the VarveError that the call throws or rejects with. */
export async function failureOf(call: () => unknown): Promise<VarveError> {
  try {
    await call()
  } catch (error) {
    if (error instanceof VarveError) return error
    throw error
  }
  throw new Error('The call did not fail.')
}

/** Creates a closed database with a table and unflushed entries in the log. */
export async function closedDatabase(): Promise<string> {
  const path = scratch()
  await using db = await open(path)
  for (let i = 0; i < 300; i++) void db.put(`k${i}`, 'v'.repeat(100))
  await db.flush()
  await db.put('last', 'v')
  await db.del('k1')
  return path
}

/** Formats a line of the manifest, CURRENT or IDENTITY with its checksum. */
export const lineOf = (text: string): string =>
  `${(native.crc32c(Buffer.from(text)) >>> 0).toString(16).padStart(8, '0')} ${text}\n`

/** Compares keys by their bytes. */
export const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

/** The ids of named spaces, parsed from describe(). */
export function idsOf(db: { describe(): string }): Map<string, number> {
  const line = /^spaces: \d+: (.*)$/m.exec(db.describe())?.[1] ?? ''
  return new Map(
    [...line.matchAll(/(\d+) ("(?:[^"\\]|\\.)*")/g)].map((match) => [JSON.parse(match[2] as string), Number(match[1])])
  )
}

/** Closes without the compactions of a short run, so that the files stay as the test has made them. */
export function closeAsItIs(db: Database): Promise<void> {
  Database.componentsOf(db).shortRun.hasSuccessor = true
  return db.close()
}
