// All shapes of requests, and the client that sends them to a server on this machine.

import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { ReplyParser } from '../../../dist/server/base/protocol/resp-replies.js'
import { commandShapes } from './commands.mjs'
import { crowdSize } from './crowds.mjs'
import { productShapes } from './products.mjs'
import { times } from './shape.mjs'

/** @typedef {import('./shape.mjs').Shape} Shape */

/** One shape of each kind, which the release check runs. The data of the kind 'many pending entries' takes too long to store. */
export const shortNames = [
  'LLEN: stored many elements',
  'LRANGE: stored long elements',
  'HSET: the longest key (key)',
  'HSET: too long a key (key)',
  'KEYS: the longest argument (pattern)',
  'LINDEX: a large number (index 2000000)',
  'SETEX: a long number (seconds)',
  'UNSUBSCRIBE: the most arguments (channel)',
  'SADD: many × long arguments (member)',
  'EXISTS: arguments × stored data (key)',
  'above a limit: too many arguments',
  'a transaction: 20 000 commands',
  'a pipeline: 100 long replies',
  'a script: 20 000 writes',
  'a pattern: many classes',
  'a payload: long elements',
  'a query: deep brackets',
  'a declaration: many prefixes',
  'many arguments × a stored key: SUNION',
  'many keys: KEYS *',
  'index entries: 50 000 terms',
  'JSON paths: matches × a long value'
]

/** @returns {Shape[]} Those with the same data are adjacent, and reads come first, so that they share it. */
export function serverShapes() {
  const orderOf = ({ data, changesData }) => `${data.name} ${Number(changesData)}`
  return [...commandShapes(), ...productShapes()].sort((a, b) => orderOf(a).localeCompare(orderOf(b), 'en'))
}

const endMark = 'end of the shape'
const chunkBytes = 65_536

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
      if (Buffer.isBuffer(word) && word.length > chunkBytes) {
        text += `$${word.length}\r\n`
        flush()
        chunks.push(word)
        text = '\r\n'
      } else {
        const bytes = Buffer.isBuffer(word) ? word.toString('latin1') : String(word)
        text += `$${bytes.length}\r\n${bytes}\r\n`
      }
      if (text.length > chunkBytes) flush()
    }
  }
  flush()
  return chunks
}

/**
 * Sends requests on a new connection. Resolves to the beginning of the replies, and to whether all have come before the
 * connection was closed.
 *
 * @type {(port: number, chunks: Buffer[], onData?: (chunk: Buffer) => void) => Promise<{ start: string, isComplete: boolean }>}
 */
const exchange = (port, chunks, onData) =>
  new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    let [start, tail] = ['', '']
    const isComplete = () => tail.endsWith(`${endMark}\r\n`)
    socket.on('data', (chunk) => {
      onData?.(chunk)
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
  /** The name of the stored data, the first replies to its probes, and whether a write has followed. */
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
   * Stores the data of a shape. Returns the function that sends its requests, and waits for the builds that they begin.
   *
   * @param {Shape} shape
   * @returns {Promise<() => ReturnType<typeof exchange>>}
   */
  async prepare({ data, changesData, requests }) {
    if (!(await this.#has(data))) await this.#store(data)
    this.#stored.isWritten ||= changesData
    const chunks = encode(requests())
    return async () => {
      const outcome = await exchange(this.#port, chunks)
      if (changesData) await this.#untilBuilt()
      return outcome
    }
  }

  /**
   * Sends the requests of a crowd while the disk stalls. The stall ends when the server has stopped reading.
   *
   * @param {import('./crowds.mjs').Crowd} crowd
   * @param {(isStalled: boolean) => void} stall
   * @returns {Promise<string[]>} What went wrong.
   */
  async sendCrowd({ requests, data = () => [], waking = () => [] }, stall) {
    await this.#ask([['FLUSHALL'], ['CONFIG', 'RESETSTAT'], ...data()])
    const chunks = encode(requests())
    stall(true)
    const outcomes = Promise.all(times(crowdSize, () => exchange(this.#port, chunks)))
    for (let before = -chunkBytes, read = 0; read - before >= chunkBytes;) {
      await sleep(300)
      before = read
      read = Number(/total_net_input_bytes:(\d+)/.exec(await this.#info('stats'))?.[1])
    }
    stall(false)
    await this.#ask(waking())
    const cut = (await outcomes).filter(({ isComplete }) => !isComplete).length
    const errors = (await this.#info('errorstats')).match(/errorstat_\S+/g) ?? []
    return cut === 0 ? errors : [`${cut} clients were disconnected`, ...errors]
  }

  async #info(section) {
    return String(await this.#ask([['INFO', section]]))
  }

  async #has({ name, probes }) {
    if (this.#stored?.name !== name) return false
    if (!this.#stored.isWritten) return true
    if (probes === undefined) return false
    const [, size, ...rest] = await this.#ask([['DEL', 'target'], ...probes])
    const [firstSize, ...firstRest] = this.#stored.replies
    return size >= 0.99 * firstSize && isDeepStrictEqual(rest, firstRest)
  }

  async #store({ name, requests, probes = [] }) {
    const drops = (await this.#indexes()).map((index) => ['VARVE.INDEX', 'DROP', index.name])
    const reset = [['FLUSHALL'], ['SCRIPT', 'FLUSH'], ['CONFIG', 'SET', 'client-query-buffer-limit', '1gb'], ...drops]
    const { isComplete } = await exchange(this.#port, encode([...reset, ...requests()]))
    if (!isComplete) throw new Error(`The server has not stored the data '${name}'.`)
    await this.#untilBuilt()
    const replies = await this.#ask(probes)
    if (probes.length > 0 && !(replies[0] > 0)) throw new Error(`The server has refused the data '${name}'.`)
    this.#stored = { name, replies, isWritten: false }
  }

  async #untilBuilt() {
    while ((await this.#indexes()).some(({ state }) => state === 'building')) await sleep(50)
  }

  async #indexes() {
    const [rows = []] = await this.#ask([['VARVE.INDEX', 'LIST']])
    const fieldOf = (row, name) => row[row.findIndex((word, i) => i % 2 === 0 && String(word) === name) + 1]
    return rows.map((row) => ({ name: fieldOf(row, 'name'), state: String(fieldOf(row, 'state')) }))
  }

  /** Resolves to the replies, or to fewer if the server has ended. */
  async #ask(requests) {
    const [parser, replies] = [new ReplyParser(), []]
    if (requests.length > 0)
      await exchange(this.#port, encode(requests), (chunk) => replies.push(...parser.push(chunk)))
    return replies.slice(0, requests.length)
  }
}
