// Link: the calls of a thread or process to the owner. The requests of one turn of the event loop share a message.

import type { Cancel } from '../../base/clock.ts'
import { noBytes, noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { Batch } from '../../bytes/batch.ts'
import { operationsOf } from '../../bytes/batch-reader.ts'
import { textOfKey } from '../../bytes/codec.ts'
import { frameStartBytes } from '../../bytes/frame.ts'
import { limits } from '../../options/options.ts'
import {
  type Call,
  copiedBytesMax,
  keptBytes,
  type Question,
  type Replies,
  type Requests,
  type Result,
  receivedError,
  type Answer as SourceAnswer,
  type SourceCall
} from './messages.ts'

/** Takes the messages of a link to the owner. */
export interface Carrier {
  /** Whether the owner has not answered for `ownerTimeoutMs`, but may still continue. */
  readonly isOwnerPaused?: boolean
  /** Throws if no owner answers, and a call that has sent nothing has waited for `ownerTimeoutMs` already. */
  checkWait?(calledMs: number): void
  /** Calls back once, when `isOwnerPaused` has become false. */
  afterPause?(call: () => void): Cancel
  /**
   * The bytes may change after the call, so a carrier that needs them later calls `keptBytes`. While `outlastsPause` is
   * true, a paused owner causes no timeout.
   */
  post(message: Requests | Question<unknown>, bytes: Uint8Array, outlastsPause?: () => boolean): void
  /** While on, the thread does not end. */
  keepAlive(isOn: boolean): void
}

export interface LinkOptions {
  readonly carrier: Carrier
  /** true: every write waits for the disk. */
  readonly isDurable: boolean
  /** Called with the owner's time, before the callers get their answers. */
  readonly onReplies: (timeMs: number) => void
}

interface Waiter {
  readonly resolve: (result: Result | undefined) => void
  readonly reject: (error: Error) => void
}

interface OpenQuestion {
  readonly resolve: (answer: [result: unknown, bytes: Buffer]) => void
  readonly reject: (error: Error) => void
  readonly keepsAlive: boolean
}

export const ownerClosed = (): VarveError =>
  new VarveError('VARVE_CLOSED', 'The database is closed: the thread that owns it has closed it, or has ended.')

const writesNothing = ([call]: Requests['calls'][number]): boolean =>
  call.type === 'endWait' || (call.type === 'collection' && call.request.name === 'readAfter')

export class Link {
  readonly reads = new WaitingReads()
  readonly #options: LinkOptions
  #batch = new Batch()
  #open: Requests = { id: 0, calls: [], names: {} }
  #waiters: Waiter[] = []
  /** The callers of the unanswered messages, by the ids of these. */
  readonly #sent = new Map<number, Waiter[]>()
  readonly #asked = new Map<number, OpenQuestion>()
  readonly #later = new Map<number, OpenQuestion>()
  #whenNoneLater: (() => void) | undefined
  #nextQuestion = 0
  #answered: Promise<unknown> = Promise.resolve()
  /** The ids in `#sent` for which `drain` does not wait. */
  readonly #withoutWrites = new Set<number>()
  /** Resolves when the messages that wait for `reads` are posted; undefined if there are none. */
  #held: Promise<void> | undefined
  #refusal: Error | undefined

  constructor(options: LinkOptions) {
    this.#options = options
  }

  get carrier(): Carrier {
    return this.#options.carrier
  }

  /** Sends a call with the operations that `each` writes. `begun` is a batch that already contains operations. */
  request<Answer>(call: Call, sync: boolean, each: (batch: Batch) => void = noop, begun?: Batch): Promise<Answer> {
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal)
    if (begun === undefined) this.#batch.beginBatch()
    else this.#send()
    const batch = begun ?? this.#batch
    const mark = batch.mark()
    try {
      each(batch)
    } catch (error) {
      batch.rewind(mark)
      throw error
    } finally {
      batch.endBatch()
    }
    this.#batch = batch
    const isShrinking = batch.puts === (begun === undefined ? mark.puts : 0)
    this.#open.calls.push([call, sync || this.#options.isDurable, batch.payloadBytes, isShrinking])
    return this.#join()
  }

  /** `request` for one put or delete in a stored space. */
  single(sync: boolean, add: (batch: Batch) => void): Promise<void> {
    const last = this.#open.calls.at(-1)
    if (this.#refusal !== undefined || last?.[0].type !== 'singles' || last[1] !== (sync || this.#options.isDurable))
      return this.request({ type: 'singles', count: 1 }, sync, add)
    try {
      add(this.#batch)
    } finally {
      this.#batch.endBatch()
    }
    last[0].count++
    last[2] = this.#batch.payloadBytes
    return this.#join()
  }

  #join<Answer>(): Promise<Answer> {
    const count = this.#waiters.length + 1
    const answer = new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }))
    if (count >= limits.slicedOperations || this.#batch.payloadBytes >= limits.slicedBytes) this.#send()
    else if (count === 1) void Promise.resolve().then(() => this.#send())
    return answer as Promise<Answer>
  }

  /** Sends a question, after the earlier requests. The thread may end while it only waits for a write or closes a reader. */
  ask<Answer, Asked extends { readonly type: string } = SourceCall>(
    call: Asked,
    outlastsPause?: () => boolean,
    keepsAlive = call.type !== 'wait' && call.type !== 'close'
  ): Promise<[result: Answer, bytes: Buffer]> {
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal)
    const { carrier } = this.#options
    this.#send()
    const message = { question: this.#nextQuestion++, call }
    if (keepsAlive) carrier.keepAlive(true)
    this.#post(message, noBytes, outlastsPause)
    const answer = new Promise((resolve, reject) => this.#asked.set(message.question, { resolve, reject, keepsAlive }))
    return answer as Promise<[Answer, Buffer]>
  }

  /**
   * Lets `send` make a request whose outcome comes later, as the answer to a question. The requests after it do not
   * wait for that outcome, but `close` does.
   */
  later<Answer>(send: (question: number) => Promise<unknown>): Promise<Answer> {
    const question = this.#nextQuestion++
    const sent = send(question)
    const answer = new Promise<[unknown, Buffer]>((resolve, reject) => {
      this.#later.set(question, { resolve, reject, keepsAlive: true })
      sent.catch((error: Error) => {
        this.#later.delete(question)
        reject(error)
        if (this.#refusal === undefined) this.#afterAnswers()
        else if (this.#later.size === 0) this.#whenNoneLater?.()
      })
    })
    return answer.then(([result]) => result as Answer)
  }

  /** Tells the owner the name behind a provisional id. REQUIRES: called by `each` of a request. */
  name(id: number, name: string): void {
    this.#open.names[id] = name
  }

  #send(): void {
    const { carrier } = this.#options
    const requests = this.#open
    const waiters = this.#waiters
    const batch = this.#batch
    if (waiters.length === 0) return
    this.#open = { id: requests.id + 1, calls: [], names: {} }
    this.#waiters = []
    if (requests.calls.every(writesNothing)) this.#withoutWrites.add(requests.id)
    else {
      const answered = new Promise((resolve) => waiters.push({ resolve, reject: resolve }))
      this.#answered = this.#answered.then(() => answered)
    }
    if (this.#sent.size === 0) carrier.keepAlive(true)
    this.#sent.set(requests.id, waiters)
    const payload = batch.frame.subarray(frameStartBytes, frameStartBytes + batch.payloadBytes)
    this.#post(requests, payload)
    if (payload.length > copiedBytesMax) this.#batch = new Batch()
    else batch.reset()
  }

  #post(message: Requests | Question<unknown>, bytes: Uint8Array, outlastsPause?: () => boolean): void {
    const { carrier } = this.#options
    const reading = this.reads.before(bytes)
    if (reading === undefined && this.#held === undefined) {
      carrier.post(message, bytes, outlastsPause)
      return
    }
    const kept = keptBytes(bytes)
    const held: Promise<void> = Promise.resolve(this.#held).then(async () => {
      // Beside a paused owner, the timeouts of the held messages would add up.
      if (carrier.isOwnerPaused !== true) await reading
      if (this.#held === held) this.#held = undefined
      const isAwaited = 'id' in message ? this.#sent.has(message.id) : this.#asked.has(message.question)
      if (isAwaited) carrier.post(message, kept, outlastsPause)
    })
    this.#held = held
  }

  /** Resolves when all earlier writes are answered; undefined if there are none. */
  drain(): Promise<unknown> | undefined {
    if (this.#waiters.length > 0) this.#send()
    return this.#sent.size === this.#withoutWrites.size ? undefined : this.#answered
  }

  receive(message: Replies | SourceAnswer, bytes: Buffer): void {
    if ('question' in message) this.#answerQuestion(message, bytes)
    else this.#answer(message)
    this.#afterAnswers()
  }

  #afterAnswers(): void {
    if (this.#later.size === 0) this.#whenNoneLater?.()
    if (this.#sent.size + this.#later.size > 0) return
    for (const { keepsAlive } of this.#asked.values()) if (keepsAlive) return
    this.#options.carrier.keepAlive(false)
  }

  #answerQuestion({ question, result, error }: SourceAnswer, bytes: Buffer): void {
    const open = this.#asked.get(question) ?? this.#later.get(question)
    this.#asked.delete(question)
    this.#later.delete(question)
    if (error === undefined) open?.resolve([result, bytes])
    else open?.reject(receivedError(error))
  }

  #rejectQuestions(error: Error): void {
    for (const { reject } of this.#asked.values()) reject(error)
    this.#asked.clear()
  }

  #answer({ id, results, timeMs }: Replies): void {
    this.#options.onReplies(timeMs)
    this.#sent.get(id)?.forEach(({ resolve, reject }, i) => {
      const result = results[i] ?? undefined
      if (typeof result === 'object') reject(receivedError(result))
      else resolve(result)
    })
    this.#sent.delete(id)
    this.#withoutWrites.delete(id)
  }

  /** Rejects all calls, because the owner has closed. */
  abandon(): void {
    this.#refusal = ownerClosed()
    for (const { reject } of [...this.#sent.values(), this.#waiters.splice(0)].flat()) reject(this.#refusal)
    this.#sent.clear()
    this.#withoutWrites.clear()
    for (const { reject } of this.#later.values()) reject(this.#refusal)
    this.#later.clear()
    this.#rejectQuestions(this.#refusal)
    this.#afterAnswers()
  }

  /** Waits for the answers to earlier requests, and refuses later ones. */
  async close(): Promise<void> {
    this.#refusal ??= new VarveError('VARVE_CLOSED', 'The database is closed.')
    this.#rejectQuestions(this.#refusal)
    await this.drain()
    if (this.#later.size > 0) await new Promise<void>((resolve) => (this.#whenNoneLater = resolve))
  }
}

/** A longer payload waits for all reads, because a search would hold the event loop. */
const searchedBytesMax = 32 << 10

/**
 * The keys of the reads that wait for earlier writes of their thread. A later write of such a key must not reach the
 * owner before the read has begun, or the read would see it. Equal keys of different spaces count as one.
 */
class WaitingReads {
  /** For each key, the beginning of its last read. Reads begin in the order of their calls. */
  readonly #byKey = new Map<string, Promise<void>>()
  #last: Promise<void> | undefined

  /** REQUIRES: `begun` does not reject. */
  add(keys: readonly (string | Uint8Array)[], begun: Promise<void>): void {
    const texts = keys.map((key) => textOfKey(key))
    for (const text of texts) this.#byKey.set(text, begun)
    this.#last = begun
    void begun.then(() => {
      for (const text of texts) if (this.#byKey.get(text) === begun) this.#byKey.delete(text)
    })
  }

  /** Resolves when the batches may be sent; undefined if they may be sent at once. */
  before(payload: Uint8Array): Promise<void> | undefined {
    if (this.#byKey.size === 0) return undefined
    if (payload.length > searchedBytesMax) return this.#last
    let found: Promise<void> | undefined
    for (const operation of operationsOf(payload)) {
      if (operation.type === 'deleteRange') return this.#last
      const begun = this.#byKey.get(textOfKey(operation.key))
      if (begun !== undefined && found !== undefined) return this.#last
      found ??= begun
    }
    return found
  }
}
