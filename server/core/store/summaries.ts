// Summaries: the number of keys of each database, for INFO. Some clients ask for it on each new connection, so a summary builds on
// the last one.
//
// 1. A database that had an exact count needs no estimate. The engine reads only the ranges that were written since.
// 2. A count that has not come to an end has shown that the database is large. While that still holds, further writes cause
//    only a short attempt, and the sample of its keys is used again.
import type { Space } from '../../../lib/index.ts'
import type { StoredSource } from '../../../lib/internal/store.ts'
import { countedKeysMax, type DatabaseSummary, databaseIndexes } from './store.ts'

const sampledKeys = 128
/** A summary reads about this many keys at most, and none of a database with more than `countedMax`. */
const readMax = { full: 1.5 * countedKeysMax, short: 1_000 } as const
const countedMax = 2_000_000
/** A sample is taken again after this time, after this many writes, or if the estimate falls below this share. */
const sampleLife = { ms: 1_000, writes: readMax.full - countedKeysMax, share: 0.9 } as const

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
  readonly estimate: number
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
    let sample = last?.sample
    const writes = sample === undefined ? 0 : this.#lastSequence() - sample.sequence
    if (sample !== undefined && !stillHolds(sample, keys, writes, source.nowMs)) sample = undefined
    const isBusy = sample !== undefined && writes > 0
    const exact = await counted(source, database, keys > countedMax ? 0 : isBusy ? readMax.short : readMax.full)
    if (exact !== undefined) {
      this.#last[database] = { id, keys: exact.keys }
      return exact
    }
    const estimate = last?.keys ? estimateKeys() : keys
    sample ??= { atMs: source.nowMs, sequence: this.#lastSequence(), estimate, ...(await expiriesOf(space, estimate)) }
    this.#last[database] = { id, sample }
    const { expiringShare, meanTtlMs } = sample
    return { keys: estimate, expiring: Math.round(estimate * expiringShare), meanTtlMs, isExact: false }
  }
}

const stillHolds = (sample: Sample, estimate: number, writes: number, nowMs: number): boolean =>
  Math.abs(nowMs - sample.atMs) < sampleLife.ms &&
  writes < sampleLife.writes &&
  estimate >= sampleLife.share * sample.estimate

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
