// Channel: messages between two processes, over a connected socket.
//
//   frame = textBytes:u32le dataBytes:u32le text:utf8 data

import type { Socket } from 'node:net'
import { noBytes } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { copiedBytesMax } from '../rpc/messages.ts'

const headBytes = 8
/** The largest batch, and the longest string of Node.js. */
const frameBytesMax = 2 ** 30 + 2 ** 29
const greetingBytesMax = 1024
const lingerMs = 1_000

interface Receiver {
  readonly onMessage: (text: string, bytes: Buffer) => void
  /** `isComplete`: all messages of the peer were delivered. After an error or `destroy`, some may be lost. */
  readonly onClose: (isComplete: boolean) => void
  readonly bytesMax: number
}

export class Channel {
  /** The id of the other process, as its greeting states it. */
  peerPid = 0
  readonly #socket: Socket
  readonly #closed: Promise<void>
  #receiver: Receiver | undefined
  #unread: Buffer = Buffer.alloc(0)
  /** A frame that arrives in several chunks. */
  #partial: { readonly frame: Buffer; filled: number } | undefined
  #isPaused = false
  #isDestroyed = false
  #isComplete = false
  #hasFailedWrite = false
  #isClosed = false

  constructor(socket: Socket) {
    this.#socket = socket.unref()
    this.#readOnAfterFailedWrite()
    socket.on('end', () => {
      this.#isComplete = true
    })
    // A peer that ends with unread input resets the connection, which a read reports after the last data.
    socket.on('error', ({ syscall }: NodeJS.ErrnoException) => {
      this.#isComplete ||= syscall === 'read' && socket.readableLength === 0
    })
    socket.on('data', (chunk: Buffer) => {
      if (this.#isDestroyed) return
      this.#unread = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk])
      if (this.#receiver === undefined) socket.pause()
      this.#deliver()
    })
    this.#closed = new Promise((resolve) => {
      socket.once('close', () => {
        this.#isClosed = true
        resolve()
        this.#deliver()
      })
    })
  }

  // Node.js destroys a socket whose write fails. That would lose the last messages of a peer that has ended.
  #readOnAfterFailedWrite(): void {
    const socket = this.#socket
    const write = socket._write.bind(socket)
    const writev = socket._writev?.bind(socket)
    const tolerant = (done: (error?: Error | null) => void) => (error?: NodeJS.ErrnoException | null) => {
      if (error?.code !== 'EPIPE') return done(error)
      this.#hasFailedWrite = true
      done()
    }
    socket._write = (chunk, encoding, done) => write(chunk, encoding, tolerant(done))
    if (writev !== undefined) socket._writev = (chunks, done) => writev(chunks, tolerant(done))
  }

  /**
   * Delivers all further messages, and then calls `onClose` once. Neither is called within this call. The receiver may
   * keep the bytes. If `onMessage` throws, the channel is destroyed.
   */
  start(onMessage: Receiver['onMessage'], onClose: Receiver['onClose']): void {
    this.#receiver = { onMessage, onClose, bytesMax: frameBytesMax }
    this.resume()
  }

  /** Sends a short text, and resolves to the next text of the peer; undefined if the channel closes. Precedes `start`. */
  exchange(text: string | undefined): Promise<string | undefined> {
    if (text !== undefined) this.send(text, noBytes)
    return new Promise((resolve) => {
      const end = (received?: string): void => {
        this.#receiver = undefined
        resolve(received)
      }
      this.#receiver = { onMessage: end, onClose: () => end(), bytesMax: greetingBytesMax }
      this.resume()
    })
  }

  /** Copies up to `copiedBytesMax` bytes; longer ones must not change. Does nothing if the channel is closed. */
  send(text: string, bytes: Uint8Array): void {
    if (!this.isWritable) return
    const textBytes = Buffer.byteLength(text)
    const size = headBytes + textBytes + bytes.length
    if (size > frameBytesMax) {
      throw new VarveError(
        'VARVE_TOO_LARGE',
        `A message to another process may have ${frameBytesMax} bytes, not ${size}.`
      )
    }
    const isCopied = bytes.length <= copiedBytesMax
    const frame = Buffer.allocUnsafe(isCopied ? size : headBytes + textBytes)
    frame.writeUInt32LE(textBytes, 0)
    frame.writeUInt32LE(bytes.length, 4)
    frame.write(text, headBytes)
    if (isCopied) frame.set(bytes, headBytes + textBytes)
    this.#socket.write(frame)
    if (!isCopied) this.#socket.write(bytes)
  }

  /** The sent bytes that the operating system has not taken yet. Windows reports that only in a later turn. */
  get queuedBytes(): number {
    return this.#socket.writableLength
  }

  /** false: a write has failed, or either side has ended the channel. */
  get isWritable(): boolean {
    return this.#socket.writable && !this.#hasFailedWrite
  }

  pause(): void {
    if (this.#isDestroyed) return
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#isPaused = false
    this.#socket.resume()
    void Promise.resolve().then(() => this.#deliver())
  }

  /** Whether the channel keeps the process from exiting. At first it does not. */
  keepAlive(keepsAlive: boolean): void {
    if (keepsAlive) this.#socket.ref()
    else this.#socket.unref()
  }

  /**
   * Sends no more messages. Resolves when the operating system has all sent ones, or after a second without that.
   * The socket stays open until the peer closes it.
   */
  async end(): Promise<void> {
    const cancelTimer = timers.after(lingerMs, () => this.destroy(), true)
    await Promise.race([new Promise<void>((resolve) => this.#socket.end(resolve)), this.#closed])
    cancelTimer()
  }

  destroy(): void {
    this.#socket.destroy()
    this.#isDestroyed = true
    this.#unread = Buffer.alloc(0)
    this.#partial = undefined
    this.resume()
  }

  #deliver(): void {
    try {
      while (this.#receiver !== undefined && !this.#isPaused) {
        const frame = this.#nextFrame(this.#receiver.bytesMax)
        if (frame === undefined) break
        const textEnd = headBytes + frame.readUInt32LE(0)
        this.#receiver.onMessage(frame.toString('utf8', headBytes, textEnd), frame.subarray(textEnd))
      }
    } catch {
      this.destroy()
    }
    if (!this.#isClosed || this.#isPaused) return
    const receiver = this.#receiver
    this.#receiver = undefined
    receiver?.onClose(this.#isComplete && !this.#isDestroyed)
  }

  #nextFrame(bytesMax: number): Buffer | undefined {
    const unread = this.#unread
    if (this.#partial === undefined) {
      if (unread.length < headBytes) return undefined
      const size = headBytes + unread.readUInt32LE(0) + unread.readUInt32LE(4)
      if (size > bytesMax) throw new RangeError('The frame is too long.')
      if (size <= unread.length) {
        this.#unread = unread.subarray(size)
        return unread.subarray(0, size)
      }
      this.#partial = { frame: Buffer.allocUnsafe(size), filled: 0 }
    }
    const partial = this.#partial
    const copied = unread.copy(partial.frame, partial.filled)
    this.#unread = unread.subarray(copied)
    partial.filled += copied
    if (partial.filled < partial.frame.length) return undefined
    this.#partial = undefined
    return partial.frame
  }
}
