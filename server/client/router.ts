// Router: sends the requests of a client to the group at its addresses. Once a server has said that it belongs to a
// shard, `Shards` takes over, also for the calls that are under way.
import { onAbort } from '../../lib/internal/base.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../base/protocol/resp-requests.ts'
import { forEachShard, forOneShard } from '../base/protocol/shard-scopes.ts'
import type { CallOptions } from './call.ts'
import type { Target } from './endpoints.ts'
import { aborted, ClientError, closedBefore, isRedirect } from './errors.ts'
import { type RoutedRequest, ServerGroup } from './group.ts'
import type { HeldWrites } from './indexes/held-writes.ts'
import type { Settings } from './options.ts'
import { Pool } from './pool.ts'
import { Shards } from './shards/shards.ts'
import type { WaitingArguments, WaitOptions } from './waits.ts'

export class Router {
  /** The open change feeds and long reads, which end with the client. */
  readonly feeds = new Set<() => void>()
  /** The `order` of the latest request that may write. */
  lastWrite = 0
  isClosed = false
  shards: Shards | undefined
  /** Is set by the first declaration of a unique index. */
  held: HeldWrites | undefined
  readonly #first: ServerGroup
  #lastOrder = 0

  private constructor(first: ServerGroup) {
    this.#first = first
  }

  static async open(given: Settings): Promise<Router> {
    let router: Router | undefined
    let seen: [string, Target] | undefined
    const onShard = (id: string, target: Target): void => {
      if (router === undefined) seen = [id, target]
      else router.#onShard(id, target)
    }
    const settings = { ...given, onShard }
    router = new Router(new ServerGroup(settings, await Pool.open(settings)))
    if (seen !== undefined) onShard(...seen)
    await router.shards?.open()
    return router
  }

  get settings(): Settings {
    return this.#first.settings
  }

  get openConnections(): number {
    return this.#first.openConnections + (this.shards?.openConnections ?? 0)
  }

  send(args: readonly RequestArgument[], isRead: boolean, options: CallOptions, key?: Uint8Array): Promise<ReplyValue> {
    return this.#send(this.#requestOf(args, isRead, options, false, key))
  }

  /** Sends a read that does not wait behind the held writes. */
  readAhead(args: readonly RequestArgument[]): Promise<ReplyValue> {
    const request = this.#requestOf(args, true, {}, false)
    return this.held?.isEmpty === false ? this.#route(request) : this.#send(request)
  }

  /** Sends a command of the user. No reply would tell that it has covered only one shard, so the server is asked first. */
  call(args: readonly RequestArgument[], options: CallOptions = {}): Promise<ReplyValue> {
    if (this.shards === undefined && concernsAllShards(args)) this.#first.leader.probeBeforeNext()
    return this.send(args, false, options)
  }

  /** `toLeader` for the further requests of an `update`, for which `close` waits. */
  readonly ofUpdate = (args: readonly RequestArgument[], isRead: boolean, options: CallOptions): Promise<ReplyValue> =>
    this.#admit(this.#requestOf(args, isRead, options, true))

  readonly toLeader = (args: readonly RequestArgument[], isRead: boolean, options: CallOptions): Promise<ReplyValue> =>
    this.#send(this.#requestOf(args, isRead, options, true))

  async wait(argumentsFor: WaitingArguments, isRead: boolean, options: WaitOptions): Promise<ReplyValue> {
    const endMs = this.settings.environment.monotonicMs() + options.waitMs
    return (
      this.shards?.wait(argumentsFor, isRead, options, endMs) ??
      this.#first.waits.run(argumentsFor, isRead, options).catch((error: ClientError) => {
        if (this.shards === undefined || !isRedirect(error)) throw error
        return this.shards.wait(argumentsFor, isRead, options, endMs)
      })
    )
  }

  /** Sends a long read on a connection of its own, where it holds up no other call and may be silent until `timeoutMs`. */
  async readAlone(args: readonly RequestArgument[], timeoutMs: number, signal?: AbortSignal): Promise<ReplyValue> {
    if (this.isClosed) throw closedBefore()
    if (signal?.aborted === true) throw aborted(signal)
    const { settings } = this.shards?.homeGroup ?? this.#first
    const pool = Pool.forReads({ ...settings, poolSize: 1, silenceMs: timeoutMs })
    const ending = new AbortController()
    const end = (): void => ending.abort(signal?.reason)
    const stopListening = signal && onAbort(signal, end)
    this.feeds.add(end)
    try {
      return await pool.submit(encodeRequest(args), true, { timeoutMs, signal: ending.signal })
    } catch (error) {
      throw this.isClosed ? new ClientError('CLOSED', 'The client was closed while the call ran.') : error
    } finally {
      stopListening?.()
      this.feeds.delete(end)
      void pool.close()
    }
  }

  /** `updates` resolves when the calls of `update` have ended. */
  async close(updates?: Promise<unknown>): Promise<void> {
    this.isClosed = true
    for (const end of this.feeds) end()
    if (updates !== undefined || this.held?.isEmpty === false) {
      this.shards?.endWaits()
      await Promise.all([this.#first.waits.close(), updates])
      if (this.held?.isEmpty === false) await this.held.emptied()
    }
    await Promise.all([this.#first.close(), this.shards?.close()])
    // The last replies may have been the first redirects.
    await this.shards?.close()
  }

  #requestOf(
    args: readonly RequestArgument[],
    isRead: boolean,
    options: CallOptions,
    needsLeader: boolean,
    key?: Uint8Array
  ): RoutedRequest {
    const order = ++this.#lastOrder
    if (!isRead && args[0] !== 'CHANGES') this.lastWrite = order
    const startMs = this.settings.environment.monotonicMs()
    return { args, bytes: encodeRequest(args), isRead, needsLeader, key, options, order, startMs }
  }

  #send(request: RoutedRequest): Promise<ReplyValue> {
    if (this.isClosed) return Promise.reject(new ClientError('CLOSED', 'The client is closed.'))
    return this.#admit(request)
  }

  #admit(request: RoutedRequest): Promise<ReplyValue> {
    if (this.held?.mustWait(request) === true) return this.held.hold(request, (later) => this.#route(later))
    return this.#route(request)
  }

  #route(request: RoutedRequest): Promise<ReplyValue> {
    if (this.shards !== undefined) return this.shards.send(request)
    return this.#first.send(request, request.options).then(
      (reply) => (this.shards === undefined ? reply : this.shards.adopt(request, { reply })),
      (error: ClientError) => this.shards?.adopt(request, { error }) ?? Promise.reject(error)
    )
  }

  #onShard(id: string, target: Target): void {
    if (this.isClosed && this.#first.leader.isIdle) return
    this.shards ??= new Shards(this.#first, id, target, this.lastWrite)
  }
}

function concernsAllShards([first, second = '']: readonly RequestArgument[]): boolean {
  const name = String(first).toUpperCase()
  const word = (): string => String(typeof second === 'object' ? Buffer.from(second) : second)
  // A shard refuses the cursors from before it became one.
  if (name === 'SCAN') return word() === '0'
  return forOneShard.has(name) || forEachShard.get(name)?.test(word()) === true
}
