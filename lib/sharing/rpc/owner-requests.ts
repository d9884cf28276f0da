// OwnerRequests: runs the requests of other threads or processes in the order of their arrival, and answers them.

import { noBytes } from '../../base/empty.ts'
import { operationsOf } from '../../bytes/batch-reader.ts'
import type { History } from '../../changes/history.ts'
import { beginMigration, endMigration, type MigrationContext } from '../../components/migrating.ts'
import { type Operands, operandsInSlices } from './collection-messages.ts'
import { CommitOrder } from './commit-order.ts'
import {
  type Answer,
  type CacheCall,
  type MigrationCall,
  type Question,
  type Replies,
  type Requests,
  type Result,
  type SentError,
  type SentWait,
  type SourceCall,
  sentError
} from './messages.ts'
import { OwnerCalls, type OwnerCallsContext, type ReceivedRequest, type Refusals } from './owner-calls.ts'
import { OwnerSource } from './owner-source.ts'
import { type CacheOwner, runCacheCall } from './remote-caches.ts'

export type OwnerRequestsContext = OwnerCallsContext & CacheOwner & MigrationContext & { readonly history: History }

interface Senders<Sender> {
  post(to: Sender, message: Replies | Answer, bytes: Uint8Array): void
  /** Returns a promise if a commit of the sender has to wait. */
  beforeCommit?(from: Sender, request: ReceivedRequest): Promise<void> | undefined
  refusalsFor?(from: Sender): Refusals | undefined
  /** The sender's message is not valid. */
  dismiss?(from: Sender): void
  /** Returns `onIdle` for the wait of another process (collections/calls/waits.ts). */
  watchWait?(from: Sender, wait: SentWait): ((isIdle: boolean) => void) | undefined
}

/** A longer batch is copied in slices, between which the event loop continues. */
const shortBatchBytesMax = 16 << 10

const tooLong: SentError = {
  code: 'VARVE_OUTCOME_UNKNOWN',
  message: 'The owner has executed this call, but its answer is too long for a message. Take fewer elements at once.'
}

export class OwnerRequests<Sender> {
  readonly #context: OwnerRequestsContext
  readonly #senders: Senders<Sender>
  readonly #calls: OwnerCalls
  readonly #source: OwnerSource<Sender>
  readonly #commits: CommitOrder<Sender>
  readonly #attached = new Set<Sender>()
  readonly #replying = new Set<Promise<void>>()
  /** The waits of each sender, by their questions. */
  readonly #waits = new Map<Sender, Map<number, AbortController>>()
  #starting: Promise<void> = Promise.resolve()
  #answering: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(context: OwnerRequestsContext, senders: Senders<Sender>) {
    this.#context = context
    this.#senders = senders
    this.#calls = new OwnerCalls(context)
    this.#commits = new CommitOrder(context.turn)
    this.#source = new OwnerSource(context.history)
  }

  get hasSenders(): boolean {
    return this.#attached.size > 0
  }

  /** Resolves when all received requests have begun, and before any later one does. */
  get begun(): Promise<void> {
    return this.#starting
  }

  /** Resolves when all received requests are answered, apart from the outcomes of waits. */
  get answered(): Promise<void> {
    return this.#starting.then(() => this.#answering)
  }

  receive(from: Sender, message: Requests | Question<SourceCall | CacheCall | MigrationCall>, bytes: Buffer): void {
    this.#attached.add(from)
    if ('question' in message) void this.#answer(from, message)
    else
      this.#starting = this.#starting
        .then(() => this.#start(from, message, bytes))
        .catch(() => this.#senders.dismiss?.(from))
  }

  /** Aborts the waits of a sender, and closes its readers of the log. */
  forget(from: Sender): void {
    this.#attached.delete(from)
    this.#source.forget(from)
    void this.#starting.then(() => this.#commits.forget(from))
    for (const wait of this.#waits.get(from)?.values() ?? []) wait.abort()
    this.#waits.delete(from)
    if (this.#context.migrationRunner === from) void this.#endMigration(from)
  }

  /** It takes effect within the call, unless an earlier runner still has to end. */
  async beginMigration(from: Sender): Promise<void> {
    this.#attached.add(from)
    await beginMigration(this.#context, from)
    if (!this.#attached.has(from)) await this.#endMigration(from)
  }

  async #endMigration(from: Sender): Promise<void> {
    await this.answered
    if (!this.#isClosed) await endMigration(this.#context, from)
  }

  async #answer(from: Sender, { question, call }: Question<SourceCall | CacheCall | MigrationCall>): Promise<void> {
    const run = async () => {
      if (call.type === 'migration') {
        await (call.isRunning ? this.beginMigration(from) : this.#endMigration(from))
        return { bytes: noBytes }
      }
      if (call.type !== 'cacheBound' && call.type !== 'cacheReads') return this.#source.run(from, call)
      await this.#starting
      runCacheCall(this.#context, call)
      return { bytes: noBytes }
    }
    const failed = (error: unknown) => ({ error: sentError(error), bytes: noBytes })
    const { bytes = noBytes, ...outcome } = await run().catch(failed)
    const answer: Answer = { question, ...outcome }
    if (!this.#isClosed) this.#senders.post(from, answer, bytes)
  }

  // Only the runner of a migration may pass an index, and a batch does not know its sender.
  #refusalsFor(from: Sender): Refusals | undefined {
    const refusals = this.#senders.refusalsFor?.(from)
    if ((this.#context.migrationRunner ?? from) === from) return refusals
    return (space, written) =>
      refusals?.(space, written) ?? (written === 'hash' ? undefined : space.derived?.refusalByFunctions(written))
  }

  // Resolves when all calls of the message have begun.
  async #start(from: Sender, { id, calls, names }: Requests, bytes: Buffer): Promise<void> {
    const results = new Results()
    const refusals = this.#refusalsFor(from)
    let start = 0
    for (const [call, sync, end, isShrinking] of calls) {
      const payload = bytes.subarray(start, end)
      start = end
      if (call.type === 'singles') {
        for (const operation of operationsOf(payload, true)) {
          results.add(this.#calls.single(operation, sync, refusals))
          const pause = this.#context.turn.spend(2)
          if (pause !== undefined) await pause
        }
        continue
      }
      if (call.type === 'endWait') {
        this.#waits.get(from)?.get(call.question)?.abort()
        results.add(Promise.resolve())
        continue
      }
      const request = { call, sync, isShrinking, names, payload }
      try {
        if (refusals !== undefined) await this.#calls.checkNotRefused(request, refusals)
        const long = payload.length > shortBatchBytesMax ? call.type : undefined
        const copied = long === 'write' || long === 'commit' ? await this.#calls.copy(request) : undefined
        const operands = long === 'collection' ? await operandsInSlices(request.payload, this.#context.turn) : undefined
        const wait = call.type === 'collection' ? call.wait : undefined
        if (call.type === 'commit') {
          const leaseEnded = this.#senders.beforeCommit?.(from, request)
          results.add(this.#commits.run(from, call, leaseEnded, () => this.#calls.commit(request, call, copied)))
        } else if (wait === undefined) results.add(this.#calls.run(request, copied, operands))
        else results.add(this.#wait(from, wait, request, operands))
      } catch (error) {
        results.add(Promise.reject(error))
      }
      const pause = this.#context.turn.spend(2 + (payload.length >>> 6))
      if (pause !== undefined) await pause
    }
    const replying = results.all().then((settled) => {
      const replies: Replies = { id, results: settled, timeMs: this.#context.time.now() }
      this.#reply(from, replies)
      this.#replying.delete(replying)
    })
    this.#replying.add(replying)
    this.#answering = this.#answering.then(() => replying)
  }

  // Only the answers of collections are texts, which together may exceed the longest string.
  #reply(to: Sender, message: Replies | Answer): void {
    try {
      this.#senders.post(to, message, noBytes)
    } catch {
      const short =
        'question' in message
          ? { question: message.question, error: tooLong }
          : { ...message, results: message.results.map((one) => (typeof one === 'string' ? tooLong : one)) }
      this.#senders.post(to, short, noBytes)
    }
  }

  /** Resolves when the first attempt of the call is visible. */
  async #wait(
    from: Sender,
    { question, waitMs }: SentWait,
    request: ReceivedRequest,
    operands?: Operands
  ): Promise<void> {
    if (!this.#attached.has(from)) return
    const ending = new AbortController()
    const waits = this.#waits.get(from) ?? new Map<number, AbortController>()
    const onIdle = this.#senders.watchWait?.(from, { question, waitMs })
    const limits = { waitMs: waitMs ?? Number.POSITIVE_INFINITY, signal: ending.signal, onIdle }
    // The wait must not keep the bytes of the whole message.
    const replying: Promise<void> = this.#calls
      .run({ ...request, payload: Buffer.from(request.payload) }, undefined, operands, limits)
      .then(
        (result) => ({ result: result as string }),
        (error: unknown) => ({ error: sentError(error) })
      )
      .then((outcome) => {
        waits.delete(question)
        this.#reply(from, { question, ...outcome })
        this.#replying.delete(replying)
      })
    this.#waits.set(from, waits.set(question, ending))
    this.#replying.add(replying)
    await this.#context.writer.drain()?.catch(() => undefined)
  }

  /** Answers the requests that have begun. So a request without an answer has written nothing. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#starting
    await Promise.all(this.#replying)
  }
}

/** The results of one message. Consecutive calls with the same promise need only one reaction to it. */
class Results {
  readonly #outcomes: Promise<Result | SentError>[] = []
  /** For each call, the number of its outcome. */
  readonly #places: number[] = []
  #last: Promise<unknown> | undefined

  add(running: Promise<unknown>): void {
    if (running !== this.#last) this.#outcomes.push(running.then((value) => (value ?? null) as Result, sentError))
    this.#last = running
    this.#places.push(this.#outcomes.length - 1)
  }

  async all(): Promise<Replies['results']> {
    const outcomes = await Promise.all(this.#outcomes)
    return this.#places.map((place) => outcomes[place] ?? null)
  }
}
