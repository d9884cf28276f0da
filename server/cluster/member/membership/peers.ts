// Peers: what a member needs of its surroundings to change the members and to recognize an old copy of its directory.
// The server provides it with sockets and files, the simulator in memory.
import type { LogIndex, NodeId, Term } from '../../raft/types.ts'
import type { MemberInfo } from '../../transport/identity.ts'
import type { MemberList } from './member-list.ts'
import type { TermHistory } from './term-history.ts'

/** What a member is known to have on disk: it has reached `term`, and has acknowledged the committed entry `index`. */
export interface Acknowledgement {
  readonly id: NodeId
  readonly term: Term
  readonly index: LogIndex
  /** The term of that entry; 0 if it is unknown. */
  readonly logTerm: Term
}

/** The body of the peer message `acknowledged`. */
export interface Report {
  readonly acknowledgements: readonly Acknowledgement[]
  /** The sender's voters, after its last applied entry. */
  readonly voters: readonly NodeId[]
  readonly applied: LogIndex
  readonly wantsReport: boolean
  /** Missing before version 0.4.0. */
  readonly history?: TermHistory
}

export interface Peers {
  /** The acknowledgements that earlier processes have saved; undefined if this process has founded the cluster. */
  readonly saved: readonly Acknowledgement[] | undefined
  readonly savedHistory: TermHistory
  /** A random number for this start of the process. */
  readonly incarnation: number
  /** Saves acknowledgements in the background. */
  save(acknowledgements: readonly Acknowledgement[], history: TermHistory): void
  /** The newest known members with their present addresses, including this one. They may be ahead of the log. */
  members(): readonly MemberInfo[]
  isConnected(id: NodeId): boolean
  versionOf(id: NodeId): number | undefined
  /** The report may be lost. */
  send(to: NodeId, report: Report): void
  /** This member has applied a membership entry or installed a snapshot. */
  onMemberList(memberList: MemberList): void
}
