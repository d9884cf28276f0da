// Compares the server with Redis, and with a minimal Node.js server that always answers +OK. redis-benchmark uses 50
// connections, values of 100 bytes, and 500,000 random keys. The servers are measured in turn, in five rounds; the
// median counts. `--only` chooses among these parts:
//
//   everysec   varve with its default durability, Redis with an append-only file that is synced every second; also 64
//              clients that INCR the same key, compared with 64 clients that SET random keys
//   always     varve with durability "sync", Redis with "appendfsync always"
//   console    latencies with the console open and closed
//   million    pipelined GETs among a million keys
//
// Needs Debian's redis-server and redis-tools.

import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { steadyPorts } from '../scripts/support/ports.mjs'
import { ServerProcess, serving, spawnVarve, startRedisProcess } from '../scripts/support/servers.mjs'
import { consoleEffect } from './support/console-effect.mjs'
import { floor as atLeast, hundredths, median } from './support/report.mjs'
import { sized } from './support/trial.mjs'

const rounds = sized(5, 1)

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

/** Runs redis-benchmark, and returns the requests per second. */
function runLoad({ port }, { test, pipeline, clients = 50, keys = 500_000 }, requests) {
  const args = ['-p', port, '-c', clients, '-d', 100, '-P', pipeline, '-n', requests, '-t', test, '--csv']
  const random = keys === 1 ? [] : ['-r', keys]
  const { stdout } = spawnSync('redis-benchmark', [...args, ...random].map(String), { encoding: 'utf8' })
  const row = stdout.trim().split('\n').at(-1) ?? ''
  return Number(row.split(',')[1]?.replaceAll('"', ''))
}

/** Writes the keys that are read later, and warms the server up. */
function fill(server, entries) {
  runLoad(server, { test: 'set', pipeline: 64 }, 2 * entries)
  // Single requests use other parts of the code than pipelined ones.
  for (const test of ['set', 'get']) runLoad(server, { test, pipeline: 1 }, entries / 8)
}

/** Runs each workload on each server in turn. Returns server → workload → median. */
function measure(servers, workloads, entries) {
  const figures = {}
  for (let round = 0; round < rounds; round++) {
    for (const workload of workloads) {
      const requests = workload.pipeline === 1 ? entries / 4 : entries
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

async function measureConsole(directory, entries) {
  const [own, httpPort] = [join(directory, 'console'), await freePort()]
  mkdirSync(own)
  const server = await varve(own, 'interval', '--http-port', String(httpPort))
  fill(server, entries)
  const { limits, rows } = await consoleEffect({ ...server, httpPort }, entries / 4).finally(server.stop)
  return { limits, figures: { console: rows } }
}

async function measureMillion(directory) {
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
  const figures = measure(servers, [gets], gets.keys)
  for (const server of Object.values(servers)) await server.stop()
  return { limits: print(figures, [gets]), figures: { million: figures } }
}

async function measureEverysec(directory, entries) {
  const quick = {
    varve: await varve(directory, 'interval'),
    redis: await redis(directory, 'everysec'),
    echo: await echo()
  }
  for (const server of [quick.varve, quick.redis]) fill(server, entries)
  const figures = measure(quick, workloads, entries)
  const limits = print(figures, workloads)
  const one = { name: 'INCR of one key', test: 'incr', pipeline: 1, clients: 64, keys: 1 }
  const many = { name: 'SET', test: 'set', pipeline: 1, clients: 64 }
  const counted = measure({ varve: quick.varve }, [one, many], entries)
  const share = hundredths(counted.varve[one.name] / counted.varve[many.name])
  console.log(
    `\n64 clients that INCR one key: ${counted.varve[one.name]} a second, ${share} of ${counted.varve[many.name]} SETs`
  )
  limits.push(atLeast('INCR of one key, share of SET', share, 0.5))
  for (const server of Object.values(quick)) await server.stop()
  return { limits, figures: { everysec: figures, counted } }
}

async function measureAlways(directory, entries) {
  const safe = { varve: await varve(directory, 'sync'), redis: await redis(directory, 'always') }
  for (const server of Object.values(safe)) fill(server, entries)
  console.log('')
  const synced = measure(safe, durable, entries)
  for (const server of Object.values(safe)) await server.stop()
  return { limits: print(synced, durable), figures: { always: synced } }
}

const parts = { console: measureConsole, everysec: measureEverysec, always: measureAlways, million: measureMillion }

export async function run({ directory, entries, only = Object.keys(parts), UsageError }) {
  if (spawnSync('redis-server', ['--version']).status !== 0) {
    throw new UsageError('This bench needs redis-server and redis-tools.')
  }
  const unknown = only.find((name) => !Object.hasOwn(parts, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(parts).join(', ')}, not ${unknown}.`)
  const all = { limits: [], figures: {} }
  for (const name of only) {
    const { limits, figures } = await parts[name](directory, entries)
    all.limits.push(...limits)
    Object.assign(all.figures, figures)
  }
  return all
}
