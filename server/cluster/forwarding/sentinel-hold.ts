// SentinelHold: keeps the writes of Sentinel clients from being in progress at a former leader when they hear of the new one.
//
// Such a client may close its connections at that moment, and send the unanswered calls to the new leader. A write that
// this member has forwarded would then run twice. Nothing shows which connections belong to such a client, so the hold
// applies to all that were opened while this member was named as the master. sentinel-notices.ts asks for it.
//
//   answer the requests in progress ─▶ clients read the replies ─▶ confirm ─▶ clients hear and act ─▶ release
//
// 1. From the first step until the release, the next write of each connection waits, before it is admitted.
// 2. A pipeline that has begun is answered as a whole, because its client would repeat all of it.
// 3. A connection that its client closes after the confirmation runs no further request. All others go on.
// 4. A hold is never extended, so that clients which stay wait for about a second at most.
//
// A client that pauses its calls before it asks may close its connections later than any hold lasts. Such a client is told
// only when all of its requests are answered, also those that a hold has kept waiting.

import type { ReadonlyRegistry } from '../../../lib/internal/base.ts'
import { sleep, WakeSignal } from '../../../lib/internal/base.ts'
import { type ClusterView, leads } from '../../base/topology/view.ts'
import type { Caller } from '../../core/commands/base/caller.ts'
import { listensToSentinels } from '../../core/commands/cluster/sentinel.ts'
import type { ClientConnection } from '../../core/connection/client-connection.ts'

export interface HoldContext {
  readonly view: ClusterView
  readonly connections: ReadonlyRegistry<ClientConnection>
  readonly nowMs: () => number
  readonly after: (ms: number, call: () => void) => () => void
}

/** A client that has asked just before a change of leader, or has asked a member that lags, connects within this time. */
const connectingMs = 2_000
/** A client with overlapping calls may never pause. After this time it is held behind its present chunk of input. */
const pauseWaitMs = 200
/** A request may run for any time. */
const answerWaitMs = 400
/** The reply and the notice arrive on different connections, which a client may read in either order. */
const readingMs = 50
/** The time that a client has at least to close its connections. A hold lasts for twice as long. */
const closingMs = 250
const pollMs = 10

export class SentinelHold {
  readonly #context: HoldContext
  /** Ends the pauses of a hold. */
  readonly #closing = new WakeSignal()
  /** The connections whose requests in progress are not answered yet. */
  readonly #finishing = new Set<Caller>()
  readonly #waiting = new Map<Caller, () => void>()
  /** The confirmations that are due at the next opportunity. */
  readonly #asked: (() => void)[] = []
  readonly #awaitingRelease: (() => void)[] = []
  /** The connections of the present hold. Until the confirmation, new ones are included. */
  #held: 'all' | Set<Caller> | undefined
  /** The term for which the present hold can be confirmed at once. */
  #confirmedTerm: number | undefined
  #steppedDownMs = Number.NEGATIVE_INFINITY
  #isRunning = false
  #isClosed = false

  constructor(context: HoldContext) {
    this.#context = context
  }

  steppedDown(): void {
    this.#steppedDownMs = this.#context.nowMs()
  }

  /** Resolves when the requests in progress are answered, and further writes wait. */
  async whenHeld(): Promise<void> {
    if (this.#confirmedTerm !== this.#context.view.term && this.#concerned().length > 0) {
      const confirmed = new Promise<void>((resolve) => this.#asked.push(resolve))
      if (!this.#isRunning) void this.#run()
      await confirmed
    }
    // A server that stops holds nothing, and ends each connection with its replies.
    if (this.#isClosed) await this.whenAnswered()
  }

  /** Resolves when each connection has been without an unanswered request. */
  async whenAnswered(): Promise<void> {
    const { nowMs } = this.#context
    const isHeld = ({ caller }: ClientConnection): boolean => this.#waiting.has(caller)
    const isBusy = (one: ClientConnection): boolean => one.isServing || (one.isWaiting ? isHeld(one) : one.expectsInput)
    await readSockets()
    if (this.#concerned().length === 0) return
    let busy = this.#concerned().filter(isBusy)
    for (let sinceMs = nowMs(); busy.length > 0 && nowMs() - sinceMs < pauseWaitMs + answerWaitMs;) {
      await sleep(this.#context, pollMs)
      busy = busy.filter((one) => this.#concerns(one.caller) && isBusy(one))
      if (busy.some(isHeld)) sinceMs = nowMs()
    }
    await sleep(this.#context, readingMs)
  }

  /** Resolves when the clients that have been told have had their time to act. */
  async whenReleased(): Promise<void> {
    if (this.#held instanceof Set) await new Promise<void>((resolve) => this.#awaitingRelease.push(resolve))
  }

  holds(caller: Caller): boolean {
    if (this.#held === undefined || caller.link.language === 'line') return false
    return this.#held === 'all' ? this.#concerns(caller) && !this.#finishing.has(caller) : this.#held.has(caller)
  }

  /** Resolves when a connection that is held may go on. */
  wait(caller: Caller): Promise<void> {
    return new Promise((resolve) => this.#waiting.set(caller, resolve))
  }

  /** Has to be called before the server ends its connections, which would look as if their clients had closed them. */
  close(): void {
    this.#isClosed = true
    this.#release()
    this.#closing.wake()
  }

  #concerned(): ClientConnection[] {
    return [...this.#context.connections.values()].filter(({ caller }) => this.#concerns(caller))
  }

  /** A leader that is asked has not heard of its successor yet. */
  #concerns(caller: Caller): boolean {
    const { link, knowsRedirect, isSentinelClient } = caller
    // The protocol of a connection is not known before its first request.
    const isLine = link.language === 'line' && caller.lastCommand !== undefined
    // A connection that this member has ended still counts, because its client may not have read the last reply.
    if (isLine || link.isOnClusterPort || link.isGone || knowsRedirect) return false
    if (isSentinelClient || listensToSentinels(caller)) return false
    return leads(this.#context.view) || caller.connectedMs <= this.#steppedDownMs + connectingMs
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#asked.length > 0) {
      if (!this.#isClosed) this.#held = 'all'
      await this.#finishRequests()
      await this.#sleep(readingMs)
      this.#confirm()
      await this.#sleep(closingMs)
      this.#confirmedTerm = undefined
      await this.#sleep(closingMs)
      this.#release()
      // The released writes begin before a further hold does.
      await nextTurn()
    }
    this.#isRunning = false
  }

  async #finishRequests(): Promise<void> {
    const busy = this.#concerned().filter(({ isServing, expectsInput }) => isServing || expectsInput)
    const finished = new WakeSignal()
    const stop = this.#closing.listen(() => finished.wake())
    const finish = ({ caller }: ClientConnection): void => {
      if (this.#finishing.delete(caller) && this.#finishing.size === 0) finished.wake()
    }
    let isLate = false
    for (const connection of busy) {
      this.#finishing.add(connection.caller)
      connection.onAnswered = () => {
        if (isLate || !connection.expectsInput) finish(connection)
      }
    }
    if (this.#finishing.size > 0 && !this.#isClosed) await sleep(this.#context, pauseWaitMs, finished)
    isLate = true
    for (const connection of busy) if (!connection.isServing || !this.#concerns(connection.caller)) finish(connection)
    if (this.#finishing.size > 0 && !this.#isClosed) await sleep(this.#context, answerWaitMs, finished)
    for (const connection of busy) connection.onAnswered = undefined
    this.#finishing.clear()
    stop()
  }

  #confirm(): void {
    // A client that has closed its connection by now has not done so for the notice.
    const open = this.#concerned().filter(({ isDraining }) => !isDraining)
    if (!this.#isClosed) this.#held = new Set(open.map(({ caller }) => caller))
    this.#confirmedTerm = this.#context.view.term
    this.#resumeOthers()
    for (const confirm of this.#asked.splice(0)) confirm()
  }

  #release(): void {
    if (this.#held instanceof Set) for (const { link } of this.#held) if (link.isDraining) link.close()
    this.#held = undefined
    this.#resumeOthers()
    for (const resolve of this.#awaitingRelease.splice(0)) resolve()
  }

  #resumeOthers(): void {
    for (const [caller, resume] of this.#waiting) if (!this.holds(caller) && this.#waiting.delete(caller)) resume()
  }

  async #sleep(ms: number): Promise<void> {
    if (!this.#isClosed) await sleep(this.#context, ms, this.#closing)
    await readSockets()
  }
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Timers run before sockets are read. These turns read a request that has arrived, and the end of its connection. */
async function readSockets(): Promise<void> {
  for (let i = 0; i < 3; i++) await nextTurn()
}
