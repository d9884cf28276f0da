// IoThreads: starts the I/O threads of a server when it needs them, and lends them its sockets (docs/internals/io-threads.md).
//
// Plain connections move while the main thread is busy. A TLS session cannot move, so a TLS connection gets its thread
// before its handshake, and their number starts the threads too.
import type { Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import { messageOf, threadState } from '../../../../lib/internal/base.ts'
import type { IoThreadCounts, Profile, SharedWrite, Sharer } from '../connection.ts'
import type { Reactor, ReactorOrder } from '../reactor.ts'
import type { ReactorConnection } from '../reactor-connection.ts'
import { InputOrder } from './input-order.ts'
import { IoThread } from './io-thread.ts'
import { socketOn, whenEndIsRead } from './lent-socket.ts'
import { Load } from './load.ts'
import { counted, type ThreadTls } from './records.ts'
import { RemoteSocket } from './remote-socket.ts'

/** The part of the server that lets requests bypass their connections. */
export interface Leasing {
  /** @see ThreadData.reading */
  readonly reading: unknown
  /** Precedes each round. */
  review(): void
  report(kind: number, payload: Buffer): void
  /** @see SocketThread.share */
  share(sharer: Sharer, profile: Profile, request: Buffer): SharedWrite | undefined
  /** Follows the writes of a round. */
  runShared(): void
}

export interface IoThreadsOptions {
  /** @see ThreadData.version */
  readonly version: string
  /** Without the main thread. */
  readonly countMax: number
  readonly leasing: Leasing | undefined
  readonly tls: () => ThreadTls | undefined
  /** Whether a connection that has closed still has requests to run. */
  readonly hasClosed: () => boolean
  readonly onFault: (error: unknown) => void
}

/** So many TLS connections share a thread, also the main one, before the next is started. */
const tlsConnectionsEach = 32
/** Lending these takes about a millisecond. */
const lentPerTurn = 200
/** After so many threads have failed, no further one is started. */
const failuresMax = 10

/** A preload of the tests sets this. Every server then starts so many threads at once, and lends each socket. */
export const forcedThreadCount = (): number => threadState('io-threads', () => 0)

export class IoThreads implements ReactorOrder {
  readonly #options: IoThreadsOptions
  readonly #order: InputOrder
  readonly #isForced = forcedThreadCount() > 0
  readonly #plain: Reactor[] = []
  readonly #reactors: Reactor[] = []
  #threads: IoThread[] = []
  /** The counts of all threads that were ever started. */
  readonly #counts: Float64Array[] = []
  /** The plain connections that the main thread had at the last sample of its load. Short ones are not worth a move. */
  #candidates: ReactorConnection[] = []
  #ownTlsCount = 0
  readonly #endedSharers = new Set<Sharer>()
  readonly #load = new Load()
  #failures = 0
  #isListening = false
  #isClosed = false
  /** The TLS connections on threads that are in their handshake. */
  readonly #handshakes = new Map<ReactorConnection, IoThread>()

  constructor(options: IoThreadsOptions) {
    this.#options = options
    this.#order = new InputOrder({
      take: () => {
        options.leasing?.review()
        for (const thread of this.#threads) thread.take()
      },
      poll: () => {
        for (const reactor of this.#reactors) reactor.poll()
      },
      dispatch: () => {
        for (const thread of this.#threads) thread.dispatch()
        options.leasing?.runShared()
      },
      showRequests: this.#showRequests,
      hasClosed: () => options.hasClosed() || this.#endedSharers.size > 0,
      onFault: options.onFault
    })
  }

  add(reactor: Reactor, isTls: boolean): void {
    this.#reactors.push(reactor)
    if (isTls) return
    this.#plain.push(reactor)
    reactor.onCrowded = (replies) => {
      if (this.#load.addReplies(replies)) setImmediate(this.#followLoad)
    }
  }

  /** All reactors are added. */
  begin(): void {
    this.#isListening = true
    while (this.#isForced && this.#mayStart) this.#start()
  }

  get counts(): IoThreadCounts {
    const sumOf = (at: number): number => this.#counts.reduce((sum, counts) => sum + (counts[at] as number), 0)
    const { sends, reads, cpuMicros } = counted
    return { started: this.#threads.length, sends: sumOf(sends), reads: sumOf(reads), cpuMicros: sumOf(cpuMicros) }
  }

  acceptPlain(connection: ReactorConnection): void {
    if (this.#isForced) leastUsed(this.#threads)?.borrow(connection, false)
  }

  /** Calls `onOwn` with a socket for the main thread's handshake, or `onSecure` when a thread has made it. REQUIRES: the connection is new. */
  acceptTls(connection: ReactorConnection, onOwn: (socket: Socket) => void, onSecure: () => void): void {
    const hasRoom = !this.#isForced && !this.#load.needsThreads && this.#ownTlsCount < tlsConnectionsEach
    const needsThread = this.#threads.every(({ socketCount }) => socketCount >= tlsConnectionsEach)
    if (!hasRoom && needsThread && this.#mayStart) this.#start()
    const thread = hasRoom ? undefined : leastUsed(this.#threads)
    if (thread === undefined) this.#keepTls(connection, onOwn)
    else this.#lendTls(connection, thread, onSecure)
  }

  #lendTls(connection: ReactorConnection, thread: IoThread, onSecure: () => void): void {
    const socket = thread.borrow(connection, true) as RemoteSocket
    this.#handshakes.set(connection, thread)
    connection.once('close', () => this.#handshakes.delete(connection))
    socket.onSecure = () => {
      this.#handshakes.delete(connection)
      if (!connection.destroyed) onSecure()
    }
  }

  /** The reactor keeps the descriptor here too, and reports the hang-up in order with those on other threads. */
  #keepTls(connection: ReactorConnection, onOwn: (socket: Socket) => void): void {
    const socket = socketOn(connection.lend() as number)
    this.#ownTlsCount++
    socket.once('close', () => {
      this.#ownTlsCount--
      connection.destroy()
    })
    onOwn(socket)
  }

  get handshakeCount(): number {
    return this.#handshakes.size
  }

  endHandshakes(): void {
    for (const connection of this.#handshakes.keys()) connection.destroy()
  }

  renew(certificates: SecureContextOptions): void {
    for (const thread of this.#threads) thread.renew(certificates)
  }

  /** @see InputOrder.afterCloses */
  readonly afterCloses = (step: () => void): void => {
    if (this.#counts.length === 0) step()
    else this.#order.afterCloses(step)
  }

  noteClosed(): void {
    this.#order.noteClosed()
  }

  /** Has to be called about once a second. It also takes the reports of reads, which do not wake this thread. */
  tick(): void {
    if (this.#threads.length > 0) this.#order.run()
    this.#showRequests()
    this.#followLoad()
  }

  readonly #showRequests = (): void => {
    for (const thread of this.#threads) thread.showRequests()
  }

  readonly #followLoad = (): void => {
    const load = this.#load
    const candidates = this.#candidates
    load.endSample()
    if (load.needsThreads) this.#startAll()
    const mayLend = load.isBusy && this.#threads.length > 0 && this.#threads.every(({ isReady }) => isReady)
    this.#candidates = mayLend ? this.#plain.flatMap((reactor) => reactor.unlent) : []
    if (mayLend) this.#spread(candidates)
  }

  #spread(connections: ReactorConnection[]): void {
    if (this.#isClosed) return
    const ready = this.#threads.filter(({ isReady }) => isReady)
    for (const connection of connections.splice(0, lentPerTurn)) leastUsed(ready)?.borrow(connection, false)
    if (connections.length > 0) setImmediate(() => this.#spread(connections))
  }

  get #mayStart(): boolean {
    const isUsable = this.#isListening && !this.#isClosed && this.#failures < failuresMax
    return isUsable && this.#threads.length < this.#options.countMax
  }

  /** Each takes the main thread a few milliseconds. */
  #startAll(): void {
    if (!this.#mayStart) return
    this.#start()
    setImmediate(() => this.#startAll())
  }

  #start(): void {
    const { version, leasing, tls, hasClosed, onFault } = this.#options
    try {
      const thread = new IoThread({
        version,
        order: this.#order,
        reactors: this.#reactors.flatMap(({ descriptor }) => descriptor ?? []),
        tls: tls(),
        reading: leasing?.reading,
        endedSharers: this.#endedSharers,
        // Only its connection can make a write wait for one that has closed.
        share: (sharer, profile, request) =>
          this.#order.isHolding || hasClosed() ? undefined : leasing?.share(sharer, profile, request),
        onReport: (kind, payload) => leasing?.report(kind, payload),
        onFailure: (failed, cause) => this.#noteFailure(failed, cause),
        onFault
      })
      this.#threads.push(thread)
      this.#counts.push(thread.counts)
      for (const reactor of this.#reactors) reactor.order = this
    } catch (cause) {
      this.#noteFailure(undefined, cause)
    }
  }

  #noteFailure(failed: IoThread | undefined, cause: unknown): void {
    this.#threads = this.#threads.filter((thread) => thread !== failed)
    // A thread that cannot start will hardly do so next time.
    this.#failures = failed?.isReady === true ? this.#failures + 1 : failuresMax
    const next =
      this.#failures < failuresMax
        ? 'Another one starts when it is needed.'
        : 'No further one is started until the server restarts.'
    const text = `An I/O thread has failed, and its clients have to connect again. No acknowledged write is lost. ${next}`
    this.#options.onFault(new Error(`${text} ${messageOf(cause)}`, { cause }))
  }

  // ── called by the reactors ───────────────────────────────────────────────────────────────────────────────────

  run(): void {
    this.#order.run()
  }

  inOrder(step: () => void): void {
    this.#order.add(step)
  }

  hungUp(connection: ReactorConnection): void {
    const { port } = connection
    // No request precedes a handshake. So a health check that connects and closes need not hold all input until a thread is up.
    const isStarting = this.#handshakes.get(connection)?.isReady === false
    if (isStarting && (this.#options.tls()?.mode ?? 'require') === 'require') return
    if (port instanceof RemoteSocket) {
      port.recall()
      return
    }
    // It is a TLS connection of the main thread, whose input does not pass through the gap.
    const gap = this.#order.addGap()
    whenEndIsRead(() => {
      gap.isFilled = true
      this.#order.run()
    })
  }

  /** REQUIRES: all connections are closed. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#threads.map((thread) => thread.close()))
  }
}

const leastUsed = (threads: readonly IoThread[]): IoThread | undefined =>
  threads.reduce<IoThread | undefined>(
    (least, one) => (least && least.socketCount <= one.socketCount ? least : one),
    undefined
  )
