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
  readonly history: TermHistory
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
  /** These two are from the last handshake. Releases up to 0.8.0 do not tell theirs. */
  versionOf(id: NodeId): number | undefined
  releaseOf(id: NodeId): string | undefined
  /** Whether a member runs, and is not connected because its release is refused. */
  isRefused(id: NodeId): boolean
  /** The report may be lost. */
  send(to: NodeId, report: Report): void
  /** This member has applied a membership entry or installed a snapshot. */
  onMemberList(memberList: MemberList): void
}
