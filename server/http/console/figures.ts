// Figures: what the tiles and charts of a server's overview show, beside its commands and its tree.
import { type Access, canAccessRange } from '../../auth/access.ts'
import { canRun } from '../../auth/command-rules.ts'
import type { ServerView } from '../../commands/base/caller.ts'
import { dbsize } from '../../commands/keys/keys.ts'
import type { History } from '../../services/statistics/history.ts'
import type { Checks } from '../metrics/all.ts'

interface KeyCount {
  readonly keys: number | undefined
  readonly isExact: boolean
  readonly spaces: number
}

/** /metrics does not have the number of keys, so not everyone may see it. */
const mayCount = (access: Access): boolean => canRun(access, dbsize) && canAccessRange(access, {})

export class Figures {
  readonly #server: ServerView
  readonly #checks: () => Checks
  readonly #history: History

  constructor(server: ServerView, checks: () => Checks) {
    this.#server = server
    this.#checks = checks
    this.#history = server.statistics.samples.keepHistory(() => this.#countKeys().keys)
  }

  stateFor(access: Access): object {
    const server = this.#server
    const { samples, counts } = server.statistics
    return {
      faults: Object.values(this.#checks()).filter((fault) => fault !== undefined),
      figures: {
        ...samples.memory(server),
        cpuPercent: samples.perSecond('cpuMicros') / 10_000,
        hits: counts.hits,
        misses: counts.misses,
        waitingClients: server.waits.count
      },
      keyCount: mayCount(access) ? this.#countKeys() : undefined,
      historyMs: this.#history.lastMs
    }
  }

  historyFor(access: Access, afterMs: number): object {
    return this.#history.columns(afterMs, mayCount(access) ? [] : ['keys'])
  }

  #countKeys(): KeyCount {
    const { activity } = this.#server
    void activity.summarize()
    const { summaries } = activity
    const keys = summaries.reduce((sum, { keys }) => sum + keys, 0)
    return { keys, isExact: summaries.every(({ keys }) => keys < 1_000), spaces: summaries.length }
  }
}
