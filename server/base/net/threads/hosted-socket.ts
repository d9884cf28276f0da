// HostedSocket: an I/O thread's end of a lent socket. It passes the input to the main thread and writes the output, within
// the windows of records.ts. While it has a lease, it keeps a chunk of input for the end of the turn, so that the thread
// can try to answer it.
import { ownCopy } from '../../../../lib/internal/base.ts'
import type { Connection } from '../connection.ts'
import { whenEndIsRead } from './lent-socket.ts'
import { toMain, windowBytes } from './records.ts'

/** What a socket needs of its thread. */
export interface Host<Profile> {
  put(kind: number, id: number, value?: number): void
  /** With a command, the chunk is a single write that may be shared. */
  pass(id: number, chunk: Buffer, command?: number): void
  /** It calls `answer` or `passKept` at the end of the turn. */
  keep(socket: HostedSocket<Profile>): void
}

/** The main thread decodes longer input in several chunks, between which it serves other clients. */
export const keptBytesMax: number = 16 * 2 ** 10
/** How often a full socket reports its progress, by which the main thread tells a slow client from a stalled one. */
const progressMs = 100

export class HostedSocket<Profile> {
  readonly id: number
  profile: Profile | undefined
  kept: Buffer | undefined
  readonly #host: Host<Profile>
  /** Until the end of a TLS handshake, it is the socket beneath. */
  #socket: Connection | undefined
  #passedBytes = 0
  #takenBytes = 0
  #writtenBytes = 0
  #reportedBytes = 0
  #windowBytes: number = windowBytes.input
  #hasLease = false
  #isPaused = false
  #hasEnded = false
  #isGone = false
  /** It is set while the socket is full. */
  #progress: NodeJS.Timeout | undefined

  constructor(id: number, host: Host<Profile>) {
    this.id = id
    this.#host = host
  }

  /** The socket is in its handshake. */
  expect(socket: Connection): void {
    this.#socket = socket
    socket.on('close', () => this.#socket === socket && this.fail())
  }

  serve(socket: Connection): void {
    this.#socket = socket
    socket.setNoDelay(true)
    socket.on('data', (chunk) => this.#receive(chunk))
    socket.on('end', () => this.#end(toMain.end))
    socket.on('drain', () => this.#drained())
    socket.on('error', () => this.fail())
    socket.on('close', () => this.fail())
  }

  fail(): void {
    this.#end(toMain.gone)
    this.#stop()
  }

  #receive(chunk: Buffer): void {
    if (this.#hasLease && this.kept === undefined && this.#progress === undefined && chunk.length <= keptBytesMax) {
      this.kept = Buffer.from(chunk)
      this.#host.keep(this)
    } else {
      this.passKept()
      this.#pass(chunk)
    }
  }

  passKept(command?: number): void {
    const { kept } = this
    this.kept = undefined
    if (kept !== undefined) this.#pass(kept, command)
  }

  #pass(chunk: Buffer, command?: number): void {
    if (this.#isGone) return
    this.#hasLease = false
    this.#passedBytes = (this.#passedBytes + chunk.length) | 0
    this.#host.pass(this.id, chunk, command)
    this.#regulate()
  }

  #regulate(): void {
    const isAhead = ((this.#passedBytes - this.#takenBytes) | 0) > this.#windowBytes
    if (isAhead === this.#isPaused) return
    this.#isPaused = isAhead
    if (isAhead) this.#socket?.pause()
    else this.#socket?.resume()
  }

  #end(kind: number): void {
    if (this.#isGone) return
    this.passKept()
    this.#hasEnded = true
    this.#host.put(kind, this.id)
  }

  /** Sends the thread's own reply to the kept input. */
  answer(reply: Buffer): void {
    this.kept = undefined
    if (this.#socket?.write(reply) === false) this.#filled()
  }

  #filled(): void {
    if (this.#progress !== undefined || this.#isGone) return
    this.#report(toMain.full)
    this.#progress = setInterval(() => this.#sentBytes !== this.#reportedBytes && this.#report(toMain.full), progressMs)
  }

  #drained(): void {
    clearInterval(this.#progress)
    this.#progress = undefined
    this.#report(toMain.sent)
  }

  get #sentBytes(): number {
    return (this.#writtenBytes - (this.#socket?.writableLength ?? 0)) | 0
  }

  #report(kind: number, bytes = this.#sentBytes): void {
    if (this.#isGone) return
    this.#reportedBytes = bytes
    this.#host.put(kind, this.id, bytes)
  }

  #stop(): void {
    this.#isGone = true
    this.kept = undefined
    clearInterval(this.#progress)
    this.#socket?.destroy()
  }

  // ── called for the records of the main thread ────────────────────────────────────────────────────────────────

  write(bytes: Buffer): void {
    if (this.#isGone) return
    // A pushed message may take several records, and no reply of this thread may come between them.
    this.passKept()
    this.#hasLease = false
    this.#writtenBytes = (this.#writtenBytes + bytes.length) | 0
    if (this.#socket?.write(keepable(bytes, this.#socket)) === false) this.#filled()
    else if (this.#progress === undefined && ((this.#writtenBytes - this.#reportedBytes) | 0) > windowBytes.output / 2)
      this.#report(toMain.sent, this.#writtenBytes)
  }

  noteTaken(bytes: number, isLease: boolean): void {
    // The reply to a shared write may follow the confirmation of later input.
    if (((bytes - this.#takenBytes) | 0) > 0) this.#takenBytes = bytes
    // Input that has left since then is still to be answered, and must not be overtaken.
    this.#hasLease = isLease && bytes === this.#passedBytes
    this.#regulate()
  }

  /** Passes on the last input of a client that has hung up, or confirms that it cannot reach the end. */
  recall(): void {
    // Part of the window may be input that the connection has taken and not yet confirmed.
    this.#windowBytes = 2 * windowBytes.input
    this.#regulate()
    whenEndIsRead(() => {
      this.passKept()
      if (!this.#hasEnded && !this.#isGone) this.#host.put(toMain.recalled, this.id)
    })
  }

  finish(): void {
    this.passKept()
    this.#hasLease = false
    if (!this.#isGone) this.#socket?.end(() => this.#report(toMain.finished))
  }

  close(): void {
    this.#stop()
    this.#host.put(toMain.closed, this.id)
  }
}

/** The channel reuses the bytes. The reactor copies what it cannot send, but a socket of Node.js keeps it. */
function keepable(bytes: Buffer, { copies, writableLength }: Connection): Buffer {
  if (copies !== undefined) return bytes
  // Each short buffer that waits would keep Node's pool in memory.
  return writableLength > 0 ? ownCopy(bytes) : Buffer.from(bytes)
}
