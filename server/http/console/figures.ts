// Figures: what the tiles and charts of a server's overview show, beside its commands and its tree.
import { type Access, readsAllKeys } from '../../core/auth/access.ts'
import { canRun } from '../../core/auth/command-rules.ts'
import type { ServerView } from '../../core/commands/base/caller.ts'
import { dbsize } from '../../core/commands/keys/scan.ts'
import type { History } from '../../core/services/statistics/history.ts'
import type { Checks } from '../metrics/all.ts'
import { KeyCount } from './key-count.ts'

/** /metrics does not have the number of keys, so not everyone may see it. */
const mayCount = (access: Access): boolean => canRun(access, dbsize) && readsAllKeys(access)

export class Figures {
  readonly #server: ServerView
  readonly #checks: () => Checks
  readonly #history: History
  readonly #keys: KeyCount

  constructor(server: ServerView, checks: () => Checks) {
    this.#server = server
    this.#checks = checks
    this.#keys = new KeyCount(server)
    this.#history = server.statistics.samples.keepHistory(() => this.#keys.poll().keys)
  }

  stateFor(access: Access): object {
    const server = this.#server
    const { samples, counts } = server.statistics
    const { quota } = server.activity
    return {
      faults: Object.values(this.#checks()).filter((fault) => fault !== undefined),
      figures: {
        ...samples.memory(server),
        cpuPercent: samples.perSecond('cpuMicros') / 10_000,
        hits: counts.hits,
        misses: counts.misses,
        evicted: counts.keysEvicted,
        fullPercent: quota.bytesMax > 0 ? (100 * quota.usedBytes) / quota.bytesMax : undefined,
        waitingClients: server.waits.count
      },
      keyCount: mayCount(access) ? this.#keys.poll() : undefined,
      historyMs: this.#history.lastMs
    }
  }

  /** A page asks for the whole history when it opens. */
  historyFor(access: Access, afterMs: number): object {
    if (Number.isNaN(afterMs) && mayCount(access)) this.#keys.complete()
    return this.#history.columns(afterMs, mayCount(access) ? [] : ['keys'])
  }
}
