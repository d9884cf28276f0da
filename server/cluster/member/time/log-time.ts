// LogTime: the time by which entries expire in a cluster. An entry has expired once the time of a committed record has
// reached its expiry, so all members agree on it, whatever their clocks show. Members exchange two peer messages:
//
//   request  { askedMs, untilMs? }         with `untilMs`, the leader also commits an empty record up to that time
//   answer   { askedMs, wallMs, logMs? }   the sender's wall clock and, from the leader, its log time

import type { Fields } from '../../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import { type Deadline, deadlines, msOf } from '../../../base/topology/deadlines.ts'
import { StoreError } from '../../../core/store/store.ts'
import { WaitingList } from '../../../core/store/waiting-list.ts'
import type { Halves } from '../../raft/quorum.ts'
import { type NodeId, none } from '../../raft/types.ts'
import { ClockWatch, type OnClock } from './clock-watch.ts'
import { LogClock } from './log-clock.ts'
import { type Interval, PeerClocks, unbounded } from './peer-clocks.ts'
import { RoundTrips } from './round-trips.ts'

export interface LogTimeContext {
  readonly id: NodeId
  readonly storage: {
    /** The time of the last applied record. */
    readonly timeMs: number
    wallMs(): number
  }
  readonly leadership: { readonly leader: NodeId; readonly isReady: boolean }
  readonly monotonicMs: () => number
  /** How long the syncs take that a commit waits for. */
  readonly syncMs?: () => number
  readonly voters: () => Halves
  /** The message may be lost. */
  readonly send: (to: NodeId, message: Buffer) => void
  /** Proposes an empty record with this time. Returns false if it was dropped. */
  readonly propose: (timeMs: number) => boolean
  readonly onClock: OnClock
}

/** A call that waits until the clock is set and the applied records have reached `untilMs`. */
interface Waiting {
  untilMs: number
  readonly deadline: Deadline
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

const askEveryMs = 500
/** The interval while the clock is not set, and between requests for the same record. */
const retryMs = 50
/** An answer that has waited through a pause would set the clock to the time before that pause. */
const delayMsMax = 2_000
/** If the first clocks of a majority differ by more than `agreedMs`, the others get `graceMs` to decide between them. */
const agreedMs = 500
const graceMs = 1_000
/** If this member's clock is set by more than this, the others may have been set too, and are asked at once. */
const stepMsMin = 100

export class LogTime {
  readonly roundTrips = new RoundTrips()
  readonly #context: LogTimeContext
  readonly #clock: LogClock
  readonly #peers: PeerClocks
  readonly #watch: ClockWatch
  readonly #waiting = new WaitingList<Waiting>()
  #askedMs = Number.NEGATIVE_INFINITY
  /** On the leader: the time up to which a record is needed. */
  #wantedMs = 0
  /** The last record that was proposed or requested. Calls that arrive until it is applied share the next one. */
  #pending: { readonly timeMs: number; readonly atMs: number } | undefined
  #graceEndMs: number | undefined
  #closed: Error | undefined

  constructor(context: LogTimeContext) {
    this.#context = context
    this.#clock = new LogClock(context.monotonicMs, context.storage.timeMs)
    this.#peers = new PeerClocks(context.id)
    this.#watch = new ClockWatch(context.onClock)
  }

  /** The time for a new record. It is never behind an applied record. */
  nowMs(): number {
    this.#clock.reach(this.#context.storage.timeMs)
    return this.#clock.nowMs()
  }

  /** Entries that expire up to this time may be due. That holds for all of them while the clock is not set. */
  dueMs(): number {
    return this.#clock.isSet ? this.nowMs() : Number.MAX_SAFE_INTEGER
  }

  /** @see LogClock.leadMs */
  get leadMs(): number {
    return this.#clock.leadMs
  }

  /** @see ClockWatch.offsets */
  get offsets(): ReadonlyMap<NodeId, number> {
    return this.#watch.offsets
  }

  /** Whether `nowMs` can be relied on. `reach(0)` waits for that. */
  get isSet(): boolean {
    return this.#clock.isSet
  }

  /** The time in which clients state and see expiry times: that of the majority, or of this member until it is known. */
  clientMs(): number {
    return this.isSet ? this.nowMs() - this.leadMs : this.#context.storage.wallMs()
  }

  /** Resolves once an applied record has this time, or the present time of the leader if that is earlier. */
  reach(untilMs: number, deadline: Deadline = deadlines.logTime): Promise<void> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed)
    return new Promise((resolve, reject) => {
      this.#waiting.add({ untilMs, deadline, resolve, reject }, this.#context.monotonicMs())
      if (this.#waiting.count === 1) this.answerWaiting()
    })
  }

  /** On the leader: commits a record with the present time, unless the log has reached `untilMs`. */
  advance(untilMs: number): void {
    if (!this.#context.leadership.isReady || !this.#clock.isSet) return
    this.#wantedMs = Math.max(this.#wantedMs, Math.min(untilMs, this.nowMs()))
    this.#propose()
  }

  tick(): void {
    const nowMs = this.#context.monotonicMs()
    this.#measure()
    if (Math.abs(nowMs - this.#askedMs) >= (this.#clock.isSet ? askEveryMs : retryMs)) this.#askVoters(nowMs)
    this.answerWaiting()
    const isLed = this.isSet && this.#context.leadership.leader !== none
    const waitMsOf = ({ deadline }: Waiting): number =>
      msOf(isLed ? deadline : deadlines.briefLogTime, this.#context.syncMs?.())
    this.#waiting.rejectLate(nowMs, waitMsOf, () => new StoreError('NO_LEADER', unconfirmed))
  }

  /** Measures the round trip to a member once. Only voters are asked regularly. */
  ask(id: NodeId): void {
    this.#context.send(id, encodePeerMessage('clock', { askedMs: this.#context.monotonicMs() }))
  }

  receive(from: NodeId, { askedMs, untilMs, wallMs, logMs }: Fields): void {
    if (typeof askedMs !== 'number' || this.#closed !== undefined) return
    if (wallMs === undefined) this.#answer(from, askedMs, untilMs)
    else if (isTime(wallMs)) this.#answered(from, askedMs, wallMs, logMs)
  }

  /** The process of a peer has ended. It may come back with another clock. */
  lost(peer: NodeId): void {
    this.roundTrips.forget(peer)
    this.#peers.forget(peer)
  }

  leaderChanged(): void {
    this.#pending = undefined
    this.#wantedMs = 0
  }

  /** Answers the calls whose time is reached, and asks for a record for the others. Call it after each apply. */
  answerWaiting(): void {
    const { storage, leadership } = this.#context
    if (this.#pending !== undefined && this.#pending.timeMs <= storage.timeMs) this.#pending = undefined
    this.#propose()
    if (this.#waiting.count === 0 || !this.#clock.isSet) return
    const nowMs = this.nowMs()
    let untilMs = 0
    for (const { call } of this.#waiting.all) {
      call.untilMs = Math.min(call.untilMs, nowMs)
      untilMs = Math.max(untilMs, call.untilMs)
    }
    for (const { resolve } of this.#waiting.take(({ call }) => call.untilMs <= storage.timeMs)) resolve()
    if (this.#waiting.count === 0) return
    if (leadership.isReady) this.advance(untilMs)
    else this.#request(untilMs)
  }

  /** Rejects all calls, including later ones. */
  close(error: Error): void {
    this.#closed ??= error
    this.#waiting.rejectAll(error)
  }

  #propose(): void {
    const { storage, leadership, monotonicMs, propose } = this.#context
    if (this.#wantedMs <= storage.timeMs || this.#pending !== undefined || !leadership.isReady) return
    const timeMs = this.nowMs()
    if (propose(timeMs)) this.#pending = { timeMs, atMs: monotonicMs() }
  }

  #request(untilMs: number): void {
    const { id, leadership, monotonicMs, send } = this.#context
    const { leader } = leadership
    const askedMs = monotonicMs()
    if (leader === none || leader === id) return
    if (this.#pending !== undefined && askedMs - this.#pending.atMs < retryMs) return
    this.#pending = { timeMs: untilMs, atMs: askedMs }
    send(leader, encodePeerMessage('clock', { askedMs, untilMs }))
  }

  #askVoters(askedMs: number): void {
    const { id, send } = this.#context
    const { voters, votersOutgoing } = this.#context.voters()
    const request = encodePeerMessage('clock', { askedMs })
    this.#askedMs = askedMs
    for (const voter of new Set([...voters, ...votersOutgoing])) if (voter !== id) send(voter, request)
  }

  #answer(to: NodeId, askedMs: number, untilMs: unknown): void {
    const { storage, leadership, send } = this.#context
    const logMs = leadership.isReady && this.#clock.isSet ? this.nowMs() : undefined
    send(to, encodePeerMessage('clock', { askedMs, wallMs: storage.wallMs(), logMs }))
    if (isTime(untilMs)) this.advance(untilMs)
  }

  #answered(from: NodeId, askedMs: number, wallMs: number, logMs: unknown): void {
    const nowMs = this.#context.monotonicMs()
    const delayMs = nowMs - askedMs
    if (!(delayMs >= 0 && delayMs <= delayMsMax)) return
    this.roundTrips.note(from, delayMs)
    this.roundTrips.update(this.#context.voters(), this.#context.id)
    this.#peers.notePeer(from, wallMs, askedMs, nowMs)
    if (from === this.#context.leadership.leader && isTime(logMs)) {
      this.#clock.follow({ lowMs: logMs, highMs: logMs + 1 + delayMs })
      for (const { call, sinceMs } of this.#waiting.all)
        if (sinceMs <= askedMs) call.untilMs = Math.min(call.untilMs, logMs)
    }
    this.#measure()
    this.answerWaiting()
  }

  // Log time would start at a clock that is behind, and its later jump would expire the entries written until then.
  #awaitsMoreClocks(majority: Interval): boolean {
    const nowMs = this.#context.monotonicMs()
    const isOpen = !this.isSet && majority !== unbounded && majority.highMs - majority.lowMs > agreedMs
    this.#graceEndMs = isOpen ? (this.#graceEndMs ?? nowMs + graceMs) : undefined
    return nowMs < (this.#graceEndMs ?? nowMs)
  }

  #measure(): void {
    const { storage, monotonicMs } = this.#context
    const voters = this.#context.voters()
    // The wall clock is read first, so that a delay between the two readings cannot put it ahead.
    const stepMs = this.#peers.noteOwn(storage.wallMs(), monotonicMs())
    if (Math.abs(stepMs) >= stepMsMin) this.#askedMs = Number.NEGATIVE_INFINITY
    const majority = this.#peers.majority(voters)
    if (this.#awaitsMoreClocks(majority)) return
    this.#clock.setMajority(majority)
    const offsetMs = this.clientMs() - monotonicMs()
    const marginMs = Math.abs(this.#peers.uncertaintyMs(voters))
    this.#watch.compare(this.#peers.known, { lowMs: offsetMs - marginMs, highMs: offsetMs + marginMs })
  }
}

const isTime = (value: unknown): value is number => Number.isSafeInteger(value)

const unconfirmed = 'A majority of the members has not confirmed the time. Try again.'
