// RemoteSocket: the main thread's end of a socket that it has lent to an I/O thread. It takes the reactor's place for the
// connection, so the code that serves the client sees no difference.
//
// Both directions have a window. The thread stops reading unless it is told that its input was taken, which is how a pause
// works. And the connection is full while the system has not taken a window of its output.
//
// The connection does not see a shared write, and takes itself for idle meanwhile. So any further input or end first
// withdraws that write, and passes it on as ordinary input. If it has run already, reads see it, and later
// output waits for its reply.
import { noBytes, noop } from '../../../../lib/internal/base.ts'
import type { Lessee, Profile, SharedWrite, Sharer } from '../connection.ts'
import type { ReactorConnection, ReactorPort } from '../reactor-connection.ts'
import { payloadBytesMax } from './channel.ts'
import type { Gap, InputOrder } from './input-order.ts'
import { toMain, toThread, windowBytes } from './records.ts'

/** What a socket needs of its thread. */
export interface SocketThread {
  readonly order: InputOrder
  put(kind: number, id: number, value?: number, payload?: Uint8Array): void
  /** It calls `offerLease` after the last write of the turn. */
  write(socket: RemoteSocket, bytes: Uint8Array): void
  flush(): void
  /** It calls `showRequest` before any connection gets further input. */
  noteUnseen(socket: RemoteSocket): void
  /** Returns undefined if the write has to be served by its connection. */
  share(sharer: Sharer, profile: Profile, request: Buffer): SharedWrite | undefined
  /** The sockets that have ended before the reply to a shared write. */
  readonly endedSharers: Set<Sharer>
}

const takenBytesMin = windowBytes.input / 4

export class RemoteSocket implements ReactorPort, Sharer {
  readonly id: number
  /** Whether the thread's list of written sockets has it. */
  isWritten = false
  /** Is called when a client may begin that needs a TLS handshake first. */
  onSecure: () => void = noop
  readonly #connection: ReactorConnection
  readonly #thread: SocketThread
  /** It keeps the descriptor. */
  readonly #reactor: ReactorPort
  #takenBytes = 0
  #confirmedBytes = 0
  #writtenBytes = 0
  #sentBytes = 0
  #isPaused = false
  #isFinishing = false
  #hasFinished = false
  #isWaiting = false
  #hasEnded = false
  #isForgotten = false
  #gap: Gap | undefined
  #profile: Profile | undefined
  /** The command of the last request, if the connection has not seen it; otherwise -1. */
  #unseenCommand = -1
  #shared: SharedWrite | undefined
  #sharedRequest: Buffer = noBytes
  #sharedEnd = 0
  /** What has to follow the reply to the shared write. */
  #behind: (() => void)[] | undefined

  constructor(id: number, connection: ReactorConnection, thread: SocketThread, reactor: ReactorPort) {
    this.id = id
    this.#connection = connection
    this.#thread = thread
    this.#reactor = reactor
  }

  // ── called by the connection ─────────────────────────────────────────────────────────────────────────────────

  write(_: number, bytes: Uint8Array): number {
    if (this.#shared === undefined) this.#thread.write(this, bytes)
    else {
      const copy = Buffer.from(bytes)
      this.#afterShared(() => this.#thread.write(this, copy))
    }
    this.#writtenBytes = (this.#writtenBytes + bytes.length) | 0
    this.#isWaiting ||= this.#unsentBytes > windowBytes.output
    return this.waiting()
  }

  writeLater(connection: ReactorConnection, bytes: Uint8Array): void {
    connection.flushed(this.write(connection.number, bytes))
  }

  flush(): void {}

  waiting(): number {
    return this.#isWaiting ? this.#unsentBytes : 0
  }

  get #unsentBytes(): number {
    return (this.#writtenBytes - this.#sentBytes) | 0
  }

  setReading(_: number, on: boolean): void {
    this.#isPaused = !on
    this.#confirmInput()
  }

  setKeepAlive(connection: number, seconds: number): void {
    this.#reactor.setKeepAlive(connection, seconds)
  }

  /** The thread corks the socket when it ends it. */
  cork(): void {}

  finish(): number {
    this.#isFinishing = this.#hasFinished = this.#isWaiting = true
    this.#afterShared(() => this.#thread.put(toThread.finish, this.id))
    return 1
  }

  /** The record leaves at once. So the thread has it before any client learns of the end, as by the reply to CLIENT KILL. */
  forget(): void {
    this.#isForgotten = true
    if (this.#shared?.withdraw() === true) this.#endShared()
    this.#thread.put(toThread.close, this.id)
    this.#thread.flush()
  }

  addresses(connection: number): string {
    return this.#reactor.addresses(connection)
  }

  // ── called by the thread ─────────────────────────────────────────────────────────────────────────────────────

  /** The main thread's epoll has reported the client's hang-up. */
  recall(): void {
    if (this.#hasEnded) return
    this.#gap = this.#thread.order.addGap()
    this.#withdraw()
    this.#thread.put(toThread.recall, this.id)
  }

  offerLease(): void {
    this.isWritten = false
    if (this.#isForgotten) return
    const profile = this.#isPaused || this.#isWaiting || this.#shared !== undefined ? undefined : this.lessee?.profile()
    if (profile === undefined) return
    if (profile !== this.#profile) this.#thread.put(toThread.profile, this.id, profile.number, profile.bytes)
    this.#profile = profile
    this.#confirmedBytes = this.#takenBytes
    this.#thread.put(toThread.lease, this.id, this.#takenBytes)
  }

  get isDestroyed(): boolean {
    return this.#connection.destroyed
  }

  get lessee(): Lessee | undefined {
    return this.#connection.lessee
  }

  record(kind: number, value: number, payload: Buffer): void {
    if (kind === toMain.data) this.#takeInput(payload)
    else if (kind === toMain.shared) this.#share(value, payload)
    else if (kind === toMain.answered) this.#noteUnseen(value)
    else if (kind === toMain.sent || kind === toMain.full) this.#progressed(value, kind === toMain.full)
    else if (kind === toMain.finished) {
      this.#isFinishing = false
      this.#progressed(this.#writtenBytes, false)
    } else if (kind === toMain.secure) this.onSecure()
    else if (kind === toMain.recalled) this.#fillGap()
    else if (kind === toMain.end) this.#end(() => this.#connection.ended())
    else if (kind === toMain.gone) this.fail()
  }

  fail(): void {
    this.#end(() => this.#connection.failed())
  }

  /** The thread has stopped using the descriptor. REQUIRES: the connection is destroyed. */
  release(): void {
    this.#fillGap()
    this.#reactor.forget(this.#connection)
  }

  #takeInput(chunk: Buffer): void {
    this.#withdraw()
    if (this.#thread.order.isHolding) this.#inOrder(() => this.#received(chunk))
    else this.#received(chunk)
  }

  #received(chunk: Buffer): void {
    this.#takenBytes = (this.#takenBytes + chunk.length) | 0
    this.#thread.order.beforeInput()
    this.#connection.received(chunk)
    this.#confirmInput()
  }

  #noteUnseen(command: number): void {
    if (this.#unseenCommand < 0) this.#thread.noteUnseen(this)
    this.#unseenCommand = command
  }

  showRequest(): void {
    this.lessee?.noteRequest(this.#unseenCommand)
    this.#unseenCommand = -1
  }

  #share(command: number, request: Buffer): void {
    const mayShare = !this.#hasFinished && !this.#isForgotten
    this.#shared = mayShare ? this.#thread.share(this, this.#profile as Profile, request) : undefined
    if (this.#shared === undefined) {
      this.#takeInput(request)
      return
    }
    this.#sharedRequest = request
    this.#sharedEnd = this.#takenBytes = this.#confirmedBytes = (this.#takenBytes + request.length) | 0
    this.#noteUnseen(command)
  }

  answer(reply: Uint8Array): void {
    if (!this.#isForgotten) {
      this.#writtenBytes = (this.#writtenBytes + reply.length) | 0
      if (reply.length <= payloadBytesMax) this.#thread.put(toThread.answer, this.id, this.#sharedEnd, reply)
      else this.#thread.write(this, reply)
    }
    this.#endShared()
  }

  /** The request came before all input that is held back. */
  takeBack(): void {
    const request = this.#sharedRequest
    this.#shared?.withdraw()
    this.#endShared()
    this.#connection.received(request)
  }

  #withdraw(): void {
    if (this.#shared?.withdraw() !== true) return
    const request = this.#sharedRequest
    this.#endShared()
    this.#inOrder(() => this.#connection.received(request))
  }

  #afterShared(step: () => void): void {
    if (this.#shared === undefined) step()
    else this.#behind = [...(this.#behind ?? []), step]
  }

  #endShared(): void {
    const behind = this.#behind
    this.#shared = this.#behind = undefined
    this.#sharedRequest = noBytes
    if (this.#hasEnded) this.#thread.endedSharers.delete(this)
    if (behind !== undefined && !this.#isForgotten) for (const step of behind) step()
  }

  #confirmInput(): void {
    const isDue = ((this.#takenBytes - this.#confirmedBytes) | 0) >= takenBytesMin
    if (!isDue || this.#isPaused || this.#connection.destroyed) return
    this.#confirmedBytes = this.#takenBytes
    this.#thread.put(toThread.taken, this.id, this.#takenBytes)
  }

  #progressed(sentBytes: number, isFull: boolean): void {
    const wasWaiting = this.#isWaiting
    this.#sentBytes = sentBytes
    this.#isWaiting = isFull || this.#isFinishing || this.#unsentBytes > windowBytes.output
    if (this.#isWaiting) this.#connection.filled()
    else if (wasWaiting) this.#connection.sent()
  }

  #end(step: () => void): void {
    this.#withdraw()
    this.#hasEnded = true
    if (this.#shared !== undefined) this.#thread.endedSharers.add(this)
    this.#inOrder(step)
    this.#fillGap()
  }

  #inOrder(step: () => void): void {
    const { order } = this.#thread
    if (this.#gap !== undefined) this.#gap.steps.push(step)
    else if (order.isHolding) order.add(step)
    else step()
  }

  #fillGap(): void {
    if (this.#gap !== undefined) this.#gap.isFilled = true
    this.#gap = undefined
  }
}
