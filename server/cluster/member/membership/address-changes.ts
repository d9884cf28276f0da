// AddressChanges: tells the leader which new addresses of members it may record in the member list. The recorded
// address lets a node return without a token, so an old copy of a directory must not change it. A member has really
// moved once it answers a heartbeat from its new address, because an old copy takes no Raft message
// (acknowledgements.ts).
import type { NodeId } from '../../raft/types.ts'
import type { MemberInfo } from '../../transport/identity.ts'

export class AddressChanges {
  /** The members whose present address differs from the recorded one. */
  readonly #changes = new Map<NodeId, { readonly address: string; hasAnswered: boolean }>()

  /** A member has answered a heartbeat. */
  answered(id: NodeId): void {
    const change = this.#changes.get(id)
    if (change !== undefined) change.hasAnswered = true
  }

  /** Returns the members that have moved, with their present addresses. */
  confirmed(leader: NodeId, recorded: readonly MemberInfo[], present: readonly MemberInfo[]): MemberInfo[] {
    const moved = present.filter(({ id, addresses }) =>
      recorded.some((one) => one.id === id && String(one.addresses.peer) !== String(addresses.peer))
    )
    for (const id of this.#changes.keys()) if (!moved.some((one) => one.id === id)) this.#changes.delete(id)
    for (const { id, addresses } of moved) {
      const address = String(addresses.peer)
      if (this.#changes.get(id)?.address !== address) this.#changes.set(id, { address, hasAnswered: id === leader })
    }
    return moved.filter(({ id }) => this.#changes.get(id)?.hasAnswered)
  }
}
