// HeldWrites: the writes that wait for the build of a unique index, which cannot recognise all duplicates until it has
// ended. Later calls wait behind such a write, so all keep their order.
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
  isWatched: boolean
}

/** A place in the queue. It has no call once that was sent or given up. */
interface Place {
  call: { readonly request: RoutedRequest; readonly release: () => void } | undefined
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
  addBuild(name: string, order: number, watch: Build['watch']): void {
    this.#builds.set(name, { name, order, watch, isWatched: false })
    this.#advance()
  }

  removeBuild(name: string): void {
    if (this.#builds.delete(name)) this.#advance()
  }

  mustWait(request: RoutedRequest): boolean {
    return !this.isEmpty || this.#buildBefore(request) !== undefined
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
      const release = (): void => {
        leave()
        const nowMs = environment.monotonicMs()
        const leftMs = Math.max(1, Math.round(startMs + timeoutMs - nowMs))
        resolve(send({ ...request, startMs: nowMs, options: { ...options, timeoutMs: leftMs } }))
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
      if (build !== undefined) {
        void this.#watch(build)
        return
      }
      call?.release()
    }
    for (const resolve of this.#onEmpty.splice(0)) resolve()
  }

  async #watch(build: Build): Promise<void> {
    this.#awaited = build.name
    if (build.isWatched) return
    build.isWatched = true
    await build.watch().catch(noop)
    if (this.#builds.get(build.name) === build) this.removeBuild(build.name)
  }
}

const late = (name: string, timeoutMs: number): ClientError =>
  new ClientError(
    'TIMEOUT',
    `It waited ${timeoutMs} ms for the unique index '${name}' to be ready. Nothing was sent. Await index('${name}').ready before the first write.`
  )
