// A database whose tables a test replaces while they are copied.
import { readdirSync } from 'node:fs'
import type { Database } from '../../../lib/index.ts'

export const tableNamesOf = ({ path }: Database): string[] => readdirSync(path).filter((name) => name.endsWith('.sst'))

/** Makes one table for each key. Three are too few for a compaction. */
export async function writeTables(db: Database): Promise<void> {
  for (const key of 'abc') await db.put(key, 'old').then(() => db.flush())
}

/** Replaces the tables of `writeTables` by one. */
export async function replaceTables(db: Database): Promise<void> {
  await db.batch([...'abc'].map((key) => ({ type: 'put', key, value: 'new' })))
  await db.compact()
}
