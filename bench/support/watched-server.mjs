// A server in a process of its own, with a client for single commands and one for load.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { Redis } from 'ioredis'
import { fileBytes } from './report.mjs'

const program = new URL('./watched-process.mjs', import.meta.url)
const endMark = 'end of the requests'
const requestsAtOnce = 500

/** Words are latin1 text. */
const encode = (words) =>
  words.reduce((text, word) => `${text}$${String(word).length}\r\n${word}\r\n`, `*${words.length}\r\n`)

/** Runs the work with a new server, and ends it afterwards. */
export async function withServer(directory, work) {
  const child = fork(program, [directory], {
    execArgv: (process.env.VARVE_BENCH_NODE ?? '').split(' ').filter(Boolean)
  })
  const ended = once(child, 'exit')
  const [{ port }] = await Promise.race([
    once(child, 'message'),
    ended.then(() => Promise.reject(new Error('The server has ended.')))
  ])
  const server = new WatchedServer(child, port, directory)
  try {
    return await work(server)
  } finally {
    server.close()
    if (child.connected) child.disconnect()
    await ended
  }
}

class WatchedServer {
  #child
  #port
  #directory
  #clients = []

  constructor(child, port, directory) {
    this.#child = child
    this.#port = port
    this.#directory = directory
    this.redis = this.newClient()
  }

  get port() {
    return this.#port
  }

  newClient() {
    this.#clients.push(new Redis(this.#port, '127.0.0.1', { retryStrategy: null }))
    return this.#clients.at(-1)
  }

  /** The size of all files that end with this text. */
  diskBytes(ending = '') {
    for (;;) {
      try {
        return fileBytes(this.#directory, ending)
      } catch (error) {
        // The server has removed a file meanwhile.
        if (error.code !== 'ENOENT') throw error
      }
    }
  }

  /** @see watched-process.mjs */
  async ask(question) {
    this.#child.send(question)
    return (await once(this.#child, 'message'))[0]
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
  }
}

async function replies(chunks) {
  for (let tail = ''; !tail.endsWith(`${endMark}\r\n`); ) {
    const { value, done } = await chunks.next()
    if (done) throw new Error('The server has closed the connection.')
    if (tail === '' && value[0] === 0x2d) throw new Error(value.toString('latin1').split('\r')[0])
    tail = tail.slice(-64) + value.toString('latin1', Math.max(0, value.length - 64))
  }
}
