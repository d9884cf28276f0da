// 64 clients of a cluster that send one request at a time: five eighths are writes. After an error or a timeout, a client
// turns to the member that the reply names, or else to the next one.

import { connect } from 'node:net'
import { waitFor } from '../../support/nodes.mjs'
import { encode } from '../../support/watched-server.mjs'

const clientCount = 64
const keys = 32

/** Sends a request, and resolves to the first bytes that come back; '' if the connection ends instead. */
function ask(socket, words) {
  return new Promise((resolve) => {
    const finish = (reply) => {
      socket.off('data', finish).off('close', finish)
      resolve(typeof reply === 'string' ? reply : '')
    }
    socket.on('data', finish).on('close', finish).write(encode(words))
  })
}

export class Clients {
  /** The member that has acknowledged the last write. */
  leader
  /** The longest time between two acknowledged writes. */
  longestPauseMs = 0
  #nodes
  #random
  #lastMs = performance.now()
  /** The acknowledged writes by member. */
  #writes = new Map()
  #isEnding = false
  #running

  /** Each client has its own timeout between `timeoutMs` and twice that, so that they do not all reconnect at once. */
  constructor(nodes, random, timeoutMs) {
    this.#nodes = nodes
    this.#random = random
    this.#running = Promise.all(Array.from({ length: clientCount }, () => this.#run(timeoutMs + random(timeoutMs))))
  }

  /** Resolves after this many more writes, without those that the member `except` acknowledges. */
  async more(writes, except) {
    const count = () => [...this.#writes].reduce((sum, [id, own]) => (id === except ? sum : sum + own), 0)
    const wanted = count() + writes
    await waitFor(`${writes} writes`, () => count() >= wanted, 5)
  }

  async end() {
    this.#isEnding = true
    await this.#running
  }

  async #run(timeoutMs) {
    const { founders } = this.#nodes
    for (let id = founders[this.#random(founders.length)]; !this.#isEnding;) {
      const socket = connect({ host: '127.0.0.1', port: this.#nodes.port(id), noDelay: true, timeout: timeoutMs })
      socket.on('timeout', () => socket.destroy()).on('error', () => {})
      const refusal = await this.#work(socket.setEncoding('latin1'), id)
      socket.destroy()
      const named = founders.find((other) => refusal.includes(`127.0.0.1:${this.#nodes.port(other)}`))
      id = named ?? founders[id % founders.length]
    }
  }

  /** Sends requests until one fails, and returns its reply. */
  async #work(socket, id) {
    while (!this.#isEnding && !socket.destroyed) {
      const key = `key:${this.#random(keys)}`
      const isWrite = this.#random(8) < 5
      const reply = await ask(socket, isWrite ? ['SET', key, this.#random(1e6)] : ['GET', key])
      if (reply === '' || reply.startsWith('-')) return reply
      if (isWrite && reply === '+OK\r\n') this.#acknowledge(id)
    }
    return ''
  }

  #acknowledge(id) {
    const nowMs = performance.now()
    this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - this.#lastMs)
    this.#lastMs = nowMs
    this.#writes.set(id, (this.#writes.get(id) ?? 0) + 1)
    this.leader = id
  }
}
