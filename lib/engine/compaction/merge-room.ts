// MergeRoom: how much of the free space a merge may take. A merge of held tables (tree/held-files.ts) does not give that
// room back, and deletes need the reserve. A holder may be unknown until a merge has shown it, so every merge leaves half
// of the reserve if it can.

import type { Health } from '../tree/health.ts'
import { bytesOf } from '../tree/version.ts'
import { tablesOf } from './merges.ts'
import { type Compaction, neededBytesOf } from './picker.ts'

export class MergeRoom {
  readonly #health: Health

  constructor(health: Health) {
    this.#health = health
  }

  /** The part of the reserve that only a merge that returns its room may use. */
  get keptBytes(): number {
    const { reserveBytes, held, refusal } = this.#health
    return held.isCertain && refusal !== undefined ? reserveBytes : reserveBytes / 2
  }

  /** The room in which any merge may run. */
  get safeBytes(): number {
    return Math.max(0, this.#health.spaceBytes - this.keptBytes)
  }

  /** Returns the choice for the safe room. If there is none, a merge that returns its room may take more, up to all. */
  choose<Choice>(
    choiceFor: (spaceBytes: number) => Choice | undefined,
    mergeOf: (choice: Choice) => Compaction | undefined
  ): Choice | undefined {
    const { spaceBytes, isWatchingHolders } = this.#health
    const { safeBytes } = this
    for (const bytes of isWatchingHolders ? [safeBytes, (safeBytes + spaceBytes) / 2, spaceBytes] : [safeBytes]) {
      const choice = choiceFor(bytes)
      const merge = choice && mergeOf(choice)
      if (choice !== undefined && (merge === undefined || bytes === safeBytes || this.sparesReserve(merge)))
        return choice
    }
    return undefined
  }

  /** Whether deletes still have their room after the merge. */
  sparesReserve(merge: Compaction): boolean {
    return this.#lostBytesOf(merge) <= this.safeBytes
  }

  /** Whether a merge that no level demands may run. Those of held tables share at most half of the room of puts. */
  allows(merge: Compaction): boolean {
    const { freeBytes = Number.POSITIVE_INFINITY, comfortableBytes, held } = this.#health
    const lostBytes = this.#lostBytesOf(merge)
    if (lostBytes === 0 || lostBytes + held.bytes <= freeBytes - comfortableBytes) return true
    return this.sparesReserve(merge) && tablesOf(merge.inputs).every((table) => held.isInDoubt(table))
  }

  /** By how much the free space may be lower after the merge. */
  #lostBytesOf(merge: Compaction): number {
    const { held } = this.#health
    if (!held.hasHolder) return 0
    return Math.max(0, neededBytesOf(merge) - bytesOf(tablesOf(merge.inputs).filter((table) => !held.has(table))))
  }
}
