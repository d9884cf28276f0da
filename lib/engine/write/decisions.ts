// Decisions: runs atomic read-modify-writes, such as `putIf`, `increment` and the commit of a transaction.
//
// A *decision* is a synchronous function that reads the latest state and writes depending on it. It needs no lock: it
// runs when all earlier writes are applied, and no other code can write before it returns. For the same reason it
// cannot wait for the disk. If a block is not in memory, it returns a CacheMiss without having written. The block is
// then fetched into the cache, and the function runs again from its start. Other writes may happen between two
// attempts.

import { CacheMiss } from '../../base/source.ts'
import { diskNeeded, type Tier, tiers } from '../read/reader.ts'
import type { Blockable, BlockedWrites } from './blocked-writes.ts'
import type { Check, Checker } from './checks.ts'
import type { Writer } from './writer.ts'

/**
 * After this many fetches the decision reads from the disk synchronously: the cache is dropping the fetched blocks
 * before they are used.
 */
export const fetchesMax = 4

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
