// All shapes of requests, and the client that sends them to a server on this machine.

import { connect } from 'node:net'
import { commandShapes } from './commands.mjs'
import { productShapes } from './products.mjs'

/** @typedef {import('./shape.mjs').Shape} Shape */

/** One shape of each kind, which CI runs. The kinds 'index entries' and 'JSON paths' have tests of their own there. */
export const shortNames = [
  'LLEN: stored many elements',
  'LRANGE: stored long elements',
  'HSET: the longest key (key)',
  'HSET: too long a key (key)',
  'KEYS: the longest argument (pattern)',
  'LINDEX: a large number (index 2000000)',
  'SCRIPT EXISTS: the most arguments (sha1)',
  'SADD: many × long arguments (member)',
  'EXISTS: arguments × stored data (key)',
  'above a limit: too many arguments',
  'a transaction: 20 000 commands',
  'a pipeline: 100 long replies',
  'a script: 20 000 writes',
  'a pattern: many classes',
  'a query: deep brackets'
]

/** @returns {Shape[]} Those with the same data are adjacent, and reads come first, so that they share it. */
export function serverShapes() {
  const orderOf = ({ data, changesData }) => `${data.name} ${Number(changesData)}`
  return [...commandShapes(), ...productShapes()].sort((a, b) => orderOf(a).localeCompare(orderOf(b), 'en'))
}

const endMark = 'end of the shape'

/** @type {(requests: import('./shape.mjs').Request[]) => Buffer[]} */
function encode(requests) {
  const chunks = []
  let text = ''
  const flush = () => {
    chunks.push(Buffer.from(text, 'latin1'))
    text = ''
  }
  for (const request of requests) {
    text += `*${request.length}\r\n`
    for (const word of request) {
      if (Buffer.isBuffer(word)) {
        text += `$${word.length}\r\n`
        flush()
        chunks.push(word)
        text = '\r\n'
      } else text += `$${String(word).length}\r\n${word}\r\n`
      if (text.length > 65_536) flush()
    }
  }
  flush()
  return chunks
}

/**
 * Sends requests on a new connection, and discards the replies. Resolves to their beginning, and to whether all have
 * come before the connection was closed.
 *
 * @type {(port: number, chunks: Buffer[]) => Promise<{ start: string, isComplete: boolean }>}
 */
const exchange = (port, chunks) =>
  new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    let [start, tail] = ['', '']
    const isComplete = () => tail.endsWith(`${endMark}\r\n`)
    socket.on('data', (chunk) => {
      start ||= chunk.toString('latin1', 0, 200).split('\r')[0]
      tail = tail.slice(-64) + chunk.toString('latin1', Math.max(0, chunk.length - 64))
      if (isComplete()) socket.destroy()
    })
    socket.on('error', () => {}).on('close', () => resolve({ start, isComplete: isComplete() }))
    socket.cork()
    for (const chunk of [...chunks, ...encode([['PING', endMark]])]) socket.write(chunk)
    socket.uncork()
  })

export class ShapeClient {
  #port
  /** The name of the stored data, while that is unchanged. */
  #stored

  /** @param {number} port */
  constructor(port) {
    this.#port = port
  }

  /** @returns {Promise<boolean>} Whether a new client can write. */
  async isServed() {
    return (await exchange(this.#port, encode([['SET', 'served', '1']]))).start === '+OK'
  }

  /**
   * Stores the data of a shape, and returns the function that sends its requests.
   *
   * @param {Shape} shape
   * @returns {Promise<() => ReturnType<typeof exchange>>}
   */
  async prepare({ data, changesData, requests }) {
    if (this.#stored !== data.name) {
      const drops = await this.#indexDrops()
      const reset = [['FLUSHALL'], ['SCRIPT', 'FLUSH'], ['CONFIG', 'SET', 'client-query-buffer-limit', '1gb'], ...drops]
      const { isComplete } = await exchange(this.#port, encode([...reset, ...data.requests()]))
      if (!isComplete) throw new Error(`The server has not stored the data '${data.name}'.`)
    }
    this.#stored = changesData ? undefined : data.name
    const chunks = encode(requests())
    return () => exchange(this.#port, chunks)
  }

  async #indexDrops() {
    const { start } = await exchange(this.#port, encode([['VARVE.INDEX', 'LIST']]))
    const names = ['i', 'e0', '0', ...Array.from({ length: 501 }, (_, i) => `i${i}`)]
    return start === '*0' ? [] : names.map((name) => ['VARVE.INDEX', 'DROP', name])
  }
}
