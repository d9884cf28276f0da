// Compares the server with Redis, and with a minimal Node.js server that always answers +OK. redis-benchmark uses 50
// connections, values of 100 bytes, and 500,000 random keys. The servers are measured in turn, in five rounds
// (`--rounds`); the median counts. `--only` chooses among these parts:
//
//   everysec   varve with its default durability, Redis with an append-only file that is synced every second; also 64
//              clients that INCR the same key, compared with 64 clients that SET random keys
//   always     varve with durability "sync", Redis with "appendfsync always"
//   console    latencies with the console open and closed
//   million    pipelined GETs among a million keys
//   common     strings, a hash, a sorted set and a script with the durability of everysec, among `--entries` keys; also the
//              resident memory of both servers afterwards
//
// Needs Debian's redis-server and redis-tools.

import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { ServerProcess, serving, spawnVarve, startRedisProcess } from '../../scripts/support/servers.mjs'
import { consoleEffect } from '../support/console-effect.mjs'
import { runLoad } from '../support/redis-benchmark.mjs'
import { floor as atLeast, hundredths, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

/** The workloads, with the arguments of redis-benchmark, and the lowest accepted ratio to Redis. */
const workloads = [
  { name: 'GET, unpipelined', test: 'get', pipeline: 1, floor: 0.9 },
  { name: 'SET, unpipelined', test: 'set', pipeline: 1, floor: 0.9 },
  { name: 'GET, pipeline 16', test: 'get', pipeline: 16, floor: 0.8 },
  { name: 'SET, pipeline 16', test: 'set', pipeline: 16, floor: 1.2 },
  { name: 'GET, pipeline 64', test: 'get', pipeline: 64, floor: 0.7 },
  { name: 'SET, pipeline 64', test: 'set', pipeline: 64, floor: 1.0 }
]
const durable = [
  { name: 'SET on disk, unpipelined', test: 'set', pipeline: 1, floor: 0.9 },
  { name: 'SET on disk, pipeline 16', test: 'set', pipeline: 16, floor: 1.2 }
]
const rateLimiter =
  "redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], ARGV[1]) return redis.call('TTL', KEYS[1])"
/** `share` is the number of requests in a round, divided by `--entries`. Slow commands have fewer. */
const common = [
  { name: 'set.p1', test: 'set', pipeline: 1 },
  { name: 'get.p1', test: 'get', pipeline: 1 },
  { name: 'set.p16', test: 'set', pipeline: 16 },
  { name: 'get.p16', test: 'get', pipeline: 16 },
  { name: 'incr.p16', test: 'incr', pipeline: 16, share: 1 / 2 },
  { name: 'hset.p16', test: 'hset', pipeline: 16, share: 1 / 2 },
  { name: 'zadd.p16', command: ['ZADD', 'board', '__rand_int__', 'player:__rand_int__'], pipeline: 16, share: 1 / 3 },
  { name: 'eval.p16', command: ['EVAL', rateLimiter, 1, 'limit:__rand_int__', 3600], pipeline: 16, share: 1 / 5 }
]

const freePort = async () => (await steadyPorts(1))[0]

const stoppable = (server, port) => ({ port, stop: () => server.end('SIGTERM') })

async function varve(directory, durability, ...flags) {
  const port = await freePort()
  const config = join(directory, `varve-${durability}.yaml`)
  const data = join(directory, `varve-${durability}`)
  writeFileSync(config, `server: { port: ${port} }\nstorage: { data_dir: ${data}, durability: ${durability} }\n`)
  return stoppable(await serving(spawnVarve(['-f', config, ...flags], { logFile: `${data}.log` })), port)
}

async function redis(directory, fsync) {
  const port = await freePort()
  const data = join(directory, `redis-${fsync}`)
  mkdirSync(data)
  const files = ['--dir', data, '--save', '', '--appendonly', 'yes', '--appendfsync', fsync]
  const args = ['--port', String(port), '--bind', '127.0.0.1', ...files]
  return stoppable(await startRedisProcess(args, { logFile: `${data}.log` }), port)
}

/**
 * A server that counts the requests and answers +OK to each. Its speed is the limit for every server with sockets of
 * Node.js.
 */
async function echo() {
  const port = await freePort()
  const script = `require('node:net').createServer((socket) => {
    socket.setNoDelay(true)
    socket.on('error', () => {})
    socket.on('data', (chunk) => {
      let requests = 0
      for (let at = chunk.indexOf('*'); at !== -1; at = chunk.indexOf('*', at + 1)) requests++
      socket.write('+OK\\r\\n'.repeat(requests || 1))
    })
  }).listen(${port}, '127.0.0.1', () => console.log('listening'))`
  const server = new ServerProcess([process.execPath, '-e', script])
  await server.printed(/listening/)
  return stoppable(server, port)
}

/** Writes the keys that are read later, and warms the server up. */
function fill(server, entries, keys) {
  runLoad(server, { test: 'set', pipeline: 64, keys }, 2 * entries)
  // Single requests use other parts of the code than pipelined ones.
  for (const test of ['set', 'get']) runLoad(server, { test, pipeline: 1, keys }, entries / 8)
}

/** Runs each workload on each server in turn. Returns server → workload → median. */
function measure(servers, workloads, { entries, rounds }) {
  const figures = {}
  for (let round = 0; round < rounds; round++) {
    for (const workload of workloads) {
      const requests = entries * (workload.share ?? (workload.pipeline === 1 ? 1 / 4 : 1))
      for (const [name, server] of Object.entries(servers)) {
        figures[name] ??= {}
        figures[name][workload.name] ??= []
        figures[name][workload.name].push(runLoad(server, workload, requests))
      }
    }
  }
  for (const row of Object.values(figures))
    for (const name of Object.keys(row)) row[name] = Math.round(median(row[name]))
  return figures
}

function print(figures, workloads) {
  const names = Object.keys(figures)
  console.log(`${'requests a second'.padEnd(28)}${names.map((name) => name.padStart(12)).join('')}   ratio  floor`)
  return workloads.map(({ name, floor }) => {
    const ratio = hundredths(figures.varve[name] / figures.redis[name])
    const cells = names.map((server) => String(figures[server][name]).padStart(12)).join('')
    console.log(`${name.padEnd(28)}${cells}${String(ratio).padStart(8)}${String(floor).padStart(7)}`)
    return atLeast(`${name}, ratio to Redis`, ratio, floor)
  })
}

async function measureConsole({ directory, entries }) {
  const [own, httpPort] = [join(directory, 'console'), await freePort()]
  mkdirSync(own)
  const server = await varve(own, 'interval', '--http-port', String(httpPort))
  fill(server, entries)
  const { limits, rows } = await consoleEffect({ ...server, httpPort }, entries / 4).finally(server.stop)
  return { limits, figures: { console: rows } }
}

async function measureMillion({ directory, rounds }) {
  const own = join(directory, 'million')
  mkdirSync(own)
  const servers = { varve: await varve(own, 'interval'), redis: await redis(own, 'everysec') }
  const gets = {
    name: 'GET, 1M keys, pipeline 16',
    test: 'get',
    pipeline: 16,
    keys: sized(1_000_000, 1000),
    floor: 1.1
  }
  // Three million random SETs reach 95 % of the keys.
  for (const server of [servers.redis, servers.varve])
    runLoad(server, { ...gets, test: 'set', pipeline: 64 }, 3 * gets.keys)
  const figures = measure(servers, [gets], { entries: gets.keys, rounds })
  for (const server of Object.values(servers)) await server.stop()
  return { limits: print(figures, [gets]), figures: { million: figures } }
}

async function measureEverysec({ directory, entries, rounds }) {
  const quick = {
    varve: await varve(directory, 'interval'),
    redis: await redis(directory, 'everysec'),
    echo: await echo()
  }
  for (const server of [quick.varve, quick.redis]) fill(server, entries)
  const figures = measure(quick, workloads, { entries, rounds })
  const limits = print(figures, workloads)
  const one = { name: 'INCR of one key', test: 'incr', pipeline: 1, clients: 64, keys: 1 }
  const many = { name: 'SET', test: 'set', pipeline: 1, clients: 64 }
  const counted = measure({ varve: quick.varve }, [one, many], { entries, rounds })
  const share = hundredths(counted.varve[one.name] / counted.varve[many.name])
  console.log(
    `\n64 clients that INCR one key: ${counted.varve[one.name]} a second, ${share} of ${counted.varve[many.name]} SETs`
  )
  limits.push(atLeast('INCR of one key, share of SET', share, 0.5))
  for (const server of Object.values(quick)) await server.stop()
  return { limits, figures: { everysec: figures, counted } }
}

async function measureAlways({ directory, entries, rounds }) {
  const safe = { varve: await varve(directory, 'sync'), redis: await redis(directory, 'always') }
  for (const server of Object.values(safe)) fill(server, entries)
  console.log('')
  const synced = measure(safe, durable, { entries, rounds })
  for (const server of Object.values(safe)) await server.stop()
  return { limits: print(synced, durable), figures: { always: synced } }
}

async function residentMB({ port }) {
  const client = new Redis(port, '127.0.0.1', { retryStrategy: null })
  const info = await client.info('memory').finally(() => client.disconnect())
  return Math.round(/^used_memory_rss:(\d+)/m.exec(info)[1] / 1e6)
}

async function measureCommon({ directory, entries, rounds }) {
  const own = join(directory, 'common')
  mkdirSync(own)
  const servers = { varve: await varve(own, 'interval'), redis: await redis(own, 'everysec') }
  for (const server of Object.values(servers)) fill(server, entries, entries)
  const amongEntries = common.map((workload) => ({ ...workload, keys: entries }))
  const figures = measure(servers, amongEntries, { entries, rounds })
  for (const [name, server] of Object.entries(servers)) {
    figures[name].residentMB = await residentMB(server)
    await server.stop()
  }
  printRows(Object.entries(figures.varve).map(([name, varve]) => ({ name, varve, redis: figures.redis[name] })))
  return { limits: [], figures: { common: figures } }
}

const parts = {
  console: measureConsole,
  everysec: measureEverysec,
  always: measureAlways,
  million: measureMillion,
  common: measureCommon
}

export async function run({ directory, entries, rounds = sized(5, 1), only = Object.keys(parts), UsageError }) {
  if (spawnSync('redis-server', ['--version']).status !== 0) {
    throw new UsageError('This bench needs redis-server and redis-tools.')
  }
  const unknown = only.find((name) => !Object.hasOwn(parts, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(parts).join(', ')}, not ${unknown}.`)
  const all = { limits: [], figures: {} }
  for (const name of only) {
    const { limits, figures } = await parts[name]({ directory, entries, rounds })
    all.limits.push(...limits)
    Object.assign(all.figures, figures)
  }
  return all
}
