// LocalConnection: one end of a connection within a thread, for the server's own clients. Each request over HTTP has a
// pair, and two streams of Node.js (memory-socket.ts) would cost several times as much as its command.
//
// 1. Bytes are copied, because both sides reuse or free what they have written and keep parts of what they have read.
// 2. No method calls a listener.
// 3. A paused side takes about one chunk more, and then holds back the writes of the other one.
import type { Connection } from './connection.ts'

type Addresses = Pick<Connection, 'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort'>

const chunkBytes = 64 * 2 ** 10
const ignore = (): void => {}

export class LocalConnection implements Connection {
  readonly remoteAddress: string | undefined
  readonly remotePort: number | undefined
  readonly localAddress: string | undefined
  readonly localPort: number | undefined
  destroyed = false
  writableLength = 0
  writableNeedDrain = false
  #peer: LocalConnection = this
  #unsent: { bytes: Uint8Array; readonly done: (() => void) | undefined }[] = []
  #received: Buffer[] = []
  #receivedBytes = 0
  #isPaused = false
  #isPlanned = false
  /** 'ending' lasts until the writes before `end` are sent. */
  #output: 'open' | 'ending' | 'ended' = 'open'
  #hasEmittedEnd = false
  #whenEnded = ignore
  #onData: (chunk: Buffer) => void = ignore
  #onEnd = ignore
  #onDrain = ignore
  #onTimeout = ignore
  readonly #closeListeners: (() => void)[] = []
  #timer: NodeJS.Timeout | undefined

  private constructor(addresses?: Addresses) {
    this.remoteAddress = addresses?.remoteAddress
    this.remotePort = addresses?.remotePort
    this.localAddress = addresses?.localAddress
    this.localPort = addresses?.localPort
  }

  /** The server's end has the given addresses. */
  static pair(addresses: Addresses): { readonly client: LocalConnection; readonly server: LocalConnection } {
    const client = new LocalConnection()
    const server = new LocalConnection(addresses)
    client.#peer = server
    server.#peer = client
    return { client, server }
  }

  write(bytes: Uint8Array, done?: () => void): boolean {
    if (this.#output !== 'open') return false
    this.#unsent.push({ bytes, done })
    this.writableLength += bytes.length
    this.writableNeedDrain ||= this.writableLength >= chunkBytes
    this.#plan()
    return !this.writableNeedDrain
  }

  /** Nothing to do: the writes of a tick are sent together. */
  cork(): void {}
  uncork(): void {}
  setNoDelay(): void {}
  setKeepAlive(): void {}

  end(done: () => void = ignore): void {
    if (this.#output !== 'open') return
    this.#output = 'ending'
    this.#whenEnded = done
    this.#plan()
  }

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.#output = 'ended'
    this.#unsent = []
    this.#received = []
    this.writableLength = 0
    this.writableNeedDrain = false
    clearTimeout(this.#timer)
    this.#peer.#plan()
    process.nextTick(() => {
      for (const listener of this.#closeListeners) listener()
    })
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    if (this.#received.length > 0 || this.#peer.#output === 'ended') this.#plan()
  }

  isPaused(): boolean {
    return this.#isPaused
  }

  setTimeout(ms: number): void {
    clearTimeout(this.#timer)
    this.#timer = ms > 0 && !this.destroyed ? setTimeout(() => this.#onTimeout(), ms).unref() : undefined
  }

  /** Only 'close' can have several listeners, and there is no 'error'. */
  on(event: string, listener: (...args: never[]) => void): void {
    const call = listener as () => void
    if (event === 'data') this.#onData = listener as (chunk: Buffer) => void
    else if (event === 'end') this.#onEnd = call
    else if (event === 'drain') this.#onDrain = call
    else if (event === 'timeout') this.#onTimeout = call
    else if (event === 'close') this.#closeListeners.push(call)
  }

  once(_event: 'close', listener: () => void): void {
    this.#closeListeners.push(listener)
  }

  /** Further chunks wait for the next turn, so that a long transfer does not hold the event loop. */
  #plan(when: 'tick' | 'turn' = 'tick'): void {
    if (this.#isPlanned || this.destroyed) return
    this.#isPlanned = true
    if (when === 'tick') process.nextTick(this.#step)
    else setImmediate(this.#step)
  }

  readonly #step = (): void => {
    this.#isPlanned = false
    this.#emitReceived()
    if (this.#unsent.length > 0) this.#send()
    if (this.#output !== 'ending' || this.#unsent.length > 0) return
    this.#output = 'ended'
    this.#peer.#plan()
    if (this.#hasEmittedEnd) this.destroy()
    else this.#whenEnded()
  }

  #emitReceived(): void {
    const peer = this.#peer
    while (!this.#isPaused && this.#received.length > 0) {
      const chunk = this.#received.shift() as Buffer
      this.#receivedBytes -= chunk.length
      if (peer.#unsent.length > 0) peer.#plan('turn')
      this.#onData(chunk)
    }
    if (this.#isPaused || this.destroyed || this.#hasEmittedEnd || peer.#output !== 'ended') return
    this.#hasEmittedEnd = true
    this.#onEnd()
    if (this.#output === 'ended') this.destroy()
  }

  #send(): void {
    const peer = this.#peer
    if (peer.destroyed) this.destroy()
    if (this.destroyed || peer.#receivedBytes >= chunkBytes) return
    const chunk = this.#take()
    this.#timer?.refresh()
    if (chunk.length > 0) peer.#received.push(chunk)
    peer.#receivedBytes += chunk.length
    if (this.#unsent.length > 0) this.#plan('turn')
    peer.#emitReceived()
    if (!this.writableNeedDrain || this.#unsent.length > 0) return
    this.writableNeedDrain = false
    this.#onDrain()
  }

  #take(): Buffer {
    const chunk = Buffer.allocUnsafe(Math.min(this.writableLength, chunkBytes))
    let at = 0
    let count = 0
    for (const write of this.#unsent) {
      const { bytes } = write
      const room = chunk.length - at
      chunk.set(bytes.length > room ? bytes.subarray(0, room) : bytes, at)
      if (bytes.length > room) {
        write.bytes = bytes.subarray(room)
        break
      }
      at += bytes.length
      count++
    }
    this.writableLength -= chunk.length
    for (const { done } of this.#unsent.splice(0, count)) done?.()
    return chunk
  }
}
