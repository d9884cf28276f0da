// WriteFetches: the reads from disk that one job of writes waits for. The job starts again after each of them.
import type { CacheMiss, Source } from '../../../lib/internal/base.ts'
import { fetchesMax } from '../../../lib/internal/store.ts'
import type { Decision } from '../store/store.ts'

/** The work that the attempts of a job may waste. Each fetch adds `fetchUnits`, which limits their number to a few hundred. */
const repeatedUnitsMax = 100_000
const fetchUnits = 200
/** The first fetch also loads up to this many of the keys of the job. */
const prefetchedKeysMax = 1_000

type Fetching = Pick<Decision, 'keys'> & { readonly database: number; readonly units: number }

export class WriteFetches {
  /** The outcome of the last one. */
  last: Promise<PromiseSettledResult<unknown>[]> | undefined
  readonly #job: Fetching
  #units = 0
  /** The most work that an attempt has done, and the number of attempts that got no further. */
  #furthest = -1
  #stalls = 0

  constructor(job: Fetching) {
    this.#job = job
  }

  /**
   * Starts a fetch. Returns false instead if the attempts cost too much, or get no further because the cache drops what
   * was fetched. The job then needs a sliced execution, whose snapshot keeps the fetched entries.
   */
  begin({ fetch }: CacheMiss, source: Source): boolean {
    const job = this.#job
    this.#units += job.units + fetchUnits
    if (job.units <= this.#furthest) this.#stalls++
    this.#furthest = Math.max(this.#furthest, job.units)
    if (this.#stalls >= fetchesMax || this.#units > repeatedUnitsMax) return false
    const ahead = this.last === undefined ? job.keys.slice(0, prefetchedKeysMax) : []
    const begin = async () => Promise.all([fetch(), ahead.length > 1 && source.prefetch(job.database, ahead)])
    this.last = Promise.allSettled([begin()])
    return true
  }
}
