// Router: the connections of a client. It sends each request to the leader's pool or to that of a follower, and gives
// each change feed and each wait a pool of its own.
import type { ReplyValue } from '../protocol/resp-replies.ts'
import { encodeRequest, type RequestPart } from '../protocol/resp-requests.ts'
import type { CallOptions } from './call.ts'
import { collectionReads } from './collection-commands.ts'
import type { Settings } from './options.ts'
import { Pool } from './pool.ts'
import { windowOf } from './session.ts'
import { Waits } from './waits.ts'

const followerCommands: ReadonlySet<RequestPart | undefined> = new Set([
  'GET',
  'MGET',
  'EXISTS',
  'PTTL',
  'ENTRIES',
  'PAGE',
  ...collectionReads
])

export class Router {
  /** The open change feeds, which end with the client. */
  readonly feeds = new Set<() => void>()
  /** The number of requests so far that may write. */
  writeCount = 0
  isClosed = false
  readonly waits: Waits
  readonly #settings: Settings
  readonly #leader: Pool
  readonly #follower: Pool | undefined

  private constructor(settings: Settings, leader: Pool, follower: Pool | undefined) {
    this.waits = new Waits(settings)
    this.#settings = settings
    this.#leader = leader
    this.#follower = follower
  }

  static async open(settings: Settings): Promise<Router> {
    const leader = await Pool.open(settings)
    return new Router(settings, leader, settings.readFrom === 'follower' ? Pool.forReads(settings) : undefined)
  }

  get openConnections(): number {
    return this.#leader.openConnections + (this.#follower?.openConnections ?? 0)
  }

  send(parts: readonly RequestPart[], isRead: boolean, options: CallOptions): Promise<ReplyValue> {
    const follower = this.#follower
    // Only the connection of an unanswered write shows that write to a read.
    const mayFollow = follower !== undefined && isRead && !this.#leader.hasWrites && followerCommands.has(parts[0])
    if (mayFollow && follower.openConnections > 0) return follower.submit(encodeRequest(parts), true, options)
    return this.toLeader(parts, isRead, options)
  }

  readonly toLeader = (parts: readonly RequestPart[], isRead: boolean, options: CallOptions): Promise<ReplyValue> => {
    if (!isRead && parts[0] !== 'CHANGES') this.writeCount++
    const window = isRead || !this.#settings.exactlyOnce ? 0 : windowOf(parts[0])
    return this.#leader.submit(encodeRequest(parts), isRead, options, window)
  }

  async close(): Promise<void> {
    this.isClosed = true
    for (const end of this.feeds) end()
    await Promise.all([this.waits.close(), this.#leader.close(), this.#follower?.close()])
  }
}
