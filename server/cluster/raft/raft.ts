// The state of a Raft node, and the operations that all parts of the core share: sending messages and entering a term.
//
// The other files in this folder hold the state transitions: each function takes this state and one input. `messages`
// are sent with the next Ready. `durableMessages` (votes, acknowledgements) depend on state that may not be on disk
// yet, so they are sent once it is.
//
// Invariants: the term never decreases; a node votes once in a term; `role` and `leader` agree (a leader's `leader` is
// its own id); `pendingMembershipIndex` is at or above every membership entry in this leader's log that may not be
// applied yet.

import type { Settings } from './config.ts'
import { RaftLog } from './log.ts'
import { Reads } from './reads.ts'
import { Tracker } from './tracker.ts'
import {
  type AppendResponse,
  type HardState,
  type LogIndex,
  type LogStorage,
  type NodeId,
  none,
  type PeerMessage,
  type PreVoteResponse,
  type ReadState,
  type Role,
  type SoftState,
  type Term,
  type Vote,
  type VoteResponse
} from './types.ts'

/** Messages that must not be sent before the state that they depend on is durable. */
export type DurableMessage = AppendResponse | Vote | VoteResponse | PreVoteResponse

export class Raft {
  readonly settings: Settings
  readonly id: NodeId
  readonly log: RaftLog
  readonly tracker: Tracker
  readonly reads: Reads

  term: Term = 0
  vote: NodeId = none
  role: Role = 'follower'
  leader: NodeId = none
  /** The target of the leadership transfer in progress. */
  transferee: NodeId = none
  pendingMembershipIndex: LogIndex = 0
  uncommittedBytes = 0

  /**
   * Ticks since the last election timeout, or since a message of the leader or a vote for a candidate, whichever came
   * last.
   */
  electionElapsed = 0
  heartbeatElapsed = 0
  electionTimeout = 0
  /** For this many ticks the node starts no campaign by itself, and aborts no leadership transfer. */
  postponedTicks = 0
  /**
   * True after a restart until an election timeout has passed, because a leader's lease may rely on heartbeats that
   * this node answered before the restart.
   */
  mayOweLease = false

  /** Set by the caller while this node must not lead. It still votes. */
  isBarred = false
  /** The peers that get no appends for the time being. */
  readonly suspendedAppends = new Set<NodeId>()

  messages: PeerMessage[] = []
  durableMessages: DurableMessage[] = []
  readStates: ReadState[] = []
  readId: number
  readonly #random: SeededRandom

  constructor(settings: Settings, storage: LogStorage) {
    this.settings = settings
    this.id = settings.id
    this.log = new RaftLog(storage, settings.applyingBytesMax)
    this.tracker = new Tracker(settings)
    this.reads = new Reads(settings.id, settings.electionTicksMin, settings.reads === 'lease')
    this.readId = settings.readIdStart
    this.#random = new SeededRandom(settings.electionSeed)
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed }
  }

  get softState(): SoftState {
    return { leader: this.leader, role: this.role }
  }

  /**
   * Tells whether this node may campaign: it is a voter that may lead, and no snapshot that is being installed could
   * change that.
   */
  get isPromotable(): boolean {
    const own = this.tracker.progress(this.id)
    return own !== undefined && !own.isLearner && !this.isBarred && this.log.unstable.snapshot === undefined
  }

  /** Tells whether this node has promised its leader not to vote for another candidate yet. */
  get isInLease(): boolean {
    const { checkQuorum, electionTicks } = this.settings
    return checkQuorum && (this.leader !== none || this.mayOweLease) && this.electionElapsed < electionTicks
  }

  /** Tells whether an entry of this term is committed. Only then does the leader know the last committed entry. */
  get hasCommittedInTerm(): boolean {
    return this.log.matches(this.log.committed, this.term)
  }

  send(message: PeerMessage): void {
    this.messages.push(message)
  }

  /** Sends a message, possibly to this node itself, once everything before it is durable. */
  sendDurable(message: DurableMessage): void {
    this.durableMessages.push(message)
  }

  /** The time is random, so that nodes which have waited for the same thing do not campaign together. */
  postpone(): void {
    this.postponedTicks = 2 * this.settings.heartbeatTicks + this.#random.below(this.settings.electionTicks)
  }

  /**
   * Resets the state that belongs to one role or term. Every change of role or term calls it, except for a pre-vote.
   */
  reset(term: Term): void {
    if (this.term !== term) {
      this.term = term
      this.vote = none
    }
    this.leader = none
    this.electionElapsed = 0
    this.heartbeatElapsed = 0
    this.electionTimeout = this.settings.electionTicks + this.#random.below(this.settings.electionTicks)
    this.transferee = none
    this.tracker.reset(this.id, this.log.lastIndex())
    this.pendingMembershipIndex = 0
    this.uncommittedBytes = 0
    this.reads.reset()
  }
}

/**
 * Random numbers for the election timeouts: a fixed sequence for each seed (splitmix), so that a simulation can be
 * repeated.
 */
class SeededRandom {
  #state: number

  constructor(seed: number) {
    this.#state = seed >>> 0
  }

  /** Returns the next number of the sequence, from 0 to n - 1. */
  below(n: number): number {
    this.#state = (this.#state + 0x9e3779b9) >>> 0
    let mixed = Math.imul(this.#state ^ (this.#state >>> 16), 0x21f0aaad)
    mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97)
    return ((mixed ^ (mixed >>> 15)) >>> 0) % n
  }
}
