// Summaries: the number of keys of each database, for INFO. Some clients ask for it on each new connection, so a summary builds on
// the last one.
//
// 1. A database that had an exact count needs no estimate. The engine reads only the ranges that were written since.
// 2. A database that is too large to count gets an estimate. Its sample of expiry times is used again for a short while.
import type { Space } from '../../../lib/index.ts'
import type { StoredSource } from '../../../lib/internal/store.ts'
import { countedKeysMax, type DatabaseSummary, databaseIndexes } from './store.ts'

const sampledKeys = 128
/** A summary reads about this many keys at most, and none of a database with more than `countedMax`. */
const readMax = 1.5 * countedKeysMax
const countedMax = 2_000_000
/** A sample is taken again after this time, or after this many writes. */
const sampleLife = { ms: 1_000, writes: countedKeysMax } as const

type KeySpace = Space<Buffer, Buffer>
type Summary = Omit<DatabaseSummary, 'database'>

interface Summarized {
  storedIdOf(database: number): number | undefined
  spaceOf(database: number): KeySpace
  source(isSnapshot: boolean): StoredSource
}

interface Sample {
  readonly atMs: number
  readonly sequence: number
  readonly expiringShare: number
  readonly meanTtlMs: number
}

export class Summaries {
  readonly #databases: Summarized
  readonly #lastSequence: () => number
  /** For each database, the id of its space, and its last exact count or sample. */
  readonly #last: { readonly id: number; readonly keys?: number; readonly sample?: Sample }[] = []

  /** `lastSequence` returns that of the engine's last write. */
  constructor(databases: Summarized, lastSequence: () => number) {
    this.#lastSequence = lastSequence
    this.#databases = databases
  }

  /** The databases that have keys. */
  async all(): Promise<DatabaseSummary[]> {
    const summaries: DatabaseSummary[] = []
    for (const database of databaseIndexes) {
      const id = this.#databases.storedIdOf(database)
      if (id === undefined) continue
      const source = this.#databases.source(true)
      const summary = await this.#summaryOf(database, id, source).finally(() => source.close())
      if (summary.keys > 0) summaries.push({ database, ...summary })
    }
    return summaries
  }

  async #summaryOf(database: number, id: number, source: StoredSource): Promise<Summary> {
    const space = this.#databases.spaceOf(database)
    const last = this.#last[database]?.id === id ? this.#last[database] : undefined
    const estimateKeys = (): number => space.estimateCount({ collections: true })
    const keys = last?.keys || estimateKeys()
    if (keys === 0) return { keys, expiring: 0, meanTtlMs: 0, isExact: true }
    const exact = await counted(source, database, keys > countedMax ? 0 : readMax)
    if (exact !== undefined) {
      this.#last[database] = { id, keys: exact.keys }
      return exact
    }
    const estimate = last?.keys ? estimateKeys() : keys
    const moment = { atMs: source.nowMs, sequence: this.#lastSequence() }
    const sample =
      last?.sample !== undefined && isRecent(last.sample, moment)
        ? last.sample
        : { ...moment, ...(await expiriesOf(space, estimate)) }
    this.#last[database] = { id, sample }
    const { expiringShare, meanTtlMs } = sample
    return { keys: estimate, expiring: Math.round(estimate * expiringShare), meanTtlMs, isExact: false }
  }
}

const isRecent = (sample: Sample, { atMs, sequence }: Pick<Sample, 'atMs' | 'sequence'>): boolean =>
  Math.abs(atMs - sample.atMs) < sampleLife.ms && sequence - sample.sequence < sampleLife.writes

async function counted(source: StoredSource, database: number, keysMax: number): Promise<Summary | undefined> {
  const count = await source.countBriefly(database, keysMax)
  if (count === undefined) return undefined
  const { keys, expiring, expirySumMs } = count
  const meanTtlMs = expiring === 0 ? 0 : Math.max(0, Math.round(expirySumMs / expiring - source.nowMs))
  return { keys, expiring, meanTtlMs, isExact: true }
}

async function expiriesOf(space: KeySpace, estimate: number): Promise<Pick<Sample, 'expiringShare' | 'meanTtlMs'>> {
  const keys = await space.keys({ limit: sampledKeys, collections: true }).all()
  keys.push(...(await space.keys({ limit: sampledKeys, reverse: true, collections: true }).all()))
  const ttls = (await Promise.all(keys.map((key) => space.ttl(key)))).filter(Number.isFinite) as number[]
  const meanTtlMs = Math.round(ttls.reduce((sum, ttl) => sum + ttl, 0) / Math.max(ttls.length, 1))
  const inTables = space.countsInTables()
  const expiringShare =
    inTables.entries > estimate / 2 ? inTables.expiring / inTables.entries : ttls.length / Math.max(keys.length, 1)
  return { expiringShare, meanTtlMs }
}
