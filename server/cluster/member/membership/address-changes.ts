// Moves: tells the leader which new addresses of members it may record in the roster. The recorded address lets a node
// return without a token, so an old copy of a directory must not change it. A member has really moved once it answers
// a heartbeat from its new address, because an old copy takes no Raft message (acknowledgements.ts).
import type { NodeId } from '../../raft/types.ts'
import type { MemberInfo } from '../../transport/identity.ts'

export class Moves {
  /** The members whose present address differs from the recorded one. */
  readonly #moves = new Map<NodeId, { readonly address: string; hasAnswered: boolean }>()

  /** A member has answered a heartbeat. */
  answered(id: NodeId): void {
    const move = this.#moves.get(id)
    if (move !== undefined) move.hasAnswered = true
  }

  /** Returns the members that have moved, with their present addresses. */
  confirmed(leader: NodeId, recorded: readonly MemberInfo[], present: readonly MemberInfo[]): MemberInfo[] {
    const moved = present.filter(({ id, addresses }) =>
      recorded.some((one) => one.id === id && String(one.addresses.peer) !== String(addresses.peer))
    )
    for (const id of this.#moves.keys()) if (!moved.some((one) => one.id === id)) this.#moves.delete(id)
    for (const { id, addresses } of moved) {
      const address = String(addresses.peer)
      if (this.#moves.get(id)?.address !== address) this.#moves.set(id, { address, hasAnswered: id === leader })
    }
    return moved.filter(({ id }) => this.#moves.get(id)?.hasAnswered)
  }
}
