// Bandwidth: limits and counts the bytes of appends, peer messages and snapshots that each node receives. Other messages
// are short, and have a connection of their own in production, so they do not wait.
import type { NodeId } from '../../cluster/raft/types.ts'
import type { Scheduler } from '../scheduler.ts'

export class Bandwidth {
  /** The limit for each receiver. */
  bytesPerSecond = Number.POSITIVE_INFINITY
  readonly #scheduler: Scheduler
  /** The time until which the link of each receiver is in use. */
  readonly #busyUntilMs = new Map<NodeId, number>()
  readonly #bytes = new Map<NodeId, { log: number; snapshots: number }>()

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  bytesTo(id: NodeId): { log: number; snapshots: number } {
    const bytes = this.#bytes.get(id) ?? { log: 0, snapshots: 0 }
    this.#bytes.set(id, bytes)
    return bytes
  }

  /** Calls back when these bytes and all earlier ones have passed; at once if there is no limit. */
  carry(to: NodeId, kind: 'log' | 'snapshots', bytes: number, call: () => void): void {
    this.bytesTo(to)[kind] += bytes
    if (this.bytesPerSecond === Number.POSITIVE_INFINITY) {
      call()
      return
    }
    const { nowMs } = this.#scheduler
    const endMs = Math.max(nowMs, this.#busyUntilMs.get(to) ?? 0) + (1_000 * bytes) / this.bytesPerSecond
    this.#busyUntilMs.set(to, endMs)
    this.#scheduler.after(Math.ceil(endMs - nowMs), call)
  }
}
