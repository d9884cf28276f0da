// Compares the server with Kvrocks on more data than memory. The servers run one after the other, each in a container
// of its own. 50 connections send one request at a time, for keys that are chosen at random.

import { createHash } from 'node:crypto'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { hasCommand } from '../../scripts/support/project.mjs'
import { serving, spawnVarve } from '../../scripts/support/servers.mjs'
import { withContainer } from '../support/contained.mjs'
import { makeRandom } from '../support/data.mjs'
import { kvrocksProgram, startKvrocks } from '../support/kvrocks.mjs'
import { runLoad } from '../support/redis-benchmark.mjs'
import { median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { bytesIn, settle } from '../support/usage.mjs'

const pool = createHash('shake128', { outputLength: 3 << 20 }).digest('base64')
const random = makeRandom()
const five = [0, 1, 2, 3, 4]
/** There is one list and one sorted set for so many strings. */
const stringsPerList = 10

/** @param {number} length */
function text(length) {
  const start = random(pool.length - length)
  return pool.slice(start, start + length)
}

// The script fails if a key is missing, so it also shows that the requests name the keys of the load.
const script = "return redis.call('INCR', KEYS[1]) + #redis.call('HGET', KEYS[2], 'f1') + #redis.call('GET', KEYS[3])"
const any = (/** @type {string} */ kind) => `${kind}:__rand_int__`

/** The reads come first, so that no compaction runs beside them. */
const workloads = [
  { name: 'GET', command: ['GET', any('string')] },
  { name: 'MGET of 5 keys', command: ['MGET', ...five.map(() => any('string'))] },
  { name: 'HGETALL', command: ['HGETALL', any('hash')] },
  { name: 'ZRANGE of 5 members', command: ['ZRANGE', any('zset'), 0, 4], isRare: true },
  { name: 'a Lua script with three keys', command: ['EVAL', script, 3, any('counter'), any('hash'), any('string')] },
  { name: 'HSET', command: ['HSET', any('hash'), 'f2', text(100)] },
  { name: 'RPUSH', command: ['RPUSH', any('list'), text(200)], isRare: true },
  { name: 'ZADD', command: ['ZADD', any('zset'), '__rand_int__', any(text(87))], isRare: true },
  { name: 'SET', command: ['SET', any('string'), text(500)] }
]

/** @type {Record<string, (directory: string, prefix: string[], memoryMiB: number) => ReturnType<typeof serving>>} */
const servers = {
  varve: (directory, prefix) => {
    const options = { node: [...prefix, process.execPath], logFile: `${directory}.log` }
    return serving(spawnVarve(['--port', '0', '--data-dir', directory], options))
  },
  // Kvrocks does not fit its caches to the limit by itself. The last setting lets it run scripts side by side.
  Kvrocks: (directory, prefix, memoryMiB) => {
    const settings = {
      'rocksdb.block_cache_size': memoryMiB >> 3,
      'rocksdb.write_buffer_size': memoryMiB >> 4,
      'rocksdb.max_write_buffer_number': 2,
      'lua-strict-key-accessing': 'yes'
    }
    return startKvrocks(directory, { prefix, settings })
  }
}

/** @param {number} number */
function commandsOf(number) {
  const keyOf = (kind, at = number) => `${kind}:${String(at).padStart(12, '0')}`
  const commands = [
    ['set', keyOf('string'), text(500)],
    ['hset', keyOf('hash'), ...five.flatMap((field) => [`f${field}`, text(100)])]
  ]
  if (number % stringsPerList !== 0) return commands
  return [
    ...commands,
    ['rpush', keyOf('list', number / stringsPerList), ...five.map(() => text(200))],
    ['zadd', keyOf('zset', number / stringsPerList), ...five.flatMap((score) => [score, text(100)])]
  ]
}

/**
 * @param {number} port
 * @param {number} entries
 */
async function load(port, entries) {
  let next = 0
  const connection = async () => {
    const redis = new Redis(port, '127.0.0.1', { retryStrategy: null })
    while (next < entries) {
      const numbers = Array.from({ length: Math.min(100, entries - next) }, () => next++)
      for (const [error] of await redis.pipeline(numbers.flatMap(commandsOf)).exec()) if (error) throw error
    }
    redis.disconnect()
  }
  await Promise.all(Array.from({ length: 4 }, connection))
}

/** Returns the median rate of each workload. */
async function measure(server, { entries, rounds }) {
  await load(server.port, entries)
  await settle({ pid: server.child.pid })
  return workloads.map(({ name, command, isRare }) => {
    const keys = Math.floor(isRare ? entries / stringsPerList : entries)
    const rates = Array.from({ length: rounds }, () => runLoad(server, { command, keys }, sized(20_000, 500)))
    console.log(`${name.padEnd(30)} ${rates.map(Math.round).join(', ')} a second`)
    return Math.round(median(rates))
  })
}

export async function run({ entries, memoryMiB = 512, rounds = sized(3, 1), directory, UsageError }) {
  if (process.platform !== 'linux' || !hasCommand('redis-benchmark'))
    throw new UsageError('large_server needs Linux and redis-benchmark.')
  const hasKvrocks = hasCommand(kvrocksProgram())
  if (!hasKvrocks) console.log('Kvrocks is left out. Put it into PATH, or its path into KVROCKS_PROGRAM.')
  const [rates, diskMB] = [{}, {}]
  for (const name of hasKvrocks ? Object.keys(servers) : ['varve']) {
    console.log(`\n${name}: loading ${entries} strings and as many hashes …`)
    const folder = join(directory, name)
    mkdirSync(folder)
    await withContainer({ memoryBytes: memoryMiB * 2 ** 20, directory, UsageError }, async (container) => {
      const server = await servers[name](folder, container?.prefix ?? [], memoryMiB)
      rates[name] = await measure(server, { entries, rounds }).finally(() => server.end())
    })
    diskMB[name] = Math.round(bytesIn(folder) / 1e6)
    rmSync(folder, { recursive: true })
  }
  const results = workloads.map(({ name }, i) => ({
    name,
    varve: rates.varve[i],
    ...(hasKvrocks && { rival: 'Kvrocks', other: rates.Kvrocks[i] })
  }))
  printRows(results)
  return { memoryMiB, diskMB, results }
}
