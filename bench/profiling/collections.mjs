// Hashes, lists, sets and sorted sets in a server, each with a tenth of `--entries` members and with all of them. `--only`
// chooses among the parts:
//   operations   the time of single commands, and how it grows with the size
//   long         the longest gap of the event loop, and the memory, during commands on whole collections
//   removal      the time of DEL and of expiry, and when the disk space is back
//   queues       pushes and pops after ten times `--entries` of each, beside a new server

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { keyOf, makeRandom } from '../support/data.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { withServer } from '../support/watched-server.mjs'

const random = makeRandom()
const pool = Buffer.from(Array.from({ length: 2 ** 16 }, () => random(256))).toString('base64')
const valueAt = (i) => pool.substr((i * 7919) % (pool.length - 100), 100)
const scoreOf = (i) => Math.imul(i, 0x9e3779b1) >>> 0
const membersAtOnce = 100

const types = {
  hash: ['HSET', (i) => [keyOf(i), valueAt(i)]],
  list: ['RPUSH', (i) => [valueAt(i)]],
  set: ['SADD', (i) => [keyOf(i)]],
  zset: ['ZADD', (i) => [scoreOf(i), keyOf(i)]]
}

function fill(server, key, size, [command, wordsOf] = types[key.split(':')[0]]) {
  const request = (n) => [
    command,
    key,
    ...Array.from({ length: membersAtOnce }, (_, i) => wordsOf(n * membersAtOnce + i)).flat()
  ]
  return server.load(size / membersAtOnce, request, 10)
}

/** The words of a request, for a random member `i` of the collections of this size. */
const operations = {
  ZRANK: (size, i) => ['ZRANK', `zset:${size}`, keyOf(i)],
  'ZRANGE, one rank': (size, i) => ['ZRANGE', `zset:${size}`, i, i],
  'ZRANGE BYSCORE, ten': (size, i) => ['ZRANGE', `zset:${size}`, scoreOf(i), '+inf', 'BYSCORE', 'LIMIT', 0, 10],
  'ZADD, another score': (size, i) => ['ZADD', `zset:${size}`, random(2 ** 32), keyOf(i)],
  LINDEX: (size, i) => ['LINDEX', `list:${size}`, i],
  LSET: (size, i) => ['LSET', `list:${size}`, i, valueAt(i + 1)],
  HGET: (size, i) => ['HGET', `hash:${size}`, keyOf(i)],
  HSET: (size, i) => ['HSET', `hash:${size}`, keyOf(i), valueAt(i + 1)],
  SISMEMBER: (size, i) => ['SISMEMBER', `set:${size}`, keyOf(i)],
  SRANDMEMBER: (size) => ['SRANDMEMBER', `set:${size}`]
}

async function measureOperations(server, sizes) {
  const rows = []
  for (const [name, wordsOf] of Object.entries(operations)) {
    const rounds = sizes.map(() => [])
    for (let round = 0; round < sized(7, 1); round++) {
      for (const [i, size] of sizes.entries())
        rounds[i].push((await server.load(sized(10_000, 100), () => wordsOf(size, random(size)))).us)
    }
    const [smallUs, largeUs] = rounds.map((times) => hundredths(median(times)))
    rows.push({ name, smallUs, largeUs, growth: hundredths(largeUs / smallUs) })
  }
  const [rank] = rows
  const limits = [
    limit('rank', Math.max(rank.smallUs, rank.largeUs), 50, 'µs'),
    // The logarithm grows by a fifth. The rest is for the caches, which hold less of the larger collection.
    limit('growth with ten times the members', Math.max(...rows.map(({ growth }) => growth)), 2, 'times')
  ]
  return { rows, limits }
}

async function measureLong(server, [small, size]) {
  const [hash, list, set, zset] = Object.keys(types).map((type) => `${type}:${size}`)
  const requests = {
    HGETALL: ['HGETALL', hash],
    LRANGE: ['LRANGE', list, 0, -1],
    'ZRANGE WITHSCORES': ['ZRANGE', zset, 0, -1, 'WITHSCORES'],
    SINTER: ['SINTER', set, set],
    ZUNION: ['ZUNION', 2, `zset:${small}`, `set:${small}`],
    SUNIONSTORE: ['SUNIONSTORE', 'copy', set, `set:${small}`],
    'SPOP, a fifth': ['SPOP', 'copy', size / 5],
    ZRANGESTORE: ['ZRANGESTORE', 'copy', zset, 0, -1],
    'ZREMRANGEBYRANK, half': ['ZREMRANGEBYRANK', 'copy', 0, size / 2],
    'COPY of a list': ['COPY', list, 'copy', 'REPLACE'],
    LREM: ['LREM', 'copy', 0, valueAt(1)],
    'LTRIM, half': ['LTRIM', 'copy', size / 2, -1]
  }
  const rows = []
  for (const [name, words] of Object.entries(requests)) {
    await server.ask('watch')
    const { us } = await server.load(1, () => words)
    const { maxMs, longest } = await server.ask('gaps')
    const residentMB = Math.round((await server.ask('usage')).residentBytes / 1e6)
    rows.push({
      name,
      seconds: hundredths(us / 1e6),
      gapMs: maxMs,
      itsCpuMs: longest[0]?.cpuMs,
      itsGcMs: longest[0]?.gcMs,
      residentMB
    })
  }
  await server.redis.del('copy')
  return { rows, limits: [limit('longest gap', Math.max(...rows.map(({ gapMs }) => gapMs)), 10, 'ms')] }
}

/** Half of the collections are deleted, and the others expire. */
async function measureRemoval(server, sizes) {
  const { redis } = server
  const timed = async (call) => {
    const startMs = performance.now()
    await call()
    return hundredths(performance.now() - startMs)
  }
  await redis.multi().sadd('first', 'x'.repeat(3000)).del('first').exec()
  await sleep(sized(3_000, 0))
  const beforeBytes = server.diskBytes()
  const rows = []
  for (const [i, key] of sizes.flatMap((size) => Object.keys(types).map((type) => `${type}:${size}`)).entries()) {
    const isDeleted = (i + (i >> 2)) % 2 === 0
    const ms = await timed(() => (isDeleted ? redis.del(key) : redis.pexpire(key, 20)))
    await sleep(30)
    rows.push({ name: `${isDeleted ? 'DEL' : 'PEXPIRE'} ${key}`, ms, nextReadMs: await timed(() => redis.exists(key)) })
  }
  if ((await redis.dbsize()) > 0) throw new Error('Some collections still exist.')
  let seconds = 0
  for (; seconds < sized(120, 0) && server.diskBytes() > beforeBytes / 10; seconds++) await sleep(1_000)
  console.log(
    `The directory has shrunk from ${Math.round(beforeBytes / 1e6)} to ${Math.round(server.diskBytes() / 1e6)} MB.`
  )
  const longestMs = Math.max(...rows.flatMap(({ ms, nextReadMs }) => [ms, nextReadMs]))
  return {
    rows,
    limits: [limit('DEL and expiry', longestMs, 5, 'ms'), limit('nine tenths of the space back', seconds, 60, 's')]
  }
}

const queues = {
  list: { filling: types.list, push: (key, i) => ['RPUSH', key, valueAt(i)], pop: 'LPOP' },
  zset: { filling: ['ZADD', (i) => [i, keyOf(i)]], push: (key, i) => ['ZADD', key, i, keyOf(i)], pop: 'ZPOPMIN' }
}

async function measureQueue(directory, type, size, pushes) {
  const { filling, push, pop } = queues[type]
  const start = async (server) => {
    let next = size
    await fill(server, type, size, filling)
    return (count) => server.load(2 * count, (i) => (i % 2 === 0 ? push(type, next++) : [pop, type]))
  }
  return withServer(join(directory, `used-${type}-${size}`), async (used) => {
    const runUsed = await start(used)
    await runUsed(pushes)
    return withServer(join(directory, `new-${type}-${size}`), async (fresh) => {
      const runs = [await start(fresh), runUsed]
      const rounds = [[], []]
      for (let round = 0; round < sized(15, 1); round++)
        for (const i of [0, 1]) rounds[i].push((await runs[i](sized(10_000, 100))).us)
      const [newUs, usedUs] = rounds.map((times) => hundredths(median(times)))
      const [newMB, usedMB] = [fresh, used].map((server) => Math.round(server.diskBytes() / 1e6))
      return { name: `${type} of ${size}`, newUs, usedUs, ratio: hundredths(usedUs / newUs), newMB, usedMB }
    })
  })
}

async function measureQueues(directory, sizes, pushes) {
  const rows = []
  for (const type of Object.keys(queues))
    for (const size of sized(sizes, sizes.slice(1))) rows.push(await measureQueue(directory, type, size, pushes))
  return {
    rows,
    limits: [
      limit(`after ${pushes} pushes and pops`, Math.max(...rows.map(({ ratio }) => ratio)), 1.15, 'times as slow')
    ]
  }
}

export async function run({ entries, directory, only = ['operations', 'long', 'removal', 'queues'] }) {
  const sizes = [entries / 10, entries].map((size) => membersAtOnce * Math.ceil(size / membersAtOnce))
  const [results, limits] = [{}, []]
  const part = async (name, measure) => {
    if (!only.includes(name)) return
    const outcome = await measure()
    printRows(outcome.rows)
    results[name] = outcome.rows
    limits.push(...outcome.limits)
  }
  if (only.some((name) => name !== 'queues')) {
    await withServer(join(directory, 'data'), async (server) => {
      console.log(`Filling collections with ${sizes.join(' and ')} members …`)
      for (const size of sizes) for (const type of Object.keys(types)) await fill(server, `${type}:${size}`, size)
      await part('operations', () => measureOperations(server, sizes))
      await part('long', () => measureLong(server, sizes))
      await part('removal', () => measureRemoval(server, sizes))
    })
  }
  await part('queues', () => measureQueues(directory, sizes, sized(10 * entries, entries)))
  return { results, limits }
}
