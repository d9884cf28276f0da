// Decisions: runs atomic read-modify-writes, such as `putIf`, `increment` and the commit of a transaction.
//
// A *decision* is a synchronous function that reads the latest state and writes depending on it. It needs no lock: it
// runs when all earlier writes are applied, and no other code can write before it returns. For the same reason it
// cannot wait for the disk. If a block is not in memory, it returns a CacheMiss without having written. The block is
// then fetched into the cache, and the function runs again from its start.
//
// A decision that a user has called keeps its place among the other calls while it waits (`write`). Any other one lets
// later calls pass (`run`).

import { noop } from '../../base/empty.ts'
import { CacheMiss } from '../../base/source.ts'
import { diskNeeded, type Tier, tiers } from '../read/reader.ts'
import type { BlockedWrites } from './blocked-writes.ts'
import type { Check, Checker } from './checks.ts'
import type { Blockable, Target } from './claims.ts'
import type { Writer } from './writer.ts'

/**
 * After this many fetches the decision reads from the disk synchronously: the cache is dropping the fetched blocks
 * before they are used.
 */
export const fetchesMax = 4

/** For at most this many keys, a waiting decision fetches the blocks in advance. */
const prefetchedKeysMax = 64

/** With `isForced` it must not return a CacheMiss. */
export type OrderedDecision<Result> = (tier: Tier, isForced: boolean) => Promise<Result> | CacheMiss

export class Decisions {
  readonly #writer: Writer
  readonly #blocked: BlockedWrites
  readonly checker: Checker

  constructor(writer: Writer, blocked: BlockedWrites, checker: Checker) {
    this.#writer = writer
    this.#blocked = blocked
    this.checker = checker
  }

  /**
   * Runs `decide` when all earlier writes are visible. If it writes, that is the next record in the log. `tier` tells
   * its reads whether they may block on the disk. `spaces` are those into which it may write, or undefined for any: it
   * waits for their blocked writes and for the builds of their unique indexes (blocked-writes.ts).
   */
  async run<Result>(
    spaces: readonly Blockable[] | undefined,
    decide: (tier: Tier) => Result | CacheMiss
  ): Promise<Result> {
    const blocked = this.#blocked
    // The writes of a server or of another thread may have to wait for a transaction, too.
    const gated =
      spaces === undefined && blocked.isGated
        ? blocked.beforeWrite(undefined, () => this.run(spaces, decide))
        : undefined
    if (gated !== undefined) return gated
    const earlier = blocked.lastOf(spaces)
    if (earlier !== undefined) await earlier
    const obstacle = (): Promise<unknown> | undefined => blocked.guardOf(spaces) ?? this.#writer.drain()
    for (let fetches = 0; ; fetches++) {
      for (let waiting = obstacle(); waiting !== undefined; waiting = obstacle()) {
        await waiting
        // New deferred writes could keep the write queue busy forever and starve the decision, so they are forced.
        this.#writer.drainDeferred()
      }
      // The database may have been closed while this decision waited.
      this.#writer.checkOpen()
      const decided = blocked.pass(() => decide(fetches < fetchesMax ? tiers.noWait : tiers.mayBlock))
      if (!(decided instanceof CacheMiss)) return decided
      await decided.fetch()
    }
  }

  /**
   * `run` that keeps the order of calls: later reads and writes wait for the decision, and so does `close`. May throw
   * instead of rejecting.
   */
  write<Result>(target: Target, decide: OrderedDecision<Result>): Promise<Result> {
    return this.#blocked.inOrder(target, () => {
      this.#writer.checkOpen()
      if (this.#writer.drain() !== undefined) return this.#defer(decide, this.#prefetch(target))
      const decided = this.#blocked.pass(() => decide(tiers.noWait, false))
      return decided instanceof CacheMiss ? this.#defer(decide, decided.fetch()) : decided
    })
  }

  #defer<Result>(decide: OrderedDecision<Result>, first: Promise<unknown> | undefined): Promise<Result> {
    // The last attempt reads synchronously, and so reports the error of a fetch.
    let fetching = first?.catch(noop)
    let fetches = 0
    const decided = new Promise<Result>((resolve, reject) => {
      const attempt = (isForced: boolean): Promise<unknown> | undefined => {
        try {
          const tier = isForced || ++fetches >= fetchesMax ? tiers.mayBlock : tiers.noWait
          const outcome = this.#blocked.pass(() => decide(tier, isForced))
          if (outcome instanceof CacheMiss) return outcome.fetch().catch(noop)
          resolve(outcome)
        } catch (error) {
          reject(error)
        }
        return undefined
      }
      this.#writer.deferDecision((isForced) => {
        const waiting = isForced ? undefined : fetching
        fetching = undefined
        return waiting ?? attempt(isForced)
      })
    })
    // If each caller were answered at once, concurrent loops of calls would never let the write queue become empty.
    return decided.finally(() => this.#writer.drain())
  }

  /** Lets the decisions in the write queue wait for the disk together, instead of one after the other. */
  #prefetch({ space, keys = [] }: Target): Promise<unknown> | undefined {
    try {
      const missing = keys
        .slice(0, prefetchedKeysMax)
        .map((key): Check => ({ type: 'key', space: space.id, key, expected: 'present' }))
        .filter((check) => this.checker.holds(check, tiers.noWait) === diskNeeded)
      return missing.length === 0 ? undefined : Promise.allSettled(missing.map((check) => this.checker.fetch(check)))
    } catch {
      // An earlier write may replace a damaged entry. Otherwise the decision reports it.
      return undefined
    }
  }

  /** Returns the first check that does not hold; undefined if all do. */
  firstFailed(checks: Iterable<Check>, tier: Tier): Check | undefined | CacheMiss {
    for (const check of checks) {
      const holds = this.checker.holds(check, tier)
      if (holds === diskNeeded) return new CacheMiss(() => this.checker.fetch(check))
      if (!holds) return check
    }
    return undefined
  }
}
