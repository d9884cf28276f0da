// A heavy load for a cluster: overwrites that cause flushes and compactions, values of 8 MiB, and listings of all keys
// at the leader and at a follower, all at once.
import { once } from 'node:events'
import { connect } from 'node:net'

/** @typedef {readonly (string | Buffer)[]} Request */

const value = Buffer.alloc(200, 'v')
const longBytes = 8 << 20
const inBatch = 100
const inFilling = 1_000
const lineBreak = Buffer.from('\r\n')

/** @param {number} number */
const keyOf = (number) => `key:${String(number).padStart(8, '0')}`

/** A RESP connection that counts replies instead of storing them. */
class Counting {
  #socket
  #rest = ''
  #owed = 0
  /** @type {(() => void) | undefined} */
  #told
  /** Remaining bytes of the current bulk string, including its line break. */
  #skip = 0
  /** @type {string[]} */
  #errors = []
  /** Number of elements in the last array. */
  elements = 0

  /** @param {import('node:net').Socket} socket */
  constructor(socket) {
    this.#socket = socket
    socket.on('data', (chunk) => this.#take(chunk))
    socket.on('error', () => {})
    socket.on('close', () => {
      if (this.#owed > 0) this.#errors.push('the connection was closed')
      this.#owed = 0
      this.#told?.()
    })
  }

  /**
   * Resolves when all requests are answered. Rejects after an error reply, or if the connection has ended.
   *
   * @param {readonly Request[]} requests
   */
  async send(requests) {
    if (this.#socket.destroyed) throw new Error('The server has closed the connection.')
    this.#owed += requests.length
    this.#socket.write(Buffer.concat(requests.map(encoded)))
    await new Promise((resolve) => {
      this.#told = resolve
    })
    if (this.#errors.length > 0) throw new Error(`${requests[0][0]} has failed: ${this.#errors[0]}`)
  }

  /** @param {Buffer} chunk */
  #take(chunk) {
    let at = 0
    while (at < chunk.length) {
      if (this.#skip > 0) {
        const skipped = Math.min(this.#skip, chunk.length - at)
        this.#skip -= skipped
        at += skipped
        if (this.#skip === 0) this.#owed--
        continue
      }
      const end = chunk.indexOf(10, at)
      this.#rest += chunk.latin1Slice(at, end === -1 ? chunk.length : end + 1)
      if (end === -1) break
      at = end + 1
      this.#line(this.#rest.slice(0, -2))
      this.#rest = ''
    }
    if (this.#owed === 0) this.#told?.()
  }

  /** @param {string} line */
  #line(line) {
    const number = Number(line.slice(1))
    if (line[0] === '*') {
      this.elements = number
      this.#owed += number - 1
    } else if (line[0] === '$' && number >= 0) this.#skip = number + 2
    else {
      if (line[0] === '-') this.#errors.push(line)
      this.#owed--
    }
  }
}

/** @param {Request} request */
function encoded(request) {
  const parts = [Buffer.from(`*${request.length}\r\n`)]
  for (const part of request) parts.push(Buffer.from(`$${Buffer.byteLength(part)}\r\n`), Buffer.from(part), lineBreak)
  return Buffer.concat(parts)
}

/**
 * Runs `work` once, repeats it while `goesOn`, and returns how often it ran.
 *
 * @param {number} port
 * @param {(times: number) => boolean} goesOn
 * @param {(connection: Counting, times: number) => Promise<void>} work
 */
async function repeat(port, goesOn, work) {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    const connection = new Counting(socket)
    let times = 0
    do await work(connection, times++)
    while (goesOn(times))
    return times
  } finally {
    socket.destroy()
  }
}

/**
 * Writes the keys that `makeNoise` needs.
 *
 * @param {number} port
 * @param {number} keys
 */
export async function fillKeys(port, keys) {
  const batchFrom = (first) =>
    Array.from({ length: Math.min(inFilling, keys - first) }, (_, i) => ['SET', keyOf(first + i), value])
  await repeat(
    port,
    (times) => times * inFilling < keys,
    (connection, times) => connection.send(batchFrom(times * inFilling))
  )
}

/**
 * Runs the load, and returns how much of it was done. Rejects if a request fails or a listing lacks keys.
 *
 * @param {{ leader: number, follower: number }} ports
 * @param {{ keys: number, seconds: number, below: (bound: number) => number }} options `below` draws a whole number.
 */
export async function makeNoise({ leader, follower }, { keys, seconds, below }) {
  const untilMs = performance.now() + seconds * 1000
  const goesOn = () => performance.now() < untilMs
  const long = Buffer.alloc(longBytes, 'l')
  const overwrite = (connection) =>
    connection.send(Array.from({ length: inBatch }, () => ['SET', keyOf(below(keys)), value]))
  const list = async (connection) => {
    await connection.send([['KEYS', '*']])
    if (connection.elements < keys) throw new Error(`KEYS has listed ${connection.elements} of ${keys} keys.`)
  }
  const [batches, longs, ...lists] = await Promise.all([
    repeat(leader, goesOn, overwrite),
    repeat(leader, goesOn, (connection) => connection.send([['SET', `long:${below(4)}`, long]])),
    repeat(leader, goesOn, list),
    repeat(follower, goesOn, list)
  ])
  return { writes: batches * inBatch, longs, lists }
}

/**
 * The metrics of a member, or undefined if it serves none yet. The delays of its event loop are those since the previous
 * call: the 99.9th percentile, and the maximum.
 *
 * @param {number} httpPort
 */
export async function metricsOf(httpPort) {
  const text = await fetch(`http://127.0.0.1:${httpPort}/metrics`).then(
    (response) => response.text(),
    () => ''
  )
  const lines = text.split('\n')
  const of = (name) => Number(lines.find((line) => line.startsWith(`${name} `))?.slice(name.length))
  if (Number.isNaN(of('varve_cluster_term'))) return undefined
  return {
    leads: of('varve_cluster_role{role="leader"}') === 1,
    term: of('varve_cluster_term'),
    switches: of('varve_cluster_leader_switches_total'),
    delayMs: of('nodejs_event_loop_delay_seconds{share="0.999"}') * 1000,
    delayMsMax: of('nodejs_event_loop_delay_seconds{share="1"}') * 1000
  }
}
