// ClusterWaits: connects the two sides of the waits in a cluster. The waits of the leader's own clients take the same way as
// those of followers, without the network, so they too outlast its leadership.
//
//   dispatch ─▶ MemberWaits ─▶ MemberLink ─▶ message ─▶ LeaderWaits ─▶ Job, under the session of the member
import type { Caller } from '../../commands/base/caller.ts'
import type { AdmittedRequest } from '../../commands/base/command.ts'
import { encodePeerMessage, peerMessageKindOf } from '../../peers/messages.ts'
import type { Reply } from '../../protocol/reply.ts'
import type { ForwarderContext } from '../context.ts'
import { queuedBytesMax } from '../messages.ts'
import { AppliedWrites } from './applied-writes.ts'
import { LeaderWaits } from './leader-waits.ts'
import { MemberWaits } from './member-waits.ts'
import { decodeAnswers, decodeCalls } from './messages.ts'

export class ClusterWaits {
  readonly #member: MemberWaits
  readonly #leader: LeaderWaits
  readonly #applied: AppliedWrites

  constructor(context: ForwarderContext) {
    const { ownId, peerMessages } = context.view
    this.#applied = new AppliedWrites(context)
    // The server is not complete yet.
    queueMicrotask(() => this.#applied.leaderChanged())
    this.#member = new MemberWaits(context, (to, calls) => {
      if (to !== ownId) return peerMessages?.send(to, encodePeerMessage('waits', calls), queuedBytesMax) === true
      this.#leader.receive(to, calls)
      return true
    })
    this.#leader = new LeaderWaits(context, (to, answers) => {
      if (to !== ownId) return peerMessages?.send(to, encodePeerMessage('waited', answers), queuedBytesMax) === true
      // The member may be sending the message that this one answers.
      queueMicrotask(() => this.#member.link.receive(to, answers))
      return true
    })
  }

  /** @see MemberWaits.run */
  run(request: AdmittedRequest, caller: Caller, mayFollow: boolean): Promise<Reply> {
    return this.#member.run(request, caller, mayFollow)
  }

  receive(from: string, message: Buffer): void {
    const kind = peerMessageKindOf(message)
    const calls = kind === 'waits' ? decodeCalls(message) : undefined
    const answers = kind === 'waited' ? decodeAnswers(message) : undefined
    if (calls !== undefined) this.#leader.receive(from, calls)
    if (answers !== undefined) this.#member.link.receive(from, answers)
  }

  leaderChanged(): void {
    this.#leader.leaderChanged()
    this.#member.link.leaderChanged()
    this.#applied.leaderChanged()
  }

  sweep(): void {
    this.#leader.sweep()
    this.#member.sweep()
    this.#applied.sweep()
  }

  close(): void {
    this.#member.close()
    this.#leader.close()
    this.#applied.close()
  }
}
