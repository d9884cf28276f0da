// SlicedCalls: gathers consecutive calls into one piece of sliced work (blocked-writes.ts). A call joins the last list until
// that begins, or until anything else waits for it.

import type { BlockedWrites } from './blocked-writes.ts'
import type { Target } from './claims.ts'

export class SlicedCalls<Call> {
  readonly #run: (calls: Call[]) => Promise<void>
  #last: { readonly calls: Call[]; readonly ended: Promise<void> } | undefined

  /** `run` settles the calls itself, and resolves when later writes can no longer overtake them. */
  constructor(run: (calls: Call[]) => Promise<void>) {
    this.#run = run
  }

  /** Queues the call behind all blocked writes, and makes later reads and writes of its keys wait for it. */
  add(blocked: BlockedWrites, call: Call, target: Target): void {
    if (this.#last === undefined || !blocked.isJoinable(this.#last.ended)) {
      const calls: Call[] = []
      const ended = blocked.runSliced(() => {
        if (this.#last?.calls === calls) this.#last = undefined
        return this.#run(calls)
      })
      this.#last = { calls, ended }
    }
    this.#last.calls.push(call)
    blocked.claim(target)
  }
}
