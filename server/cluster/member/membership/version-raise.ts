// VersionRaise: the leader raises a stored cluster version below `oldestServedVersion` to that version, and no further.
//
//   first entry of the term ─▶ mark the indexes that nothing has maintained ─▶ member list with the new version
//
// 1. Until that member list is applied, decisions, linearizable reads and all other changes of the members wait. So all
//    entries of the earlier release are applied before the first one that uses a later feature. Local reads wait only
//    if the member has an index that nothing has maintained.
// 2. Only members of this release take part until then (transport/peer-handshakes.ts), so no other leader writes between
//    the two steps.
// 3. A step that fails is repeated, also by the next leader.

import { features, supports } from '../../../../lib/internal/base.ts'
import type { Member } from '../../../../lib/internal/member.ts'
import { oldestServedVersion } from '../../../base/peers/served-version.ts'
import type { Leadership } from '../leadership.ts'
import type { MembershipChanges } from './changes.ts'
import { memberListOf } from './member-list.ts'

export interface VersionRaiseContext {
  readonly member: Member
  readonly leadership: Leadership
  /** Resolves once the stored indexes are marked to be built again. It must not wait for the raise. */
  readonly markUnmaintained: () => Promise<void>
}

export class VersionRaise {
  readonly #context: VersionRaiseContext
  readonly #changes: MembershipChanges
  #version = oldestServedVersion
  #isRunning = false

  constructor(context: VersionRaiseContext, changes: MembershipChanges) {
    this.#context = context
    this.#changes = changes
    this.update()
  }

  get isDue(): boolean {
    return this.#version < oldestServedVersion
  }

  /** A cluster without indexes has written past those that its first member had as a library. */
  get mayHaveUnmaintainedIndexes(): boolean {
    return !supports(this.#version, features.indexes)
  }

  /** Another member list is applied. */
  update(): void {
    const { member, leadership } = this.#context
    this.#version = memberListOf(member.applied.membership).version
    leadership.awaitRaise(this.isDue)
  }

  tick(): void {
    if (!this.isDue || this.#isRunning || !this.#context.leadership.isReady) return
    this.#isRunning = true
    const end = (): void => {
      this.#isRunning = false
    }
    this.#raise().then(end, end)
  }

  async #raise(): Promise<void> {
    if (this.mayHaveUnmaintainedIndexes) await this.#context.markUnmaintained()
    await this.#changes.raiseVersion()
  }
}
