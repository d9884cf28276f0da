// AppliedWrites: wakes the clients that wait in XREAD on a member that does not lead. They read what this member has
// applied, so they need no leader and keep the ids for which `$` stood. A leader wakes them like all other waiters.

import { leaderOf } from '../../../base/topology/view.ts'
import type { Change } from '../../../core/store/changes.ts'
import type { ForwarderContext } from '../context.ts'

export class AppliedWrites {
  readonly #context: ForwarderContext
  #stopListening: (() => void) | undefined

  constructor(context: ForwarderContext) {
    this.#context = context
  }

  /** Has to be called before the first wait, too. */
  leaderChanged(): void {
    const { view, server } = this.#context
    const { waits } = server()
    const follows = leaderOf(view)?.id !== view.ownId
    if (follows === (waits.serveInstead !== undefined)) return
    waits.serveInstead = follows ? () => this.#serve() : undefined
    this.close()
    // A new leader applies the last entries of its predecessor without a decision.
    waits.wakeAll()
  }

  /** A listener adds work to every write. */
  tick(): void {
    if (this.#context.server().waits.waiters.count === 0) this.close()
  }

  close(): void {
    this.#stopListening?.()
    this.#stopListening = undefined
  }

  /** A new waiter is ready, so it misses nothing that was applied before the listener began. */
  #serve(): void {
    const { store, server } = this.#context
    this.#stopListening ??= store.changes.listen((changes) => this.#wake(changes))
    server().waits.serveReads()
  }

  #wake(changes: readonly Change[]): void {
    const { waits } = this.#context.server()
    for (const change of changes) {
      if (change.type === 'reset') waits.wakeAll()
      else if (change.type === 'put' && change.isTyped === true) waits.mark(change.database, change.key)
    }
    waits.plan()
  }
}
