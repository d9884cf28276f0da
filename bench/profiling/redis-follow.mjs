// `varve import --follow` from a Redis that gets 10 000 mixed writes a second and runs a queue of BullMQ. The lag is
// measured apart from the import: it is the age of a time that is written to Redis and read from varve. After the switch,
// every key is read on both sides with ordinary commands. Needs Debian's redis-server.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { Queue, Worker } from 'bullmq'
import { Wire } from '../../dist/server/tooling/connection/wire.js'
import { serving, spawnVarve } from '../../scripts/support/servers.mjs'
import { floor, hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { withRedis } from './redis-import.mjs'

const cli = fileURLToPath(new URL('../../dist/server/cli.js', import.meta.url))
const host = '127.0.0.1'
const writesPerSecond = sized(10_000, 500)
const jobsPerSecond = 100
const value = 'v'.repeat(100)
const below = (count) => Math.floor(Math.random() * count)

const writes = [
  () => ['SET', `page:${below(50_000)}`, value],
  () => ['SET', `session:${below(20_000)}`, value, 'EX', 3_600],
  () => ['SET', `lock:${below(5_000)}`, 1, 'PX', 200],
  () => ['INCR', `count:${below(5_000)}`],
  () => ['HSET', `user:${below(5_000)}`, `field${below(10)}`, below(1e9)],
  () => ['EXPIRE', `user:${below(5_000)}`, 3_600],
  () => ['ZINCRBY', `board:${below(20)}`, 1, below(5_000)],
  () => ['SADD', `tags:${below(2_000)}`, below(1e6)],
  () => (below(3) === 0 ? ['RPOP', `list:${below(100)}`] : ['LPUSH', `list:${below(100)}`, value]),
  () => ['XADD', `events:${below(10)}`, 'MAXLEN', '~', 1_000, '*', 'data', value]
]
const write = (wire, count) =>
  Promise.all(Array.from({ length: count }, () => wire.request(writes[below(writes.length)]())))

function startImport(args) {
  const child = spawn(process.execPath, [cli, ...args, '--json'], { stdio: ['ignore', 'pipe', 'inherit'] })
  const events = []
  createInterface(child.stdout).on('line', (line) => events.push({ ...JSON.parse(line), atMs: performance.now() }))
  let hasEnded = false
  const ended = once(child, 'close').then(() => (hasEnded = true))
  const event = async (name) => {
    for (; !events.some((one) => one.event === name); await sleep(10))
      if (hasEnded) throw new Error(`The import has ended before "${name}": ${JSON.stringify(events.at(-1))}`)
    return events.find((one) => one.event === name)
  }
  return { child, events, event, ended }
}

/** Returns the function that stops it and resolves to its rates. */
function startLoad(wire, port) {
  const connection = { host, port }
  const queue = new Queue('jobs', { connection, defaultJobOptions: { removeOnComplete: 1_000 } })
  const startMs = performance.now()
  let [isStopped, completed] = [false, 0]
  const worker = new Worker('jobs', async () => ++completed, { connection, concurrency: 10 })
  const paced = async (rate, send) => {
    let sent = 0
    for (; !isStopped; await sleep(10)) {
      const count = Math.floor(((performance.now() - startMs) * rate) / 1000) - sent
      await send(count)
      sent += count
    }
    return sent
  }
  const job = () => ({ name: 'mail', data: { value }, opts: { delay: below(4) === 0 ? 100 : 0 } })
  const loops = Promise.all([
    paced(writesPerSecond, (count) => Promise.all([write(wire, count), wire.call('SET', 'time', performance.now())])),
    paced(jobsPerSecond, (count) => queue.addBulk(Array.from({ length: count }, job)))
  ])
  return async () => {
    isStopped = true
    const seconds = (performance.now() - startMs) / 1000
    const [sent] = await loops
    await Promise.all([worker.close(), queue.close()])
    return { 'writes a second': sent / seconds, 'jobs a second': completed / seconds }
  }
}

const reads = {
  hash: ['HGETALL'],
  list: ['LRANGE', 0, -1],
  set: ['SMEMBERS'],
  zset: ['ZRANGE', 0, -1, 'WITHSCORES'],
  stream: ['XRANGE', '-', '+']
}

async function contentOf(wire, key) {
  const [type, expiresAt] = (await Promise.all([wire.call('TYPE', key), wire.call('PEXPIRETIME', key)])).map(String)
  const [name, ...words] = reads[type] ?? ['GET']
  const items = [await wire.call(name, key, ...words)].flat(3).map(String)
  const pairs = type === 'hash' ? items.flatMap((item, i) => (i % 2 === 0 ? `${item}=${items[i + 1]}` : [])) : items
  return { type, expiresAt, items: type === 'hash' || type === 'set' ? pairs.sort() : items }
}

async function compareAll(wires) {
  const keys = [...new Set((await Promise.all(wires.map((wire) => wire.call('KEYS', '*')))).flat().map(String))]
  const isEqual = async (key) => isDeepStrictEqual(...(await Promise.all(wires.map((wire) => contentOf(wire, key)))))
  let differences = 0
  for (let at = 0; at < keys.length; at += 1_000) {
    // A key may expire between its two reads.
    const checks = keys.slice(at, at + 1_000).map(async (key) => (await isEqual(key)) || isEqual(key))
    differences += (await Promise.all(checks)).filter((equal) => !equal).length
  }
  return { keys: keys.length, differences }
}

async function move(ports, seconds) {
  const [source, target] = await Promise.all(ports.map((port) => Wire.connect({ host, port })))
  const args = ['import', `redis://${host}:${ports[0]}`, '--host', host, '--port', String(ports[1])]
  for (let i = 0; i < 10; i++) await write(source, writesPerSecond)
  const stopLoad = startLoad(source, ports[0])
  const running = startImport([...args, '--follow'])
  try {
    const { atMs: readyMs } = await running.event('ready')
    const lags = []
    for (; performance.now() < readyMs + 1000 * seconds; await sleep(20))
      lags.push(await target.call('GET', 'time').then((time) => performance.now() - Number(time)))
    const shown = running.events.filter(({ event, atMs }) => event === 'status' && atMs > readyMs)
    const rates = await stopLoad()
    const stoppedMs = performance.now()
    const finished = await startImport([...args, '--finish']).event('finished')
    return {
      ...rates,
      'commands applied a second': median(shown.map((status) => status.writesPerSecond)),
      'seconds until ready': (readyMs - running.events[0].atMs) / 1000,
      'median lag, ms': median(lags),
      'longest lag, ms': Math.max(...lags),
      'longest lag shown, ms': Math.max(0, ...shown.map(({ lagMs }) => lagMs)),
      'seconds for --finish': (finished.atMs - stoppedMs) / 1000,
      ...(await compareAll([source, target]))
    }
  } finally {
    running.child.kill()
    await Promise.all([stopLoad(), running.ended])
    await Promise.all([source.close(), target.close()])
  }
}

export async function run({ directory, count = sized(40, 2), UsageError }) {
  if (spawnSync('redis-server', ['--version']).status !== 0) throw new UsageError('This bench needs redis-server.')
  const varve = await serving(spawnVarve(['--port', '0', '--dir', join(directory, 'data')]))
  const options = ['--repl-diskless-sync-delay', '0']
  const figures = await withRedis(directory, (port) => move([port, varve.port], count), options).finally(() =>
    varve.end()
  )
  const results = Object.entries(figures).map(([name, figure]) => ({ name, value: hundredths(figure) }))
  printRows(results)
  const limits = [
    floor('writes a second', Math.round(figures['writes a second']), 0.99 * writesPerSecond),
    limit('longest lag', Math.round(figures['longest lag, ms']), 1_000, 'ms'),
    limit('keys that differ', figures.differences, 0, '')
  ]
  return { results, limits }
}
