// One connection: it sends and receives frames, and reports how it ended. It knows nothing of channels and members.
//
// Invariants:
// - `onEnd` is called once, and no callback follows it. The cause 'remote' means that the other process closed the
//   connection with FIN or RST and without a `bye`, which is how a crashed process appears.
// - Invalid bytes end the connection. Other errors that a handler throws are not caught here.
import type { Socket } from 'node:net'
import type { Clock } from '../../../lib/internal/base.ts'
import { handshakeByte } from '../../base/net/tls.ts'
import { ByteReader } from './bytes.ts'
import { badBytes, faultOf, TransportFault } from './fault.ts'
import { encodeFrame, type Frame, FrameReader, frameKinds } from './frames.ts'
import { magic } from './handshake.ts'
import { tlsFailed, tlsFault } from './tls-failures.ts'

export type EndCause =
  /** This side closed the connection. */
  | 'own'
  /** The other process has ended, or closed the connection without a `bye`. */
  | 'remote'
  /** The other side announced that it closes the connection. */
  | 'bye'
  /** The other side sent invalid bytes. */
  | 'bytes'
  /** Nothing was received for too long. */
  | 'silent'
  /** The network failed. */
  | 'network'

export interface ConnectionOptions {
  readonly clock: Clock
  /** The maximum payload of the frames before `become`. */
  readonly payloadBytesMax: number
  readonly onFrame: (kind: number, payload: Buffer) => void
  readonly onEnd: (cause: EndCause, fault: TransportFault) => void
}

const byeBytesMax = 1024
const joinedBytesMax = 2 ** 14
/** A longer write takes a turn of the event loop for each slice, because TLS encrypts all that it gets at once. */
const sliceBytes = 4 * 2 ** 20
const fullChunkBytes = 2 ** 16
const fullChunksMax = 3
const remoteCodes = new Set(['ECONNRESET', 'EPIPE', 'ECONNABORTED'])
const pingFrame = encodeFrame(frameKinds.ping, () => {})

function takeBytes(parts: Uint8Array[], bytes: number): Uint8Array[] {
  let count = 0
  let missing = bytes
  for (let part = parts[0]; part !== undefined && part.length <= missing; part = parts[++count]) missing -= part.length
  const taken = parts.splice(0, count)
  const [next] = parts
  if (next === undefined || missing === 0) return taken
  parts[0] = next.subarray(missing)
  return [...taken, next.subarray(0, missing)]
}

export class Connection {
  receivedBytes = 0
  readonly socket: Socket
  readonly #clock: Clock
  readonly #reader: FrameReader
  readonly #onEnd: ConnectionOptions['onEnd']
  #onFrame: ConnectionOptions['onFrame']
  #magicLeft = magic.length
  #heardMs: number
  #hasBegun = false
  #isEnded = false
  #isPaused = false
  /** The number of chunks in a row that had the maximum size. */
  #fullChunks = 0
  /** The parts that wait behind the slice that the socket is sending. */
  readonly #unwritten: Uint8Array[] = []
  #unwrittenBytes = 0

  constructor(socket: Socket, { clock, payloadBytesMax, onFrame, onEnd }: ConnectionOptions) {
    this.socket = socket
    this.#clock = clock
    this.#reader = new FrameReader(payloadBytesMax)
    this.#onFrame = onFrame
    this.#onEnd = onEnd
    this.#heardMs = clock.monotonicMs()
    socket.on('data', (chunk: Buffer) => this.#data(chunk))
    socket.on('end', () => this.end('remote', new TransportFault('LOST', 'The other side closed the connection.')))
    socket.on('error', (error: NodeJS.ErrnoException) => {
      this.end(remoteCodes.has(error.code ?? '') ? 'remote' : 'network', faultOf(error))
    })
    // This side destroys the socket only in `end`, so any other `close` event is caused by the other side.
    socket.on('close', () => this.end('remote', new TransportFault('LOST', 'The connection was closed.')))
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** The number of bytes that the operating system has not accepted yet. */
  get waitingBytes(): number {
    return this.socket.writableLength + this.#unwrittenBytes
  }

  /** The length of the frame of which only a part has arrived; 0 if there is none. */
  get arrivingBytes(): number {
    return this.#reader.arrivingBytes
  }

  /** Replaces the frame handler and the size limit once the channel is known. */
  become(payloadBytesMax: number, onFrame: ConnectionOptions['onFrame']): void {
    this.#reader.payloadBytesMax = payloadBytesMax
    this.#onFrame = onFrame
  }

  /** Sends the first frame, preceded by the magic bytes. */
  begin(frame: Frame): void {
    this.#hasBegun = true
    this.write([magic, ...frame.parts])
  }

  /** Sends the parts in one write, or in slices if they are long. */
  write(parts: readonly Uint8Array[]): void {
    if (this.#isEnded) return
    const { socket } = this
    let bytes = 0
    for (const part of parts) bytes += part.length
    if (this.#unwrittenBytes > 0 || bytes > sliceBytes) {
      const isFirst = this.#unwrittenBytes === 0
      for (const part of parts) if (part.length > 0) this.#unwritten.push(part)
      this.#unwrittenBytes += bytes
      if (isFirst) this.#writeSlice()
      return
    }
    if (bytes <= joinedBytesMax) {
      // Copying a few bytes is cheaper than passing a list of buffers.
      socket.write(parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts, bytes))
      return
    }
    socket.cork()
    for (const part of parts) socket.write(part)
    socket.uncork()
  }

  #writeSlice(): void {
    const { socket } = this
    if (socket.destroyed) return
    const slice = takeBytes(this.#unwritten, sliceBytes)
    this.#unwrittenBytes = Math.max(0, this.#unwrittenBytes - sliceBytes)
    const hasMore = this.#unwrittenBytes > 0
    const next = (): void => void setImmediate(() => this.#writeSlice())
    socket.cork()
    for (const [i, part] of slice.entries()) socket.write(part, hasMore && i === slice.length - 1 ? next : undefined)
    socket.uncork()
    if (this.#isEnded) this.#endOutput()
  }

  /** Closes the sending side unless slices are left. The last slice does it then. */
  #endOutput(): void {
    if (this.#unwrittenBytes === 0) this.socket.end()
  }

  /** Resolves once the send buffer has room, or when the connection has ended. */
  drained(): Promise<void> {
    const { socket } = this
    if (this.#isEnded || !socket.writableNeedDrain) return Promise.resolve()
    return new Promise((resolve) => {
      const done = () => {
        socket.off('drain', done)
        socket.off('close', done)
        resolve()
      }
      socket.on('drain', done)
      socket.on('close', done)
    })
  }

  /** Stops reading until `resume`, so that the other side has to wait. */
  pause(): void {
    this.#isPaused = true
    this.socket.pause()
  }

  /** Continues reading if the connection was paused. */
  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#heardMs = this.#clock.monotonicMs()
    this.socket.resume()
  }

  /** Sends a ping, and closes the connection if nothing was received for more than `silentMs`. */
  keepAlive(nowMs: number, silentMs: number): void {
    if (!this.#isPaused && nowMs - this.#heardMs > silentMs) {
      const silence = Math.round(nowMs - this.#heardMs)
      this.bye('silent', new TransportFault('SILENT', `Nothing was received for ${silence} ms.`))
      return
    }
    // If data is waiting to be sent, it shows the other side that this node is alive, so no ping is needed.
    if (this.waitingBytes === 0) this.write(pingFrame.parts)
  }

  /** Restarts the silence timeout. Used after this process was blocked, when received data is still unread. */
  resetSilence(nowMs: number): void {
    this.#heardMs = nowMs
  }

  /** Closes the connection with a reason, so that the other side does not treat it as a crash of this process. */
  bye(cause: 'own' | 'silent' | 'bytes', fault: TransportFault): void {
    const reason = fault.message.slice(0, byeBytesMax / 4)
    const frame = encodeFrame(frameKinds.bye, (writer) => writer.text(reason))
    if (this.#hasBegun) this.write(frame.parts)
    else this.begin(frame)
    this.#endOutput()
    this.end(cause, fault, false)
  }

  /** Closes the connection once the last frame is sent. Bytes received in the meantime are discarded. */
  closeAfterFlush(): void {
    this.#endOutput()
    this.end('own', new TransportFault('CLOSED', 'The connection was closed.'), false)
  }

  /**
   * Reports the end of the connection. Closes the socket at once, unless `destroys` is false: then the last frame is
   * sent first.
   */
  end(cause: EndCause, fault: TransportFault, destroys = true): void {
    if (destroys) this.socket.destroy()
    if (this.#isEnded) return
    this.#isEnded = true
    this.#reader.stop()
    if (!destroys) this.#closeSoon()
    this.#onEnd(cause, fault)
  }

  /** Waits until the last frame is sent, but not longer than a second. */
  #closeSoon(): void {
    const { socket } = this
    socket.resume()
    const cancel = this.#clock.after(1_000, () => socket.destroy())
    socket.once('close', cancel)
  }

  #data(chunk: Buffer): void {
    if (this.#isEnded) return
    this.#heardMs = this.#clock.monotonicMs()
    this.receivedBytes += chunk.length
    this.#yieldToOthers(chunk.length)
    try {
      const rest = this.#magicLeft > 0 ? this.#takeMagic(chunk) : chunk
      this.#reader.push(rest, (kind, payload) => this.#frame(kind, payload))
    } catch (error) {
      if (!(error instanceof TransportFault)) throw error
      this.bye(error.code === 'BYTES' ? 'bytes' : 'own', error)
    }
  }

  /**
   * Node.js reads up to 2 MiB from one socket before it serves the next one. This pause lets other sockets be served
   * earlier.
   */
  #yieldToOthers(length: number): void {
    this.#fullChunks = length < fullChunkBytes ? 0 : this.#fullChunks + 1
    if (this.#fullChunks < fullChunksMax) return
    this.#fullChunks = 0
    this.socket.pause()
    setImmediate(() => {
      if (!this.#isPaused) this.socket.resume()
    })
  }

  #takeMagic(chunk: Buffer): Buffer {
    const at = magic.length - this.#magicLeft
    const taken = Math.min(this.#magicLeft, chunk.length)
    if (!magic.subarray(at, at + taken).equals(chunk.subarray(0, taken))) {
      if (at === 0 && chunk[0] === handshakeByte) {
        throw tlsFault('the listening node does not use TLS: give it tls.cert, tls.key and tls.ca')
      }
      throw badBytes('the connection does not use the protocol between members')
    }
    this.#magicLeft -= taken
    return chunk.subarray(taken)
  }

  #frame(kind: number, payload: Buffer): void {
    if (kind === frameKinds.ping) return
    if (kind !== frameKinds.bye) {
      this.#onFrame(kind, payload)
      return
    }
    const reason = new ByteReader(payload).text(byeBytesMax)
    if (reason.startsWith(tlsFailed)) this.end('bye', new TransportFault('TLS', reason))
    else this.end('bye', new TransportFault('LOST', `The other side closed the connection: ${reason}`))
  }
}
