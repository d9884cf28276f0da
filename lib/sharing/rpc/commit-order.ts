// CommitOrder: runs the commits of a round (decision-rounds.ts) one after the other, and skips those behind a conflict.
// A commit may wait for the disk or for a lease, and meanwhile lets other requests pass.

import type { Turn } from '../../engine/read/turn.ts'
import type { CommitCall, Committed } from './owner-calls.ts'

/** The cost of a commit in point reads. */
const commitWeight = 8

export class CommitOrder<Sender> {
  readonly #turn: Turn
  /** The last commit of each sender. It resolves when its checks are made, and not only after its sync. */
  readonly #last = new Map<Sender, Promise<Committed>>()

  constructor(turn: Turn) {
    this.#turn = turn
  }

  /** Resolves to false after a conflict. */
  async run(
    from: Sender,
    { follows }: CommitCall,
    leaseEnded: Promise<void> | undefined,
    commit: () => Promise<Committed>
  ): Promise<boolean> {
    const checked = follows
      ? this.#after(this.#last.get(from), leaseEnded, commit)
      : (leaseEnded?.then(commit) ?? commit())
    this.#last.set(from, checked)
    const committed = await checked
    await committed?.done
    return committed !== undefined
  }

  async #after(
    previous: Promise<Committed> | undefined,
    leaseEnded: Promise<void> | undefined,
    commit: () => Promise<Committed>
  ): Promise<Committed> {
    try {
      // Without a previous commit, the round has begun at an earlier owner.
      if ((await previous) === undefined) return undefined
    } catch {
      // A refused call is not repeated, so this one cannot overtake it.
    }
    const pause = leaseEnded ?? this.#turn.spend(commitWeight)
    if (pause !== undefined) await pause
    return commit()
  }

  forget(sender: Sender): void {
    this.#last.delete(sender)
  }
}
