// A server with `allkeys-lru` whose `maxmemory` holds about `--entries` values of 1 KB that cannot be compressed. Its
// clients choose among ten times as many keys, by Zipf's law with the exponent 0.99.
//
// `--only` selects among the parts hits, set and get. The part memory runs only if it is named. It has 40 times the
// entries, and is meant for a memory limit of 512 MB that includes the page cache, as in a container.

import { spawnSync } from 'node:child_process'
import { connect } from 'node:net'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { availableMemoryBytes } from '../../dist/lib/base/memory.js'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { startRedisProcess } from '../../scripts/support/servers.mjs'
import { keyBytes, keyOf, makeRandom, makeRandomBytes, scattered } from '../support/data.mjs'
import { floor, hundredths, limit, median, printRows, thousandths } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { encode, withServer } from '../support/watched-server.mjs'

const valueBytes = 1000
const atOnce = 100
const writers = 4
const memoryBytesMax = 512 * 2 ** 20

const nextBytes = makeRandomBytes(makeRandom(), valueBytes)
const boundOf = (entries) => entries * (keyBytes + valueBytes)
const cacheOf = (entries, storage) => ({
  storage: { max_size: `${boundOf(entries)}B`, eviction: 'allkeys-lru', ...storage }
})

/** Each result gives the same sequence of keys. */
function zipfianKeys(count) {
  const [random, power] = [makeRandom(), 1 - 0.99]
  const [low, high] = [0.5 ** power, (count + 0.5) ** power]
  return () => {
    const rank = Math.round((low + (random(2 ** 28) / 2 ** 28) * (high - low)) ** (1 / power))
    return keyOf(scattered(rank))
  }
}

async function figureOf(redis, section, name) {
  return Number(new RegExp(`^${name}:(.*)`, 'm').exec(await redis.info(section))[1])
}

/** Reads keys and stores the missing ones. Returns the percentage of hits. */
async function useAsCache(redis, nextKey, count) {
  let misses = 0
  for (let done = 0; done < count; done += atOnce) {
    const keys = Array.from({ length: atOnce }, nextKey)
    const values = await redis.mgetBuffer(keys)
    const missing = keys.filter((_, i) => values[i] === null)
    if (missing.length > 0) await redis.mset(missing.flatMap((key) => [key, nextBytes()]))
    misses += missing.length
  }
  return 100 * (1 - misses / count)
}

/** `adjust` gets the number of keys after each round. The first rounds fill the cache and replace its content. */
async function hitsOf(redis, entries, adjust) {
  const nextKey = zipfianKeys(10 * entries)
  const rounds = []
  for (let round = 0; round < sized(12, 1); round++) {
    rounds.push({ percent: await useAsCache(redis, nextKey, entries), keys: await redis.dbsize() })
    await adjust?.(rounds.at(-1).keys)
  }
  const last = (name) => median(rounds.slice(-3).map((round) => round[name]))
  return { percent: hundredths(last('percent')), keys: last('keys') }
}

/** Redis has another overhead for each key, so its bound is corrected until it holds the wanted number. */
async function hitsOfRedis(directory, entries, wantedKeys) {
  const [port] = await steadyPorts(1)
  const args = ['--bind', '127.0.0.1', '--port', String(port), '--save', '', '--maxmemory-policy', 'allkeys-lru']
  const server = await startRedisProcess(args, { cwd: directory })
  const redis = new Redis(port, '127.0.0.1')
  try {
    const emptyBytes = await figureOf(redis, 'memory', 'used_memory')
    return await hitsOf(redis, entries, async (keys) => {
      const bytesPerKey = ((await figureOf(redis, 'memory', 'used_memory')) - emptyBytes) / keys
      await redis.config('SET', 'maxmemory', Math.round(emptyBytes + wantedKeys * bytesPerKey))
    })
  } finally {
    redis.disconnect()
    await server.end()
  }
}

async function hits(directory, entries) {
  const own = await withServer(join(directory, 'hits'), ({ redis }) => hitsOf(redis, entries), cacheOf(entries))
  const rows = [{ name: 'hits of varve', ...own }]
  if (spawnSync('redis-server', ['--version']).status !== 0) {
    console.log('redis-server is not installed, so the hit rate is not compared.')
    return { rows, limits: [] }
  }
  const other = await hitsOfRedis(directory, entries, own.keys)
  return {
    rows: [...rows, { name: 'hits of Redis', ...other }],
    limits: [limit('hit rate below that of Redis', hundredths(other.percent - own.percent), 3, 'points')]
  }
}

/** It fills one buffer again and again, because encoding the requests would take longer than the server needs for them. */
async function sendSets(port, count, nextKey) {
  const request = encode(['SET', 'k'.repeat(keyBytes), 'v'.repeat(valueBytes)])
  const [keyAt, valueAt] = [request.indexOf('k'), request.indexOf('v')]
  const [requests, expected] = [Buffer.from(request.repeat(atOnce)), '+OK\r\n'.repeat(atOnce)]
  const socket = connect({ port, host: '127.0.0.1', noDelay: true }).setEncoding('latin1')
  const chunks = socket[Symbol.asyncIterator]()
  for (let done = 0; done < count; done += atOnce) {
    for (let at = 0; at < requests.length; at += request.length) {
      requests.write(nextKey(), at + keyAt, 'latin1')
      requests.set(nextBytes(), at + valueAt)
    }
    socket.write(requests)
    let replies = ''
    while (replies.length < expected.length) replies += (await chunks.next()).value ?? 'no reply\n'
    if (replies !== expected) throw new Error(`A SET has failed: ${/^[^+\n].*/m.exec(replies)}`)
  }
  socket.destroy()
}

/** Returns the SETs a second. */
async function write({ port }, count, nextKey) {
  const startMs = performance.now()
  const load = () => sendSets(port, count / writers, nextKey)
  await Promise.all(Array.from({ length: writers }, load))
  return Math.round((1000 * count) / (performance.now() - startMs))
}

function newKeys() {
  let rank = 0
  return () => keyOf(scattered(++rank))
}

/** Adds the highest sizes during the work to its result. Those of the files and the data are multiples of the bound. */
async function withPeaks(server, entries, work) {
  const peaks = { files: 0, live: 0, residentMB: 0 }
  const note = (name, value) => Object.assign(peaks, { [name]: Math.max(peaks[name], hundredths(value)) })
  const files = []
  const sample = async () => {
    files.push((server.diskBytes() - server.diskBytes('.wal')) / boundOf(entries))
    note('files', files.at(-1))
    note('live', (await figureOf(server.redis, 'memory', 'used_memory_dataset')) / boundOf(entries))
    note('residentMB', (await figureOf(server.redis, 'memory', 'used_memory_rss')) >>> 20)
  }
  const timer = setInterval(sample, 100)
  const result = await work().finally(() => clearInterval(timer))
  await sample()
  const evicted = await figureOf(server.redis, 'stats', 'evicted_keys')
  return { ...result, medianFiles: hundredths(median(files)), ...peaks, evicted }
}

const filesLimit = (name, { files }) => limit(`${name}: files without the log`, files, 2, 'times the bound')

/** With new keys, each SET causes an eviction. */
async function set(directory, entries) {
  const measure = async (server) => {
    const unused = newKeys()
    const timed = (count, nextKey) =>
      withPeaks(server, entries, async () => ({ perSecond: await write(server, count, nextKey) }))
    await write(server, 1.2 * entries, unused)
    return [await timed(sized(8, 1) * entries, zipfianKeys(10 * entries)), await timed(sized(3, 1) * entries, unused)]
  }
  const unbounded = await withServer(join(directory, 'unbounded'), measure)
  const full = await withServer(join(directory, 'full'), measure, cacheOf(entries))
  const names = ['SET', 'SET of new keys']
  return {
    rows: names.flatMap((name, i) => [
      { name: `${name}, unbounded`, ...unbounded[i] },
      { name: `${name}, full`, ...full[i] }
    ]),
    limits: [
      floor('SET into a full cache', hundredths(full[0].perSecond / unbounded[0].perSecond), 0.6, 'of the rate'),
      ...names.map((name, i) => filesLimit(name, full[i]))
    ]
  }
}

/** Two servers with the same keys are measured in turn, in many short rounds. */
async function get(directory, entries) {
  const policies = ['noeviction', 'allkeys-lru']
  const rounds = policies.map(() => [])
  const nextKey = zipfianKeys(entries)
  const measure = async (servers) => {
    for (const { port } of servers) await sendSets(port, entries, newKeys())
    for (let round = 0; round < sized(100, 1); round++) {
      const keys = Array.from({ length: sized(10_000, 100) }, nextKey)
      for (const i of round % 2 === 0 ? [0, 1] : [1, 0])
        rounds[i].push((await servers[i].load(keys.length, (at) => ['GET', keys[at]], atOnce)).cpuUs)
    }
  }
  await withServer(join(directory, 'plain'), (plain) =>
    withServer(join(directory, 'cache'), (cache) => measure([plain, cache]), cacheOf(2 * entries))
  )
  const ratio = median(rounds[1].map((us, i) => us / rounds[0][i]))
  return {
    rows: policies.map((policy, i) => ({ name: `GET, ${policy}`, processorUs: thousandths(median(rounds[i])) })),
    limits: [limit('GET with an evicting policy', thousandths(ratio), 1.03, 'times the processor time')]
  }
}

async function memory(directory, smallEntries) {
  const entries = sized(40, 1) * smallEntries
  const isLimited = availableMemoryBytes() <= memoryBytesMax
  if (!isLimited)
    console.log('The page cache is not limited. To limit it, begin with: systemd-run --scope -p MemoryMax=512M')
  const measure = (server) =>
    withPeaks(server, entries, async () => {
      const perSecond = await write(server, 1.25 * entries, newKeys())
      await useAsCache(server.redis, zipfianKeys(10 * entries), smallEntries)
      return { perSecond }
    })
  const config = cacheOf(entries, isLimited ? {} : { cache_size: '64MiB' })
  const name = `a cache of ${Math.round(boundOf(entries) / 1e6)} MB`
  const row = { name, ...(await withServer(join(directory, 'memory'), measure, config)) }
  return { rows: [row], limits: [limit(`${name}: resident memory`, row.residentMB, 512, 'MB'), filesLimit(name, row)] }
}

const parts = { hits, set, get, memory }

export async function run({ entries, directory, only = ['hits', 'set', 'get'], UsageError }) {
  if (!only.every((name) => Object.hasOwn(parts, name)))
    throw new UsageError(`--only takes some of ${Object.keys(parts).join(', ')}.`)
  const outcome = { results: [], limits: [] }
  for (const name of only) {
    const { rows, limits } = await parts[name](directory, entries)
    printRows(rows)
    outcome.results.push(...rows)
    outcome.limits.push(...limits)
  }
  return outcome
}
