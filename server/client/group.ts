// ServerGroup: the connections to one server, or to the members of one Raft group. It sends each request to the
// leader's pool or to that of a follower, and gives each wait a pool of its own.
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import type { CallOptions } from './call.ts'
import { collectionReads } from './collection-commands.ts'
import type { Settings } from './options.ts'
import { Pool } from './pool.ts'
import { windowOf } from './session.ts'
import { Waits } from './waits.ts'

export interface RoutedRequest {
  readonly args: readonly RequestArgument[]
  readonly bytes: Buffer
  /** Above 0 if `bytes` is a transaction (see `Call`), which has no session. `args` is then its first command. */
  readonly queuedCount?: number
  readonly isRead: boolean
  /** It goes to the leader as a whole, even if it is a read. */
  readonly needsLeader: boolean
  /** Selects the shard for a request without keys, which must be harmless to repeat. */
  readonly key: Uint8Array | undefined
  readonly options: CallOptions
  /** Position in the order in which the client's calls were made. */
  readonly order: number
  readonly startMs: number
}

const queryCommands: ReadonlySet<RequestArgument | undefined> = new Set(['VARVE.QUERY', 'VARVE.COUNT', 'VARVE.EXPLAIN'])

const followerCommands: ReadonlySet<RequestArgument | undefined> = new Set([
  'GET',
  'MGET',
  'EXISTS',
  'PTTL',
  'ENTRIES',
  'PAGE',
  // Not VARVE.INDEX: a follower with stale reads would report a new index as dropped.
  ...queryCommands,
  ...collectionReads
])

export class ServerGroup {
  readonly waits: Waits
  readonly settings: Settings
  readonly leader: Pool
  readonly #follower: Pool | undefined

  constructor(settings: Settings, leader: Pool) {
    this.waits = new Waits(settings)
    this.settings = settings
    this.leader = leader
    this.#follower = settings.readFrom === 'follower' ? Pool.forReads(settings) : undefined
  }

  get openConnections(): number {
    return this.leader.openConnections + (this.#follower?.openConnections ?? 0)
  }

  send({ args, bytes, isRead, needsLeader, queuedCount }: RoutedRequest, given: CallOptions): Promise<ReplyValue> {
    if (queuedCount) return this.leader.submit(bytes, false, { ...given, queuedCount })
    const options = isRead && queryCommands.has(args[0]) ? { ...given, isStoppable: true } : given
    const follower = needsLeader ? undefined : this.#follower
    // Only the connection of an unanswered write shows that write to a read.
    const mayFollow = follower !== undefined && isRead && !this.leader.hasWrites && followerCommands.has(args[0])
    if (mayFollow && follower.openConnections > 0) return follower.submit(bytes, true, options)
    // Shards refuse a declaration in a session.
    if (args[0] === 'VARVE.INDEX') return this.leader.submit(bytes, isRead, { ...options, isIdempotent: !isRead })
    const window = isRead || !this.settings.exactlyOnce ? 0 : windowOf(args[0])
    return this.leader.submit(bytes, isRead, options, window)
  }

  /** Closes the connections once their calls have ended as usual. Resolves when only waits are left. */
  async retire(): Promise<void> {
    void this.waits.retire()
    for (const pool of [this.leader, this.#follower]) {
      await pool?.idle()
      void pool?.close()
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.waits.close(), this.leader.close(), this.#follower?.close()])
  }
}
