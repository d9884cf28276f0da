// KeptSnapshot: the snapshot that a connection keeps between its PAGE requests, so that all pages of an export show one
// moment. Compaction keeps the entries that a snapshot can see. So it is closed when it has not been used for some
// minutes, and when the connection ends or changes its user.
import type { PinnedDatabase } from '../store/reading.ts'

/** A client that writes the pages to a slow device may need some time between them. */
export const snapshotIdleMs = 5 * 60_000

export class KeptSnapshot {
  #pinned: PinnedDatabase | undefined
  #usedMs = 0
  #isReading = false
  /** `close` was called during a read. */
  #isClosing = false

  /** Replaces the snapshot by a new one. */
  async take(pin: () => PinnedDatabase): Promise<void> {
    await this.close()
    this.#pinned = pin()
  }

  /** Resolves with undefined if there is no snapshot. Reads of a connection do not overlap. */
  async read<T>(nowMs: () => number, use: (pinned: PinnedDatabase) => Promise<T>): Promise<T | undefined> {
    if (this.#pinned === undefined) return undefined
    this.#isReading = true
    try {
      return await use(this.#pinned)
    } finally {
      this.#usedMs = nowMs()
      this.#isReading = false
      if (this.#isClosing) await this.close()
    }
  }

  /** Closes the snapshot if it has not been used for long. */
  tick(nowMs: number): void {
    if (this.#pinned !== undefined && nowMs - this.#usedMs > snapshotIdleMs) void this.close()
  }

  /** Closes the snapshot after the present read. Does nothing if there is none. */
  async close(): Promise<void> {
    this.#isClosing = this.#isReading
    if (this.#isReading) return
    const pinned = this.#pinned
    this.#pinned = undefined
    await pinned?.close()
  }
}
