// Acknowledgements: recognizes that this member's directory is an old copy, which lacks votes or entries that the others
// rely on.
//
// 1. At the pace of its heartbeats, the leader reports what each member has acknowledged. All members save this.
// 2. After a start, a member takes no Raft message until a majority of the voters, counting itself, has reported. It
//    never takes one from a member that has not reported.
// 3. Only committed entries are reported. They never leave a log, so an intact member is never taken for a copy.
// 4. A report whose history has diverged (term-history.ts) is about another copy of the cluster, and does not count.

import type { Member } from '../../../../lib/internal/member.ts'
import type { Entry, LogIndex, NodeId, PeerMessage as RaftMessage, Term } from '../../raft/types.ts'
import type { Driver } from '../driver.ts'
import { Excluded } from './exclusion.ts'
import type { Acknowledgement, Peers, Report } from './peers.ts'
import {
  divergenceOf,
  hasLostEntries,
  isTermHistory,
  type TermHistory,
  type TermRange,
  withRange
} from './term-history.ts'

export interface AcknowledgementsContext {
  readonly member: Member
  readonly driver: Driver
  readonly peers: Peers
  readonly heartbeatTicks: number
  readonly onOutdated: (error: Error) => void
}

/** The leader repeats an unchanged report after this many heartbeats, because it may have been lost. */
const repeatHeartbeats = 20

export class Acknowledgements {
  readonly #context: AcknowledgementsContext
  readonly #known: Map<NodeId, Acknowledgement>
  readonly #reported: Set<NodeId>
  /** The report of the member that has applied most. The voters that this member knows may be gone. */
  #newest: Report | undefined
  #history: TermHistory
  #appliedTerm = 0
  #hasMajority: boolean
  #hasChanged = false
  #ticks = 0

  constructor(context: AcknowledgementsContext) {
    const { peers, member } = context
    this.#context = context
    this.#known = new Map(peers.saved?.map((one) => [one.id, one]))
    this.#history = peers.savedHistory
    this.#hasMajority = peers.saved === undefined
    this.#reported = new Set(this.#hasMajority ? peers.members().map(({ id }) => id) : [member.identity.memberId])
  }

  get history(): TermHistory {
    const { driver, member, peers } = this.#context
    const { term, index } = member.applied
    const { role, term: ownTerm } = driver.status
    const leader = role === 'leader' && term === ownTerm ? peers.incarnation : undefined
    if (this.#history.some((one) => one.term === term)) this.#addApplied(term, index, leader)
    return this.#history
  }

  /** What a member is known to have acknowledged. */
  of(id: NodeId): Acknowledgement | undefined {
    if (!this.#context.driver.isStopped) this.#noteProgress()
    return this.#known.get(id)
  }

  /** Notes where terms begin. The end of the last one is added when the history is read. */
  entriesApplied(entries: readonly Entry[]): void {
    if (entries.at(-1)?.term === this.#appliedTerm) return
    for (const { term, index } of entries) {
      if (term !== this.#appliedTerm) this.#addApplied(term, index)
      this.#appliedTerm = term
    }
  }

  /** Whether the core may be given this message. */
  admits(message: RaftMessage): boolean {
    if (!this.#hasMajority || !this.#reported.has(message.from)) return false
    if (message.kind === 'vote' || message.kind === 'voteResponse') {
      this.#merge({ id: message.from, term: message.term, index: 0, logTerm: 0 })
    }
    // A heartbeat commits only entries that this member has acknowledged.
    if (message.kind !== 'heartbeat' || message.commit <= this.#context.member.log.lastIndex) return true
    return this.check({ id: message.to, term: 0, index: message.commit, logTerm: 0 })
  }

  receive(from: NodeId, report: unknown): void {
    const { driver, member, peers } = this.#context
    if (driver.isStopped || !isReport(report)) return
    const { history } = report
    const index = divergenceOf(this.history, history)
    if (index !== undefined) {
      this.#reported.delete(from)
      if (hasLostEntries(this.#history, history)) this.stopDiverged(from, index)
      return
    }
    for (const range of history) this.#addRange(range)
    for (const one of report.acknowledgements) this.#merge(one)
    const own = this.#known.get(member.identity.memberId)
    if (own !== undefined && !this.check(own)) return
    this.#reported.add(from)
    if (report.applied >= (this.#newest?.applied ?? 0)) this.#newest = report
    this.#countReports()
    if (report.wantsReport) peers.send(from, this.#report(false))
  }

  tick(): void {
    const { peers, driver, heartbeatTicks } = this.#context
    if (driver.isStopped) return
    const members = peers.members()
    for (const { id } of members)
      if (!this.#reported.has(id) && peers.isConnected(id)) peers.send(id, this.#report(true))
    this.#countReports()
    if (++this.#ticks % heartbeatTicks !== 0) return
    const { id: own, role } = driver.status
    const report = this.#report(false)
    if (role === 'leader' && (this.#hasChanged || this.#ticks % (heartbeatTicks * repeatHeartbeats) === 0)) {
      for (const { id } of members) if (id !== own) peers.send(id, report)
    }
    if (this.#hasChanged) peers.save(report.acknowledgements, this.#history)
    this.#hasChanged = false
  }

  /** Saves what has changed since the last heartbeat. */
  save(): void {
    const { member, peers } = this.#context
    if (member.failure === undefined) peers.save(this.#report(false).acknowledgements, this.#history)
  }

  #countReports(): void {
    if (this.#hasMajority) return
    const { applied, membership } = this.#context.driver.status
    const { voters } = this.#newest !== undefined && this.#newest.applied > applied ? this.#newest : membership
    this.#hasMajority = 2 * voters.filter((id) => this.#reported.has(id)).length > voters.length
  }

  #noteProgress(): void {
    const { driver, member } = this.#context
    const { term, commit, progress } = driver.status
    for (const { id, match } of progress) {
      const index = Math.min(match, commit)
      if (index > 0) this.#merge({ id, term, index, logTerm: member.log.term(index) ?? 0 })
    }
  }

  #report(wantsReport: boolean): Report {
    const { driver, peers } = this.#context
    const { membership, applied } = driver.status
    this.#noteProgress()
    const acknowledgements = peers.members().flatMap(({ id }) => this.#known.get(id) ?? [])
    return { acknowledgements, voters: membership.voters, applied, wantsReport, history: this.history }
  }

  #addApplied(term: Term, index: LogIndex, leader?: number): void {
    const lastByLeader = term === this.#context.driver.status.term ? index : 0
    this.#addRange({ term, first: index, last: index, leader, lastByLeader })
  }

  #addRange(range: TermRange): void {
    const history = withRange(this.#history, range)
    this.#hasChanged ||= history !== this.#history
    this.#history = history
  }

  #merge(one: Acknowledgement): void {
    const known = this.#known.get(one.id)
    if (known !== undefined && known.term >= one.term && known.index >= one.index) return
    const { id, index, logTerm } = known === undefined || one.index > known.index ? one : known
    this.#known.set(id, { id, index, logTerm, term: Math.max(one.term, known?.term ?? 0) })
    this.#hasChanged = true
  }

  /** Stops this member, which has continued from an old copy without the entries that `peer` has from `index` on. */
  stopDiverged(peer: NodeId, index: LogIndex): void {
    const { driver, peers, onOutdated } = this.#context
    const name = peers.members().find(({ id }) => id === peer)?.name
    const sentence =
      `The data directory is an old copy: it has continued without the entries that ` +
      `${name === undefined ? 'another member' : `member "${name}"`} has from ${index} on. ` +
      '"varve checkpoint" saves what it has accepted since.'
    if (!driver.isStopped) onOutdated(new Excluded('MUST_REJOIN', sentence, 'diverged'))
  }

  /** Returns false, and stops the member, if it lacks what it has acknowledged. */
  check({ term, index, logTerm }: Acknowledgement): boolean {
    const { driver, member, onOutdated } = this.#context
    if (driver.isStopped) return false
    const own = driver.status
    const isSameEntry = logTerm === 0 || (member.log.term(index) ?? logTerm) === logTerm
    if (own.term >= term && own.lastIndex >= index && isSameEntry) return true
    onOutdated(
      new Excluded(
        'MUST_REJOIN',
        `The data directory is an old copy: it ends with entry ${own.lastIndex} in term ${own.term}, but this member ` +
          `had acknowledged entry ${index}${term === 0 ? '' : ` and reached term ${term}`}.`
      )
    )
    return false
  }
}

export const isAcknowledgement = (one: Partial<Acknowledgement> | null): boolean =>
  [one?.id, one?.term, one?.index, one?.logTerm].every(Number.isSafeInteger)

function isReport(value: unknown): value is Report {
  const { acknowledgements, voters, applied, history } = (value ?? {}) as Partial<Report>
  return (
    Number.isSafeInteger(applied) &&
    Array.isArray(voters) &&
    Array.isArray(acknowledgements) &&
    acknowledgements.every(isAcknowledgement) &&
    isTermHistory(history)
  )
}
