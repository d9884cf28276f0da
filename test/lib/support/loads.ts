// Small bulk loads that still have several runs and tables.
import type { Database } from '../../../lib/index.ts'

export const small = { memtableBytes: 16 << 10, tableBytes: 32 << 10 } as const

/** The keys `k0` and so on, out of order. */
export const entriesOf = (value: string, count = 700): [string, string][] =>
  Array.from({ length: count }, (_, i) => [`k${(i * 7919) % count}`, `${value} ${i}`.padEnd(100)])

export const contentOf = async (space: Pick<Database, 'iterator'>): Promise<Map<string, string>> =>
  new Map(await space.iterator().all())

/** The number of operations that have passed through the log. */
export const loggedBy = (db: Pick<Database, 'stats'>): number => db.stats().writes.operations
