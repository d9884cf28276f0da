// ReactorConnection: a connection of the reactor with the interface of a socket. The reactor calls the methods at the
// end of the class when events occur.
import type { Connection, Lessee } from './connection.ts'

export interface ReactorPort {
  /** Returns the number of bytes that the system has refused. */
  write(connection: number, bytes: Uint8Array): number
  /** Copies short data and sends it at the end of this turn, together with that of other connections. */
  writeLater(connection: ReactorConnection, bytes: Uint8Array): void
  /** Sends the data of `writeLater` at once. */
  flush(): void
  waiting(connection: number): number
  setReading(connection: number, on: boolean): void
  setKeepAlive(connection: number, seconds: number): void
  cork(connection: number): void
  /** Returns what `write` does. */
  finish(connection: number): number
  forget(connection: ReactorConnection): void
  addresses(connection: number): string
  /** @see ReactorConnection.lend */
  lend?(connection: number): number | undefined
}

/** Data up to this size goes through `writeLater`. */
const shortBytes = 4 * 2 ** 10
/** With more corked bytes than this, the connection counts as full. */
const corkedBytesMax = 16 * 2 ** 10
const heldBytesMax = 64 * 2 ** 10

const ignore = () => {}

export class ReactorConnection implements Connection {
  readonly number: number
  /** The reactor, or the I/O thread to which it has lent the socket. */
  port: ReactorPort
  lessee: Lessee | undefined
  isLent = false
  readonly #closeListeners: (() => void)[] = []
  #onData: (chunk: Buffer) => void = ignore
  #onEnd: () => void = ignore
  #onError: () => void = ignore
  #onDrain: () => void = ignore
  #onTimeout: () => void = ignore
  #addresses: readonly string[] | undefined
  #isDestroyed = false
  #isPaused = false
  /** One side has ended. */
  #isEnding = false
  /** The reactor holds data that the system has refused. */
  #isWaiting = false
  /** The input that was read, and waits for its place in the order of all threads. */
  #heldBytes = 0
  #laterBytes = 0
  #corked: [bytes: Uint8Array, done: (() => void) | undefined][] | undefined
  #corkedBytes = 0
  /** A write returned false, so 'drain' has to follow. */
  #needsDrain = false
  #whenFinished: (() => void) | undefined
  #timer: NodeJS.Timeout | undefined
  #writtenBytes = 0
  /** The number of bytes that the system had taken at the last check for a timeout. */
  #sentBefore = 0

  constructor(number: number, port: ReactorPort) {
    this.number = number
    this.port = port
  }

  get remoteAddress(): string | undefined {
    return this.#address(0)
  }

  get remotePort(): number {
    return Number(this.#address(1))
  }

  get localAddress(): string | undefined {
    return this.#address(2)
  }

  get localPort(): number {
    return Number(this.#address(3))
  }

  get destroyed(): boolean {
    return this.#isDestroyed
  }

  get writableLength(): number {
    const waiting = this.#isWaiting && !this.#isDestroyed ? this.port.waiting(this.number) : 0
    return waiting + this.#laterBytes + this.#corkedBytes
  }

  get writableNeedDrain(): boolean {
    return this.#needsDrain
  }

  write(bytes: Uint8Array, done?: () => void): boolean {
    if (this.#isDestroyed) return false
    this.#writtenBytes += bytes.length
    if (this.#corked === undefined) {
      this.#write(bytes)
      done?.()
    } else {
      this.#corked.push([bytes, done])
      this.#corkedBytes += bytes.length
    }
    const isFull = this.#isWaiting || this.#corkedBytes > corkedBytesMax
    this.#needsDrain ||= isFull
    return !isFull
  }

  copies(bytes: number): boolean {
    return bytes <= shortBytes && !this.#isWaiting && this.#corked === undefined
  }

  #write(bytes: Uint8Array): void {
    if (this.copies(bytes.length)) {
      this.#laterBytes += bytes.length
      this.port.writeLater(this, bytes)
      return
    }
    if (this.#laterBytes > 0) this.port.flush()
    if (this.port.write(this.number, bytes) > 0) this.#isWaiting = true
  }

  cork(): void {
    this.#corked ??= []
  }

  uncork(): void {
    const corked = this.#corked
    this.#corked = undefined
    this.#corkedBytes = 0
    if (corked === undefined || this.#isDestroyed) return
    for (const [bytes, done] of corked) {
      this.#write(bytes)
      done?.()
    }
    if (this.#needsDrain && !this.#isWaiting) process.nextTick(() => this.#drain())
  }

  #drain(): void {
    if (!this.#needsDrain || this.#isWaiting || this.#isDestroyed) return
    this.#needsDrain = false
    this.#onDrain()
  }

  end(done: () => void = ignore): void {
    this.#isEnding = true
    // The client learns of the end together with the last reply, and not after it has sent its next request.
    if (!this.#isDestroyed) this.port.cork(this.number)
    this.uncork()
    if (this.#isDestroyed) return
    if (this.#laterBytes > 0) this.port.flush()
    if (this.#isDestroyed) return
    if (this.port.finish(this.number) > 0) this.#isWaiting = true
    if (this.#isWaiting) this.#whenFinished = done
    else process.nextTick(done)
  }

  destroy(): void {
    if (this.#isDestroyed) return
    // Data written before `destroy` is still sent, as with any socket.
    if (this.#laterBytes > 0) this.port.flush()
    this.#isDestroyed = true
    this.#corked = undefined
    this.#corkedBytes = 0
    this.#onData = this.#onEnd = this.#onDrain = ignore
    clearTimeout(this.#timer)
    this.port.forget(this)
    process.nextTick(() => {
      for (const listener of this.#closeListeners) listener()
    })
  }

  pause(): void {
    if (this.#isPaused || this.#isDestroyed) return
    this.#isPaused = true
    this.port.setReading(this.number, false)
  }

  resume(): void {
    if (!this.#isPaused || this.#isDestroyed) return
    this.#isPaused = false
    this.port.setReading(this.number, true)
  }

  isPaused(): boolean {
    return this.#isPaused
  }

  /** Nothing to do: the reactor sets TCP_NODELAY on all its connections. */
  setNoDelay(): void {}

  setKeepAlive(on: boolean, ms: number): void {
    if (!this.#isDestroyed) this.port.setKeepAlive(this.number, on ? Math.floor(ms / 1_000) : 0)
  }

  setTimeout(ms: number): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (ms === 0 || this.#isDestroyed) return
    this.#sentBefore = this.#writtenBytes - this.writableLength
    this.#timer = setTimeout(() => this.#checkProgress(ms), ms)
  }

  #checkProgress(ms: number): void {
    const sent = this.#writtenBytes - this.writableLength
    const isMoving = sent > this.#sentBefore
    this.#sentBefore = sent
    if (isMoving) this.#timer?.refresh()
    else this.#onTimeout()
    if (!isMoving && !this.#isDestroyed) this.setTimeout(ms)
  }

  on(event: string, listener: (...args: never[]) => void): void {
    const call = listener as () => void
    if (event === 'data') this.#onData = listener as (chunk: Buffer) => void
    else if (event === 'end') this.#onEnd = call
    else if (event === 'error') this.#onError = call
    else if (event === 'drain') this.#onDrain = call
    else if (event === 'timeout') this.#onTimeout = call
    else if (event === 'close') this.#closeListeners.push(call)
  }

  once(_event: 'close', listener: () => void): void {
    this.#closeListeners.push(listener)
  }

  /** Leaves receiving and sending to another owner. Returns the descriptor, or undefined if that is not possible at present. */
  lend(): number | undefined {
    if (this.#laterBytes > 0) this.port.flush()
    // Input that is held back must stay ahead of what the new owner receives.
    const isBusy = this.#isPaused || this.#isWaiting || this.#heldBytes > 0
    if (isBusy || this.#isDestroyed || this.#isEnding || this.isLent) return undefined
    const descriptor = this.port.lend?.(this.number)
    this.isLent = descriptor !== undefined
    return descriptor
  }

  #address(at: number): string | undefined {
    this.#addresses ??= this.#isDestroyed ? [] : this.port.addresses(this.number).split(' ')
    return this.#addresses[at]
  }

  // ── called by the reactor ────────────────────────────────────────────────────────────────────────────────────

  /** An exception closes the connection, because its input would go on in the middle of a request. */
  received(chunk: Buffer): void {
    try {
      this.#onData(chunk)
    } catch (error) {
      this.destroy()
      throw error
    }
  }

  /** Returns a function that passes on the end of the input, or else the failure of the socket. */
  holdEnd(hasFailed: boolean): () => void {
    this.#isEnding = true
    return () => (hasFailed ? this.failed() : this.ended())
  }

  /** Returns a function that passes on the chunk. Until then, only a limited amount of further input is read. */
  hold(chunk: Buffer): () => void {
    this.#heldBytes += chunk.length
    if (this.#heldBytes > heldBytesMax) this.port.setReading(this.number, false)
    return () => {
      const wasStopped = this.#heldBytes > heldBytesMax
      this.#heldBytes -= chunk.length
      if (wasStopped && !this.#isPaused && !this.#isDestroyed) this.port.setReading(this.number, true)
      this.received(chunk)
    }
  }

  ended(): void {
    this.#isEnding = true
    this.#onEnd()
  }

  /** 'error' comes at once, and so before the requests of other connections in this turn. 'close' comes after them. */
  failed(): void {
    this.destroy()
    this.#onError()
  }

  /** The data of `writeLater` is passed on. The system has refused `waiting` bytes. */
  flushed(waiting: number): void {
    this.#laterBytes = 0
    if (waiting > 0) this.#isWaiting = true
  }

  /** The system has refused data to an I/O thread. */
  filled(): void {
    this.#isWaiting = true
  }

  /** The system has taken all data. */
  sent(): void {
    this.#isWaiting = false
    const finished = this.#whenFinished
    this.#whenFinished = undefined
    finished?.()
    this.#drain()
  }
}
