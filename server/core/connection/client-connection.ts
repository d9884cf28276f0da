// ClientConnection: serves one connection. It owns the socket, and it answers requests in the order in which they
// arrived.
//
//   socket ─▶ RequestReader ─▶ Requests ─▶ Answering ─▶ ReplyWriter ─▶ socket
//
// One chunk of input is served at a time, and the socket is paused while more input than `aheadBytesMax` waits. Replies are
// sent in slices of about `replyBytesMax`, with published messages between them. Many clients send a whole pipeline before
// they read, so a connection whose replies are not taken goes on reading, as far as memory.ts allows.
//
// The writes that were read run even if the client closes the connection, before later requests for their keys (write-order.ts).
//
// For example, a client sends `SET a 1`, times out, closes its connection, and sends `SET a 2` on a new one. The first SET
// still runs, and the second waits for it, so the key ends with the value 2.

import { assert } from '../../../lib/internal/base.ts'
import { endpointText } from '../../base/net/addresses.ts'
import { type Connection, endAndLinger } from '../../base/net/connection.ts'
import { lateEnds } from '../../base/net/late-ends.ts'
import { type Servable, turn } from '../../base/net/turn.ts'
import type { CommandDescription, CommandRequest } from '../../base/protocol/description.ts'
import { errorReply, type Reply, sizeOf } from '../../base/protocol/reply.ts'
import type { Codec } from '../../base/protocol/request.ts'
import { RespCodec } from '../../base/protocol/resp.ts'
import type { Identity } from '../auth/users.ts'
import { Caller, type Link, type ServerView } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { Answering, type Asking } from './answering.ts'
import { BatchingDelay } from './batching-delay.ts'
import { joinedBytesMax, type Limits } from './limits.ts'
import type { Memory } from './memory.ts'
import { isPaused } from './pausing.ts'
import { ReplyReservation } from './reply-reservation.ts'
import { ReplyWriter, type Writing } from './reply-writer.ts'
import { RequestReader, stalledHeapOf } from './request-reader.ts'
import type { Requests } from './requests.ts'
import { type Stage, stages } from './stages.ts'
import { Timeouts } from './timeouts.ts'
import { cutAtUnsent, dropUnwanted } from './unsent-replies.ts'
import type { Remaining, Unanswered } from './used-keys.ts'
import { type Ordered, WriteOrder } from './write-order.ts'

export interface ConnectionContext {
  readonly id: number
  readonly server: ServerView
  readonly isOnClusterPort: boolean
  readonly socketPath: string | undefined
  readonly identity?: Identity | undefined
  /** The socket is one of Node.js (late-ends.ts). */
  readonly reportsEndLate?: boolean
  /** Delays the input of such a socket until the closes on I/O threads are known. */
  readonly afterCloses?: ((step: () => void) => void) | undefined
  readonly limits: Limits
  readonly memory: Memory
  /** Reports an internal error of the server; the affected connection is closed. */
  readonly onFault: (error: unknown) => void
  readonly onLimit?: ((client: string, setting: string) => void) | undefined
}

/** What serving waits for: a promise, such as for room in the socket, or replies, for which `Answering` calls back. */
type Wait = Promise<undefined> | 'replies'

/** With more undecoded input than this, other connections are served between two chunks. */
const turnBytesMax = 128 * 2 ** 10
/** This much input is read while a request waits, because a close is noticed only behind the input. */
const aheadBytesMax = 64 * 2 ** 10
const copiedBytesMax = 16 * 2 ** 10

export class ClientConnection implements Link, Asking, Writing, Servable, Ordered {
  readonly caller: Caller
  readonly address: string
  readonly localAddress: string
  readonly remoteHost: string
  readonly socketPath: string | undefined
  readonly isOnClusterPort: boolean
  /** Resolves when the socket is closed and all requests of this connection have ended. */
  readonly closed: Promise<void>
  readonly reservation: ReplyReservation
  inputBytes = 0
  runningBytes = 0
  decodedBytes = 0
  stalledBytes = 0
  outputBytes = 0
  quietTicks = 0
  isWaiting = false
  /** Called whenever all decoded requests are answered, before further ones are decoded. */
  onAnswered: (() => void) | undefined
  readonly #socket: Connection
  readonly #context: ConnectionContext
  readonly #reader: RequestReader
  readonly #writer: ReplyWriter
  readonly #answering: Answering
  readonly #timeouts: Timeouts
  readonly #order: WriteOrder
  /** Only in a cluster. */
  readonly #delay: BatchingDelay | undefined
  /** Decoded requests, not all of them answered. */
  #requests: Requests | undefined
  #isServing = false
  /** Its first requests have not begun. They may be a login, so they run even if a reset has arrived with them. */
  #isBeginning = false
  /** Its undecoded input waits for memory, as if it were still in the socket. */
  #isWithheld = false
  /** Ends the same wait after a close, during which the connection goes on serving to keep the order of its writes. */
  #decodeAgain: (() => void) | undefined
  /** The socket is paused until the last read is decoded. */
  #isPausedEarly = false
  /** The bytes sent and the requests decoded up to the last tick. */
  #progress = 0
  #stage: Stage = stages.open
  /** Input has arrived since the last tick. */
  #isActive = false
  /** The client has left the replies to its present input unread for a whole tick. */
  #isLate = false
  #endsWithReply = false
  /** The server has closed the socket. */
  #isDestroyed = false
  #activeMs: number
  #resolveClosed: () => void = () => {}

  constructor(socket: Connection, context: ConnectionContext) {
    const { socketPath, limits, memory } = context
    const formatAddress = (host = '', port = 0) =>
      socketPath === undefined ? endpointText({ host, port }) : `${socketPath}:0`
    this.address = formatAddress(socket.remoteAddress, socket.remotePort)
    this.localAddress = formatAddress(socket.localAddress, socket.localPort)
    this.remoteHost = socketPath ?? socket.remoteAddress ?? ''
    this.socketPath = socketPath
    this.isOnClusterPort = context.isOnClusterPort
    this.caller = new Caller(context.id, context.server, this, context.identity)
    this.#socket = socket
    this.#context = context
    this.#activeMs = this.caller.connectedMs
    this.reservation = new ReplyReservation(this, memory)
    this.#reader = new RequestReader(this.caller, this, limits, memory)
    this.#writer = new ReplyWriter(socket, this, limits, memory)
    this.#timeouts = new Timeouts(limits, this.#activeMs)
    this.#order = new WriteOrder(this)
    const { cluster } = context.server.store
    this.#delay = cluster && new BatchingDelay(context.server, () => cluster.quorumRoundTripMs ?? 0)
    this.#answering = new Answering(this, this.#writer, this.#order, limits, memory)
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve
    })
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('end', () => {
      this.#inputEnded()
      if (this.#isServing) this.#order.close(this.isBlocked)
      this.#drain()
    })
    socket.on('drain', () => this.#writer.drained())
    socket.on('timeout', () => this.disconnect('limits.stalled_ms'))
    // A reset by the client is an ordinary end of the connection; 'close' follows.
    socket.on('error', () => this.#lost())
    socket.on('close', () => {
      this.#lost()
      // A transaction among the remaining requests needs the watches.
      if (this.#isServing && this.goesOn) this.caller.stopWaiting()
      else if (this.#isServing) this.caller.leave()
      this.#writer.stopWaiting()
      this.#finishIfClosed()
    })
  }

  get isGone(): boolean {
    return this.#socket.destroyed
  }

  get hasEnded(): boolean {
    return this.isGone || this.#stage === stages.ended
  }

  get goesOn(): boolean {
    if (this.#stage >= stages.closing) return false
    return !this.#socket.destroyed || (!this.isCutOff && (this.caller.isAuthenticated || this.#isBeginning))
  }

  /** Unlike `goesOn`, it does not depend on a login, which may be running. */
  get isCutOff(): boolean {
    return this.#stage >= stages.closing || this.#isDestroyed || (this.isGone && this.#order.isOvertaken)
  }

  get running(): readonly Unanswered[] {
    return this.#answering.running
  }

  get queued(): readonly AdmittedRequest[] | undefined {
    return this.#answering.queued
  }

  following(bytesMax: number): Remaining['chunks'][] {
    return [[this.#requests?.rest ?? []], this.#reader.peek(bytesMax)]
  }

  decided(requests: readonly CommandRequest[], count: number): void {
    this.#answering.decided(requests as readonly AdmittedRequest[], count)
  }

  get isDraining(): boolean {
    return this.isGone || this.#stage !== stages.open
  }

  get isBlocked(): boolean {
    return this.#writer.isBlocked
  }

  get isBehind(): boolean {
    return this.#writer.isBehind
  }

  get isOpenEnded(): boolean {
    return this.#answering.isOpenEnded
  }

  get waitsForMemory(): boolean {
    return this.#decodeAgain !== undefined
  }

  get expectsLong(): boolean {
    return this.#answering.expectsLong
  }

  get isServing(): boolean {
    return this.#isServing && !this.isWaiting
  }

  get hasInput(): boolean {
    return this.#reader.undecodedBytes > 0
  }

  /** Whether the input goes on behind the decoded requests, as that of a long pipeline does. */
  get expectsInput(): boolean {
    return this.hasInput || this.#socket.isPaused() || this.#reader.decoder.isUnfinished
  }

  /** Whether it has answered all input, and its next byte begins a request of RESP. */
  get awaitsRequest(): boolean {
    if (this.#isServing || this.#isWithheld || this.#endsWithReply || this.isDraining) return false
    const { decoder, hasUndecoded } = this.#reader
    const isBetween = decoder === this.codec && decoder.name === 'resp' && !decoder.isUnfinished && !hasUndecoded
    return isBetween && this.unsentBytes === 0
  }

  /** Requests have bypassed it under a lease, of which this was the last. */
  noteRequest(command: CommandDescription): void {
    this.#isActive = true
    this.caller.lastCommand = command
  }

  upcoming(countMax: number): readonly CommandRequest[] {
    return this.#requests?.peek(countMax) ?? []
  }

  get codec(): Codec | undefined {
    return this.#reader.codec
  }

  get language(): 'line' | 'resp' {
    return this.codec?.name ?? 'line'
  }

  get version(): 2 | 3 {
    const { codec } = this
    return codec instanceof RespCodec ? codec.version : 2
  }

  /** Replies to earlier requests are still encoded in the previous version. */
  set version(version: 2 | 3) {
    const { codec } = this
    if (!(codec instanceof RespCodec) || codec.version === version) return
    this.#writer.flush()
    codec.version = version
  }

  get activeMs(): number {
    return this.#isActive ? this.#context.server.monotonicMs() : this.#activeMs
  }

  get heldBytes(): number {
    return this.#reader.heldBytes
  }

  get unsentBytes(): number {
    return this.#writer.unsentBytes
  }

  push(message: Reply): void {
    if (!this.hasEnded) this.#writer.push(message)
  }

  /** Disconnects a client that exceeds its time limits; called about once a second. */
  tick(nowMs: number): void {
    const progress = this.#writer.sentBytes + this.#reader.requestCount
    const isMoving = this.#isActive || progress !== this.#progress || (this.isServing && !this.isBlocked)
    this.quietTicks = isMoving ? 0 : this.quietTicks + 1
    this.#progress = progress
    if (this.quietTicks > 0 && this.isBlocked) this.#isLate = true
    this.#writer.tick()
    const isDelayed = this.#isServing || this.#isWithheld || this.#socket.isPaused()
    if (this.isBlocked || this.isWaiting || !isDelayed) this.#reader.tick()
    if (this.isBlocked || this.#isPausedEarly) this.regulate()
    if (this.isOpenEnded) this.stopCounting()
    if (this.#isActive) this.#activeMs = nowMs
    this.#isActive = false
    this.caller.keptSnapshot?.tick(nowMs)
    this.#order.tick()
    const exceeded = this.#timeouts.exceeded(
      {
        isAuthenticated: this.caller.isAuthenticated,
        isCrowded: this.#context.server.clients.size > this.#context.limits.connectionsMax / 2,
        isBusy:
          this.#isServing ||
          this.#isWithheld ||
          this.#socket.isPaused() ||
          this.caller.subscriptionCount > 0 ||
          this.#context.server.activity.monitors.clients.has(this.caller),
        isUnfinished: this.#reader.decoder.isUnfinished,
        heldBytes: this.inputBytes,
        requests: this.#reader.requestCount,
        activeMs: this.#activeMs
      },
      nowMs
    )
    // To close idle connections is routine, and would fill the log.
    if (exceeded === 'limits.idle_ms') this.destroy()
    else if (exceeded !== undefined) this.disconnect(exceeded)
  }

  /** Closes the connection once the replies up to the present request are written. */
  close(): void {
    this.#advance(stages.closing)
  }

  /** Answers what has been received, then closes the connection. Idempotent. */
  stop(): Promise<void> {
    this.#drain()
    return this.closed
  }

  /**
   * Closes the connection at the end of this turn, so that the client connects again and finds the new leader. Requests
   * without a reply by then stay unanswered.
   */
  leave(): void {
    this.#advance(stages.leaving)
    setImmediate(() => this.#end())
  }

  /** Closes the connection together with its next reply outside of a transaction. */
  endWithReply(): void {
    this.#endsWithReply = true
  }

  /** A connection that waits goes on reading, because it would not notice its closing otherwise. */
  setWaiting(isWaiting: boolean): void {
    this.isWaiting = isWaiting
    if (!isWaiting) return
    this.#requests?.own()
    if (this.stalledBytes > 0) this.#countStalled()
    this.regulate()
  }

  stopCounting(): void {
    if (this.decodedBytes > 0) {
      if (this.stalledBytes === 0) this.#countStalled()
      this.#reader.forgetChunk()
    }
    if (this.runningBytes > 0) this.#context.memory.endRunning(this)
  }

  #countStalled(): void {
    this.#context.memory.stalled(this, stalledHeapOf(this.#requests?.rest ?? []))
  }

  /** Decides whether the socket is read, and whether requests run although earlier replies are not taken. */
  regulate(): void {
    const { memory } = this.#context
    this.#isPausedEarly = false
    if (this.#writer.waitsForRoom) this.stopCounting()
    this.#decodeAgain?.()
    if (this.hasEnded) return
    if (this.#isWithheld) {
      if (this.#reader.mayDecode(false)) this.#beginServing()
      else if (this.#reader.hasLittleInput) this.#socket.resume()
      else this.#socket.pause()
      return
    }
    const hasRequests = this.#reader.undecodedBytes > 0 || this.#requests?.isAtEnd === false
    const wantsInput = !this.isServing || this.isBlocked || this.#readsAhead
    if (this.isBlocked) this.#order.stalled()
    // A request cannot be completed while the server works on an earlier one.
    const isWithinRequest = !hasRequests && !this.isWaiting && (!this.#isServing || this.#writer.waitsForRoom)
    if (!wantsInput || !memory.mayReceive(this, isWithinRequest, this.#reader.requestBytesMin)) this.#socket.pause()
    else if (this.#socket.isPaused()) this.#socket.resume()
    if (hasRequests && this.#stage < stages.closing && memory.mayRunAhead(this, this.#isLate))
      this.#writer.stopWaiting()
  }

  disconnect(setting: string): void {
    if (!this.isGone) this.#context.onLimit?.(this.address, setting)
    this.destroy()
  }

  /** Closes the connection at once. No further request begins. */
  destroy(): void {
    this.#isDestroyed = true
    this.#socket.destroy()
    this.#lost()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  // ── serving ──────────────────────────────────────────────────────────────────────────────────────────────────

  serve(): void {
    this.resume()
    this.#isBeginning = false
  }

  #receive(chunk: Buffer): void {
    if (this.#stage === stages.ended) return
    this.#isActive = true
    const { reportsEndLate } = this.#context
    if (reportsEndLate) lateEnds.received(this)
    this.#order.received()
    this.#delay?.received()
    const { counts } = this.#context.server.statistics
    counts.bytesReceived += chunk.length
    counts.socketReads++
    // A short chunk would keep a whole buffer of the reactor in memory.
    const isShort = chunk.length < copiedBytesMax
    if (
      this.isWaiting ||
      (this.#isServing ? this.isBlocked || (isShort && this.hasInput) : isShort && this.#isWithheld)
    ) {
      this.#reader.keep(chunk)
      this.regulate()
      return
    }
    this.#reader.push(chunk)
    if (!this.#isServing) this.#beginServing(reportsEndLate)
    else if (!this.#readsAhead) this.#socket.pause()
    // Several reads may come before the connection is served.
    if (!isShort && this.#context.memory.lacksInput(this)) {
      this.#isPausedEarly = true
      this.#socket.pause()
    }
  }

  /** Whether it goes on reading while it is served. Input that has arrived can share the next wait for a commit. */
  get #readsAhead(): boolean {
    const { undecodedBytes } = this.#reader
    if (undecodedBytes < aheadBytesMax) return true
    const { server, memory } = this.#context
    return undecodedBytes < joinedBytesMax && server.store.isAlwaysSynced === true && memory.mayJoinChunks
  }

  #beginServing(awaitsEnds = false): void {
    this.#isWithheld = false
    this.#isServing = this.#isBeginning = true
    if (!awaitsEnds) turn.serve(this)
    else {
      const serve = (): void => {
        this.#order.received()
        turn.serve(this)
      }
      const { afterCloses } = this.#context
      lateEnds.whenKnown(afterCloses === undefined ? serve : () => afterCloses(serve))
    }
  }

  /** Takes the replies that serving has waited for, and goes on until it has to wait again or all input is answered. */
  readonly resume = (finish?: () => Reply[]): void => {
    try {
      if (finish !== undefined) this.#take(finish())
      const wait = this.#serveNow()
      if (wait === undefined) this.#served()
      else if (wait !== 'replies') wait.then(this.resume, this.abandon)
      // A close is noticed only while the socket is read.
      if (wait !== undefined && (this.#isPausedEarly || (this.#socket.isPaused() && !this.hasInput))) this.regulate()
    } catch (error) {
      this.abandon(error)
    }
  }

  readonly abandon = (error: unknown): void => {
    this.#context.onFault(error)
    this.destroy()
    this.#served()
  }

  /** Serves the input until there is none left (undefined) or something has to be waited for. */
  #serveNow(): Wait | undefined {
    for (;;) {
      const wait = this.#answerNow()
      if (wait !== undefined) return wait
      this.onAnswered?.()
      if (!this.goesOn) {
        if (this.#reader.hasUndecoded) this.#order.drop()
        if (this.#stage === stages.closing) this.#end()
        return undefined
      }
      assert(this.#writer.isEmpty, 'input is decoded before all replies are encoded')
      if (this.#reader.needsMemory && !this.#reader.mayDecode(this.isDraining)) return this.#withhold()
      const delay = this.#delay !== undefined && this.hasInput ? this.#delay.begin(this.#hasRoomInChunk) : undefined
      if (delay !== undefined) return delay
      this.#requests = this.#reader.next()
      if (this.#requests === undefined) return undefined
      this.#order.decoded()
      this.#answering.isConfirmed = false
      // The next input arrives while these requests wait.
      if (this.#context.server.store.isAlwaysSynced === true && this.#socket.isPaused()) this.regulate()
      if (this.#reader.undecodedBytes > turnBytesMax) return new Promise((resolve) => setImmediate(resolve, undefined))
    }
  }

  /** Whether further requests may arrive, and would be decoded together with the present input. */
  get #hasRoomInChunk(): boolean {
    return !this.isDraining && this.#reader.undecodedBytes < this.#context.limits.chunkBytesMax
  }

  #withhold(): Wait | undefined {
    this.#isWithheld = !this.isDraining
    if (this.#isWithheld) return undefined
    return new Promise((resolve) => {
      this.#decodeAgain = () => {
        this.#decodeAgain = undefined
        resolve(undefined)
      }
    })
  }

  /** Answers the decoded requests and writes the replies, slice by slice if they are long. */
  #answerNow(): Wait | undefined {
    const writer = this.#writer
    const requests = this.#requests
    if (writer.isInChunks) {
      const full = writer.write()
      if (full !== undefined) return full
    }
    // Messages may have been pushed while the connection waited.
    if (requests === undefined) return writer.isEmpty ? undefined : writer.write()
    if (!requests.isAtEnd) this.#answering.begin()
    while (!requests.isAtEnd && this.goesOn) {
      if (writer.hasSlice) {
        const full = writer.write()
        if (full !== undefined) return full
        this.#answering.begin()
      }
      const { pause } = this.#context.server.activity
      if (pause.mode !== undefined && isPaused(requests.next, pause.mode, this.caller)) {
        if (!this.isGone) return writer.write() ?? pause.wait(this.caller)
        this.close()
        break
      }
      const hold = this.#context.server.cluster?.hold
      const isHeld = hold?.holds(this.caller) === true
      if (isHeld && isPaused(requests.next, 'WRITE', this.caller))
        return writer.write() ?? this.#waitReading(hold.wait(this.caller))
      const next = this.#answering.next(requests, isHeld || pause.mode !== undefined)
      if (this.caller.transaction !== undefined || this.#reader.transaction !== undefined)
        this.#reader.followTransaction()
      if (next === undefined) return 'replies'
      if (!Array.isArray(next)) return writer.write()?.then(() => next) ?? next
      this.#take(next)
    }
    if (!requests.isAtEnd) this.#order.drop()
    this.#requests = undefined
    if (this.stalledBytes > 0) this.#countStalled()
    this.#delay?.answered()
    if (this.runningBytes > 0) this.#context.memory.endRunning(this)
    this.caller.tracking?.answered()
    return writer.write()
  }

  async #waitReading(ended: Promise<void>): Promise<undefined> {
    this.setWaiting(true)
    await ended
    this.setWaiting(false)
  }

  #take(replies: Reply[]): void {
    if (this.#stage === stages.ended) return
    if (this.language === 'resp' && cutAtUnsent(replies, this.#stage)) this.close()
    if (this.caller.repliesToDrop === 0) this.#writer.add(replies, this.#answering.bytes, this.#answering.isRead)
    else {
      const kept = dropUnwanted(replies, this.caller)
      this.#writer.add(kept, sizeOf(kept), false)
    }
    if (this.reservation.isHeld) this.reservation.release()
  }

  #served(): void {
    this.#isServing = this.#isLate = false
    this.#requests = undefined
    if (this.runningBytes > 0) this.#context.memory.endRunning(this)
    this.#order.served()
    if (this.inputBytes > 0 || this.#socket.isPaused()) this.regulate()
    if (this.#stage !== stages.open || (this.#endsWithReply && !this.#isWithheld && this.#isBetweenCalls)) this.#end()
    this.#finishIfClosed()
  }

  get #isBetweenCalls(): boolean {
    return this.caller.transaction === undefined && this.caller.watched.size === 0 && !this.#reader.decoder.isUnfinished
  }

  // ── closing ──────────────────────────────────────────────────────────────────────────────────────────────────

  #advance(stage: Stage): void {
    if (stage > this.#stage) this.#stage = stage
  }

  #inputEnded(): void {
    if (this.#isWithheld) this.#beginServing()
    if (this.#isServing && this.hasInput) this.#context.memory.beginClosing(this)
    this.#decodeAgain?.()
    this.#delay?.end()
  }

  #lost(): void {
    this.#inputEnded()
    if (this.#isServing) this.#order.close(false)
  }

  #drain(): void {
    this.#inputEnded()
    this.#advance(stages.draining)
    this.#context.server.waits.of(this.caller)?.end('release')
    if (!this.#isServing) this.#end()
  }

  #end(): void {
    const socket = this.#socket
    if (this.#stage === stages.ended || socket.destroyed) return
    this.#writer.finish()
    this.#stage = stages.ended
    this.#reader.clear()
    this.#context.memory.endClosing(this)
    this.#context.server.broker.leave(this.caller)
    const codec = this.#reader.decoder
    if (codec.name === 'line' && codec.isUnfinished) {
      socket.write(codec.encode([errorReply('the last line has no line break, it was not executed')]))
    }
    // Input is still read, and dropped. Closing a socket with unread input would reset the connection, and the reset
    // could overtake the last reply.
    socket.resume()
    endAndLinger(socket, this.#context.limits.lingerMs)
  }

  #finishIfClosed(): void {
    if (!this.#socket.destroyed || this.#isServing) return
    this.caller.leave()
    this.#reader.end()
    this.#context.memory.forget(this)
    this.#resolveClosed()
  }
}
