// KeptLog: the log of a member may exceed its usual share of the disk (log-limits.ts). A flush applies that limit, but
// compactions and pinned tables take room between two flushes. So the excess gives way before a put is refused.
import type { Components } from '../components/components.ts'
import { ignoringError, type Task } from '../disk/tasks.ts'
import type { YieldingLog } from '../engine/tree/health.ts'

export class KeptLog implements YieldingLog {
  readonly #components: Components
  /** The last entry that has given way, and the last one whose removal has begun. */
  #givenUp = 0
  #dropped = 0

  constructor(components: Components) {
    this.#components = components
  }

  giveWay(bytes: number): boolean {
    const { recovered, log, health, tree } = this.#components
    const last = recovered.retention.lastOfExcess(bytes, log.bytes, health.freeBytes ?? 0)
    const index = Math.min(last, tree.version.flushed.index)
    if (index <= this.#givenUp) return false
    this.#givenUp = index
    return true
  }

  *drop(): Task<void> {
    while (this.#dropped < this.#givenUp) {
      this.#dropped = this.#givenUp
      // The next flush reports a failure.
      yield* ignoringError(this.#components.log.dropAll(this.#dropped))
    }
  }
}
