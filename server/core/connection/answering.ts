// Answering: produces the replies to a connection's next group of requests, and reports them to the observers.
//
// The number of reads in a group adapts to the sizes of the values read so far. A group that reads long values therefore
// stays short, which bounds the memory that one connection can make the server use.
//
// For example, a client sends 1 000 GETs of values with 1 MB each. After the first replies, each group has one GET, and
// the connection sends its reply before it reads the next value. With values of 100 bytes, each group may have eight times
// the reads of the one before, up to a limit.
//
// The replies to a chunk of input are sent together, which saves system calls. But if its groups wait one after the other, as
// for a slow disk, the finished replies are sent before the next wait, because a client gives up after a long silence.
//
// One group runs at a time: `#pending` holds it if it is a burst, and `#group` otherwise. Three flags carry the outcome of
// a group to later ones. For example, a leader gets `GET a`, `SELECT 1` and `GET b` in one chunk, as three groups. The first
// waits for a read barrier. `GET b` had arrived before that wait began, so the barrier also shows every write that it
// must see. `isConfirmed` records this, and it needs no barrier of its own. A commit on this member does the same. The
// flag is cleared by the next chunk, and by a request that may write, because that write may run on another member. But
// suppose that a closed connection still had writes to run when the first group began to wait. These may be committed after
// the barrier, and later reads must see them. Then `#mayConfirm` is false, and the next group waits again. The third flag
// concerns a mixed group, such as `SET a 1`, `GET long`, `SET b 2`. Its job may end before the GET, whose value is too long,
// and the same group would end there again. So `#hasMixingFailed` lets the GET run in a group of reads.
import { performance } from 'node:perf_hooks'
import { turn } from '../../base/net/turn.ts'
import { errorReply, type Reply, sizeOf } from '../../base/protocol/reply.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import type { Caller, Transaction } from '../commands/base/caller.ts'
import type { AdmittedRequest, ResolvedCommand } from '../commands/base/command.ts'
import { dispatch } from '../execute/dispatch.ts'
import { isRefusalOfSection } from '../execute/errors.ts'
import {
  type Asker,
  answerGets,
  type Encoded,
  gatherGets,
  isShort,
  mayHandBack,
  refusedBurst,
  storeGatheredSets,
  storeSets
} from '../execute/fast-path.ts'
import type { Output } from '../execute/sliced-execution.ts'
import { completeTransactions } from '../execute/transaction.ts'
import { mayWait } from '../execute/waiting.ts'
import { phases } from '../services/key-claims.ts'
import type { Limits } from './limits.ts'
import type { Holder, Memory } from './memory.ts'
import type { ReplyReservation } from './reply-reservation.ts'
import type { ReplyWriter } from './reply-writer.ts'
import type { Requests, Sharing } from './requests.ts'
import type { Unanswered } from './used-keys.ts'
import type { WriteOrder } from './write-order.ts'

/** Values count as long when fewer than this many of them fill a slice of replies. */
const longReadsMax = 4
/** The largest factor by which a group may have more requests than the one before it. */
const growthMax = 8
/** If the fast path cannot answer a GET of a burst, up to this many GETs from that one on become ordinary requests. */
const singlesMax = 32
/** This many requests may always share a wait. */
const sharingMin = 32
/**
 * Finished replies are kept for later ones only this long. Without syncs, a group mostly waits for the other connections of
 * a turn, and further system calls would slow down a server that is already busy.
 */
const unsentMsMax = { synced: 5, unsynced: 50 } as const

const writesAfterCommit = ({ kind, command }: AdmittedRequest): boolean => kind === 'serve' && command.isWrite

/** The part of a connection that takes the replies. */
export interface Asking extends Holder {
  readonly caller: Caller
  readonly reservation: ReplyReservation
  readonly hasInput: boolean
  readonly isGone: boolean
  setWaiting(isWaiting: boolean): void
  /** Its decoded requests wait for something that may never happen, so they must not keep others from running. */
  stopCounting(): void
  /** Continues after replies that were not ready at once. It takes them from `finish`, which may throw. */
  readonly resume: (finish: () => Reply[]) => void
  /** Ends the connection after an internal error. */
  readonly abandon: (error: unknown) => void
}

/** A burst that is being answered. */
interface Pending {
  readonly requests: Requests
  readonly command: ResolvedCommand
  /** All of it, of which the store may get only the first GETs. */
  readonly whole: Burst
  readonly asked: Burst
  /** The wait for a read barrier counts as time of the requests. */
  hasWaited: boolean
}

export class Answering implements Output, Asker {
  /** The approximate size of the last replies. */
  bytes = 0
  /** Whether the last replies came from reads. @see ReplyWriter.add */
  isRead = false
  isConfirmed = false
  isInLongPipeline = false
  readonly #caller: Caller
  readonly #connection: Asking
  readonly #writer: ReplyWriter
  readonly #order: WriteOrder
  readonly #limits: Limits
  readonly #memory: Memory
  /** Whether writes wait for the store, so that other requests share their wait. */
  readonly #isSynced: boolean
  #mayConfirm = false
  #hasMixingFailed = false
  /** The maximum number of reads in the next group. */
  #readsMax: number
  /** The maximum number of requests that share a wait in the next mixed group. */
  #sharingMax: number
  /** The next value is known to be long. */
  #isLongNext = false
  #isLookingUp = false
  #beganMs = 0
  /** The time of the running requests, if they have been timed apart from those of other connections. */
  #ranMs: number | undefined
  #isLast = false
  #pending: Pending | undefined
  /** The group whose replies are awaited, and the transaction that it may execute. */
  #group: readonly AdmittedRequest[] | undefined
  #transaction: Transaction | undefined

  constructor(connection: Asking, writer: ReplyWriter, order: WriteOrder, limits: Limits, memory: Memory) {
    this.#caller = connection.caller
    this.#connection = connection
    this.#writer = writer
    this.#order = order
    this.#limits = limits
    this.#memory = memory
    this.#isSynced = this.#caller.server.store.isAlwaysSynced === true
    this.#readsMax = limits.firstLookupMax
    this.#sharingMax = limits.batchMax
  }

  /** Whether the last values were long, or the next one is. */
  get expectsLong(): boolean {
    return this.#isLongNext || this.#readsMax < longReadsMax
  }

  get hasRoom(): boolean {
    return this.#memory.hasRoom || this.#connection.reservation.isHeld
  }

  /** Only the last requests of the input wait for other connections, so that the rest is served within the turn's time. */
  get mayGather(): boolean {
    return this.#isLast && turn.isServing
  }

  get burst(): Burst {
    return (this.#pending as Pending).asked
  }

  get running(): readonly Unanswered[] {
    if (this.#pending !== undefined) return [this.#pending.whole]
    return this.#group ?? []
  }

  /** The client has chosen how long the present request may take, as with WAIT or CHANGES, which do not call `wait`. */
  get isOpenEnded(): boolean {
    const command = this.#group?.[0]?.command
    return command !== undefined && (command.name === 'WAIT' || command.flags.includes('blocking'))
  }

  get queued(): readonly AdmittedRequest[] | undefined {
    return (this.#transaction ?? this.#caller.transaction)?.requests as AdmittedRequest[] | undefined
  }

  /** @see Link.decided. A job that is only a part of a command, as of MIGRATE, does not count. */
  decided(requests: readonly AdmittedRequest[], count: number): void {
    if (requests !== this.#group && requests[0]?.transaction?.requests.some(writesAfterCommit) !== false) return
    // A member's reads see a write only after its commit.
    this.#order.placed(count, this.#caller.server.store.cluster === undefined ? phases.visible : phases.placed)
  }

  /** The time of the next requests counts from this call. */
  begin(): void {
    this.#beganMs = performance.now()
  }

  confirm(): void {
    this.isConfirmed ||= this.#mayConfirm
  }

  ranFor(ms: number): void {
    this.#ranMs = ms
  }

  /**
   * Answers the next group of requests, or its beginning; the unanswered rest comes first in the next call. There may
   * be no replies at all. Returns undefined if it will call `resume` with them. With `isSingly` a group has one request,
   * so that the connection can check each before it runs. After a promise, which waits for closed connections, the call
   * has to be repeated.
   */
  next(requests: Requests, isSingly: boolean): Reply[] | Promise<undefined> | undefined {
    const { next } = requests
    const sharing = isSingly ? 'nothing' : this.#sharing
    const command = requests.takeBurst(sharing)
    this.isInLongPipeline = requests.isInLongPipeline
    this.#hasMixingFailed = false
    this.isRead = false
    if (command !== undefined) {
      const burst = next as Burst
      if (burst.name === 'GET' && this.#connection.isGone) return this.#skip(burst.count - burst.from)
      const earlier = this.#order.waitFor(burst)
      if (earlier !== undefined) {
        requests.putBackBurst(burst)
        return earlier
      }
      this.#isLast = requests.isAtEnd && !this.#connection.hasInput
      if (this.#isSynced) this.#beginWait(burst.name === 'SET')
      return this.#startBurst(burst, command, requests) ?? this.#beforeWait(requests, 1)
    }
    const { batchMax } = this.#limits
    const alike = isSingly ? requests.take(1, 1) : requests.take(this.#readsMax, batchMax)
    const group = isSingly ? alike : requests.mix(alike, batchMax, sharing, this.#sharingMax)
    if (group[0]?.kind === 'read' && this.#connection.isGone && !mayWait(group[0])) return this.#skip(group.length)
    const earlier = this.#order.waitFor(group)
    if (earlier !== undefined) {
      requests.putBack(group)
      return earlier
    }
    this.#isLast = requests.isAtEnd && !this.#connection.hasInput
    if (group[0]?.kind !== 'read') storeGatheredSets()
    this.#group = group
    this.#transaction = this.#caller.transaction
    const replies = this.#dispatch(group)
    if (Array.isArray(replies)) return this.#finish(group, replies, requests)
    replies.then((late) => this.#connection.resume(() => this.#finish(group, late, requests)), this.#connection.abandon)
    return this.#beforeWait(requests, group.length)
  }

  answered(reply: Encoded | undefined, micros?: number): void {
    const pending = this.#pending as Pending
    const { whole, asked, hasWaited } = pending
    if (this.#isSynced && (hasWaited || whole.name === 'SET')) this.confirm()
    if (whole.name === 'GET') {
      // A value of another connection may have ended the common lookup.
      this.#connection.resume(() =>
        this.#finishGets(pending, reply ?? answerGets(asked, this.#caller), hasWaited ? undefined : micros)
      )
      return
    }
    const finish = () =>
      this.#connection.resume(() => this.#finishBurst(pending, whole.count - whole.from, [reply as Reply]))
    const backpressure = this.#caller.server.activity.backpressure()
    if (backpressure === undefined) finish()
    else backpressure.then(finish, this.#connection.abandon)
  }

  reject(error: unknown): void {
    const pending = this.#pending as Pending
    refusedBurst(pending.whole, error, this.#caller).then(
      (replies) => this.#connection.resume(() => this.#finishBurst(pending, replies.length, replies)),
      this.#connection.abandon
    )
  }

  async lookUp<Result>(isLong: boolean, read: () => Promise<Result>): Promise<Result> {
    this.#isLongNext = isLong
    const admitted = this.#memory.beginLookup(this.#connection)
    if (admitted !== undefined) await admitted
    this.#isLookingUp = true
    try {
      return await read()
    } finally {
      this.#endLookup()
    }
  }

  async send(chunks: Reply[], heldBytes?: number): Promise<void> {
    // A client that takes its reply slowly must not keep others from reading.
    this.#endLookup()
    const { reservation } = this.#connection
    if (!reservation.isHeld) return this.#writer.stream(chunks, heldBytes)
    // The writer counts these chunks, and the next ones will have about their size.
    const bytes = sizeOf(chunks) + (heldBytes ?? 0)
    const sent = this.#writer.stream(chunks, heldBytes)
    reservation.reserve(0, false, true)
    await sent
    reservation.reserve(bytes, false, true)
  }

  async wait<Result>(ended: Promise<Result>): Promise<Result> {
    const ranMs = performance.now() - this.#beganMs
    this.#caller.tracking?.answered()
    this.#connection.stopCounting()
    if (this.#connection.reservation.isHeld) this.#connection.reservation.release()
    this.#connection.setWaiting(true)
    try {
      await this.#writer.stream([])
      return await ended
    } finally {
      this.#connection.setWaiting(false)
      // The time of waiting does not count as the time of the request.
      this.#beganMs = performance.now() - ranMs
    }
  }

  get #sharing(): Sharing {
    if (this.#hasMixingFailed) return 'failed'
    const { reads, server, tracking } = this.#caller
    // The job of a tracking client runs alone and saves after each request, so its reads join only an atomic section.
    if (!this.#isSynced || tracking !== undefined) return 'nothing'
    return !this.isConfirmed && server.store.cluster !== undefined && reads === server.store.reads
      ? 'barrier'
      : 'commit'
  }

  /** Sends the finished replies if they are due. `count` is the most parts in which the waiting group may be answered. */
  #beforeWait(requests: Requests, count: number): undefined {
    const { unsentSinceMs } = requests
    if (unsentSinceMs === undefined && count === 1 && requests.isAtEnd) return
    const nowMs = this.#caller.server.monotonicMs()
    if (unsentSinceMs !== undefined) {
      if (nowMs - unsentSinceMs < (this.#isSynced ? unsentMsMax.synced : unsentMsMax.unsynced)) return
      this.#writer.sendFinished()
    }
    requests.unsentSinceMs = nowMs
  }

  /** A write may run on another member, and only a later barrier or commit shows it here. */
  #beginWait(mayWrite: boolean): void {
    this.#mayConfirm = this.#caller.server.activity.closedConnections.isEmpty
    if (mayWrite) this.isConfirmed = false
  }

  #dispatch(group: readonly AdmittedRequest[]): Reply[] | Promise<Reply[]> {
    const { kind, command } = group[0] as AdmittedRequest
    if (this.#isSynced) this.#beginWait(kind === 'write' || (kind === 'serve' && (command.isWrite || !command.isFast)))
    const replies = dispatch(group, this.#caller, this)
    if (kind !== 'write' || group.every(({ transaction }) => transaction === undefined)) return replies
    return Promise.resolve(replies).then((late) => completeTransactions(group, late, this.#caller))
  }

  /** Leaves out reads whose replies could not be sent. */
  #skip(count: number): Reply[] {
    this.#order.answered(count)
    this.bytes = 0
    return []
  }

  #endLookup(): void {
    if (this.#isLookingUp) this.#memory.endLookup()
    this.#isLookingUp = this.#isLongNext = false
  }

  #finish(group: readonly AdmittedRequest[], replies: Reply[], requests: Requests): Reply[] {
    const [first] = replies
    const refusal = isRefusalOfSection(first) ? errorReply(first.message, first.code) : undefined
    if (refusal !== undefined) replies.length = 0
    this.#group = this.#transaction = undefined
    this.#order.answered(replies.length)
    this.#hasMixingFailed = replies.length === 0 || group[replies.length]?.original?.kind === 'read'
    if (replies.length < group.length) requests.putBack(group.slice(replies.length))
    if (replies.length === 0) requests.divideSection(refusal)
    const caller = this.#caller
    const micros = this.#share(replies.length)
    for (const observer of caller.server.observers.always.answered) observer.answered(group, replies, caller, micros)
    this.bytes = sizeOf(replies)
    this.isRead = group[0]?.kind === 'read'
    if (this.isRead) this.#adapt(replies.length)
    if (this.#isSynced) this.#adaptSharing(group, replies.length)
    return replies
  }

  /** A follower sends the unanswered rest of a mixed group again. So after a job that has ended early, the next groups are shorter. */
  #adaptSharing(group: readonly AdmittedRequest[], answered: number): void {
    const isCut = answered < group.length && group.some(({ original }) => original !== undefined)
    const next = isCut ? Math.max(sharingMin, 2 * answered) : Math.max(this.#sharingMax, growthMax * answered)
    this.#sharingMax = Math.min(next, this.#limits.batchMax)
  }

  /** The time since the last call for each of `count` requests, in microseconds. */
  #share(count: number): number {
    const nowMs = performance.now()
    const ms = this.#ranMs ?? nowMs - this.#beganMs
    this.#beganMs = nowMs
    this.#ranMs = undefined
    return (ms * 1_000) / Math.max(count, 1)
  }

  #startBurst(whole: Burst, command: ResolvedCommand, requests: Requests): Reply[] | undefined {
    const caller = this.#caller
    // The store reads all keys of a call before it knows which values fit, so the call gets no more keys than a group.
    const isWhole = whole.name === 'SET' || whole.count - whole.from <= this.#readsMax
    const asked = isWhole ? whole : { ...whole, count: whole.from + this.#readsMax }
    const pending = { requests, command, whole, asked, hasWaited: false }
    this.#pending = pending
    if (whole.name === 'SET') {
      const { store } = caller.server
      storeSets(this, store, turn.isServing)
      if (!mayHandBack(store)) this.#order.placed(whole.count - whole.from, phases.placed)
      return undefined
    }
    if (this.expectsLong) return this.#finishGets(pending, undefined)
    const barrier = this.isConfirmed ? undefined : caller.reads.barrier()
    pending.hasWaited = barrier !== undefined
    if (pending.hasWaited || (isWhole && this.mayGather && isShort(whole)))
      return void gatherGets(this, caller, barrier)
    return this.#finishGets(pending, answerGets(asked, caller))
  }

  /** A GET that has to wait for the disk, or whose value is long, is taken out of the burst and becomes a request. */
  #finishGets(pending: Pending, reply: Encoded | undefined, micros?: number): Reply[] {
    const { requests, whole } = pending
    if (reply === undefined) {
      this.bytes = 0
      this.#pending = undefined
      requests.putBackBurst(whole, Math.min(this.#readsMax, singlesMax))
      return []
    }
    const next = whole.from + reply.count
    if (next < whole.count) requests.putBackBurst({ ...whole, from: next })
    const replies = this.#finishBurst(pending, reply.count, [reply], micros)
    this.#adapt(reply.count)
    return replies
  }

  #finishBurst({ command, whole }: Pending, count: number, replies: Reply[], micros = this.#share(count)): Reply[] {
    const caller = this.#caller
    const answered = { command, burst: whole, count, replies }
    this.#pending = undefined
    this.#order.answered(count)
    caller.lastCommand = command
    for (const observer of caller.server.observers.always.answeredBurst)
      observer.answeredBurst(answered, caller, micros)
    this.bytes = sizeOf(replies)
    return replies
  }

  /** Sizes the next group by the average length of the last `count` values. */
  #adapt(count: number): void {
    const { replyBytesMax, lookupMax } = this.#limits
    const fitting = Math.floor((replyBytesMax * count) / Math.max(this.bytes, 1))
    // A group with fewer reads than allowed is a small sample of the client's values: it may shrink the next one, not
    // grow it.
    const grown = count < this.#readsMax ? this.#readsMax : this.#readsMax * growthMax
    this.#readsMax = Math.max(1, Math.min(fitting, grown, lookupMax))
  }
}
