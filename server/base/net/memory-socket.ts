// MemorySocket: one end of a connection within a thread, with the methods of net.Socket that clients and the server use.
//
// 1. Bytes are copied, because both sides reuse or free what they have written and keep parts of what they have read.
// 2. A write never calls the code of the other side.
// 3. A side that does not read holds back the writes of the other one.
import { Duplex } from 'node:stream'

const chunkBytes = 64 * 2 ** 10

export class MemorySocket extends Duplex {
  #peer: MemorySocket = this
  #unsent: Buffer[] = []
  #onSent: (() => void) | undefined
  /** The next chunk waits for a read of the peer. */
  #isHeld = false
  #timeout: NodeJS.Timeout | undefined
  /** Keeps the process alive, as the handle of a socket does. */
  #handle: NodeJS.Timeout | undefined

  /** The client's end emits 'connect', and ends its side when the server does. */
  static pair(): { readonly client: MemorySocket; readonly server: MemorySocket } {
    const client = new MemorySocket({ allowHalfOpen: false })
    const server = new MemorySocket({ allowHalfOpen: true })
    client.#peer = server
    server.#peer = client
    client.#handle = setInterval(() => {}, 2 ** 30)
    process.nextTick(() => client.destroyed || client.emit('connect'))
    return { client, server }
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    this.#unsent = chunks.map(({ chunk }) => chunk).reverse()
    this.#onSent = done
    process.nextTick(this.#send)
  }

  override _read(): void {
    this.#peer.#release()
  }

  override _final(done: () => void): void {
    this.#peer.push(null)
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const peer = this.#peer
    clearTimeout(this.#timeout)
    clearInterval(this.#handle)
    clearInterval(peer.#handle)
    this.#unsent = []
    if (!peer.destroyed) peer.push(null)
    peer.#release()
    done(error)
  }

  /** Emits 'timeout' after this time without a chunk in either direction; 0 turns it off. */
  setTimeout(ms: number, listener?: () => void): this {
    clearTimeout(this.#timeout)
    this.#timeout = ms > 0 && !this.destroyed ? setTimeout(() => this.emit('timeout'), ms).unref() : undefined
    return listener === undefined ? this : this.once('timeout', listener)
  }

  setNoDelay(): this {
    return this
  }

  setKeepAlive(): this {
    return this
  }

  ref(): this {
    this.#handle?.ref()
    return this
  }

  unref(): this {
    this.#handle?.unref()
    return this
  }

  #release(): void {
    if (!this.#isHeld) return
    this.#isHeld = false
    setImmediate(this.#send)
  }

  readonly #send = (): void => {
    const peer = this.#peer
    if (peer.destroyed) this.destroy()
    if (this.destroyed) return
    this.#isHeld = peer.readableLength >= peer.readableHighWaterMark
    if (this.#isHeld) return
    const chunk = this.#take()
    this.#timeout?.refresh()
    peer.#timeout?.refresh()
    try {
      if (chunk.length > 0) peer.push(chunk)
    } finally {
      // The connection outlives an exception of a listener, as a socket does.
      if (this.#unsent.length > 0) setImmediate(this.#send)
      else this.#onSent?.()
    }
  }

  #take(): Buffer {
    const parts: Buffer[] = []
    for (let room = chunkBytes; room > 0 && this.#unsent.length > 0;) {
      const next = this.#unsent.pop() as Buffer
      if (next.length > room) this.#unsent.push(next.subarray(room))
      parts.push(next.subarray(0, room))
      room -= next.length
    }
    return Buffer.concat(parts)
  }
}
