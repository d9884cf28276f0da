// HeldWrites: the writes that wait for the build of a unique index, which cannot recognise all duplicates until it has
// ended. Later calls wait behind such a write, so all keep their order. If the declaration fails, the writes are refused,
// and the next one sends it again.
import { noop, onAbort } from '../../../lib/internal/base.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { aborted, busy, ClientError } from '../errors.ts'
import { Fifo } from '../fifo.ts'
import type { RoutedRequest } from '../group.ts'
import { type Settings, time } from '../options.ts'

interface Build {
  readonly name: string
  /** The `order` of the declaration. Earlier writes do not wait. */
  readonly order: number
  readonly watch: () => Promise<unknown>
  /** Sends the declaration again, which calls `addBuild`. */
  readonly declareAgain: () => void
  isWatched: boolean
  failure?: ClientError
}

/** A place in the queue. It has no call once that was sent or given up. */
interface Place {
  call: { readonly request: RoutedRequest; readonly release: (refusal?: ClientError) => void } | undefined
}

/** These are sent like writes, but change no document. */
const harmless: ReadonlySet<unknown> = new Set(['VARVE.INDEX', 'CHANGES'])

export class HeldWrites {
  readonly #settings: Settings
  readonly #builds = new Map<string, Build>()
  readonly #held = new Fifo<Place>()
  readonly #onEmpty: (() => void)[] = []
  #bytes = 0
  /** The index for which the first request waits. */
  #awaited = ''

  constructor(settings: Settings) {
    this.#settings = settings
  }

  get isEmpty(): boolean {
    return this.#held.isEmpty
  }

  /** REQUIRES: not `isEmpty`. */
  emptied(): Promise<void> {
    return new Promise((resolve) => this.#onEmpty.push(resolve))
  }

  /** The first write after `order` calls `watch`, and writes wait until that has settled. */
  addBuild(name: string, order: number, steps: Pick<Build, 'watch' | 'declareAgain'>): void {
    this.#builds.set(name, { name, order: this.#builds.get(name)?.order ?? order, ...steps, isWatched: false })
    this.#advance()
  }

  /** Refuses the writes that wait for an index whose declaration has failed. */
  noteFailure(name: string, cause: ClientError): void {
    const build = this.#builds.get(name)
    if (build === undefined) return
    build.failure = undeclared(name, cause)
    this.#advance()
  }

  removeBuild(name: string): void {
    if (this.#builds.delete(name)) this.#advance()
  }

  mustWait(request: RoutedRequest): boolean {
    if (!this.isEmpty) return true
    if (this.#buildBefore(request) === undefined) return false
    for (const build of [...this.#builds.values()]) if (build.failure !== undefined) build.declareAgain()
    return true
  }

  /** The wait counts towards the time limit of the request. */
  hold(request: RoutedRequest, send: (request: RoutedRequest) => Promise<ReplyValue>): Promise<ReplyValue> {
    const { environment, queueBytesMax } = this.#settings
    const { bytes, options, startMs } = request
    const { signal, timeoutMs = this.#settings.timeoutMs } = options
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) throw aborted(signal)
      if (!this.isEmpty && this.#bytes + bytes.length > queueBytesMax) throw busy(queueBytesMax)
      const leave = (): void => {
        stopTimer()
        stopListening?.()
        place.call = undefined
        this.#bytes -= bytes.length
      }
      const giveUp = (error: ClientError): void => {
        leave()
        reject(error)
        this.#advance()
      }
      const stopTimer = environment.after(time('timeoutMs', timeoutMs), () => giveUp(late(this.#awaited, timeoutMs)))
      const stopListening = signal && onAbort(signal, () => giveUp(aborted(signal)))
      this.#bytes += bytes.length
      const release = (refusal?: ClientError): void => {
        leave()
        const nowMs = environment.monotonicMs()
        const leftMs = Math.max(1, Math.round(startMs + timeoutMs - nowMs))
        if (refusal !== undefined) reject(refusal)
        else resolve(send({ ...request, startMs: nowMs, options: { ...options, timeoutMs: leftMs } }))
      }
      const place: Place = { call: { request, release } }
      this.#held.push(place)
      this.#advance()
    })
  }

  #buildBefore({ isRead, args, order }: RoutedRequest): Build | undefined {
    if (isRead || this.#builds.size === 0 || harmless.has(args[0])) return undefined
    return [...this.#builds.values()].find((build) => build.order < order)
  }

  #advance(): void {
    for (; !this.isEmpty; this.#held.shift()) {
      const call = this.#held.first?.call
      const build = call && this.#buildBefore(call.request)
      if (build !== undefined && build.failure === undefined) {
        void this.#watch(build)
        return
      }
      call?.release(build?.failure)
    }
    for (const resolve of this.#onEmpty.splice(0)) resolve()
  }

  async #watch(build: Build): Promise<void> {
    this.#awaited = build.name
    if (build.isWatched) return
    build.isWatched = true
    await build.watch().catch(noop)
    if (this.#builds.get(build.name) === build && build.failure === undefined) this.removeBuild(build.name)
  }
}

function undeclared(name: string, cause: ClientError): ClientError {
  // These codes would say that the write may have been made.
  const code = cause.code === 'OUTCOME_UNKNOWN' || cause.code === 'REPLY_LOST' ? 'REFUSED' : cause.code
  const text = `The unique index '${name}' cannot check this write, because its declaration has failed. Nothing was sent. Remove the cause, or call dropIndex('${name}') to write without the index. ${cause.message}`
  return new ClientError(code, text, { cause })
}

const late = (name: string, timeoutMs: number): ClientError =>
  new ClientError(
    'TIMEOUT',
    `It waited ${timeoutMs} ms for the unique index '${name}' to be ready. Nothing was sent. Await index('${name}').ready before the first write.`
  )
