// ClusterWaits: connects the two sides of the waits in a cluster. The waits of the leader's own clients take the same
// way as those of followers, without the network, so they too outlast its leadership.
//
//   dispatch ─▶ MemberWaits ─▶ MemberLink ─▶ message ─▶ LeaderWaits ─▶ Job, under the session of the member

import { encodePeerMessage } from '../../../base/peers/messages.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import type { Caller } from '../../../core/commands/base/caller.ts'
import type { AdmittedRequest } from '../../../core/commands/base/command.ts'
import type { ForwarderContext } from '../context.ts'
import { shareBytesFor } from '../messages.ts'
import { AppliedWrites } from './applied-writes.ts'
import { LeaderWaits } from './leader-waits.ts'
import { MemberWaits } from './member-waits.ts'
import { parseAnswers, parseCalls } from './messages.ts'

export class ClusterWaits {
  readonly #member: MemberWaits
  readonly #leader: LeaderWaits
  readonly #applied: AppliedWrites
  readonly #stops: readonly ((() => void) | undefined)[]

  constructor(context: ForwarderContext) {
    const { ownId, peerMessages } = context.view
    this.#applied = new AppliedWrites(context)
    // The server is not complete yet.
    queueMicrotask(() => this.#applied.leaderChanged())
    this.#member = new MemberWaits(context, (to, calls) => {
      if (to !== ownId) return peerMessages?.send(to, encodePeerMessage('waits', calls)) === true
      this.#leader.receive(to, calls)
      return true
    })
    this.#leader = new LeaderWaits(context, (to, answers) => {
      if (to !== ownId) {
        const shareBytesMax = shareBytesFor(context.server().limits.outputBytesTotalMax)
        return peerMessages?.send(to, encodePeerMessage('waited', answers), shareBytesMax) === true
      }
      // The member may be sending the message that this one answers.
      queueMicrotask(() => this.#member.link.receive(to, answers))
      return true
    })
    this.#stops = [
      peerMessages?.on('waits', parseCalls, (from, calls) => this.#leader.receive(from, calls)),
      peerMessages?.on('waited', parseAnswers, (from, answers) => this.#member.link.receive(from, answers))
    ]
  }

  /** @see MemberWaits.run */
  run(request: AdmittedRequest, caller: Caller, mayFollow: boolean): Promise<Reply> {
    return this.#member.run(request, caller, mayFollow)
  }

  leaderChanged(): void {
    this.#leader.leaderChanged()
    this.#member.link.leaderChanged()
    this.#applied.leaderChanged()
  }

  /** Has to be called about once a second. */
  tick(): void {
    this.#leader.tick()
    this.#member.tick()
    this.#applied.tick()
  }

  close(): void {
    for (const stop of this.#stops) stop?.()
    this.#member.close()
    this.#leader.close()
    this.#applied.close()
  }
}
