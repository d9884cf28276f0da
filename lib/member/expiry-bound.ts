// ExpiryBound: a time before which no visible entry of a member expires. Reads before it need not look for due entries.

import native from '#native'
import type { Components } from '../components/components.ts'
import { totalsOf } from '../engine/tree/totals.ts'
import type { FlushedState, Version } from '../engine/tree/version.ts'
import { filesOf } from '../engine/tree/version.ts'

const never = Number.POSITIVE_INFINITY

export class ExpiryBound {
  readonly #components: Components
  #version: Version | undefined
  #tablesMs = never
  /** From this time on, all expiring entries of one of the tables behind `#tablesMs` have expired. */
  #outdatedMs = never
  /** The position at which the memtables were examined. */
  #position: FlushedState | undefined
  #isInMemory = false

  constructor(components: Components) {
    this.#components = components
  }

  get earliestMs(): number {
    const { tree, time } = this.#components
    const nowMs = time.now()
    if (tree.version !== this.#version || nowMs >= this.#outdatedMs) this.#examineTables(tree.version, nowMs)
    if (this.#components.position() !== this.#position) {
      this.#position = this.#components.position()
      const memtables = [tree.memtable, ...tree.frozen.map(({ memtable }) => memtable)]
      // A memtable knows only how many of its entries expire.
      this.#isInMemory = memtables.some((memtable) => native.memtableStats(memtable).expiring > 0)
    }
    return Math.max(nowMs + 1, this.#isInMemory ? 0 : this.#tablesMs)
  }

  #examineTables(version: Version, nowMs: number): void {
    this.#version = version
    this.#position = undefined
    this.#tablesMs = never
    this.#outdatedMs = never
    for (const { expiring, expiresFirstMs, expiresLastMs } of filesOf(
      version.levels.filter((tables) => totalsOf(tables).expiring > 0)
    )) {
      if (expiring === 0 || expiresLastMs <= nowMs) continue
      this.#tablesMs = Math.min(this.#tablesMs, expiresFirstMs)
      this.#outdatedMs = Math.min(this.#outdatedMs, expiresLastMs)
    }
  }
}
