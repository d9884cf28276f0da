// 4 GB of collections that cannot be compressed, in a server. It has to run with a memory limit of 1 GB that includes the page
// cache, as in a container. Every answer is checked. A further client measures how long its SETs take meanwhile.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { availableMemoryBytes } from '../../dist/lib/base/memory.js'
import { keyOf, makeRandom } from '../support/data.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { isTrial, sized } from '../support/trial.mjs'
import { withServer } from '../support/watched-server.mjs'

const random = makeRandom()
const pool = Buffer.from(Array.from({ length: 2 ** 22 }, () => random(256))).toString('latin1')
const bytesOf = (text) => Buffer.from(text, 'latin1')
const collections = sized(20, 2)
const clients = 16

/** Item `i` of collection `c`. */
const textOf = (c, i, length) =>
  keyOf(i) + pool.substr((Math.imul(i + c * 1e6, 0x9e3779b1) >>> 0) % (pool.length - length), length - 16)
/** The scores are a permutation of the ranks. */
const scoreOf = (i, size) => (i * 7919) % size

/** `share`: the members of a type in relation to `--entries`. */
const types = {
  hash: { share: 1, command: 'HSET', wordsOf: (c, i) => [keyOf(i), textOf(c, i, 1000)] },
  list: { share: 3, command: 'RPUSH', wordsOf: (c, i) => [textOf(c, i, 240)] },
  set: { share: 1, command: 'SADD', wordsOf: (c, i) => [textOf(c, i, 180)] },
  zset: { share: 0.5, command: 'ZADD', wordsOf: (c, i, size) => [scoreOf(i, size), textOf(c, i, 180)] }
}

/** For each name the type, and a function that returns the words of a request and its right answer. */
const workloads = {
  HGET: ['hash', (key, c, i) => [['HGET', key, keyOf(i)], textOf(c, i, 1000)]],
  LINDEX: ['list', (key, c, i) => [['LINDEX', key, i], textOf(c, i, 240)]],
  SISMEMBER: ['set', (key, c, i) => [['SISMEMBER', key, bytesOf(textOf(c, i, 180))], 1]],
  ZRANK: ['zset', (key, c, i, size) => [['ZRANK', key, bytesOf(textOf(c, i, 180))], scoreOf(i, size)]],
  HSET: ['hash', (key, c, i) => [['HSET', key, keyOf(i), bytesOf(textOf(c, i, 1000))], 0]],
  ZADD: ['zset', (key, c, i, size) => [['ZADD', key, random(size), bytesOf(textOf(c, i, 180))], 0]]
}

async function fill(server, sizeOf) {
  const membersAtOnce = 50
  let bytes = 0
  for (const [type, { command, wordsOf }] of Object.entries(types)) {
    console.log(`Filling ${collections} × ${sizeOf(type)} members of the type ${type} …`)
    for (let c = 0; c < collections; c++) {
      const request = (n) => {
        const words = Array.from({ length: membersAtOnce }, (_, i) =>
          wordsOf(c, n * membersAtOnce + i, sizeOf(type))
        ).flat()
        bytes += words.reduce((sum, word) => sum + String(word).length, 0)
        return [command, `${type}:${c}`, ...words]
      }
      await server.load(sizeOf(type) / membersAtOnce, request, 10)
    }
  }
  return bytes
}

/** Runs `ask` on all connections for some seconds, and one SET after the other on a further one. */
async function measure([writer, ...others], seconds, ask) {
  const endMs = performance.now() + 1000 * seconds
  const times = []
  let count = 0
  const asking = others.map(async (redis) => {
    for (; ask !== undefined && performance.now() < endMs; count++) await ask(redis)
  })
  const setting = async () => {
    for (let startMs = performance.now(); startMs < endMs; startMs = performance.now()) {
      await writer.set('key', 'value')
      times.push(performance.now() - startMs)
      await sleep(2)
    }
  }
  await Promise.all([...asking, setting()])
  times.sort((a, b) => a - b)
  const setP99Ms = hundredths(times[Math.floor(times.length * 0.99)])
  return { perSecond: Math.round(count / seconds), setMedianMs: hundredths(median(times)), setP99Ms }
}

export async function run({ entries, directory, seconds = sized(5, 0.05), UsageError }) {
  if (availableMemoryBytes() > 2 ** 30 && !isTrial())
    throw new UsageError(
      'Limit the memory to 1 GB: systemd-run --scope -p MemoryMax=1G npm run bench -- collections_memory'
    )
  const sizeOf = (type) => 50 * Math.ceil((entries * types[type].share) / collections / 50)
  return withServer(join(directory, 'data'), async (server) => {
    const startMs = performance.now()
    const bytes = await fill(server, sizeOf)
    const filled = { MB: Math.round(bytes / 1e6), seconds: Math.round((performance.now() - startMs) / 1000) }
    await sleep(sized(20_000, 0))
    console.log(`${filled.MB} MB took ${filled.seconds} s, and ${Math.round(server.diskBytes() / 1e6)} MB of the disk.`)
    const connections = Array.from({ length: 1 + clients }, () => server.newClient())
    const rows = [{ name: 'nothing else', ...(await measure(connections, seconds)) }]
    for (const [name, [type, requestOf]] of Object.entries(workloads)) {
      const ask = async (redis) => {
        const [c, size] = [random(collections), sizeOf(type)]
        const [words, right] = requestOf(`${type}:${c}`, c, random(size), size)
        const answer = await redis.callBuffer(...words)
        if (answer?.toString(typeof right === 'string' ? 'latin1' : 10) !== String(right))
          throw new Error(`${name} of ${words[1]} has given a wrong answer.`)
      }
      rows.push({ name, ...(await measure(connections, seconds, ask)) })
    }
    printRows(rows)
    const slowestMs = Math.max(...rows.map(({ setP99Ms }) => setP99Ms))
    return { filled, results: rows, limits: [limit('99 % of the SETs of another client', slowestMs, 10, 'ms')] }
  })
}
