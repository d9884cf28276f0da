// Decisions: runs functions that read the latest state and write operations that depend on it, with no other write in
// between. This works without locks, because there is only one writer and these functions are synchronous. If a
// function needs a block from the disk, the block is fetched first, and the function runs again from the start.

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
   * Runs `decide` when all earlier writes are visible. If `decide` writes, this is the next record in the log. `spaces`
   * are those into which it may write; undefined if they are not known.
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
        // Writes that wait for the disk could follow one another without end.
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
