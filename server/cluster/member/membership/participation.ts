// Participation: connects the parts of this folder that run inside a ClusterMember.
import type { Entry, PeerMessage as RaftMessage } from '../../raft/types.ts'
import { Acknowledgements, type AcknowledgementsContext } from './acknowledgements.ts'
import { type ChangesContext, MembershipChanges } from './changes.ts'
import { memberListOf } from './member-list.ts'
import { VersionRaise, type VersionRaiseContext } from './version-raise.ts'

export class Participation {
  readonly changes: MembershipChanges
  readonly acknowledgements: Acknowledgements
  readonly raise: VersionRaise
  readonly #context: ChangesContext
  #stored: unknown

  constructor(context: ChangesContext & AcknowledgementsContext & VersionRaiseContext) {
    this.#context = context
    this.#stored = context.member.applied.membership
    this.changes = new MembershipChanges(context)
    this.acknowledgements = new Acknowledgements(context)
    this.raise = new VersionRaise(context, this.changes)
  }

  /** Whether the core may be given this message. */
  admits(message: RaftMessage): boolean {
    if (message.kind === 'heartbeatResponse') this.changes.addressChanges.answered(message.from)
    return this.acknowledgements.admits(message)
  }

  tick(): void {
    this.acknowledgements.tick()
    this.raise.tick()
    this.changes.tick()
  }

  /** These entries were applied. Without any, a snapshot was installed. */
  applied(entries: readonly Entry[]): void {
    const { member, peers } = this.#context
    this.changes.entriesApplied(entries)
    this.acknowledgements.entriesApplied(entries)
    if (member.applied.membership === this.#stored) return
    this.#stored = member.applied.membership
    this.raise.update()
    peers.onMemberList(memberListOf(this.#stored))
  }
}
