// Caller: the client whose requests are executed, with its user and the settings that its commands have made. ServerView
// is the part of the server that commands may use. The types refer to each other, so they share one file.
import type { Stats } from '../../../../lib/index.ts'
import type { ReadonlyRegistry } from '../../../../lib/internal/base.ts'
import type { CommandDescription, CommandRequest } from '../../../base/protocol/description.ts'
import { clientHeapBytesMax } from '../../../base/protocol/long-arguments.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import { heldBytesMin } from '../../../base/protocol/request.ts'
import type { ClusterPorts } from '../../../base/topology/cluster-ports.ts'
import type { Assessment } from '../../../base/topology/health/assessment.ts'
import type { LeaderWatch } from '../../../base/topology/leader-watch.ts'
import type { ShardsView } from '../../../base/topology/shards/view.ts'
import type { ClusterView } from '../../../base/topology/view.ts'
import { type Access, noAccess } from '../../auth/access.ts'
import { type Identity, loginFault, type Users } from '../../auth/users.ts'
import type { Backups, PlainPlaces } from '../../backup/backups.ts'
import type { Scripts } from '../../lua/scripts.ts'
import type { Activity } from '../../services/activity.ts'
import type { CursorTable } from '../../services/cursors.ts'
import type { KeptSnapshot } from '../../services/kept-snapshot.ts'
import type { ObservedClient, ObservedRequest, Observers } from '../../services/observers.ts'
import type { Broker, ChannelKind, RelayCounts, Subscriber } from '../../services/pubsub/broker.ts'
import type { Publisher } from '../../services/pubsub/relay.ts'
import type { SlowLog } from '../../services/slow-log.ts'
import type { Statistics } from '../../services/statistics/statistics.ts'
import type { TrackingTable } from '../../services/tracking/table.ts'
import type { Tracker } from '../../services/tracking/tracker.ts'
import type { Waits } from '../../services/waits.ts'
import { type Watched, WatchedKeys } from '../../services/watched-keys.ts'
import type { Reads, Store, StoreStatus } from '../../store/store.ts'

/** The memory for the long replies to a connection's running requests (connection/memory.ts). */
export interface Reservation {
  readonly isHeld: boolean
  /** Sets its size. Returns false if there is no room, unless it is forced. */
  reserve(bytes: number, isWrite: boolean, isForced: boolean): boolean
  /** Resolves when the size that was refused last is reserved. */
  wait(): Promise<void>
  release(): void
}

/** The leader's memory for the long replies to the atomic sections of one forwarded message. */
export interface LongReplyShare {
  /** Longer replies are never admitted. */
  readonly bytesMax: number
  /** Sets its size. Returns false if there is no room. */
  admit(bytes: number): boolean
  /** Resolves when the size that was refused last is admitted. */
  wait(): Promise<void>
  release(): void
}

/** The connection over which a caller is reached. */
export interface Link {
  readonly language: 'line' | 'resp'
  version: 2 | 3
  /** With the port; empty if the caller has no connection to this server. */
  readonly address: string
  readonly localAddress: string
  /** Failed logins are counted by it. */
  readonly remoteHost: string
  /** Set for a client of the Unix socket. */
  readonly socketPath?: string | undefined
  /** The client connected to `server.cluster_port`, where a follower answers MOVED and forwards nothing. */
  readonly isOnClusterPort: boolean
  /** The monotonic time when the client last sent data. */
  readonly activeMs: number
  /** Bytes of input that is being served or is incomplete. */
  readonly heldBytes: number
  /** Bytes of replies that the operating system has not accepted yet. */
  readonly unsentBytes: number
  /** The connection is closed, so replies are discarded. */
  readonly isGone: boolean
  /** Whether the requests that have arrived will run. They do so even if the client has closed the connection. */
  readonly goesOn?: boolean
  /** No further request will be served after those that have arrived. */
  readonly isDraining: boolean
  /** The server sends nothing more, although the client may not have closed its side yet. */
  readonly hasEnded: boolean
  readonly reservation?: Reservation
  /** Only the client of another member has these two. @see ForwardOptions */
  longReplies?: LongReplyShare | undefined
  isInShortPipeline?: boolean | undefined
  /** The next requests that have arrived behind the running ones. They are not taken. */
  upcoming?(countMax: number): readonly CommandRequest[]
  /** The first `count` requests of a job have run in the store's queue. Their batch is not durable yet. */
  decided?(requests: readonly CommandRequest[], count: number): void
  /** Sends a message that is no reply to a request. */
  push(message: Reply): void
  /** Closes the connection after the reply is sent. */
  close(): void
  /** Closes the connection immediately; unsent replies are lost. */
  destroy(): void
  /** `destroy` that also logs the limit that the client has exceeded. */
  disconnect?(limit: string): void
}

export interface Transaction {
  argumentCount: number
  readonly requests: ObservedRequest[]
  /** The approximate memory that the queued requests use, in bytes. */
  bytes: number
  /** A queued request was refused, so EXEC has to fail. */
  isBroken: boolean
  /** The first of the requests whose command has the flag `write`. */
  firstWrite?: ObservedRequest | undefined
}

export const newTransaction = (): Transaction => ({ requests: [], bytes: 0, argumentCount: 0, isBroken: false })

export class Caller implements Subscriber, Publisher, ObservedClient {
  readonly id: number
  readonly server: ServerView
  readonly link: Link
  readonly connectedMs: number
  readonly watched = new WatchedKeys()
  readonly channels = new Map<string, Buffer>()
  readonly patterns = new Map<string, Buffer>()
  readonly shardChannels = new Map<string, Buffer>()
  subscriptionCount = 0
  lastCommand: CommandDescription | undefined
  lastMessage: Publisher['lastMessage']
  /** Set by SELECT. */
  database = 0
  /** Set by CLIENT REPLY: the number of next replies that are not sent. */
  repliesToDrop = 0
  name = ''
  libraryName = ''
  libraryVersion = ''
  /** Set by CLIENT NO-EVICT. It is only stored and reported, and has no effect on the limits of connection/memory.ts. */
  isEvictionExempt = false
  /** Set by CLIENT NO-TOUCH: only TOUCH counts as a use of its keys. */
  isNoTouch = false
  /** The client used a command of Redis Cluster, so it understands MOVED redirects. */
  isClusterClient = false
  isSentinelClient = false
  /** It has sent CLIENT ID or CLIENT SETNAME. */
  hasGreeted = false
  /** The client sends commands of each role of Redis to find out what this server is. See cluster/sentinel.ts. */
  isProbing = false
  /** Set by READONLY: reads may return the possibly stale data of this member, if the configuration allows that. */
  readsLocally = false
  /** Its reads are linearizable, whatever the configuration says. */
  readsLatest = false
  /** Set by CLIENT CAPA REDIRECT: the client understands REDIRECT errors. */
  knowsRedirect = false
  /** SYNC is sending its file. */
  isSyncing = false
  /** The commands since MULTI; undefined outside of a transaction. */
  transaction: Transaction | undefined
  /** Set by CLIENT TRACKING ON. */
  tracking: Tracker | undefined
  /** The snapshot of PAGE … PIN; undefined as long as the connection never had one. */
  keptSnapshot: KeptSnapshot | undefined
  #identity: Identity
  #checkedBytes = 0

  constructor(id: number, server: ServerView, link: Link, identity = server.users.guest) {
    this.id = id
    this.server = server
    this.link = link
    this.connectedMs = server.monotonicMs()
    this.#identity = identity
  }

  /**
   * A caller without a connection to this server: a client of another member, or of the console. Nothing is pushed to it
   * and its writes are never forwarded. Errors about the leadership keep their own codes, as in the line protocol.
   */
  static detached(server: ServerView, identity: Identity, version: 2 | 3 = 2, database = 0): Caller {
    const places = { address: '', localAddress: '', remoteHost: '', isOnClusterPort: false }
    const state = { activeMs: 0, heldBytes: 0, unsentBytes: 0, isGone: false, isDraining: false, hasEnded: false }
    const link: Link = { ...places, ...state, language: 'line', version, push() {}, close() {}, destroy() {} }
    return Object.assign(new Caller(0, server, link, identity), { database })
  }

  get user(): string {
    return this.#identity.name
  }

  get access(): Access {
    return this.#identity.access
  }

  /** Whether the connection may send commands that need a login. */
  get isAuthenticated(): boolean {
    return this.#identity.access !== noAccess
  }

  get version(): 2 | 3 {
    return this.link.version
  }

  get reads(): Reads {
    if (this.readsLatest) return this.server.store.reads
    return this.readsLocally ? this.server.localReads : this.server.reads
  }

  /** Whether its writes have to be forwarded, because this member does not lead. */
  get forwardsWrites(): boolean {
    return this.server.forwarding?.isNeededFor(this) === true && this.link.address !== ''
  }

  /** The limit for a result that a command has to hold in memory. */
  get heldBytesMax(): number {
    return Math.max(heldBytesMin, this.server.limits.requestBytesMax)
  }

  /** The approximate memory of its transaction, watched keys, subscriptions and tracked prefixes. */
  get #keptBytes(): number {
    const { bytes = 0, argumentCount = 0 } = this.transaction ?? {}
    return bytes + 200 * argumentCount + this.#keptHeapBytes
  }

  /** The same without the transaction, whose values lie outside of the heap. */
  get #keptHeapBytes(): number {
    return this.watched.memoryBytes + this.server.broker.bytesOf(this) + (this.tracking?.options.prefixBytes ?? 0)
  }

  /** Whether it may add to those. All connections and their blocking commands share one limit. */
  hasRoomFor(addedBytes: number): boolean {
    const furtherBytes = addedBytes + this.server.waits.memoryBytes
    let total = this.#keptBytes + furtherBytes
    let heapBytes = this.#keptHeapBytes + furtherBytes
    for (const other of this.server.clients.values()) {
      if (other === this) continue
      total += other.#keptBytes
      heapBytes += other.#keptHeapBytes
    }
    return total <= this.server.limits.requestBytesMax && heapBytes <= clientHeapBytesMax
  }

  /** `hasRoomFor` for memory that grows in many small steps. It adds up the connections once for each MiB. */
  mayKeep(addedBytes = 0): boolean {
    const own = this.#keptBytes + addedBytes
    if (Math.abs(own - this.#checkedBytes) < 2 ** 20) return true
    if (!this.hasRoomFor(addedBytes)) return false
    this.#checkedBytes = own
    return true
  }

  push(message: Reply): void {
    this.link.push(message)
  }

  disconnect(limit: string): void {
    this.link.disconnect?.(limit)
  }

  /** Checks the password and logs the connection in as the user. Resolves with undefined, or with the error reply. */
  async authenticate(user: string, password: Buffer): Promise<Reply | undefined> {
    const login = await this.server.users.login(user, password, this.link.remoteHost)
    if (!('identity' in login)) return loginFault(login)
    this.#identity = login.identity
    await this.keptSnapshot?.close()
    return undefined
  }

  /** Resets the connection to the user of a new connection. */
  forgetUser(): void {
    this.#identity = this.server.users.guest
    void this.keptSnapshot?.close()
  }

  /** Ends its wait in a blocking command, or for the end of a pause. */
  stopWaiting(): void {
    this.server.activity.pause.release(this)
    this.server.waits.of(this)?.end('release')
  }

  /** Ends its subscriptions, its tracking, its watches and all else that the server keeps for it. */
  leave(): void {
    const { broker, activity } = this.server
    broker.leave(this)
    activity.monitors.clients.delete(this)
    this.stopWaiting()
    this.tracking?.stop()
    this.watched.clear()
    void this.keptSnapshot?.close()
  }
}

export interface ServerView {
  readonly nodeId: number
  /** A random id of this process. */
  readonly runId: string
  readonly version: string
  /** The start as a date, and by the monotonic clock. */
  readonly startedMs: number
  readonly upSinceMs: number
  readonly activeConnections: number
  readonly host: string
  /** 0 if there is no TCP port. */
  readonly port: number
  readonly socket?: { readonly path: string; readonly mode: number } | undefined
  readonly configFile?: string | undefined
  /** The time for commands in place of that of the store, while an import replays the log of Redis. */
  readonly loadingMs?: number | undefined
  readonly stalls?: { readonly reason: string | undefined } | undefined
  readonly plainPaths?: (() => PlainPlaces) | undefined
  /** Returns undefined if the server has no console. The URL may have a secret, so it must not be logged. */
  readonly consoleUrl?: (() => string | undefined) | undefined
  readonly clients: ReadonlyRegistry<Caller>
  readonly commands: ReadonlyMap<string, CommandDescription>
  readonly broker: Broker
  readonly activity: Activity
  readonly scripts: Scripts
  readonly trackingTable: TrackingTable
  readonly observers: Observers
  readonly waits: Waits
  readonly store: Store
  /** The reads of clients, and those of clients that sent READONLY. */
  readonly reads: Reads
  readonly localReads: Reads
  /** Executes a transaction (execute/transaction.ts). */
  exec(transaction: Transaction, caller: Caller): Promise<Reply>
  /** Publishes to the subscribers of all members of the cluster. Returns the number of receivers on this server. */
  publish(channel: Buffer, message: Buffer, kind: ChannelKind, publisher: Publisher): number
  readonly statistics: Statistics
  readonly slowLog: SlowLog
  readonly limits: ServedLimits
  limitConnections(countMax: number): void
  /** The setting, which includes the main thread. */
  readonly ioThreads: number
  ioThreadCounts(): Readonly<Record<'started' | 'sends' | 'reads' | 'cpuMicros', number>>
  /** Reports an internal error of the server. */
  onFault(error: unknown): void
  /** Asks the owner of the server to stop it. */
  readonly shutDown?: ((user: string) => void) | undefined
  readonly users: Users
  readonly backups?: Backups | undefined
  /** Undefined if the store is not a member of a cluster. */
  readonly cluster: ServedCluster | undefined
  /** Undefined if the store is not a member of a cluster. */
  readonly forwarding: Forwarding | undefined
  /** The cursors of all connections' scans. */
  readonly cursors: CursorTable
  /** The date, in milliseconds since 1970. */
  nowMs(): number
  /** The clock for durations and time limits, which a change of the date does not affect. */
  monotonicMs(): number
  /** Calls back once after `ms` by that clock, unless the returned function is called before. */
  after(ms: number, call: () => void): () => void
  /** A random number from 0 to below 1. */
  random(): number
  status(): StoreStatus
  /** Statistics of the engine; undefined if it does not run in this process. */
  engineStats(): Stats | undefined
}

export interface ForwardedRequest extends CommandRequest {
  /** Set for the EXEC of a mixed group: the requests of its transaction. */
  readonly queued?: readonly CommandRequest[]
}

/** They travel with the requests. A leader of varve 0.8.0 or earlier ignores them. */
export interface ForwardOptions {
  /** The requests belong to a pipeline that fits into one chunk of input, so its atomic sections may be long. */
  readonly isInShortPipeline?: boolean | undefined
  /** If the requests take long, the leader may execute and answer only the first ones. */
  readonly mayEndEarly?: boolean | undefined
}

export interface Forwarding {
  /** Whether this member does not lead, and forwards the writes of such a connection. */
  isNeededFor(caller: Caller): boolean
  /** Returns one reply for each request, in order, unless `mayEndEarly` is set. Never rejects. */
  forward(requests: readonly CommandRequest[], caller: Caller, options?: ForwardOptions): Promise<readonly Reply[]>
  /**
   * Returns the replies to the first requests, which may be none. The others have not run. If the first reply is a refusal,
   * none has. With `isAtomic` it waits for a leader, as `forward` does. Never rejects.
   */
  forwardMixed(
    requests: readonly ForwardedRequest[],
    caller: Caller,
    isAtomic: boolean,
    isInShortPipeline?: boolean
  ): Promise<readonly Reply[]>
  /** Executes a write that may block, at whichever member leads. Never rejects. */
  wait(request: ObservedRequest, caller: Caller): Promise<Reply>
  /** Executes a command that has `acrossShards`, in a sharded cluster. Never rejects. */
  acrossShards(request: ObservedRequest, caller: Caller): Promise<Reply>
  /** Forwards a transaction. The reply has nil in the place of each request that the caller has to serve itself. */
  exec(requests: readonly CommandRequest[], watched: readonly Watched[], caller: Caller): Promise<Reply>
}

export interface ServedCluster {
  /** Missing in simulated servers. */
  readonly shards?: ShardsView | undefined
  readonly view: ClusterView
  readonly watch: Pick<LeaderWatch, 'hasJustSwitched' | 'isLeaderless' | 'isDown' | 'switches'>
  readonly ports: Pick<ClusterPorts, 'of' | 'own' | 'movedTo'>
  /** Shortly after a change of leader, these wait until the former one holds its clients' writes, or has answered them. */
  readonly notices: Readonly<Record<'whenHeld' | 'whenAnswered', () => Promise<void> | undefined>>
  /** The writes that this member holds meanwhile. */
  readonly hold: { holds(caller: Caller): boolean; wait(caller: Caller): Promise<void> }
  /** `isStale`: this member has not been up to date for several seconds. */
  readonly freshness?: { readonly isStale: boolean }
  readonly conditions: { readonly hasJustStopped: boolean }
  readonly assess: () => Assessment
  /** The name that clients of Sentinel use for the cluster. */
  readonly masterName: string
  /** Counts of messages published here and relayed to other members. */
  readonly relayed?: Readonly<RelayCounts> | undefined
}

/** The limits that commands apply or report. A change applies to open connections too. */
interface ServedLimits {
  requestBytesMax: number
  inputBytesTotalMax: number
  outputBytesTotalMax: number
  idleMs: number
  /** Applies to new connections only. */
  keepAliveSeconds: number
  readonly connectionsMax: number
  bulkBytesMax: number
  pushedBytesMax: number
  readonly prefixesMax: number
}

/**
 * A client that has closed its socket looks like one that has only ended its input and still reads, as `nc` does. So its
 * query goes on for this long.
 */
export const drainingMsMax = 1_000
