// Asynchronous reads of a store, on top of its synchronous sources.

import { setImmediate } from 'node:timers/promises'
import {
  CacheMiss,
  type Page,
  type PageLimits,
  type PageRange,
  type Pair,
  type Source,
  type Steps
} from '../../../lib/internal/base.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import { ownedPart } from './owned-keys.ts'
import { ownershipIn } from './shard-state.ts'
import { collectionsIn, inTurns, type SnapshotStore } from './snapshot-collections.ts'
import type { Entry, Key, Pinned, Reads, Snapshot } from './store.ts'

/** A read is repeated at most this often on a new snapshot. */
const recoveriesMax = 3
const keysPerTurn = 1_000

/** Runs a read on a snapshot, and again if it needs a newer one. Without a barrier, it sees what is applied here. */
export async function onSnapshot<Result>(
  reads: Reads,
  read: (source: Source) => Promise<Result>,
  barrier?: Promise<unknown>
): Promise<Result> {
  if (barrier !== undefined) await barrier
  for (let recoveries = 0; ; recoveries++) {
    let source: Snapshot | undefined
    try {
      source = recoveries === 0 ? reads.snapshot() : await reads.pin()
      return await read(source)
    } catch (error) {
      if (recoveries === recoveriesMax || !(await reads.recover(error))) throw error
    } finally {
      source?.close()
    }
  }
}

/** Repeats a read after each CacheMiss. */
export async function fetched<Result>(source: Pick<Source, 'forget'>, read: () => Result): Promise<Result> {
  for (;;) {
    try {
      const result = read()
      source.forget()
      return result
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      await error.fetch()
    }
  }
}

async function entriesIn(
  source: Source,
  keys: readonly Key[],
  database: number,
  wantsValues = true
): Promise<(Entry | undefined)[]> {
  const entries: (Entry | undefined)[] = []
  const store = collectionsIn(source, database)
  for (const key of keys) {
    if (entries.push(await fetched(store, () => store.get(key, wantsValues))) % keysPerTurn === 0) await setImmediate()
  }
  return entries
}

/** @see BasicStore.getEntries */
export async function readEntries(
  reads: Reads,
  keys: readonly Key[],
  database = 0,
  wantsValues = true
): Promise<(Entry | undefined)[]> {
  return onSnapshot(reads, (source) => entriesIn(source, keys, database, wantsValues), reads.barrier())
}

/** @see BasicStore.getMany */
export const readValues = async (reads: Reads, keys: readonly Key[]): Promise<(Buffer | undefined)[]> =>
  (await readEntries(reads, keys)).map((entry) => entry?.value)

/** One database of a pinned snapshot. `page` and `run` can also read another one. */
export class PinnedDatabase implements Pinned {
  readonly #reads: Reads
  readonly #database: number
  readonly #keys: 'all' | 'owned'
  #source: Promise<Snapshot>
  /** Whether the snapshot must stay, because reads were answered from it. */
  #isUsed = false

  constructor(reads: Reads, database = 0, keys: 'all' | 'owned' = 'all') {
    this.#keys = keys
    this.#reads = reads
    this.#database = database
    this.#source = reads.pin()
    // The reads report the error.
    this.#source.catch(() => undefined)
  }

  page(range: PageRange, { entriesMax, bytesMax }: PageLimits, database = this.#database): Promise<readonly Pair[]> {
    return this.#read(async (source) => {
      const entries: Pair[] = []
      let bytes = 0
      for (let rest: PageRange | undefined = range; rest && entries.length < entriesMax && bytes < bytesMax;) {
        const part: PageRange = rest
        const left: PageLimits = { entriesMax: entriesMax - entries.length, bytesMax: bytesMax - bytes }
        const page: Page = await fetched(source, () => source.page(database, part, left))
        for (const entry of page.entries) {
          entries.push(entry)
          bytes += entry[0].length + entry[1].length
        }
        rest = page.rest
        if (rest !== undefined && ownershipIn(source)?.hasHiddenKeys === true) await setImmediate()
      }
      return entries
    })
  }

  /** The number of keys in the range; undefined if it reaches `bound`, or if only `page` can tell. */
  countBelow(range: PageRange, bound: number): Promise<number | undefined> {
    return this.#read(async (source) => {
      const withCollections = range.collections === true
      const count = await fetched(source, () => source.countUpTo?.(this.#database, range, bound - 1, withCollections))
      return count !== undefined && count < bound ? count : undefined
    })
  }

  getEntries(keys: readonly Key[]): Promise<readonly (Entry | undefined)[]> {
    return this.#read((source) => entriesIn(source, keys, this.#database))
  }

  /** At the moment of the snapshot. */
  async ownership(): Promise<Ownership | undefined> {
    return ownershipIn(await this.#source)
  }

  /** The steps may begin a second time. */
  run<Result>(steps: (store: SnapshotStore) => Steps<Result>, database = this.#database): Promise<Result> {
    return this.#read((source) => inTurns(steps(collectionsIn(source, database))))
  }

  async close(): Promise<void> {
    await this.#source.then(
      (source) => source.close(),
      () => undefined
    )
  }

  async #read<Result>(use: (source: Source) => Promise<Result>): Promise<Result> {
    const read = (source: Source) => use(this.#keys === 'owned' ? ownedPart(source) : source)
    try {
      const result = await read(await this.#source)
      this.#isUsed = true
      return result
    } catch (error) {
      // After the repair of a damaged table, the first read can use a new snapshot. Later ones must see the same moment.
      if (this.#isUsed || !(await this.#reads.recover(error))) throw error
      await this.close()
      this.#source = this.#reads.pin()
      this.#isUsed = true
      return read(await this.#source)
    }
  }
}
