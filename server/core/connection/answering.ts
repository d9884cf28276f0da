// Answering: produces the replies to a connection's next group of requests, and reports them to the observers.
//
// The number of reads in a group adapts to the sizes of the values read so far. A group that reads long values therefore
// stays short, which bounds the memory that one connection can make the server use.
import { performance } from 'node:perf_hooks'
import type { CommandDescription } from '../../base/protocol/description.ts'
import { type Reply, sizeOf } from '../../base/protocol/reply.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { dispatch } from '../execute/dispatch.ts'
import { admitBurst, answerGets, oks, refuseBurst, refusedSets } from '../execute/fast-path.ts'
import type { Output } from '../execute/sliced-execution.ts'
import type { Limits } from './limits.ts'
import { type Asker, lookahead } from './lookahead.ts'
import type { Holder, Memory } from './memory.ts'
import type { BarrierOutcome } from './read-barrier.ts'
import type { ReplyWriter } from './reply-writer.ts'
import type { Requests } from './requests.ts'

/** Values count as long when fewer than this many of them fill a slice of replies. */
const longReadsMax = 4
/** The largest factor by which a group may have more reads than the one before it. */
const growthMax = 8
/** So many GETs leave a burst together, so that their keys are loaded from the disk at the same time. */
const singlesMax = 32

/** During CLIENT PAUSE the connection checks each request before it is admitted. */
const oneByOne = { readsMax: 1, writesMax: 1 }

export interface AnsweringContext {
  readonly holder: Holder & { setWaiting(isWaiting: boolean): void }
  readonly writer: ReplyWriter
  readonly limits: Limits
  readonly memory: Memory
  readonly onFault: (error: unknown) => void
}

/** No replies yet. The same group has to be requested again once the read barrier has settled. */
export interface BarrierNeeded {
  readonly barrier: Promise<unknown>
}

export class Answering implements Output, Asker {
  /** The approximate size of the last replies. */
  bytes = 0
  /** Whether the last replies came from reads. The memory of their values has no other user, and can be freed early. */
  isRead = false
  readonly #caller: Caller
  readonly #context: AnsweringContext
  /** The maximum number of reads in the next group. */
  #readsMax: number
  /** The next value is known to be long. */
  #isLongNext = false
  #isLookingUp = false
  #beganMs = 0
  /** The requests whose next GETs are part of the turn's common lookup. */
  #prepared: Requests | undefined
  /** The GETs that wait for a read barrier, and how that barrier ended. */
  #waitingBurst: Burst | undefined
  #barrierOutcome: BarrierOutcome | undefined

  constructor(caller: Caller, context: AnsweringContext) {
    this.#caller = caller
    this.#context = context
    this.#readsMax = context.limits.firstLookupMax
  }

  /** Whether the last values were long, or the next one is. */
  get expectsLong(): boolean {
    return this.#isLongNext || this.#readsMax < longReadsMax
  }

  get hasRoom(): boolean {
    return this.#context.memory.hasRoom
  }

  /** The time of the next requests counts from this call, or from before their wait for a read barrier. */
  begin(): void {
    this.#prepared = undefined
    if (this.#waitingBurst === undefined) this.#beganMs = performance.now()
  }

  barrierCompleted(outcome: BarrierOutcome): void {
    this.#barrierOutcome = outcome
  }

  /** Adds the GETs that come next to the turn's common lookup, unless they have to wait. */
  prepare(requests: Requests): void {
    const { next } = requests
    if (next?.kind !== 'burst' || next.name !== 'GET' || this.expectsLong) return
    const caller = this.#caller
    const { activity } = caller.server
    const isCurrent = caller.reads.isCurrent || (next === this.#waitingBurst && this.#barrierOutcome === 'passed')
    if (!isCurrent || activity.pause.mode !== undefined || caller.repliesToDrop !== 0) return
    if (admitBurst(next, caller) && lookahead.add(next, caller.reads, caller.version, this)) this.#prepared = requests
  }

  lookedUp(burst: Burst, count: number, bytes: Buffer, micros: number): void {
    try {
      this.#prepared?.skip(count)
      const waitedMicros = this.#waitingBurst === undefined ? undefined : this.#share(count)
      this.#prepared = this.#waitingBurst = this.#barrierOutcome = undefined
      this.#finishBurst(burst, count, [{ kind: 'encoded', bytes, count }], waitedMicros ?? micros)
      this.#adapt(count)
      this.#context.writer.addBorrowed(bytes, count)
    } catch (error) {
      this.#context.onFault(error)
    }
  }

  /**
   * Answers the next group of requests, or its beginning; the unanswered rest comes first in the next call. There may
   * be no replies at all. REQUIRES: `requests` is not at its end.
   */
  next(requests: Requests): Reply[] | Promise<Reply[]> | BarrierNeeded {
    const isPause = this.#caller.server.activity.pause.mode !== undefined
    const group = requests.take(
      isPause ? oneByOne : { readsMax: this.#readsMax, writesMax: this.#context.limits.batchMax }
    )
    const outcome = group === this.#waitingBurst ? this.#barrierOutcome : undefined
    this.#waitingBurst = this.#barrierOutcome = undefined
    this.isRead = false
    if (!Array.isArray(group)) {
      return group.name === 'GET' ? this.#startGets(group, requests, outcome) : this.#writeSets(group)
    }
    const replies = dispatch(group, this.#caller, this)
    if (Array.isArray(replies)) return this.#finish(group, replies, requests)
    return replies.then((late) => this.#finish(group, late, requests))
  }

  async lookUp<Result>(isLong: boolean, read: () => Promise<Result>): Promise<Result> {
    const { memory, holder } = this.#context
    this.#isLongNext = isLong
    const admitted = memory.beginLookup(holder)
    if (admitted !== undefined) await admitted
    this.#isLookingUp = true
    try {
      return await read()
    } finally {
      this.#endLookup()
    }
  }

  send(chunks: Reply[]): Promise<void> {
    // A client that takes its reply slowly must not keep others from reading.
    this.#endLookup()
    return this.#context.writer.stream(chunks)
  }

  async wait<Result>(ended: Promise<Result>): Promise<Result> {
    const { holder, writer } = this.#context
    const ranMs = performance.now() - this.#beganMs
    this.#caller.tracking?.answered()
    holder.setWaiting(true)
    try {
      await writer.stream([])
      return await ended
    } finally {
      holder.setWaiting(false)
      // The time of waiting does not count as the time of the request.
      this.#beganMs = performance.now() - ranMs
    }
  }

  #endLookup(): void {
    if (this.#isLookingUp) this.#context.memory.endLookup()
    this.#isLookingUp = this.#isLongNext = false
  }

  #finish(group: readonly AdmittedRequest[], replies: Reply[], requests: Requests): Reply[] {
    if (replies.length < group.length) requests.putBack(group.slice(replies.length))
    const caller = this.#caller
    const micros = this.#share(replies.length)
    for (const observer of caller.server.observers.answered)
      for (let i = 0; i < replies.length; i++)
        observer.answered(group[i] as AdmittedRequest, caller, replies[i] as Reply, micros)
    this.bytes = sizeOf(replies)
    this.isRead = group[0]?.kind === 'read'
    if (this.isRead) this.#adapt(replies.length)
    return replies
  }

  #finishBurst(burst: Burst, count: number, replies: Reply[], micros = this.#share(count)): Reply[] {
    const caller = this.#caller
    const command = caller.server.commands.get(burst.name) as CommandDescription
    const answered = { command, burst, count, replies }
    caller.lastCommand = command
    for (const observer of caller.server.observers.answeredBurst) observer.answeredBurst(answered, caller, micros)
    this.bytes = sizeOf(replies)
    return replies
  }

  /** The time since the last call for each of `count` requests, in microseconds. */
  #share(count: number): number {
    const beganMs = this.#beganMs
    this.#beganMs = performance.now()
    return ((this.#beganMs - beganMs) * 1_000) / Math.max(count, 1)
  }

  #writeSets(burst: Burst): Promise<Reply[]> {
    const count = burst.count - burst.from
    const refused = async (error: unknown) =>
      this.#finishBurst(burst, count, await refusedSets(burst, error, this.#caller))
    const { store, activity } = this.#caller.server
    const { eviction } = activity.quota
    try {
      const written = store.putZeroCopy(burst)
      const due = eviction === undefined ? written : written.then(() => eviction.backpressure())
      return due.then(() => this.#finishBurst(burst, count, [oks(count)]), refused)
    } catch (error) {
      return refused(error)
    }
  }

  #startGets(burst: Burst, requests: Requests, outcome: BarrierOutcome | undefined): Reply[] | BarrierNeeded {
    if (typeof outcome === 'object')
      return this.#finishBurst(burst, burst.count - burst.from, refuseBurst(burst, outcome.error, this.#caller))
    const barrier = outcome === undefined ? this.#caller.reads.barrier() : undefined
    if (barrier === undefined) return this.#runGets(burst, requests)
    this.#waitingBurst = burst
    requests.putBackBurst(burst)
    return { barrier }
  }

  /** A GET that has to wait for the disk, or whose value is long, is taken out of the burst and becomes a request. */
  #runGets(burst: Burst, requests: Requests): Reply[] {
    const { reads, version } = this.#caller
    // The store reads all keys of a call before it knows which values fit, so the call gets no more keys than a group.
    const bounded = { ...burst, count: Math.min(burst.count, burst.from + this.#readsMax) }
    const answered = this.expectsLong ? undefined : answerGets(bounded, reads, version)
    if (answered === undefined) {
      this.bytes = 0
      requests.putBackBurst(burst, Math.min(this.#readsMax, singlesMax))
      return []
    }
    const { reply, next } = answered
    if (next < burst.count) requests.putBackBurst({ ...burst, from: next })
    const replies = this.#finishBurst(burst, next - burst.from, [reply])
    this.#adapt(next - burst.from)
    return replies
  }

  /** Sizes the next group by the average length of the last `count` values. */
  #adapt(count: number): void {
    const { replyBytesMax, lookupMax } = this.#context.limits
    const fitting = Math.floor((replyBytesMax * count) / Math.max(this.bytes, 1))
    // A group with fewer reads than allowed is a small sample of the client's values: it may shrink the next one, not
    // grow it.
    const grown = count < this.#readsMax ? this.#readsMax : this.#readsMax * growthMax
    this.#readsMax = Math.max(1, Math.min(fitting, grown, lookupMax))
  }
}
