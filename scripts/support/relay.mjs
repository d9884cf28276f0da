// Relay: carries the connections to one port on loopback. It counts the bytes that go to that port, and can interrupt a
// transfer at a chosen size, whatever the speed of the machine. It can also delay all bytes, as a long link does.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { Transform } from 'node:stream'

export class Relay {
  /** The delay in each direction. It may be raised at any time. */
  delayMs = 0
  #server = createServer({ noDelay: true }, (socket) => this.#carry(socket))
  #targetPort = 0
  #bytes = 0
  /** @type {Map<import('node:net').Socket, number>} The bytes of each connection since `holdAfter`. */
  #connections = new Map()
  /** @type {{ bytes: number, resolve: () => void } | undefined} */
  #hold
  #release = () => {}

  /**
   * Returns the port that leads to this one.
   *
   * @param {number} targetPort
   * @returns {Promise<number>}
   */
  async listen(targetPort) {
    this.#targetPort = targetPort
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return this.#server.address().port
  }

  /** The bytes of all connections so far, towards the target. */
  bytes() {
    return this.#bytes
  }

  /**
   * Resolves when one connection has carried this many further bytes. It then stands still until `release` or `cut`.
   *
   * @param {number} bytes
   * @returns {Promise<void>}
   */
  holdAfter(bytes) {
    for (const socket of this.#connections.keys()) this.#connections.set(socket, 0)
    return new Promise((resolve) => {
      this.#hold = { bytes, resolve }
    })
  }

  release() {
    this.#release()
  }

  /** Closes all connections. New ones are accepted. */
  cut() {
    for (const socket of this.#connections.keys()) socket.destroy()
  }

  [Symbol.dispose]() {
    this.#server.close()
    this.cut()
  }

  /**
   * Returns a stream that passes its bytes, and then its end, to the socket after the delay.
   *
   * @param {import('node:net').Socket} socket
   */
  #linkTo(socket) {
    const later = (call) => (this.delayMs > 0 ? setTimeout(call, this.delayMs) : call())
    const link = new Transform({
      transform: (chunk, _, done) => {
        later(() => link.push(chunk))
        done()
      },
      flush: (done) => later(done)
    })
    link.on('end', () => socket.destroySoon()).pipe(socket)
    return link
  }

  /** @param {import('node:net').Socket} socket */
  #carry(socket) {
    const target = connect({ host: '127.0.0.1', port: this.#targetPort, noDelay: true })
    this.#connections.set(socket, 0)
    const [there, back] = [this.#linkTo(target), this.#linkTo(socket)]
    socket.on('error', () => {}).on('close', () => this.#connections.delete(socket) && there.end())
    target.on('error', () => {}).on('close', () => back.end())
    target.pipe(back)
    socket.pipe(there)
    socket.on('data', ({ length }) => {
      this.#bytes += length
      const bytes = (this.#connections.get(socket) ?? 0) + length
      this.#connections.set(socket, bytes)
      if (this.#hold === undefined || bytes < this.#hold.bytes) return
      socket.unpipe(there).pause()
      this.#release = () => socket.pipe(there)
      this.#hold.resolve()
      this.#hold = undefined
    })
  }
}
