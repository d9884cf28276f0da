// Host: the owner's side of a shared database. It runs the requests of attached threads in the order of their arrival,
// and reports their snapshots to flush and compaction.

import native from '#native'
import { noBytes } from '../base/empty.ts'
import type { History } from '../changes/history.ts'
import type { IdleMaintenance } from '../compaction/idle-maintenance.ts'
import type { Pins } from '../read/pins.ts'
import { Alarm } from '../tree/alarm.ts'
import type { Sweeper } from '../tree/sweeper.ts'
import { type Operands, operandsInSlices } from './collection-messages.ts'
import { HostedCalls, type HostedCallsContext, type Request } from './hosted-calls.ts'
import { HostedSource } from './hosted-source.ts'
import {
  type Answer,
  type Question,
  type Replies,
  type Requests,
  type Result,
  type SentError,
  type SentWait,
  sentError
} from './messages.ts'

export interface HostContext extends HostedCallsContext {
  readonly engine: native.Engine
  readonly history: History
  readonly pins: Pins
  readonly sweeper: Sweeper
  readonly idleMaintenance: IdleMaintenance
  position(): { readonly timeMs: number }
}

const tickMs = 1_000
/** A longer batch is copied in slices, between which the event loop continues. */
const shortBatchBytesMax = 16 << 10

export class Host {
  readonly #context: HostContext
  readonly #port: native.Port
  readonly #attached = new Set<number>()
  readonly #replying = new Set<Promise<void>>()
  /** The waits of each thread, by their questions. */
  readonly #waits = new Map<number, Map<number, AbortController>>()
  readonly #alarm = new Alarm(() => this.#tick())
  /** They are created with the first message, which loads their code. */
  readonly #hosted: { calls?: HostedCalls; source?: HostedSource } = {}
  #starting: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(context: HostContext, name: string) {
    this.#context = context
    this.#port = native.openPort(context.engine, name, true, () => this.#receive()) as native.Port
    context.pins.ofOtherThreads = () => native.sharedPins(this.#port, context.position().timeMs)
  }

  get #calls(): HostedCalls {
    this.#hosted.calls ??= new HostedCalls(this.#context)
    return this.#hosted.calls
  }

  get #source(): HostedSource {
    this.#hosted.source ??= new HostedSource(this.#context.history)
    return this.#hosted.source
  }

  #receive(): void {
    if (this.#isClosed) return
    for (const { from, text, bytes } of native.takeMessages(this.#port)) {
      if (text === '') {
        this.#attached.delete(from)
        this.#hosted.source?.forget(from)
        for (const wait of this.#waits.get(from)?.values() ?? []) wait.abort()
        this.#waits.delete(from)
        continue
      }
      this.#attached.add(from)
      const message = JSON.parse(text) as Requests | Question
      if ('question' in message) void this.#answer(from, message)
      else this.#starting = this.#starting.then(() => this.#start(from, message, bytes))
    }
    this.#alarm.set(tickMs)
  }

  async #answer(from: number, { question, call }: Question): Promise<void> {
    const run = async () => this.#source.run(from, call)
    const failed = (error: unknown) => ({ error: sentError(error), bytes: noBytes })
    const { bytes = noBytes, ...outcome } = await run().catch(failed)
    const answer: Answer = { question, ...outcome }
    if (!this.#isClosed) native.postMessage(this.#port, from, JSON.stringify(answer), bytes)
  }

  // Resolves when all calls of the message have begun.
  async #start(from: number, { id, calls, names }: Requests, bytes: Buffer): Promise<void> {
    const results: (Promise<Result | SentError> | SentError)[] = []
    let start = 0
    for (const [call, sync, end, isShrinking] of calls) {
      if (call.type === 'endWait') {
        this.#waits.get(from)?.get(call.question)?.abort()
        results.push(Promise.resolve(null))
        start = end
        continue
      }
      const request = { call, sync, isShrinking, names, payload: bytes.subarray(start, end) }
      try {
        const long = end - start > shortBatchBytesMax ? call.type : undefined
        const copied = long === 'write' || long === 'commit' ? await this.#calls.copy(request) : undefined
        const operands = long === 'collection' ? await operandsInSlices(request.payload, this.#context.turn) : undefined
        const wait = call.type === 'collection' ? call.wait : undefined
        const ran =
          wait === undefined ? this.#calls.run(request, copied, operands) : this.#wait(from, wait, request, operands)
        results.push(ran.then(resultOf, sentError))
      } catch (error) {
        results.push(sentError(error))
      }
      const pause = this.#context.turn.spend(2 + ((end - start) >>> 6))
      if (pause !== undefined) await pause
      start = end
    }
    const replying = Promise.all(results).then((settled) => {
      const replies: Replies = { id, results: settled, timeMs: this.#context.time.now() }
      native.postMessage(this.#port, from, JSON.stringify(replies), noBytes)
      this.#replying.delete(replying)
    })
    this.#replying.add(replying)
  }

  /** Resolves when the first run of the call is visible. */
  async #wait(from: number, { question, waitMs }: SentWait, request: Request, operands?: Operands): Promise<void> {
    if (!this.#attached.has(from)) return
    const ending = new AbortController()
    const waits = this.#waits.get(from) ?? new Map<number, AbortController>()
    const limits = { waitMs: waitMs ?? Number.POSITIVE_INFINITY, signal: ending.signal }
    // The wait must not keep the bytes of the whole message.
    const replying: Promise<void> = this.#calls
      .run({ ...request, payload: Buffer.from(request.payload) }, undefined, operands, limits)
      .then(
        (result) => ({ result: result as string }),
        (error: unknown) => ({ error: sentError(error) })
      )
      .then((outcome) => {
        waits.delete(question)
        native.postMessage(this.#port, from, JSON.stringify({ question, ...outcome } satisfies Answer), noBytes)
        this.#replying.delete(replying)
      })
    this.#waits.set(from, waits.set(question, ending))
    this.#replying.add(replying)
    await this.#context.writer.settle()?.catch(() => undefined)
  }

  // Attached threads release views and snapshots without a message.
  #tick(): void {
    void this.#context.sweeper.sweep()
    this.#context.idleMaintenance.noteClosed()
    if (this.#attached.size > 0) this.#alarm.set(tickMs)
  }

  /** Answers the requests that have begun. So a request without an answer has written nothing. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#alarm.end()
    await this.#starting
    await Promise.all(this.#replying)
    this.#context.pins.ofOtherThreads = undefined
    native.release(this.#port)
  }
}

const resultOf = (value: unknown): Result => (value ?? null) as Result
