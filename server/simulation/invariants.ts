// Invariants: checks the safety properties of Raft over all nodes after every event. The cost of a check depends on the
// size of the change, not on the size of the logs.
//
//   one leader a term       at most one node leads in a term
//   log matching            entries with the same index and term are equal on all nodes, and so are the entries before
//                           them; by induction, logs that share an entry are equal up to it
//   leader completeness     a new leader has all entries that were committed in earlier terms
//   commit on a quorum      a committed entry is on the disks of a quorum; in a joint membership, of both quorums
//   no commit undone        a committed entry never changes, and no node truncates its log below its commit index
//   state-machine safety    all state machines have the same state after the same index
//   membership as logged    every node has the membership that the committed changes produce
//   promises are durable    a vote, the term of a candidate or an acknowledgement is on disk before it is sent
//   reads are fresh         the index of a read covers everything that was committed when the read was requested
//
// The checks do not use the code of the core: quorums and memberships are computed independently.
import type {
  Entry,
  LogIndex,
  Membership,
  MembershipChange,
  NodeId,
  PeerMessage,
  StorageAppend,
  Term
} from '../cluster/raft/types.ts'
import type { NodeDisk } from './disk.ts'
import { contentOf } from './machine.ts'
import { changedMembership, isQuorum, sameMembership } from './quorums.ts'
import { Violation } from './violation.ts'

interface Known {
  readonly content: number
  readonly termBefore: Term
}

interface View {
  readonly disk: NodeDisk
  /** Terms by index of all entries that were passed to the disk; undefined before the start of the log. */
  terms: (Term | undefined)[]
  commit: LogIndex
}

// All indexes are below this limit, so a pair of term and index fits into one number.
const indexesMax = 2 ** 24

export class Invariants {
  readonly #leaders = new Map<Term, NodeId>()
  readonly #known = new Map<number, Known>()
  readonly #views = new Map<NodeId, View>()
  // By index: the term of the committed entry, and the term of the leader that committed it.
  readonly #committed: (Term | undefined)[] = []
  readonly #committedIn: (Term | undefined)[] = []
  // By index: state hash and membership after each entry that a node has applied.
  readonly #hashes: (number | undefined)[] = []
  readonly #memberships: (Membership | undefined)[] = []
  #committedLast: LogIndex

  truncations = 0
  elections = 0
  membershipChanges = 0

  constructor(founding: {
    readonly index: LogIndex
    readonly term: Term
    readonly membership: Membership
    readonly hash: number
  }) {
    this.#committedLast = founding.index
    this.#committed[founding.index] = founding.term
    this.#committedIn[founding.index] = founding.term
    this.#hashes[founding.index] = founding.hash
    this.#memberships[founding.index] = founding.membership
  }

  get committedLast(): LogIndex {
    return this.#committedLast
  }

  /** A node has started with the content of its disk. */
  started(id: NodeId, disk: NodeDisk): void {
    const terms: (Term | undefined)[] = []
    for (let index = disk.firstIndex() - 1; index <= disk.lastIndex(); index++) terms[index] = disk.term(index)
    this.#views.set(id, { disk, terms, commit: disk.initialState().hardState?.commit ?? 0 })
  }

  /** A node passes a write to its disk. */
  appended(id: NodeId, { entries, snapshot }: StorageAppend): void {
    const view = this.#viewOf(id)
    if (snapshot !== undefined) {
      if (this.#committed[snapshot.index] !== snapshot.term) {
        throw new Violation(
          'no commit undone',
          `Node ${id} installs a snapshot at ${snapshot.index} that was not committed.`
        )
      }
      view.terms = []
      view.terms[snapshot.index] = snapshot.term
      view.commit = Math.max(view.commit, snapshot.index)
    }
    const [first] = entries
    if (first === undefined) return
    if (first.index < view.terms.length) this.#truncate(id, view, first)
    for (const entry of entries) this.#append(id, view, entry)
  }

  #truncate(id: NodeId, view: View, first: Entry): void {
    if (first.index <= view.commit) {
      throw new Violation(
        'no commit undone',
        `Node ${id} cuts its log at ${first.index}, but knows ${view.commit} as committed.`
      )
    }
    view.terms.length = first.index
    this.truncations++
  }

  #append(id: NodeId, view: View, entry: Entry): void {
    const { index, term } = entry
    const termBefore = view.terms[index - 1]
    if (index !== view.terms.length || termBefore === undefined || termBefore > term) {
      throw new Violation(
        'log matching',
        `Node ${id} appends entry ${index} of term ${term} behind ${view.terms.length - 1} of term ${termBefore}.`
      )
    }
    view.terms[index] = term
    const content = contentOf(entry)
    const place = term * indexesMax + index
    const known = this.#known.get(place)
    if (known === undefined) this.#known.set(place, { content, termBefore })
    else if (known.content !== content || known.termBefore !== termBefore) {
      throw new Violation(
        'log matching',
        `Node ${id} has another entry ${index} of term ${term} than the others, or another one before it.`
      )
    }
  }

  /** A node has become leader. */
  leads(id: NodeId, term: Term): void {
    this.elections++
    const leader = this.#leaders.get(term)
    if (leader !== undefined && leader !== id) {
      throw new Violation('one leader a term', `Nodes ${leader} and ${id} both lead in term ${term}.`)
    }
    this.#leaders.set(term, id)
    let index = this.#committedLast
    while ((this.#committedIn[index] ?? 0) >= term && this.#committedIn[index - 1] !== undefined) index--
    if ((this.#committedIn[index] ?? term) >= term) return
    const found = this.#viewOf(id).terms[index]
    // An entry before the start of the log is covered by a snapshot, which was checked when it was installed.
    if (found !== this.#committed[index] && (found !== undefined || index >= this.#viewOf(id).terms.length)) {
      throw new Violation(
        'leader completeness',
        `Node ${id} leads in term ${term} without the committed entry ${index}.`
      )
    }
  }

  /**
   * The commit index of a node has advanced. `leading` is given if the node is the leader, which counts
   * acknowledgements.
   */
  commits(
    id: NodeId,
    commit: LogIndex,
    leading: { readonly term: Term; readonly membership: Membership } | undefined
  ): void {
    const view = this.#viewOf(id)
    if (leading !== undefined && commit > this.#committedLast) {
      this.#onQuorum(id, commit, leading.membership)
      for (let index = this.#committedLast + 1; index <= commit; index++) {
        this.#committed[index] = view.terms[index]
        this.#committedIn[index] = leading.term
      }
      this.#committedLast = commit
    }
    for (let index = view.commit + 1; index <= commit; index++) {
      const term = view.terms[index]
      if (term === undefined || term !== this.#committed[index]) {
        throw new Violation(
          'no commit undone',
          `Node ${id} takes entry ${index} of term ${term} as committed, which has term ${this.#committed[index]}.`
        )
      }
    }
    view.commit = Math.max(view.commit, commit)
  }

  #onQuorum(id: NodeId, commit: LogIndex, membership: Membership): void {
    const term = this.#viewOf(id).terms[commit]
    const has = (voter: NodeId): boolean => {
      const found = this.#views.get(voter)?.disk.durableTerm(commit)
      return found !== undefined && (found === term || found === 0)
    }
    if (!isQuorum(membership, has)) {
      throw new Violation(
        'commit on a quorum',
        `Node ${id} commits entry ${commit} of term ${term}, which is on the disks of ${membership.voters.filter(has)} only.`
      )
    }
  }

  /** A state machine has applied an entry or installed a snapshot. */
  applied(id: NodeId, index: LogIndex, hash: number, membership: Membership, change?: MembershipChange): void {
    const known = this.#hashes[index]
    if (known === undefined) this.#hashes[index] = hash
    else if (known !== hash) {
      throw new Violation(
        'state-machine safety',
        `The machine of node ${id} has another state after entry ${index} than the others.`
      )
    }
    const expected = this.#expectedAt(index, change)
    if (expected !== undefined && !sameMembership(expected, membership)) {
      throw new Violation(
        'membership as logged',
        `Node ${id} has the membership ${JSON.stringify(membership)} after entry ${index}, not ${JSON.stringify(expected)}.`
      )
    }
  }

  #expectedAt(index: LogIndex, change: MembershipChange | undefined): Membership | undefined {
    const known = this.#memberships[index]
    const before = this.#memberships[index - 1]
    if (known !== undefined || before === undefined) return known
    if (change !== undefined) this.membershipChanges++
    const after = change === undefined ? before : changedMembership(before, change)
    this.#memberships[index] = after
    return after
  }

  sends(message: PeerMessage): void {
    if (message.kind !== 'vote' && message.kind !== 'voteResponse' && message.kind !== 'appendResponse') return
    if (message.kind !== 'vote' && message.reject) return
    const { disk } = this.#viewOf(message.from)
    // The state that the node would have after a restart. If a write was kept in part, the term comes from its entries.
    const { hardState } = disk.initialState()
    const term = hardState?.term ?? 0
    const isKept =
      message.kind === 'voteResponse'
        ? term > message.term || (term === message.term && hardState?.vote === message.to)
        : term >= message.term && (message.kind === 'vote' || disk.durableTerm(message.index) !== undefined)
    if (!isKept) {
      throw new Violation(
        'promises are durable',
        `Node ${message.from} sends ${message.kind} of term ${message.term} to ${message.to}, which its disk does not know.`
      )
    }
  }

  /** A read was confirmed. `committedThen` is the highest committed index at the time of the request. */
  confirms(id: NodeId, committedThen: LogIndex, index: LogIndex): void {
    if (index < committedThen) {
      throw new Violation(
        'reads are fresh',
        `Node ${id} may read at ${index}, but ${committedThen} was committed when it asked.`
      )
    }
  }

  #viewOf(id: NodeId): View {
    const view = this.#views.get(id)
    if (view === undefined) throw new Error(`Node ${id} was never started.`)
    return view
  }
}
