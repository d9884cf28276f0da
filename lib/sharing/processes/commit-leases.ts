// CommitLeases: gives one process at a time the exclusive right to commit. Without that, a busy owner would win every
// conflict, because its own commits arrive first. A lease is limited in time, so a process that stops delays the others
// only once. If plain writes cause the conflicts, a lease stops these too. The lease of a transaction stops only
// what meets the reads of its last attempt.

import type { Emit } from '../../base/events.ts'
import { timers } from '../../base/timers.ts'
import type { Spaces } from '../../engine/write/spaces/spaces.ts'
import { holdMs as holdLimits } from '../../engine/write/transactions/contest.ts'
import { LongHolds } from '../../engine/write/transactions/long-holds.ts'
import {
  type ListedReads,
  RecentReads,
  type Write,
  writesOfPayload
} from '../../engine/write/transactions/recent-reads.ts'
import type { Requests } from '../rpc/messages.ts'
import type { ReceivedRequest } from '../rpc/owner-calls.ts'

const leaseMsMax = 500
/** It meets no reads, but counts towards the limit of the work for one message. */
const unreadWrite: Write = { space: -1 }

interface LeasesContext {
  readonly emit: Emit
  readonly spaces: Spaces
}

interface Lease {
  readonly holder: object
  readonly stopsWrites: boolean
  readonly reads: RecentReads | undefined
  readonly ended: Promise<void>
  readonly end: () => void
}

export class CommitLeases {
  #last: Promise<void> = Promise.resolve()
  #present: Lease | undefined
  readonly #context: LeasesContext
  #longHolds: LongHolds | undefined

  constructor(context: LeasesContext) {
    this.#context = context
  }

  /** Resolves when the lease begins. With `holdMs` it also stops plain writes, and lasts that long. */
  take(holder: { readonly isGone: boolean }, holdMs?: number, listed?: readonly ListedReads[]): Promise<void> {
    const reads = listed && RecentReads.of(listed)
    // The commits that have waited for the last lease are written first.
    const begun = this.#last.then(() => new Promise<void>((resolve) => timers.nextTurn(resolve)))
    const ended: Promise<void> = begun.then(async () => {
      if (holder.isGone) return
      const cancelTimer = timers.after(Math.min(holdMs ?? leaseMsMax, holdLimits.most), () => this.end(holder), true)
      await new Promise<void>(
        (end) => (this.#present = { holder, stopsWrites: holdMs !== undefined, reads, ended, end })
      )
      cancelTimer()
      this.#present = undefined
    })
    this.#last = ended
    return begun
  }

  end(holder: object): void {
    if (this.#present?.holder === holder) this.#present.end()
  }

  /** Resolves when the lease of another process has ended that stops this commit; undefined if there is none. */
  wait(committer: object, { payload, names }: ReceivedRequest): Promise<void> | undefined {
    return this.#present && this.#waitFor(this.#present, committer, this.#writesIn(payload, names))
  }

  /** `wait` for a message with any writes. */
  waitToWrite(writer: object, message: Requests, bytes: Buffer): Promise<void> | undefined {
    return this.#present?.stopsWrites ? this.#waitFor(this.#present, writer, this.#writesOf(message, bytes)) : undefined
  }

  #waitFor({ holder, reads, ended }: Lease, writer: object, writes: Iterable<Write>): Promise<void> | undefined {
    if (holder === writer || reads?.meet(writes) === 'no') return undefined
    this.#longHolds ??= new LongHolds(this.#context.emit)
    this.#longHolds.noteWait(ended)
    return ended
  }

  *#writesOf({ calls, names }: Requests, bytes: Buffer): Generator<Write> {
    let start = 0
    for (const [call, , end] of calls) {
      // The keys of a collection's call are sent as deletes, and its items as puts.
      for (const write of this.#writesIn(bytes.subarray(start, end), names))
        yield call.type === 'collection' && write.value !== null ? unreadWrite : write
      start = end
    }
  }

  /** Replaces the provisional ids of the sender. */
  *#writesIn(payload: Uint8Array, names: Requests['names']): Generator<Write> {
    for (const write of writesOfPayload(payload)) {
      const name = names[write.space as number]
      yield name === undefined ? write : { ...write, space: this.#context.spaces.of(name).id }
    }
  }
}
