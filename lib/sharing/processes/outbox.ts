// Outbox: carries the messages of a link to whichever process owns the database, and keeps them until they are answered.
//
// | the owner       | sent requests       | questions           | idle waits      | unsent requests     |
// | says farewell   | go to the next one  | go to the next one  | begin again     | go to the next one  |
// | is gone         | outcome unknown     | go to the next one  | begin again     | go to the next one  |
// | does not answer | outcome unknown     | time out, or stay   | stay            | wait, then time out |
//
// The connection to a silent owner stays open. So if it continues, it runs the old requests before any later one.
// The questions of feeds and indexes stay as long as an owner is only paused, and time out if no process can take over.
//
// While the owner changes, a timeout counts only the time since the last progress (lock-watch.ts).
//
// An idle outbox rests, and sends no pings. The owner may stop meanwhile, so afterwards it is *unconfirmed*: messages are
// held until it has answered a ping.

import { type Cancel, sleep, timerMsMax, WakeSignal } from '../../base/clock.ts'
import { noBytes, noop } from '../../base/empty.ts'
import type { VarveError } from '../../base/errors.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import type { Carrier } from '../rpc/link.ts'
import {
  type Answer,
  keptBytes,
  type Question,
  type Replies,
  type Requests,
  receivedError,
  type SentError,
  type SourceCall
} from '../rpc/messages.ts'
import type { FromOwner, News, NoticeToOwner } from './messages.ts'
import type { Wire } from './wire.ts'

export interface OutboxOptions {
  readonly directory: string
  readonly timeoutMs: number
  readonly onAnswer: (message: Replies | Answer, bytes: Buffer) => void
  readonly onNews: (news: News) => void
  /** There is no connection. `defers`: the last owner has chosen another process. */
  readonly onVacant: (defers: boolean) => void
  /** Is called repeatedly while calls wait for the next owner. */
  readonly onWaiting: () => void
  /** Why no owner was found. */
  readonly obstacle: () => VarveError | undefined
}

interface Unanswered {
  readonly message: Requests | Question<unknown>
  readonly bytes: Uint8Array
  /** For how many ticks it has waited for an owner; undefined if it is sent. */
  ticks: number | undefined
  readonly outlastsPause: (() => boolean) | undefined
}

interface Wait {
  isIdle: boolean
  /** Its caller has asked the owner to end it. */
  isEnding: boolean
  /** After this time, the owner does not begin to serve it. */
  endMs: number
}

/** How long a read waits for an owner that says nothing. It has several steps, so that a pause of this process counts once. */
export const patience = { steps: 10, stepMs: 10 } as const

const tickMsMax = 500
const restAfterMs = 5_000
const interrupted: SentError = { code: 'VARVE_ABORTED', message: 'The owner has left.' }

const keyOf = (message: { readonly id: number } | { readonly question: number }): number =>
  'id' in message ? message.id : -1 - message.question

const waitsOf = (message: Unanswered['message']): number[] =>
  'id' in message
    ? message.calls.flatMap(([call]) => (call.type === 'collection' && call.wait ? call.wait.question : []))
    : []

const endsOf = (message: Unanswered['message']): number[] =>
  'id' in message ? message.calls.flatMap(([call]) => (call.type === 'endWait' ? call.question : [])) : []

const waitsForWrite = (message: Unanswered['message']): boolean =>
  'question' in message && (message.call as SourceCall).type === 'wait'

/** For each result of the requests, the question of its wait, if it has one. */
const waitsByResult = ({ calls }: Requests): (number | undefined)[] =>
  calls.flatMap(([call]) =>
    call.type === 'singles'
      ? Array(call.count).fill(undefined)
      : [call.type === 'collection' ? call.wait?.question : undefined]
  )

export class Outbox implements Carrier {
  /** Whether a caller waits for an answer. */
  isNeeded = false
  /** The number of messages so far. */
  posts = 0
  /** Whether the last owner has left writes that its archive lacks, and no other owner is known. */
  hasBacklog = false
  /** Whether the owner will report its next change, so that its statistics need no pings. */
  mayRest = false
  readonly #options: OutboxOptions
  readonly #unanswered = new Map<number, Unanswered>()
  /** By their questions. */
  readonly #waits = new Map<number, Wait>()
  /** `waitsByResult` of the requests that a silent owner has not answered. It may still refuse these waits. */
  readonly #unconfirmed = new Map<number, (number | undefined)[]>()
  readonly #afterPause = new Set<() => void>()
  // Time is counted in ticks, so that a pause of this process is not taken for one of the owner.
  readonly #alarm = new Alarm(() => this.#tick())
  readonly #ticksMax: number
  #wire: Wire | undefined
  #state: 'vacant' | 'open' | 'unconfirmed' | 'silent' | 'leaving' = 'vacant'
  #isOwner = false
  #isResting = false
  /** For how long there has been nothing to do. */
  #quietMs = 0
  #silentTicks = 0
  #lastTickMs = 0
  #defers = false
  #hasWritten = false
  /** The number of messages from all owners. */
  #received = 0
  #hasConnected = false
  /** It is set while `finish` waits. */
  #finishing: { ticks: number; readonly end: () => void } | undefined

  constructor(options: OutboxOptions) {
    this.#options = options
    this.#ticksMax = Math.max(8, Math.ceil(options.timeoutMs / tickMsMax))
  }

  get isVacant(): boolean {
    return this.#state === 'vacant'
  }

  get isOpen(): boolean {
    return this.#state === 'open' || this.#state === 'unconfirmed'
  }

  get isOwnerPaused(): boolean {
    return this.#silentTicks > this.#ticksMax && this.#expectsOwner
  }

  get #expectsOwner(): boolean {
    const obstacle = this.isVacant ? this.#options.obstacle() : undefined
    return obstacle === undefined || obstacle.code === 'VARVE_OWNER_TIMEOUT'
  }

  checkWait(calledMs: number): void {
    const isOverdue = timers.monotonicMs() - calledMs >= this.#options.timeoutMs
    if (isOverdue && this.#silentTicks > this.#ticksMax) throw receivedError(this.#timeout())
  }

  afterPause(call: () => void): Cancel {
    this.#afterPause.add(call)
    return () => void this.#afterPause.delete(call)
  }

  #endPause(): void {
    for (const call of this.#afterPause) call()
    this.#afterPause.clear()
  }

  connect(wire: Wire, hello: NoticeToOwner, isOwner: boolean): void {
    this.#wire = wire
    this.#isOwner = isOwner
    this.#hasConnected = true
    this.#silentTicks = 0
    this.#defers = this.#hasWritten = this.hasBacklog = false
    wire.keepAlive(this.isNeeded)
    wire.start(
      (text, bytes) => this.#receive(JSON.parse(text), bytes),
      (isAllRead) => this.#noteClosed(isAllRead)
    )
    this.notify(hello)
    this.#open()
    this.#setAlarm()
  }

  /** Lets calls time out although no owner has ever answered. */
  beginWithoutOwner(): void {
    this.#setAlarm()
  }

  /** The lock has changed hands, or its holder has written files. */
  noteProgress(): void {
    if (!this.#isChanging) return
    this.#silentTicks = 0
    for (const one of this.#unanswered.values()) if (one.ticks !== undefined) one.ticks = 0
    if (this.#finishing !== undefined) this.#finishing.ticks = 0
  }

  get #isChanging(): boolean {
    return this.#state === 'vacant' || this.#state === 'leaving'
  }

  /**
   * Resolves to true when `answer` has settled, or to false as soon as the owner seems to be blocked. It keeps the process
   * alive meanwhile, so the questions behind `answer` need not.
   */
  async awaitUnlessBlocked(answer: Promise<unknown>): Promise<boolean> {
    const settled = new WakeSignal()
    let isSettled = false
    const onSettled = (): void => {
      isSettled = true
      settled.wake()
    }
    answer.then(onSettled, onSettled)
    for (let steps = 0; this.#hasConnected && !this.isOwnerPaused && steps < patience.steps;) {
      const received = this.#received
      await sleep(keepAliveTimers, patience.stepMs, settled)
      if (isSettled) return true
      steps = received !== this.#received || this.#isChanging || this.#isOwner ? 0 : steps + 1
      if (steps === 1) this.notify({ notice: 'ping' })
    }
    return false
  }

  post(message: Unanswered['message'], bytes: Uint8Array, outlastsPause?: () => boolean): void {
    const unanswered = { message, bytes: keptBytes(bytes), ticks: 0, outlastsPause }
    this.posts++
    this.#quietMs = 0
    this.wake()
    this.#unanswered.set(keyOf(message), unanswered)
    if (this.#state === 'open') this.#send(unanswered)
    else this.#noteEnds(message)
  }

  /** Ends a rest, at least until the owner has answered a ping with its statistics. */
  wake(): void {
    if (!this.#isResting) return
    this.#isResting = false
    this.#alarm.clear()
    this.#setAlarm()
    if (this.#state !== 'open' || this.#isOwner) return
    this.#state = 'unconfirmed'
    this.notify({ notice: 'ping' })
  }

  #noteEnds(message: Unanswered['message']): void {
    if (this.#waits.size === 0) return
    for (const question of endsOf(message)) {
      const wait = this.#waits.get(question)
      if (wait !== undefined) wait.isEnding = true
    }
  }

  keepAlive(isOn: boolean): void {
    this.isNeeded = isOn
    this.#wire?.keepAlive(isOn)
    if (isOn && this.isVacant) this.#options.onVacant(false)
  }

  /** Does nothing without a connection. */
  notify(notice: NoticeToOwner): void {
    this.#wire?.send(JSON.stringify(notice), noBytes)
  }

  #open(): void {
    this.#state = 'open'
    for (const unanswered of this.#unanswered.values()) if (unanswered.ticks !== undefined) this.#send(unanswered)
    this.#endPause()
  }

  #send(unanswered: Unanswered): void {
    this.#wire?.send(JSON.stringify(unanswered.message), unanswered.bytes)
    // The owner was gone already, so the message waits for the next one.
    if (this.#wire?.isWritable !== true) return
    unanswered.ticks = undefined
    this.#hasWritten ||= 'id' in unanswered.message
    for (const question of waitsOf(unanswered.message))
      this.#waits.set(question, { isIdle: false, isEnding: false, endMs: Number.POSITIVE_INFINITY })
    this.#noteEnds(unanswered.message)
  }

  #receive(message: FromOwner, bytes: Buffer): void {
    this.#received++
    if (this.#state !== 'leaving') this.#silentTicks = 0
    if (this.#state === 'silent' || this.#state === 'unconfirmed') this.#open()
    if ('id' in message) this.#confirmWaits(message)
    if (!('notice' in message)) this.#answer(message, bytes)
    else if (message.notice === 'farewell') this.#noteFarewell(message.defers, message.hasBacklog)
    else if (message.notice !== 'idle') this.#options.onNews(message)
    else this.#noteIdle(message)
  }

  #noteIdle({ wait: question, isIdle, leftMs }: Extract<FromOwner, { notice: 'idle' }>): void {
    const wait = this.#waits.get(question)
    if (wait === undefined) return
    wait.isIdle = isIdle
    if (leftMs !== undefined) wait.endMs = timers.monotonicMs() + leftMs
  }

  #confirmWaits({ id, results }: Replies): void {
    const questions = this.#unconfirmed.get(id)
    if (questions === undefined) return
    this.#unconfirmed.delete(id)
    for (const [i, question] of questions.entries()) {
      const error = results[i]
      if (question !== undefined && typeof error === 'object' && error !== null) this.#answer({ question, error })
    }
  }

  #answer(message: Replies | Answer, bytes: Buffer = noBytes): void {
    if ('question' in message) this.#waits.delete(message.question)
    this.#unanswered.delete(keyOf(message))
    this.#options.onAnswer(message, bytes)
  }

  #fail({ message }: Unanswered, error: SentError): void {
    if ('question' in message) this.#answer({ question: message.question, error })
    else {
      // A wait that stays counts as begun, so that the reads behind it go on.
      const questions = waitsByResult(message)
      const results = questions.map((question) => (question !== undefined && this.#waits.has(question) ? null : error))
      if (results.includes(null)) this.#unconfirmed.set(message.id, questions)
      this.#answer({ id: message.id, results, timeMs: 0 })
    }
  }

  #noteFarewell(defers: boolean, hasBacklog = false): void {
    this.hasBacklog = hasBacklog
    this.#state = 'leaving'
    this.wake()
    this.#defers = defers
    for (const unanswered of this.#unanswered.values()) {
      unanswered.ticks ??= 0
      for (const question of waitsOf(unanswered.message)) this.#waits.delete(question)
    }
    for (const question of this.#waits.keys()) this.#answer({ question, error: interrupted })
  }

  #noteClosed(isAllRead: boolean): void {
    const unknown = this.#unknown('has ended before it answered')
    this.#wire = undefined
    this.#state = 'vacant'
    this.wake()
    this.#unconfirmed.clear()
    for (const [question, { isIdle }] of this.#waits)
      this.#answer({ question, error: isIdle && isAllRead ? interrupted : unknown })
    for (const unanswered of this.#unanswered.values()) {
      if (unanswered.ticks === undefined && 'id' in unanswered.message) this.#fail(unanswered, unknown)
      else unanswered.ticks ??= 0
    }
    this.#finishing?.end()
    this.#options.onVacant(this.#defers)
  }

  #setAlarm(): void {
    this.#alarm.set(this.#options.timeoutMs / this.#ticksMax)
  }

  #tick(): void {
    if (this.#isResting) this.wake()
    else if (this.#beginRest()) return
    this.#setAlarm()
    this.#silentTicks++
    if (this.#isChanging && (this.#unanswered.size > 0 || this.#finishing !== undefined)) this.#options.onWaiting()
    if (this.#finishing !== undefined && ++this.#finishing.ticks > this.#ticksMax) this.#finishing.end()
    if (this.#state !== 'open') this.#expireUnsent()
    else if (this.#silentTicks === 1) this.notify({ notice: 'ping' })
    if (this.isOpen && this.#silentTicks > this.#ticksMax) this.#state = 'silent'
    if (this.#state === 'silent') this.#expireSent()
    if (!this.isOwnerPaused) this.#endPause()
    this.#lastTickMs = timers.monotonicMs()
  }

  #beginRest(): boolean {
    const { timeoutMs } = this.#options
    this.#quietMs = this.mayRest && this.#finishing === undefined ? this.#quietMs + timeoutMs / this.#ticksMax : 0
    if (this.#quietMs < restAfterMs || this.#state !== 'open' || this.#silentTicks > 0) return false
    for (const { message } of this.#unanswered.values()) if (!waitsForWrite(message)) return false
    let endMs = Number.POSITIVE_INFINITY
    for (const wait of this.#waits.values()) endMs = Math.min(endMs, wait.isIdle && !wait.isEnding ? wait.endMs : 0)
    // When the time of a wait is over, it has to be known whether the owner is paused.
    const restMs = endMs - timers.monotonicMs() - timeoutMs - 2 * tickMsMax
    if (restMs <= 0) return false
    if (restMs !== Number.POSITIVE_INFINITY) this.#alarm.set(restMs)
    this.#isResting = true
    return true
  }

  #expireUnsent(): void {
    for (const one of this.#unanswered.values()) {
      if (one.ticks === undefined) continue
      one.ticks = this.#expectsOwner && one.outlastsPause?.() === true ? 0 : one.ticks + 1
      if (one.ticks > this.#ticksMax) this.#fail(one, this.#timeout())
    }
  }

  #expireSent(): void {
    const unknown = this.#unknown(`has not answered for ${this.#options.timeoutMs} ms (ownerTimeoutMs)`)
    const ends: Requests = { id: Number.MAX_SAFE_INTEGER, calls: [], names: {} }
    for (const [question, { isIdle, isEnding, endMs }] of this.#waits) {
      // The socket was read since the last tick, so a notice from before `endMs` would have arrived.
      const isOver = isIdle && endMs < this.#lastTickMs
      if (!isOver && !isEnding) continue
      ends.calls.push([{ type: 'endWait', question }, false, 0, false])
      this.#answer({ question, error: isOver ? interrupted : unknown })
    }
    if (ends.calls.length > 0) this.#wire?.send(JSON.stringify(ends), noBytes)
    for (const one of this.#unanswered.values()) {
      if (one.ticks === undefined && one.outlastsPause?.() !== true)
        this.#fail(one, 'id' in one.message ? unknown : this.#timeout())
    }
  }

  #unknown(what: string): SentError {
    const { directory } = this.#options
    const message = `Process ${this.#wire?.peerPid}, the owner of ${directory}, ${what}, so the outcome of this call is unknown. Repeat it only if a second execution does no harm.`
    return { code: 'VARVE_OUTCOME_UNKNOWN', message, file: directory }
  }

  #timeout(): SentError {
    const { directory, timeoutMs, obstacle } = this.#options
    const reason = this.isVacant
      ? (obstacle()?.message ?? 'The next owner is still opening the database.')
      : `Process ${this.#wire?.peerPid} is stopped, hangs or is still closing. Let it continue, or end it.`
    const message = `No owner of ${directory} has answered within ${timeoutMs} ms (ownerTimeoutMs), and this call has written nothing. ${reason}`
    return { code: 'VARVE_OWNER_TIMEOUT', message, file: directory }
  }

  /** Precedes `close`. Resolves when the owner has synced the writes of this process, has ended, or does not answer. */
  async finish(): Promise<void> {
    if (!this.#hasWritten || this.isVacant || this.#state === 'silent') return
    this.notify({ notice: 'closing' })
    this.wake()
    const cancelKeepAlive = timers.after(timerMsMax, noop, true)
    await new Promise<void>((end) => (this.#finishing = { ticks: 0, end }))
    cancelKeepAlive()
  }

  close(): void {
    this.#alarm.end()
    this.#wire?.destroy()
  }
}
