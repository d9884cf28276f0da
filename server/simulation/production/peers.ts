// SimulatedPeers: the surroundings of a member (cluster/member/membership/peers.ts) on the virtual network. Every node
// knows the newest member list at once, and saved acknowledgements survive every crash.

import { newestClusterVersion } from '../../../lib/internal/base.ts'
import type { MemberList } from '../../cluster/member/membership/member-list.ts'
import type { Acknowledgement, Peers, Report } from '../../cluster/member/membership/peers.ts'
import type { TermHistory } from '../../cluster/member/membership/term-history.ts'
import type { NodeId } from '../../cluster/raft/types.ts'
import type { MemberInfo } from '../../cluster/transport/identity.ts'

export interface PeersContext {
  memberList(): MemberList
  isConnected(from: NodeId, to: NodeId): boolean
  sendReport(from: NodeId, to: NodeId, report: Report): void
  memberListApplied(memberList: MemberList): void
}

export const memberInfoOf = (id: NodeId, name = String(id)): MemberInfo => ({
  id,
  name,
  addresses: { peer: [`host-${name}:9100`], client: [] }
})

export class SimulatedPeers implements Peers {
  saved: readonly Acknowledgement[] = []
  savedHistory: TermHistory = []
  incarnation = 0
  readonly #id: NodeId
  readonly #context: PeersContext

  constructor(id: NodeId, context: PeersContext) {
    this.#id = id
    this.#context = context
  }

  save(acknowledgements: readonly Acknowledgement[], history: TermHistory): void {
    this.savedHistory = history
    this.saved = acknowledgements
  }

  members(): readonly MemberInfo[] {
    return this.#context.memberList().members
  }

  isConnected(id: NodeId): boolean {
    return this.#context.isConnected(this.#id, id)
  }

  versionOf(): number {
    return newestClusterVersion
  }

  releaseOf(): undefined {
    return undefined
  }

  isRefused(): boolean {
    return false
  }

  send(to: NodeId, report: Report): void {
    this.#context.sendReport(this.#id, to, report)
  }

  onMemberList(memberList: MemberList): void {
    this.#context.memberListApplied(memberList)
  }
}
