// Pool: the connections of a client, and the calls that wait for one.
//
//   submit ─▶ (waiting, if no connection has room) ─▶ a connection ─▶ reply
//
// 1. Calls are sent in the order in which they were made. All writes use one connection, the write connection; while a
//    write is unanswered, reads use it too. So a read sees every earlier write, awaited or not.
// 2. While calls wait to be sent again (retries.ts), nothing new is sent.
// 3. The bytes that wait and the bytes that are unanswered are limited. A call that waits longer than its timeout is
//    rejected.
// 4. When the leader changes, the old connections are retired: they close after their last reply. Nothing new is sent
//    until then, which keeps the order of calls.
// 5. The connections to a member that has failed in silence end as soon as another one leads (liveness.ts).
import { backoffMs, hedged, onAbort, sleep, WakeSignal } from '../../lib/internal/base.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import { Call, type CallOptions } from './call.ts'
import { Connection, type ConnectionEvents, unreachable } from './connection.ts'
import { Endpoints, isSame, type Target } from './endpoints.ts'
import { aborted, busy, ClientError, closedBefore, outcomeUnknown } from './errors.ts'
import { Fifo } from './fifo.ts'
import { isReplaced } from './liveness.ts'
import { type Settings, time } from './options.ts'
import { type Move, Retries } from './retries.ts'
import { Sessions } from './sessions.ts'

/** One of the `poolSize` connections. A lost connection is replaced. */
interface PoolEntry {
  connection: Connection | undefined
  tries: number
}

interface SubmitOptions extends CallOptions {
  /** @see Call */
  readonly isIdempotent?: boolean
  /** @see Call */
  readonly queuedCount?: number
  /** A read that may take long, and that the server stops when its connection closes. */
  readonly isStoppable?: boolean
}

export class Pool {
  readonly #settings: Settings
  readonly #entries: readonly PoolEntry[]
  readonly #wakeSignal = new WakeSignal()
  readonly #endpoints: Endpoints
  readonly #waiting = new Fifo<Call>()
  /** Connections to a previous leader that still have unanswered calls. */
  readonly #retiring = new Set<Connection>()
  readonly #sessions: Sessions
  readonly #retries: Retries
  /** Whether the pool passes over the leader when it connects, and whether it has just done so. */
  #leaderRule: 'accept' | 'skip' | 'skipped' = 'accept'
  #unsettledWrites = 0
  #lastOrder = 0
  /** The order of the first call that has to wait for a probe. */
  #probeOrder: number | undefined
  #failures = 0
  #waitingBytes = 0
  #unsettled = 0
  #writeConnection: Connection | undefined
  /** The last connection error, for calls that time out without a connection. */
  #lastError: ClientError | undefined
  /** Ends the running check of a silent member. */
  #checking: AbortController | undefined
  #closing: Promise<void> | undefined
  readonly #onIdle: (() => void)[] = []

  private constructor(settings: Settings, firstTarget = 0) {
    this.#settings = settings
    this.#endpoints = new Endpoints(settings.targets, firstTarget)
    const monotonicMs = (): number => settings.environment.monotonicMs()
    this.#sessions = new Sessions({ monotonicMs, onOpened: (error) => this.#onSessionOpened(error) })
    this.#retries = new Retries(settings, this.#sessions)
    this.#entries = Array.from({ length: settings.poolSize }, () => ({
      connection: undefined,
      tries: 0
    }))
  }

  /**
   * Resolves after the first connection is open, and rejects if that fails. The other connections open in the
   * background. The signal ends the first attempt. REQUIRES: with a signal, there is only one address.
   */
  static async open(settings: Settings, signal?: AbortSignal): Promise<Pool> {
    const pool = new Pool(settings)
    const [first, ...others] = pool.#entries
    if (first !== undefined) await pool.#connectFirst(first, signal)
    for (const entry of others) void pool.#keepConnecting(entry)
    return pool
  }

  static inBackground(settings: Settings, firstTarget = 0): Pool {
    const pool = new Pool(settings, firstTarget)
    for (const entry of pool.#entries) void pool.#keepConnecting(entry)
    return pool
  }

  /** A pool that connects in the background. It begins at a random member, which spreads the clients. */
  static forReads(settings: Settings): Pool {
    const pool = Pool.inBackground(settings, Math.floor(settings.environment.random() * settings.targets.length))
    if (settings.readFrom === 'follower') pool.#leaderRule = 'skip'
    return pool
  }

  /** Tries each address once. */
  async #connectFirst(entry: PoolEntry, signal?: AbortSignal): Promise<void> {
    for (let left = this.#endpoints.count - 1; ; left--) {
      try {
        await this.#connect(entry, signal)
        return
      } catch (error) {
        if (left <= 0) throw error
      }
    }
  }

  get openConnections(): number {
    return this.#entries.filter(({ connection }) => connection !== undefined).length
  }

  get hasWrites(): boolean {
    return this.#unsettledWrites > 0
  }

  get isIdle(): boolean {
    return this.#unsettled === 0
  }

  /** Whether the latest attempts to connect have failed, as many as there are addresses. */
  get isDown(): boolean {
    return this.openConnections === 0 && this.#failures >= this.#endpoints.count * this.#entries.length
  }

  idle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle.push(resolve)
      this.#checkIdle()
    })
  }

  /**
   * Rejects the waiting calls with CLOSED, so that they can go to another shard. Writes with a number in a session
   * stay.
   */
  withdraw(): void {
    this.#rejectSome(({ session }) => session === undefined, closedBefore())
  }

  /** The next call is sent only after the server has said again whether it belongs to a shard. */
  probeBeforeNext(): void {
    this.#probeOrder ??= this.#lastOrder + 1
  }

  /** Continues at the next address, even if that is the leader's. */
  tryNextMember(): void {
    this.#leaderRule = 'accept'
    this.#move(undefined, true)
  }

  /** `window`: see `windowOf` in session.ts. `remake`: see `Call`. */
  submit(
    bytes: Buffer,
    isRead: boolean,
    options: SubmitOptions = {},
    window = 0,
    remake?: () => Buffer
  ): Promise<ReplyValue> {
    const refusal = this.#refusal(bytes, options)
    if (refusal !== undefined) return Promise.reject(refusal)
    const call = new Call(bytes, isRead)
    call.window = window
    call.remake = remake
    call.isIdempotent = options.isIdempotent === true
    call.queuedCount = options.queuedCount ?? 0
    call.order = ++this.#lastOrder
    this.#limit(call, options)
    const connection = this.#waiting.isEmpty ? this.#choose(call) : undefined
    if (connection !== undefined) connection.send(call)
    else {
      this.#waiting.push(call)
      this.#wait(call)
    }
    return call.promise
  }

  /** Ends this side of the write connection. The calls that the server leaves unanswered then count as lost. */
  hangUp(): void {
    if (this.#writeConnection?.unanswered) void this.#writeConnection.close()
  }

  /** Closes the connections after all calls are answered. Calls that wait without any connection are rejected. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  #refusal(bytes: Buffer, { signal, timeoutMs }: CallOptions): ClientError | undefined {
    if (this.#closing !== undefined) return new ClientError('CLOSED', 'The client is closed.')
    if (signal?.aborted === true) return aborted(signal)
    if (this.#waitingBytes > 0 && this.#waitingBytes + bytes.length > this.#settings.queueBytesMax) {
      return busy(this.#settings.queueBytesMax)
    }
    if (timeoutMs !== undefined) time('timeoutMs', timeoutMs)
    return undefined
  }

  #limit(call: Call, { timeoutMs = this.#settings.timeoutMs, signal, isStoppable }: SubmitOptions): void {
    const { environment } = this.#settings
    this.#unsettled++
    if (!call.isRead) this.#unsettledWrites++
    const stop = environment.after(timeoutMs, () => this.#giveUp(call, isStoppable, this.#late(call, timeoutMs)))
    const abort = () =>
      this.#giveUp(
        call,
        isStoppable,
        call.state === 'sent' && !call.isRead ? outcomeUnknown('its signal was aborted') : aborted(signal)
      )
    const stopListening = signal && onAbort(signal, abort)
    call.release = () => {
      stop()
      stopListening?.()
      this.#onSettled(call)
    }
  }

  /** Replaces the connections on which no call waits for the outstanding replies, so that they hold up no later call. */
  #giveUp(call: Call, isStoppable: boolean | undefined, error: ClientError): void {
    call.reject(error)
    if (isStoppable !== true) return
    for (const entry of this.#entries) {
      const { connection } = entry
      // Without a connection, `close` would reject the writes that follow.
      if (connection?.isAbandoned !== true || this.openConnections === 1) continue
      entry.connection = undefined
      entry.tries = 0
      connection.destroy(error)
      void this.#keepConnecting(entry)
    }
  }

  /** Counts the bytes of a waiting call towards the queue limit. */
  #wait(call: Call): void {
    call.waitingBytes = call.bytes.length
    this.#waitingBytes += call.waitingBytes
  }

  #stopWaiting(call: Call): void {
    this.#waitingBytes -= call.waitingBytes
    call.waitingBytes = 0
  }

  #onSettled(call: Call): void {
    this.#unsettled--
    if (!call.isRead) this.#unsettledWrites--
    this.#stopWaiting(call)
    while (this.#waiting.first?.state === 'settled') this.#waiting.shift()
    this.#checkIdle()
  }

  #late({ state, isRead, window }: Call, timeoutMs: number): ClientError {
    if (state === 'sent') {
      if (!isRead) return outcomeUnknown(`the server did not answer within ${timeoutMs} ms`)
      return new ClientError('TIMEOUT', `The server did not answer within ${timeoutMs} ms.`)
    }
    const error = this.openConnections === 0 ? this.#lastError : undefined
    if (error !== undefined)
      return new ClientError('UNREACHABLE', `${error.message} Nothing was sent.`, { cause: error })
    // Programs handle a silent server by this code, so the first write of a session has it like all later ones.
    if (window > 0 && this.#sessions.isOpening) {
      return new ClientError('OUTCOME_UNKNOWN', `The server did not open a session within ${timeoutMs} ms.`)
    }
    return new ClientError('TIMEOUT', `It waited ${timeoutMs} ms to be sent. Nothing was sent.`)
  }

  /** The connection to send this call on immediately; undefined if the call has to wait. */
  #choose(call: Call): Connection | undefined {
    if (this.#retiring.size > 0 || !this.#retries.isEmpty) return undefined
    if (this.#writeConnection?.isOpen !== true)
      this.#writeConnection = this.#entries.find(({ connection }) => connection !== undefined)?.connection
    const writeConnection = this.#writeConnection
    if (writeConnection === undefined) return undefined
    if (this.#probeOrder !== undefined && call.order >= this.#probeOrder) {
      this.#probeOrder = undefined
      writeConnection.probe()
    }
    if (writeConnection.isProbing) return undefined
    if (call.isRead && call.remake !== undefined) call.bytes = call.remake()
    if (call.isRead && writeConnection.unansweredWrites === 0) return this.#leastBusy()
    if (!this.#hasRoom(writeConnection)) return undefined
    return call.isRead || this.#sessions.prepare(call, writeConnection) ? writeConnection : undefined
  }

  #leastBusy(): Connection | undefined {
    let best: Connection | undefined
    for (const { connection } of this.#entries) {
      if (connection === undefined || !this.#hasRoom(connection)) continue
      // This connection already sends requests at the end of this turn, so the new one needs no additional system call.
      if (connection.isWriting) return connection
      if (best === undefined || connection.unanswered < best.unanswered) best = connection
    }
    return best
  }

  #hasRoom = ({ unansweredBytes }: Connection): boolean => unansweredBytes < this.#settings.windowBytes

  #sendWaiting(): void {
    // Replies that are still to come on the write connection may add calls that have to be sent again, too.
    const isQuiet = this.#retiring.size === 0 && !(this.#retries.hasWrites && this.#writeConnection?.unanswered)
    if (!this.#retries.isEmpty && isQuiet) {
      const calls = this.#retries.take()
      for (const call of calls) this.#wait(call)
      this.#waiting.putBack(calls)
    }
    for (let call = this.#waiting.first; call !== undefined; call = this.#waiting.first) {
      if (call.state === 'waiting') {
        const connection = this.#choose(call)
        if (connection === undefined) return
        connection.send(call)
        this.#stopWaiting(call)
      }
      this.#waiting.shift()
    }
  }

  #onReply(entry: PoolEntry, connection: Connection): void {
    if (!this.#retiring.has(connection)) entry.tries = 0
    else if (connection.unanswered === 0) this.#release(connection)
    this.#sendWaiting()
  }

  /** Closes a connection without unanswered calls. Other calls do not wait for its server to close its side. */
  #release(connection: Connection): void {
    this.#retiring.delete(connection)
    void connection.close()
  }

  #onSessionOpened(error: ClientError | undefined): void {
    if (error !== undefined) this.#rejectSome(({ window }) => window > 0, error)
    this.#sendWaiting()
  }

  /** Retires all connections and opens new ones: to the leader if it is known, else to the next address. */
  #move(leader: string | undefined, pauses: boolean): void {
    if (leader === undefined) this.#endpoints.failed(this.#endpoints.current)
    else this.#endpoints.learn(leader)
    this.#writeConnection = undefined
    for (const entry of this.#entries) {
      const { connection } = entry
      if (connection === undefined) continue
      entry.connection = undefined
      entry.tries = pauses ? 1 : 0
      this.#retiring.add(connection)
      if (connection.unanswered === 0) this.#release(connection)
      void this.#keepConnecting(entry)
    }
  }

  #onEnd(entry: PoolEntry, connection: Connection, unanswered: readonly Call[], error: ClientError): void {
    this.#retiring.delete(connection)
    for (const call of unanswered) this.#retries.lost(call, error)
    if (entry.connection === connection) {
      entry.connection = undefined
      this.#lastError = error
      this.#endpoints.failed(connection.target)
      void this.#keepConnecting(entry)
    }
    this.#sendWaiting()
    if (this.#closing !== undefined && this.openConnections + this.#retiring.size === 0)
      this.#rejectWaiting(closedBefore())
  }

  async #check(silent: Target): Promise<void> {
    if (this.#checking !== undefined || (this.#closing !== undefined && this.isIdle)) return
    const checking = new AbortController()
    this.#checking = checking
    const hasFailed = await isReplaced(this.#settings, silent, this.#endpoints.besides(silent), checking.signal)
    checking.abort()
    this.#checking = undefined
    if (!hasFailed) return
    const error = unreachable(silent, 'it does not answer, and another member leads')
    for (const connection of [...this.#retiring, ...this.#entries.map((entry) => entry.connection)])
      if (connection !== undefined && isSame(connection.target, silent)) connection.destroy(error)
  }

  async #connect(entry: PoolEntry, signal?: AbortSignal): Promise<void> {
    const { shard } = this.#settings
    if (shard !== undefined) this.#endpoints.update(shard.targets())
    const connection = await this.#openAny(entry, signal)
    const { target } = connection
    if (this.#closing !== undefined) {
      await connection.close()
      return
    }
    if (this.#leaderRule === 'skip' && connection.wasLeader) {
      this.#leaderRule = 'skipped'
      this.#endpoints.failed(target)
    } else if (this.#leaderRule === 'skipped' && !connection.wasLeader) this.#leaderRule = 'skip'
    if (target !== this.#endpoints.current) {
      // Another member was chosen while this connection was opened.
      void connection.close()
      await this.#connect(entry)
      return
    }
    entry.connection = connection
    this.#failures = 0
    this.#sendWaiting()
  }

  /** A follower is no substitute for a silent leader, because it would name that leader again. */
  async #openAny(entry: PoolEntry, given?: AbortSignal): Promise<Connection> {
    const { current, others, hasLeader } = this.#endpoints
    const discard = (connection: Connection): undefined => void connection.close()
    try {
      const connection = await hedged(this.#settings.environment, {
        first: (signal) => this.#open(entry, current, given ?? signal),
        others: others.map((target) => async (signal) => {
          if (this.#closing !== undefined) return undefined
          const other = await this.#open(entry, target, signal)
          return hasLeader && !other.wasLeader ? discard(other) : other
        }),
        discard
      })
      if (connection.target !== current) this.#endpoints.replace(current, connection.target)
      return connection
    } catch (error) {
      this.#endpoints.failed(current)
      throw error
    }
  }

  async #open(entry: PoolEntry, target: Target, signal: AbortSignal): Promise<Connection> {
    const move: Move = (leader, pauses) => {
      if (entry.connection === connection) this.#move(leader, pauses)
    }
    const events: ConnectionEvents = {
      onReply: () => this.#onReply(entry, connection),
      onAnswer: (call, reply) => {
        this.#retries.answered(call, reply, move, connection.isSharded)
        if (call.refusal !== undefined && this.#isRefusedTooLong(call)) call.reject(call.refusal)
      },
      onQuiet: () => void this.#check(target),
      onEnd: (unanswered, error) => this.#onEnd(entry, connection, unanswered, error)
    }
    const connection: Connection = await Connection.open(this.#settings, target, events, signal)
    return connection
  }

  #isRefusedTooLong({ movedMs }: Call): boolean {
    const { refusalsMs, environment } = this.#settings
    return refusalsMs !== undefined && environment.monotonicMs() - movedMs >= refusalsMs
  }

  /** Connects until it succeeds or the client closes. It pauses first unless the previous connection worked. */
  async #keepConnecting(entry: PoolEntry): Promise<void> {
    while (this.#closing === undefined) {
      if (entry.tries > 0) await this.#pause(entry)
      entry.tries++
      try {
        if (this.#closing === undefined) await this.#connect(entry)
        return
      } catch (error) {
        this.#noteFailure(error as ClientError)
      }
    }
  }

  #noteFailure(error: ClientError): void {
    this.#lastError = error
    this.#failures++
    this.#settings.shard?.onFailure()
    // Retrying does not correct a wrong password.
    const isFinal = error.code === 'DENIED' || (this.#settings.failsWhenDown === true && this.isDown)
    if (isFinal && this.openConnections === 0) this.#rejectWaiting(error)
  }

  #pause(entry: PoolEntry): Promise<unknown> {
    const { environment, reconnect } = this.#settings
    const ms = backoffMs(entry.tries, { ...reconnect, jitter: 1 }, environment.random())
    return sleep(environment, Math.round(ms), this.#wakeSignal)
  }

  #rejectSome(isMeant: (call: Call) => boolean, error: ClientError): void {
    const calls: Call[] = []
    for (let call = this.#waiting.shift(); call !== undefined; call = this.#waiting.shift()) calls.push(call)
    for (const call of calls) if (isMeant(call)) call.reject(error)
    this.#waiting.putBack(calls)
  }

  #rejectWaiting(error: ClientError): void {
    for (let call = this.#waiting.shift(); call !== undefined; call = this.#waiting.shift()) call.reject(error)
  }

  async #close(): Promise<void> {
    this.#wakeSignal.wake()
    if (this.openConnections === 0) this.#rejectWaiting(closedBefore())
    await this.idle()
    this.#checking?.abort()
    this.#sessions.close(this.#writeConnection)
    await Promise.all([
      ...this.#entries.map(({ connection }) => connection?.close()),
      ...[...this.#retiring].map((one) => one.close())
    ])
  }

  #checkIdle(): void {
    while (this.isIdle && this.#onIdle.length > 0) this.#onIdle.pop()?.()
  }
}
