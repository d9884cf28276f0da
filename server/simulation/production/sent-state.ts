// SentState: remembers the highest term and vote that a node has sent. After a restart its disk must still contain them.
import type { Member } from '../../../lib/internal/member.ts'
import { type NodeId, none, type PeerMessage, type Term } from '../../cluster/raft/types.ts'
import { Violation } from '../violation.ts'

export class SentState {
  /** The directory was replaced by an old copy, so the node must neither vote nor acknowledge entries. */
  isOldCopy = false
  /** The highest entry that the node has acknowledged. */
  index = 0
  readonly #id: NodeId
  #term: Term = 0
  #vote: NodeId = none

  constructor(id: NodeId) {
    this.#id = id
  }

  /** Records a message that the node sends. */
  note(message: PeerMessage): void {
    if (this.isOldCopy && message.kind !== 'preVote') {
      throw new Violation('an old copy takes no part', `Node ${this.#id} sends ${message.kind} from an old copy.`)
    }
    if (message.kind === 'appendResponse' && !message.reject) this.index = Math.max(this.index, message.index)
    if (message.kind === 'voteResponse' && !message.reject) this.#noteVote(message.term, message.to)
    else if (message.kind === 'vote') this.#noteVote(message.term, this.#id)
    else if (message.kind === 'appendResponse' && message.term > this.#term) this.#noteVote(message.term, none)
  }

  #noteVote(term: Term, vote: NodeId): void {
    this.#term = term
    this.#vote = vote
  }

  /** Throws if the reopened storage has lost the term or the vote. */
  check({ log }: Member): void {
    const { term, vote } = log.hardState
    const lastTerm = log.term(log.lastIndex) ?? 0
    const isKept = Math.max(term, lastTerm) >= this.#term
    const isVoteKept = this.#vote === none || term !== this.#term || vote === this.#vote
    if (this.isOldCopy || (isKept && isVoteKept)) return
    throw new Violation(
      'promises are durable',
      `Node ${this.#id} comes back with a vote for ${vote} in term ${term}, and had said ${this.#vote} in term ${this.#term}.`
    )
  }
}
