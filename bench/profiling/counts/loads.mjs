// The clients of `counts`. Each load sends the same requests in every run, in steps. A step waits for all its replies.
//
// A load has `alone` and `pipelined`, which each take a number of commands or jobs, and `close`.

import { once } from 'node:events'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { Job, Queue, Worker } from 'bullmq'
import { keyOf, scattered } from '../../support/data.mjs'
import { encode } from '../../support/watched-server.mjs'

export const connections = 50
export const inFlight = 16

const host = '127.0.0.1'
const value = 'v'.repeat(100)
const script = `redis.call('incr', KEYS[1])
redis.call('get', KEYS[1])
return redis.call('set', KEYS[1] .. ':at', ARGV[1])`

/** `key` repeats after all keys were used, and `i` does not. */
export const commands = {
  set: (key) => ['SET', key, value],
  get: (key) => ['GET', key],
  incr: (key) => ['INCR', key],
  lpush: () => ['LPUSH', 'list', value],
  hset: (key) => ['HSET', 'hash', key, value],
  hget: (key) => ['HGET', 'hash', key],
  sadd: (_, i) => ['SADD', 'set', keyOf(scattered(i))],
  zadd: (key, i) => ['ZADD', 'zset', scattered(i), key],
  zrank: (key) => ['ZRANK', 'zset', key],
  eval: (key) => ['EVAL', script, 1, key, 'x']
}
const fills = { get: commands.set, hget: commands.hset, zrank: commands.zadd }

/** Stops the server while `send` is called for each item. Otherwise the scheduler would decide what a turn contains. */
async function inOneTurn(server, items, send) {
  if (items.length === 1) return [await send(items[0])]
  server.signal('SIGSTOP')
  const replies = Promise.all(items.map(send))
  try {
    // BullMQ writes after some promises.
    await Promise.race([setImmediate(), replies])
  } finally {
    server.signal('SIGCONT')
  }
  return replies
}

/** REQUIRES: no reply is an array. */
async function exchange({ socket, chunks }, requests) {
  socket.write(requests.map(encode).join(''), 'latin1')
  for (let text = ''; ;) {
    const { value: chunk, done } = await chunks.next()
    if (done) throw new Error('The server has closed the connection.')
    text += chunk
    const lines = text.split('\r\n').slice(0, -1)
    const wrong = lines.find((line) => line.startsWith('-') || line === '$-1')
    if (wrong !== undefined) throw new Error(`The server has answered ${requests[0][0]} with ${wrong}`)
    if (lines.filter((line) => !line.startsWith('$')).length === requests.length) return
  }
}

async function clientOf(port) {
  const socket = connect({ port, host, noDelay: true }).setEncoding('latin1')
  await once(socket, 'connect')
  return { socket, chunks: socket.on('error', () => {})[Symbol.asyncIterator]() }
}

export async function turnOffSlowLog(server) {
  const client = await clientOf(server.port)
  await exchange(client, [['CONFIG', 'SET', 'slowlog-log-slower-than', -1]]).finally(() => client.socket.destroy())
}

export async function commandLoad(server, name, keys) {
  const clients = await Promise.all(Array.from({ length: connections }, () => clientOf(server.port)))
  let sent = 0
  async function send(wordsOf, count, senders, length) {
    const request = () => wordsOf(keyOf(scattered(sent % keys, keys)), sent++)
    for (const end = sent + count; sent < end;)
      await inOneTurn(server, senders, (client) => exchange(client, Array.from({ length }, request)))
  }
  await send(fills[name] ?? commands[name], keys, clients, inFlight)
  return {
    alone: (count) => send(commands[name], count, clients.slice(0, 1), 1),
    pipelined: (count) => send(commands[name], count, clients, inFlight),
    close() {
      for (const { socket } of clients) socket.destroy()
    }
  }
}

/** A job takes two scripts, as with a busy worker: one adds it, and one completes it and fetches the next job. */
export async function jobLoad(server, waiting) {
  const connection = { host, port: server.port, retryStrategy: null }
  const queue = new Queue('jobs', { connection })
  const worker = new Worker('jobs', null, { connection, lockDuration: 86_400_000 })
  const [token, data] = ['token', { text: value }]
  const active = []
  for (let i = 0; i < waiting + connections; i++) await queue.add('mail', data)
  while (active.length < connections) active.push(await worker.getNextJob(token, { block: false }))
  async function work(count, atOnce) {
    for (let done = 0; done < count; done += atOnce) {
      const jobs = active.splice(0, atOnce)
      await inOneTurn(server, jobs, () => queue.add('mail', data))
      const fetched = await inOneTurn(server, jobs, (job) => job.moveToCompleted(1, token, true))
      active.push(...fetched.map(([fields, id]) => Job.fromJSON(worker, fields, id)))
    }
  }
  return {
    alone: (count) => work(count, 1),
    pipelined: (count) => work(count, connections),
    close: () => Promise.all([worker.close(true), queue.close()])
  }
}
