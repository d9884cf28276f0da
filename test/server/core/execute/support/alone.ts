// Replay: runs the requests of a round on the reference, each alone and in the order that the other server took, and
// compares their replies.
import { type Client, isError, isNil, type Value, type Words } from './client.ts'
import type { Host } from './host.ts'
import { describe, isBlocking, type RequestStep, type Step } from './order.ts'
import type { Answered } from './together.ts'
import { differenceOf, Violation } from './violation.ts'
import { forReadyKey, Waiting } from './waiting.ts'

const storyLinesMax = 25

interface Progress {
  readonly client: Client
  /** The indexes of the requests that have a step. */
  readonly placed: ReadonlySet<number>
  next: number
  isInTransaction: boolean
  /** The number of requests with SWAPDB before its last WATCH. */
  swapsAtWatch: number
}

export class Replay {
  /** A transaction was discarded in place of its abort, so the counters and the lines of MONITOR differ. */
  hasDiscarded = false
  readonly #host: Host
  readonly #waiting: Waiting
  readonly #progress = new Map<Answered, Progress>()
  readonly #story: (() => string)[] = []
  #swaps = 0

  constructor(reference: Host) {
    this.#host = reference
    this.#waiting = new Waiting(reference)
  }

  /** The last requests. */
  get story(): string[] {
    return this.#story.slice(-storyLinesMax).map((line) => line())
  }

  /** From `lateTick` on, waiters may be served late. */
  async run(steps: readonly Step[], lateTick: number): Promise<void> {
    const { own } = this.#host
    for (const step of steps) {
      if (step.kind === 'own') {
        this.#story.push(() => step.name)
        await own.release(step.name)
      } else if (step.kind === 'sent') this.#begin(step.pipeline, steps)
      else await this.#take(step, step.place < lateTick)
      for (const [pipeline, progress] of this.#progress)
        while (this.#mayRunNow(pipeline, progress)) await this.#runNext(pipeline, progress)
    }
    for (const pipeline of this.#progress.keys()) await this.#runUpTo(pipeline, pipeline.requests.length)
    // The other server has found no reason to look for expired fields.
    for (const name of own.names) await own.release(name)
    await this.#host.quiet()
  }

  #begin(pipeline: Answered, steps: readonly Step[]): void {
    const isOwn = (step: Step): step is RequestStep =>
      step.kind !== 'own' && step.kind !== 'sent' && step.pipeline === pipeline
    const placed = new Set(steps.filter(isOwn).map(({ index }) => index))
    const client = this.#host.clients[pipeline.connection] as Client
    this.#progress.set(pipeline, { client, placed, next: 0, isInTransaction: false, swapsAtWatch: 0 })
  }

  async #take(step: RequestStep, isPrompt: boolean): Promise<void> {
    const { kind, pipeline, index, readyKey } = step
    const progress = await this.#runUpTo(pipeline, index)
    if (isPrompt && (kind === 'write' || kind === 'waits' || kind === 'unblocked')) this.#waiting.checkServed(step)
    if (kind === 'served' || kind === 'unblocked') this.#waiting.end(step)
    if (kind === 'waits' || kind === 'unblocked') this.#story.push(() => `${describe(pipeline, index)} ${kind}`)
    if (kind === 'waits') this.#waiting.add(step, progress.client.caller.database)
    else if (kind !== 'unblocked') await this.#runNext(pipeline, progress, readyKey)
    else {
      progress.client.replies.push(pipeline.replies[index] as Value)
      progress.next++
    }
  }

  /** Whether the next request has no place of its own, and is no GET that has to wait for its value. */
  #mayRunNow({ requests, replies }: Answered, { client, placed, next, isInTransaction }: Progress): boolean {
    const [request, reply] = [requests[next], replies[next]]
    if (request === undefined || placed.has(next)) return false
    const [name, key] = request.words
    if (name !== 'GET' || key === undefined || isInTransaction || String(reply).startsWith('-NOPERM')) return true
    const entry = this.#host.peek(client.caller.database, key)
    if (entry === undefined) return isNil(reply)
    return entry.isTyped === true ? isError(reply) : reply === `$${entry.value.toString('latin1')}`
  }

  async #runUpTo(pipeline: Answered, end: number): Promise<Progress> {
    const progress = this.#progress.get(pipeline) as Progress
    while (progress.next < end) await this.#runNext(pipeline, progress)
    return progress
  }

  async #runNext(pipeline: Answered, progress: Progress, readyKey?: string): Promise<void> {
    const index = progress.next++
    const [words, reply] = [pipeline.requests[index]?.words as Words, pipeline.replies[index] as Value]
    const [name] = words
    const found = JSON.stringify(reply)
    this.#story.push(() => `${describe(pipeline, index)}: ${found.slice(0, 80)}`)
    if (name === 'MULTI' || name === 'EXEC') progress.isInTransaction = name === 'MULTI'
    if (name === 'WATCH') progress.swapsAtWatch = this.#swaps
    if (name === 'SWAPDB' ? !progress.isInTransaction : name === 'EXEC' && hasSwap(pipeline, index)) this.#swaps++
    // In doubt a swap counts as a change of a watched key, and the doubt depends on the other writes of its batch.
    if (name === 'EXEC' && isNil(reply) && this.#swaps > progress.swapsAtWatch) {
      this.hasDiscarded = true
      await progress.client.ask(['DISCARD'])
      return
    }
    const asked = this.#ask(progress.client, readyKey === undefined ? words : forReadyKey(words, readyKey))
    const wanted = JSON.stringify(await asked)
    if (found === wanted) return
    const sentence = `The reply to ${describe(pipeline, index)} is ${differenceOf(found, wanted)}.`
    throw new Violation('the replies are equal', sentence)
  }

  /** A request that would wait gets nil. */
  async #ask(client: Client, words: Words): Promise<Value | undefined> {
    const { server, control } = this.#host
    const count = client.replies.length
    const asked = client.ask(words)
    while (isBlocking(words) && client.replies.length === count) {
      if (server.blockedConnections > 0) await control.ask(['CLIENT', 'UNBLOCK', String(client.caller.id)])
      await this.#host.turn()
    }
    return (await asked)[0]
  }
}

function hasSwap({ requests }: Answered, exec: number): boolean {
  const before = requests.slice(0, exec).map(({ words }) => words[0])
  return before.lastIndexOf('SWAPDB') > before.lastIndexOf('MULTI')
}
