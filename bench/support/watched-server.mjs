// A server in a process of its own, with a client for single commands and one for load.

import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { each } from './data.mjs'
import { withWatched } from './watched.mjs'

const program = new URL('./watched-process.mjs', import.meta.url)
const endMark = 'end of the requests'
const requestsAtOnce = 500
const connectingMax = 200

/** Words are latin1 text. */
export const encode = (words) =>
  words.reduce((text, word) => `${text}$${String(word).length}\r\n${word}\r\n`, `*${words.length}\r\n`)

/** Runs the work with a new server, and ends it afterwards. */
export const withServer = (directory, work, config) =>
  withWatched(program, { path: directory, config }, async ({ ask, port }) => {
    const server = new WatchedServer(ask, port)
    try {
      return await work(server)
    } finally {
      server.close()
    }
  })

class WatchedServer {
  #port
  #clients = []
  #sockets = []

  constructor(ask, port) {
    /** @see watched-process.mjs */
    this.ask = ask
    this.#port = port
    this.redis = this.newClient()
  }

  get port() {
    return this.#port
  }

  newClient() {
    this.#clients.push(new Redis(this.#port, '127.0.0.1', { retryStrategy: null }))
    return this.#clients.at(-1)
  }

  /** Opens plain connections, and raises the server's limit for them. */
  async newSockets(count) {
    const first = this.#sockets.length
    await this.redis.config('SET', 'maxclients', first + count + 100)
    await each(count, connectingMax, () => {
      const socket = connect({ port: this.#port, host: '127.0.0.1', noDelay: true }).on('error', () => {})
      this.#sockets.push(socket)
      return once(socket, 'connect')
    })
    return this.#sockets.slice(first)
  }

  async untilBlocked(count) {
    while (!(await this.redis.info('clients')).includes(`blocked_clients:${count}\r`)) await sleep(1)
  }

  /**
   * Sends `count` requests in pipelines, and discards the replies. Rejects if a pipeline begins with an error. Resolves to the
   * microseconds for each request, by the clock and of the server's threads.
   */
  async load(count, wordsOf, atOnce = requestsAtOnce) {
    const socket = connect({ port: this.#port, host: '127.0.0.1', noDelay: true })
    const chunks = socket[Symbol.asyncIterator]()
    const textFrom = (first) => {
      let text = ''
      for (let i = first; i < Math.min(count, first + atOnce); i++) text += encode(wordsOf(i))
      return text + encode(['ECHO', endMark])
    }
    const [before, startMs] = [await this.ask('usage'), performance.now()]
    try {
      for (let first = 0, text = textFrom(0); first < count; first += atOnce) {
        socket.write(text, 'latin1')
        text = textFrom(first + atOnce)
        await replies(chunks)
      }
    } finally {
      socket.destroy()
    }
    const us = (1000 * (performance.now() - startMs)) / count
    return { us, cpuUs: ((await this.ask('usage')).cpuUs - before.cpuUs) / count }
  }

  close() {
    for (const client of this.#clients) client.disconnect()
    for (const socket of this.#sockets) socket.destroy()
  }
}

async function replies(chunks) {
  for (let tail = ''; !tail.endsWith(`${endMark}\r\n`);) {
    const { value, done } = await chunks.next()
    if (done) throw new Error('The server has closed the connection.')
    if (tail === '' && value[0] === 0x2d) throw new Error(value.toString('latin1').split('\r')[0])
    tail = tail.slice(-64) + value.toString('latin1', Math.max(0, value.length - 64))
  }
}
