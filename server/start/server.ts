// Server: the connections, the state that they share, and the listeners from which they come. It serves with any number of
// listeners, also with none. The owner of the store closes it after `stop()`.

import { randomBytes } from 'node:crypto'
import { Socket } from 'node:net'
import { Registry } from '../../lib/internal/base.ts'
import { version } from '../base/config/version.ts'
import { bareHost } from '../base/net/addresses.ts'
import { type ServerClock, systemClock } from '../base/net/clock.ts'
import {
  type Address,
  type Connection,
  endAndLinger,
  type IoThreadCounts,
  type ListenAddress,
  type Listener
} from '../base/net/connection.ts'
import { keepAliveSecondsMax } from '../base/net/keep-alive.ts'
import { NodeListener } from '../base/net/node-listener.ts'
import { Reactor } from '../base/net/reactor.ts'
import { ReactorConnection } from '../base/net/reactor-connection.ts'
import { listenOnSocket, type SocketListener, type SocketOptions } from '../base/net/socket-file.ts'
import { forcedThreadCount, IoThreads } from '../base/net/threads/io-threads.ts'
import { TlsAcceptor, type TlsOptions } from '../base/net/tls.ts'
import { errorReply } from '../base/protocol/reply.ts'
import { encodeResp } from '../base/protocol/resp-encoder.ts'
import type { ServedShards } from '../base/topology/shards/view.ts'
import { ClusterClients } from '../cluster/forwarding/cluster-clients.ts'
import { exposureFault } from '../core/auth/exposure.ts'
import { type Identity, Users } from '../core/auth/users.ts'
import type { Backups } from '../core/backup/backups.ts'
import type { Caller, ServedCluster, ServerView } from '../core/commands/base/caller.ts'
import type { Command } from '../core/commands/base/command.ts'
import { resolveAll } from '../core/commands/base/resolved.ts'
import { closeRevokedSubscribers } from '../core/commands/pubsub/rights.ts'
import { commands as allCommands } from '../core/commands/table.ts'
import { ClientConnection } from '../core/connection/client-connection.ts'
import { defaultLimits, fallbackHandshakeMs, type Limits } from '../core/connection/limits.ts'
import { Memory } from '../core/connection/memory.ts'
import { exec } from '../core/execute/transaction.ts'
import { type ScriptMessage, Scripts } from '../core/lua/scripts.ts'
import { Activity } from '../core/services/activity.ts'
import type { ClosedEvent } from '../core/services/closed-connections.ts'
import { CursorTable } from '../core/services/cursors.ts'
import { type Observer, Observers } from '../core/services/observers.ts'
import { Broker } from '../core/services/pubsub/broker.ts'
import type { Quota, QuotaPolicy } from '../core/services/quota.ts'
import { type SlowEntry, SlowLog } from '../core/services/slow-log.ts'
import { Statistics } from '../core/services/statistics/statistics.ts'
import { TrackingTable } from '../core/services/tracking/table.ts'
import { trackers } from '../core/services/tracking/tracker.ts'
import { Waits } from '../core/services/waits.ts'
import type { ReadConsistency, Store } from '../core/store/store.ts'
import { Leases } from '../core/threads/leases.ts'

export interface Listening {
  readonly host?: string
  /** 0 lets the system choose. Without it, there is no TCP port. */
  readonly port?: number | undefined
  /** A member serves clients of Redis Cluster on the first of these ports that is free. */
  readonly clusterPorts?: readonly number[]
  /** A Unix socket. It requires the same logins as the port, and never uses TLS. */
  readonly socket?: SocketOptions | undefined
  /** Allows listening on an address that other machines can reach although no login is required. */
  readonly insecure?: boolean
}

export interface ServerOptions extends Listening {
  readonly store: Store
  /** Without it, a member has no links to other shards. Its owner closes it after `stop()`. */
  readonly shards?: ServedShards | undefined
  readonly nodeId?: number
  /** The name under which Sentinel clients ask for the cluster's leader. */
  readonly masterName?: string
  /** The consistency of clients' reads, for stores that offer several. */
  readonly reads?: ReadConsistency | undefined
  /** Forwards writes to the leader when this member is a follower. `auto`: as in `cluster.writes`. */
  readonly forwardsWrites?: boolean | 'auto'
  /** Differs between all processes. Random if it is missing. */
  readonly runId?: string
  /** The keyspace notifications at the start, in the letters of `notify-keyspace-events`. */
  readonly keyspaceEvents?: string | undefined
  /** The limit for the size of the data at the start, which is `maxmemory` for clients. */
  readonly dataBytesMax?: number | undefined
  /** The value of `maxmemory-policy` at the start. */
  readonly evictionPolicy?: QuotaPolicy | undefined
  /** A user has sent SHUTDOWN. Without it, the command is refused. */
  readonly onShutdown?: (user: string) => void
  /** The absolute path that INFO reports. */
  readonly configFile?: string | undefined
  /** `reason` is set while the disk has stalled. */
  readonly stalls?: ServerView['stalls']
  readonly plainPaths?: ServerView['plainPaths']
  readonly consoleUrl?: ServerView['consoleUrl']
  readonly limits?: Partial<Limits>
  /** The threads that serve sockets, including the calling one. Default: 1. */
  readonly ioThreads?: number
  /** Without users, every client has all permissions. */
  readonly users?: Users | undefined
  /** Without it, commands that make backups are refused. */
  readonly backups?: Backups | undefined
  /** Without it, connections are not encrypted. */
  readonly tls?: TlsOptions | undefined
  readonly clock?: ServerClock
  /** Replaces `Math.random` in a simulation. */
  readonly random?: () => number
  /** @see ServerView.loadingMs */
  readonly loadingMs?: number
  /** The RESP commands by name; all of varve's by default. */
  readonly commands?: ReadonlyMap<string, Command>
  readonly onFault?: (error: unknown) => void
  /** This member has not been up to date for several seconds (true), or is up to date again (false). */
  readonly onStale?: (isStale: boolean) => void
  /** A script called `redis.log`. */
  readonly onScriptLog?: (message: ScriptMessage) => void
  /** A command took longer than the threshold of the slow log. */
  readonly onSlow?: ((entry: SlowEntry) => void) | undefined
  /** Writes of closed connections were dropped, or lose their order. */
  readonly onClosedEvent?: ((event: ClosedEvent) => void) | undefined
  /** A client is disconnected because of the limit with this name. */
  readonly onLimit?: ((client: string, setting: string) => void) | undefined
  /** A connection is refused because of this limit. It is called at most once a minute. */
  readonly onFull?: ((connectionsMax: number) => void) | undefined
}

const fullReportMs = 60_000

/**
 * Connections above the limit get an error reply. The listener accepts at most this many of them at a time and closes
 * further ones without a reply.
 */
const connectionsBeyondMax = 100
/** The time limits of this many connections are checked in about a millisecond. */
const connectionsPerTurn = 250

export class Server {
  #listener: Listener | undefined
  #clusterListener: Listener | undefined
  #socketListener: SocketListener | undefined
  readonly #store: Store
  readonly #nodeId: number
  readonly #ioThreads: number
  readonly #threads: IoThreads | undefined
  readonly #leases: Leases | undefined
  readonly #statistics = new Statistics()
  readonly #limits: Limits
  readonly #onLimit: ServerOptions['onLimit']
  readonly #onFull: ServerOptions['onFull']
  #reportedFullMs = Number.NEGATIVE_INFINITY
  readonly #onFault: (error: unknown) => void
  readonly #connections = new Registry<ClientConnection>()
  readonly #callers = new Registry<Caller>()
  readonly #view: ServerView
  readonly #users: Users
  readonly #memory: Memory
  readonly #clock: ServerClock
  readonly #tlsAcceptor: TlsAcceptor | undefined
  readonly #broker = new Broker()
  readonly #activity: Activity
  readonly #clusterClients: ClusterClients | undefined
  #stopTicks = () => {}
  #stopRenewing: (() => void) | undefined
  #stopWatchingUsers = () => {}
  #stopCountingExpiries = () => {}
  #lastId = 0
  #draining: Promise<void> | undefined
  #stopping: Promise<void> | undefined

  private constructor(options: ServerOptions) {
    this.#store = options.store
    this.#nodeId = options.nodeId ?? 1
    this.#ioThreads = options.ioThreads ?? 1
    this.#limits = { ...defaultLimits, ...options.limits }
    this.#onFault = options.onFault ?? (() => {})
    this.#onLimit = options.onLimit
    this.#onFull = options.onFull
    this.#users = options.users ?? new Users()
    this.#clock = options.clock ?? systemClock
    this.#memory = new Memory(
      this.#limits,
      () => this.#connections.values(),
      () => this.#statistics.counts.connectionsEvicted++
    )
    this.#statistics.samples.clients = this.#memory
    this.#tlsAcceptor = options.tls && this.#makeTlsAcceptor(options.tls)
    this.#clusterClients = this.#makeClusterClients(options)
    this.#activity = new Activity(
      this.#store,
      this.#broker,
      this.#clock,
      this.#statistics,
      this.#clusterClients?.deliveries
    )
    this.#activity.notifications.setting = options.keyspaceEvents ?? ''
    this.#activity.closedConnections.onEvent = options.onClosedEvent
    this.#activity.quota.bytesMax = options.dataBytesMax ?? 0
    this.#activity.quota.policy = options.evictionPolicy ?? 'noeviction'
    const threadCount = process.platform === 'linux' ? forcedThreadCount() || this.#ioThreads - 1 : 0
    this.#leases = this.#makeLeases(options, threadCount)
    this.#threads = threadCount === 0 ? undefined : this.#makeThreads(options, threadCount)
    this.#view = this.#makeView(options)
  }

  /** A thread has its own table of commands and the system's sources of time and chance. */
  #makeLeases({ store, commands, random, loadingMs }: ServerOptions, threadCount: number): Leases | undefined {
    if (threadCount === 0 || store.attachable === undefined || (commands ?? random ?? loadingMs) !== undefined)
      return undefined
    return new Leases(store.attachable, () => this.#view, this.#limits)
  }

  #makeThreads({ tls }: ServerOptions, countMax: number): IoThreads {
    const { closedConnections } = this.#activity
    const acceptor = this.#tlsAcceptor
    const threads = new IoThreads({
      version: version(),
      countMax,
      leasing: this.#leases,
      tls: () =>
        acceptor && {
          mode: tls?.mode,
          clientAuth: tls?.clientAuth === true,
          handshakeMs: this.#limits.handshakeMs || fallbackHandshakeMs,
          certificates: acceptor.optionsForThread
        },
      hasClosed: () => !closedConnections.isEmpty,
      onFault: this.#onFault
    })
    closedConnections.onClosed = () => threads.noteClosed()
    this.#stopRenewing = acceptor && tls?.files?.onChange(() => threads.renew(acceptor.optionsForThread))
    return threads
  }

  /**
   * Resolves when connections are accepted. Rejects with the system's error if the address cannot be used, and with a
   * message for the user if listening on it is not allowed or the TLS files cannot be used.
   */
  static async listen(options: ServerOptions): Promise<Server> {
    const server = new Server(options)
    try {
      server.#serve(options.store)
      await server.#openListeners(options)
    } catch (error) {
      await server.stop(0)
      throw error
    }
    return server
  }

  /** A server that has only the connections that are passed to `accept`. */
  static withoutListener(options: ServerOptions): Server {
    const server = new Server(options)
    server.#serve(options.store)
    return server
  }

  #serve(store: Store): void {
    this.#stopTicks = this.#clock.everySecond(() => this.#tick())
    this.#stopWatchingUsers = this.#users.onChange(() => {
      this.#leases?.revoke()
      closeRevokedSubscribers(this.#callers.values())
      this.#view.waits.checkAccess()
    })
    this.#activity.pause.onEnd = () => {
      this.#view.waits.wakeAll()
      // The pause lasts until this call returns.
      queueMicrotask(() => this.quota.eviction?.resume())
    }
    this.#stopCountingExpiries = this.#statistics.expiring.watch(store, this.#clock.dateMs)
    this.#activity.fieldExpiry.onExpired = (count, isInBackground) => {
      this.#statistics.counts.fieldsExpired += count
      if (isInBackground) this.#statistics.counts.fieldsExpiredInBackground += count
    }
    this.#statistics.samples.take(this.#view)
  }

  async #openListeners({
    host: spelt = '127.0.0.1',
    port,
    clusterPorts = [],
    socket,
    insecure
  }: Listening): Promise<void> {
    const host = bareHost(spelt)
    if (port !== undefined || clusterPorts.length > 0) {
      const fault = exposureFault({ host, isOpen: this.#users.isOpen, isInsecure: insecure === true })
      if (fault !== undefined) throw new Error(fault)
    }
    if (port !== undefined) this.#listener = await this.#listen({ host, port })
    await this.#listenForCluster(host, clusterPorts)
    if (socket !== undefined) this.#socketListener = await listenOnSocket(socket, (path) => this.#listen({ path }))
    this.#limitConnections(this.#limits.connectionsMax)
    this.#threads?.begin()
  }

  /** The TCP address, with the port that the system chose. */
  get address(): Address {
    const address = this.#listener?.address
    if (address === undefined) throw new Error('the server does not listen on a port')
    return address
  }

  get activeConnections(): number {
    return this.#connections.size
  }

  get blockedConnections(): number {
    return this.#view.waits.count
  }

  get ioThreadCounts(): IoThreadCounts {
    return this.#threads?.counts ?? { started: 0, sends: 0, reads: 0, cpuMicros: 0 }
  }

  get quota(): Quota {
    return this.#activity.quota
  }

  get importState(): Pick<Activity['importGuard'], 'phase' | 'batches'> {
    return this.#activity.importGuard
  }

  get statistics(): Statistics {
    return this.#statistics
  }

  /** The part of this server's state that commands and metrics can read. */
  get view(): ServerView {
    return this.#view
  }

  /** Undefined if the store is not a member of a cluster. */
  get cluster(): ServedCluster | undefined {
    return this.#view.cluster
  }

  /** The memory that all connections hold together. */
  get memory(): Pick<Memory, 'inputBytes' | 'outputBytes'> {
    return this.#memory
  }

  /** Those in use; undefined without TLS. */
  get certificates(): TlsAcceptor['certificates'] | undefined {
    return this.#tlsAcceptor?.certificates
  }

  get isStopping(): boolean {
    return (this.#stopping ?? this.#draining) !== undefined
  }

  /**
   * Gives the clients of a member about a second to move to the others; `stop` has to follow. The cluster port stays open
   * meanwhile, because its clients connect again to ask for the new leader.
   */
  async drain(): Promise<void> {
    if (!this.isStopping) for (const listener of [this.#listener, this.#socketListener]) void listener?.close()
    this.#draining ??= this.#clusterClients?.drain()
    await this.#draining
  }

  /**
   * Stops accepting connections, lets every connection answer the requests that it has received, and closes them. After
   * `graceMs` milliseconds the remaining connections are cut off.
   */
  stop(graceMs = 3_000): Promise<void> {
    this.#stopping ??= this.#stop(graceMs)
    return this.#stopping
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  /** Checks the time limits of all connections; cheaper than a timer for each. */
  #tick(): void {
    this.#threads?.tick()
    this.#leases?.tick()
    this.#tickConnections(this.#connections.ids(), 0)
    this.#clusterClients?.tick()
    this.#activity.tick()
    this.#view.waits.plan()
    this.#statistics.expiring.countDue()
    this.#statistics.samples.take(this.#view)
  }

  #tickConnections(ids: readonly number[], start: number): void {
    const nowMs = this.#clock.monotonicMs()
    const end = start + connectionsPerTurn
    for (const id of ids.slice(start, end)) {
      const connection = this.#connections.get(id)
      if (connection === undefined) continue
      connection.tick(nowMs)
      this.#statistics.samples.noteBuffers(connection)
    }
    if (end < ids.length) setImmediate(() => this.#tickConnections(ids, end))
    else this.#memory.tick()
  }

  async #stop(graceMs: number): Promise<void> {
    this.#stopTicks()
    this.#leases?.close()
    this.#stopRenewing?.()
    this.#view.waits.close()
    this.#activity.quota.close()
    this.#activity.pause.close()
    const scriptsClosed = this.#view.scripts.close()
    this.#stopWatchingUsers()
    this.#stopCountingExpiries()
    this.#clusterClients?.watch.close()
    this.#clusterClients?.hold.close()
    this.#tlsAcceptor?.close()
    this.#threads?.endHandshakes()
    const closed = Promise.all(this.#listeners.map((listener) => listener.close()))
    const connections = [...this.#connections.values()]
    const timer = setTimeout(() => {
      // A connection that waits for the reply of another member only ends when the forwarder gives up.
      this.#clusterClients?.forwarder.close()
      for (const connection of connections) connection.destroy()
    }, graceMs)
    await Promise.all(connections.map((connection) => connection.stop()))
    clearTimeout(timer)
    this.#view.waits.detach()
    this.#activity.close()
    this.#clusterClients?.close()
    await Promise.all([closed, scriptsClosed, this.#activity.expiries.idle()])
    await this.#threads?.close()
  }

  get #listeners(): Listener[] {
    return [this.#listener, this.#clusterListener, this.#socketListener].filter((listener) => listener !== undefined)
  }

  /** TLS needs Node's sockets, and the reactor only if there may be I/O threads. Other connections use it where there is one. */
  async #listen(place: ListenAddress): Promise<Listener> {
    const path = 'path' in place ? place.path : undefined
    const acceptor = path === undefined ? this.#tlsAcceptor : undefined
    const threads = this.#threads
    const options = { ...place, onFault: this.#onFault }
    const onSocket = (socket: Socket): void => {
      if (acceptor === undefined) this.accept(socket, path)
      else if (this.#hasRoomForHandshake(socket)) acceptor.accept(socket)
    }
    const onConnection = (connection: ReactorConnection): void => {
      const accept = (): void => void this.accept(connection, path)
      if (acceptor === undefined) {
        threads?.acceptPlain(connection)
        accept()
      } else if (this.#hasRoomForHandshake(connection))
        threads?.acceptTls(connection, (socket) => acceptor.accept(socket), accept)
    }
    // The file of a socket has to be created within this call, so no `await` may come before Node's listener.
    const usesReactor = process.platform === 'linux' && (acceptor === undefined || threads !== undefined)
    const reactor = usesReactor ? await Reactor.listen({ ...options, onConnection }) : undefined
    if (reactor === undefined) return NodeListener.listen({ ...options, onConnection: onSocket })
    threads?.add(reactor, acceptor !== undefined)
    return reactor
  }

  async #listenForCluster(host: string, [port, ...others]: readonly number[]): Promise<void> {
    if (this.#clusterClients === undefined) return
    try {
      if (port !== undefined) this.#clusterListener = await this.#listen({ host, port })
    } catch (error) {
      if (others.length > 0) return this.#listenForCluster(host, others)
      throw Object.assign(error as Error, { clusterPort: port })
    }
    this.#clusterClients.start(this.#clusterListener?.address?.port)
  }

  #makeClusterClients({
    store,
    shards,
    forwardsWrites = false,
    masterName = 'varve',
    onStale = () => {}
  }: ServerOptions): ClusterClients | undefined {
    if (store.cluster === undefined) return undefined
    return new ClusterClients({
      view: store.cluster,
      store,
      shards,
      masterName,
      broker: this.#broker,
      connections: this.#connections,
      server: () => this.#view,
      forwards: forwardsWrites,
      onStale,
      nowMs: this.#clock.monotonicMs,
      after: this.#clock.after
    })
  }

  #makeTlsAcceptor(options: TlsOptions): TlsAcceptor {
    return new TlsAcceptor(options, {
      handshakeMs: this.#limits.handshakeMs || fallbackHandshakeMs,
      onSecure: (socket) => this.accept(socket),
      onPlain: (options.mode ?? 'require') === 'require' ? undefined : (socket) => this.accept(socket)
    })
  }

  /** Closes the socket if there is none. An error reply would need the handshake first, which is the expensive part. */
  #hasRoomForHandshake(socket: Connection): boolean {
    const handshakes = (this.#tlsAcceptor?.waiting ?? 0) + (this.#threads?.handshakeCount ?? 0)
    const hasRoom = this.#connections.size + handshakes < this.#limits.connectionsMax
    if (!hasRoom) socket.destroy()
    return hasRoom
  }

  /** `identity` is that of a client that has logged in elsewhere, as over HTTP. Undefined if it is rejected. */
  accept(socket: Connection, socketPath?: string, identity?: Identity): Caller | undefined {
    this.#statistics.counts.connectionsReceived++
    if (this.#connections.size >= this.#limits.connectionsMax) {
      this.#reject(socket)
      return undefined
    }
    const seconds = Math.min(this.#limits.keepAliveSeconds, keepAliveSecondsMax)
    if (socketPath === undefined && seconds > 0) socket.setKeepAlive(true, seconds * 1_000)
    const id = ++this.#lastId
    const connection = new ClientConnection(socket, {
      id,
      socketPath,
      identity,
      reportsEndLate: socket instanceof Socket,
      afterCloses: this.#threads?.afterCloses,
      isOnClusterPort: this.#clusterListener !== undefined && socket.localPort === this.cluster?.ports.own,
      limits: this.#limits,
      server: this.#view,
      memory: this.#memory,
      onLimit: this.#onLimit,
      onFault: this.#onFault
    })
    if (socket instanceof ReactorConnection) socket.lessee = this.#leases?.lesseeOf(connection)
    this.#connections.add(id, connection)
    this.#callers.add(id, connection.caller)
    void connection.closed.then(() => {
      this.#connections.delete(id)
      this.#callers.delete(id)
    })
    return connection.caller
  }

  #reject(socket: Connection): void {
    this.#statistics.counts.connectionsRejected++
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#reportedFullMs >= fullReportMs) {
      this.#reportedFullMs = nowMs
      this.#onFull?.(this.#limits.connectionsMax)
    }
    // redis-py and go-redis try again only after exactly these words.
    const reply = errorReply('max number of clients reached')
    socket.on('error', () => {})
    // The protocol of the client is not known yet. Clients of both understand an error of RESP.
    socket.write(encodeResp([reply], 2))
    socket.resume()
    endAndLinger(socket, this.#limits.lingerMs)
  }

  #limitConnections(connectionsMax: number): void {
    Object.assign(this.#limits, { connectionsMax })
    for (const listener of this.#listeners) listener.limit(connectionsMax + connectionsBeyondMax)
  }

  #makeObservers(slowLog: SlowLog): Observers {
    const { monitors, notifications, usage } = this.#activity
    const observers = [monitors, trackers, notifications, usage, this.#statistics, slowLog, indexesOf(this.#store)]
    return new Observers(this.#leases === undefined ? observers : [...observers, this.#leases])
  }

  #makeView(options: ServerOptions): ServerView {
    const { reads, onScriptLog, onSlow, onShutdown, backups, configFile, loadingMs, stalls } = options
    const { commands = allCommands, random = Math.random, runId = randomBytes(20).toString('hex') } = options
    const clients = this.#callers
    const address = () => this.#listener?.address
    const socket = () => this.#socketListener
    const store = this.#store
    const slowLog = new SlowLog(this.#clock.dateMs, onSlow)
    return {
      nodeId: this.#nodeId,
      runId,
      version: version(),
      startedMs: this.#clock.dateMs(),
      upSinceMs: this.#clock.monotonicMs(),
      clients,
      commands: resolveAll(commands),
      broker: this.#broker,
      activity: this.#activity,
      scripts: new Scripts(store, this.#limits, onScriptLog),
      trackingTable: new TrackingTable(store.changes, this.#activity.expiries),
      observers: this.#makeObservers(slowLog),
      waits: new Waits(store, this.#clock),
      store,
      ...readsOf(store, reads),
      exec,
      publish: (channel, message, kind, publisher) => {
        this.#statistics.counts.messagesPublished++
        this.#activity.notifications.sendEvents()
        const relay = this.#clusterClients?.relay
        return relay?.publish(channel, message, kind, publisher) ?? this.#broker.publish(channel, message, kind)
      },
      statistics: this.#statistics,
      slowLog,
      limits: this.#limits,
      ioThreads: this.#ioThreads,
      ioThreadCounts: () => this.ioThreadCounts,
      shutDown: onShutdown,
      onFault: (error) => this.#onFault(error),
      limitConnections: (countMax) => this.#limitConnections(countMax),
      users: this.#users,
      backups,
      cluster: this.#clusterClients?.served,
      forwarding: this.#clusterClients?.forwarder,
      get activeConnections() {
        return clients.size
      },
      get host() {
        return address()?.host ?? ''
      },
      get port() {
        return address()?.port ?? 0
      },
      get socket() {
        return socket()
      },
      configFile,
      loadingMs,
      stalls,
      plainPaths: options.plainPaths,
      consoleUrl: options.consoleUrl,
      nowMs: this.#clock.dateMs,
      monotonicMs: this.#clock.monotonicMs,
      after: this.#clock.after,
      cursors: new CursorTable(random, this.#limits),
      random,
      status: () => store.status(),
      engineStats: () => store.engineStats()
    }
  }
}

/** Keeps writes off the fast path while its database has indexes, for which they have to read. */
const indexesOf = ({ indexes }: Store): Observer => ({
  ignores: (_, { name }) => name === 'GET' || !indexes.mayExistIn(0)
})

/** Clients can choose local reads with READONLY if the configuration bounds their staleness. */
function readsOf(
  store: Store,
  consistency: ReadConsistency = { reads: 'linearizable' }
): Pick<ServerView, 'reads' | 'localReads'> {
  const reads = store.readsAt(consistency)
  const hasChoice = consistency.maxStalenessMs !== undefined && consistency.reads !== 'local'
  return { reads, localReads: hasChoice ? store.readsAt({ ...consistency, reads: 'local' }) : reads }
}
