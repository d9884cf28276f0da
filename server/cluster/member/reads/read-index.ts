// ReadIndex: linearizable reads on any member. A read requests the leader's commit index after it began, and waits until
// that entry is applied here. Only one request is in progress at a time; reads that arrive meanwhile share the next
// one.

import { noLeaderTexts } from '../../../base/protocol/not-executed.ts'
import { deadlines, msOf } from '../../../base/topology/deadlines.ts'
import { StoreError } from '../../../core/store/store.ts'
import { WaitingList } from '../../../core/store/waiting-list.ts'
import type { LogIndex, ReadState } from '../../raft/types.ts'

export interface ReadIndexContext {
  /** Requests the commit index from the leader. Returns the id of the request, or undefined if no leader is known. */
  readonly ask: () => number | undefined
  readonly nowMs: () => number
  /** How long the syncs take that a commit waits for. */
  readonly syncMs?: () => number
  /** Calls back at the end of this turn of the event loop. */
  readonly atEnd: (call: () => void) => void
}

/** Reads that arrived together share one promise. It resolves with the commit index that was returned. */
type Reads = WaitingList<PromiseWithResolvers<LogIndex>>

interface Attempt {
  readonly id: number
  readonly atMs: number
}

/** A request whose answer is pending. */
interface Asked {
  /**
   * The attempts of this request. An answer to any of them is valid, because each was sent after the waiting reads
   * arrived. If only the last attempt counted, answers slower than `retryMs` would never be accepted. The list is empty
   * if no leader was known.
   */
  readonly attempts: readonly Attempt[]
  /** When the last attempt was made. */
  readonly atMs: number
  readonly waiting: Reads
}

interface Answered {
  readonly index: LogIndex
  /** When the index was requested. */
  readonly atMs: number
  readonly waiting: Reads
}

/** Reads that arrive within this time share one promise and one timeout. */
const sharedMs = 10
/** An unanswered request is repeated after this time, because it may have been lost. */
const retryMs = 200

export class ReadIndex {
  readonly #context: ReadIndexContext
  #next: Reads = new WaitingList()
  #asked: Asked | undefined
  #closed: Error | undefined
  #isPlanned = false
  /** True during the call of `ask`, whose answer may arrive before its id is known. */
  #isAsking = false
  #earlyAnswers: ReadState[] = []
  /** Answered reads whose entry is not applied yet, in ascending order of the index. */
  #answered: Answered[] = []
  #applied: LogIndex
  /** Every entry that was committed at this time is applied here. */
  #freshMs = Number.NEGATIVE_INFINITY

  constructor(context: ReadIndexContext, applied: LogIndex) {
    this.#context = context
    this.#applied = applied
  }

  /**
   * Resolves with the leader's commit index once that entry is applied. The applied state is then at least as recent as
   * the call. Calls that are answered together usually get the same promise.
   */
  wait(): Promise<LogIndex> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed)
    const sinceMs = this.#context.nowMs()
    const last = this.#next.all.at(-1)
    if (last !== undefined && sinceMs - last.sinceMs < sharedMs) return last.call.promise
    const read = Promise.withResolvers<LogIndex>()
    this.#next.add(read, sinceMs)
    this.#plan()
    return read.promise
  }

  /** The maximum age of the applied state, in milliseconds. */
  get stalenessMs(): number {
    return this.#context.nowMs() - this.#freshMs
  }

  answered(reads: readonly ReadState[]): void {
    if (this.#isAsking) {
      this.#earlyAnswers.push(...reads)
      return
    }
    for (const { id, index } of reads) {
      const asked = this.#asked
      const attempt = asked?.attempts.find((one) => one.id === id)
      if (asked === undefined || attempt === undefined) continue
      this.#asked = undefined
      const answered = { index, atMs: attempt.atMs, waiting: asked.waiting }
      if (index <= this.#applied) this.#settle(answered)
      else {
        this.#answered.push(answered)
        this.#answered.sort((a, b) => a.index - b.index)
      }
    }
    if (this.#next.count > 0) this.#plan()
  }

  applied(index: LogIndex): void {
    this.#applied = index
    let first = this.#answered[0]
    while (first !== undefined && first.index <= index) {
      this.#answered.shift()
      this.#settle(first)
      first = this.#answered[0]
    }
  }

  #settle({ index, atMs, waiting }: Answered): void {
    this.#freshMs = Math.max(this.#freshMs, atMs)
    for (const { call } of waiting.all) call.resolve(index)
  }

  /** The leader may have changed, and a pending answer may never arrive, so the request is repeated at once. */
  leaderChanged(): void {
    if (this.#asked !== undefined) this.#ask(this.#asked.waiting, this.#asked.attempts)
  }

  /** Repeats requests and rejects reads that have timed out. */
  tick(): void {
    const nowMs = this.#context.nowMs()
    const syncMs = this.#context.syncMs?.() ?? 0
    const leaderMs = msOf(deadlines.leader, syncMs)
    const applyMs = msOf(deadlines.apply, syncMs)
    const asked = this.#asked
    if (asked !== undefined) {
      asked.waiting.rejectLate(nowMs, leaderMs, silent)
      if (asked.waiting.count === 0) this.#asked = undefined
      else if (asked.attempts.length === 0 || nowMs - asked.atMs >= retryMs) this.#ask(asked.waiting, asked.attempts)
    }
    this.#next.rejectLate(nowMs, leaderMs, silent)
    for (const { index, waiting } of this.#answered)
      waiting.rejectLate(nowMs, applyMs, () => this.#lagging(index, applyMs))
    this.#answered = this.#answered.filter(({ waiting }) => waiting.count > 0)
    if (this.#next.count > 0) this.#plan()
  }

  /** Rejects all reads, including later ones. */
  close(error: Error): void {
    this.#closed ??= error
    const lists = [this.#next, this.#asked?.waiting, ...this.#answered.map(({ waiting }) => waiting)]
    this.#asked = undefined
    this.#answered = []
    for (const waiting of lists) waiting?.rejectAll(error)
  }

  #plan(): void {
    if (this.#isPlanned || this.#asked !== undefined) return
    this.#isPlanned = true
    this.#context.atEnd(() => {
      this.#isPlanned = false
      if (this.#asked !== undefined || this.#next.count === 0) return
      const waiting = this.#next
      this.#next = new WaitingList()
      this.#ask(waiting)
    })
  }

  /** Sends a request. The answer may arrive during the call of `ask`. */
  #ask(waiting: Reads, before: readonly Attempt[] = []): void {
    const atMs = this.#context.nowMs()
    this.#asked = { attempts: before, atMs, waiting }
    this.#isAsking = true
    const id = this.#context.ask()
    this.#isAsking = false
    if (id !== undefined) this.#asked = { attempts: [...before, { id, atMs }], atMs, waiting }
    const early = this.#earlyAnswers
    this.#earlyAnswers = []
    if (early.length > 0) this.answered(early)
  }

  #lagging(index: LogIndex, waitedMs: number): Error {
    const seconds = Math.floor(waitedMs / 1_000)
    const lag = `This member lags: entry ${index} was committed when the read came, and ${this.#applied} is applied after ${seconds} s.`
    return new StoreError('NO_LEADER', lag)
  }
}

const silent = (): Error => new StoreError('NO_LEADER', noLeaderTexts.silent)
