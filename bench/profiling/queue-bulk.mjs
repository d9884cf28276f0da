// BullMQ's calls that add or remove very many jobs at once, beside Redis with an append-only file. The median of the rounds
// counts. Needs Debian's redis-server.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { Queue, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { serving, spawnVarve, startRedisProcess } from '../../scripts/support/servers.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const data = { text: 'v'.repeat(100) }
const copiesAtOnce = 100

const copyFirstJob = `
  local prefix, fields = ARGV[1], redis.call('HGETALL', ARGV[1] .. 1)
  local finishedOn = redis.call('HGET', prefix .. 1, 'finishedOn')
  local words = finishedOn and {'ZADD', prefix .. 'completed'} or {'LPUSH', prefix .. 'wait'}
  for _ = 1, ARGV[2] do
    local id = redis.call('INCR', prefix .. 'id')
    redis.call('HSET', prefix .. id, unpack(fields))
    redis.call('HINCRBY', prefix .. id, 'timestamp', math.floor(id / 10) - 1e7)
    if finishedOn then table.insert(words, finishedOn + math.floor(id / 10) - 1e7) end
    table.insert(words, id)
  end
  redis.call(unpack(words))`

async function completeOne({ queue, worker }, options) {
  await queue.add('mail', data, options)
  await (await worker.getNextJob('token')).moveToCompleted('sent', 'token', false)
}

/** BullMQ makes the first job. The others are copies with other times, which is many times faster. */
async function fill(subject, state, count) {
  await (state === 'completed' ? completeOne(subject) : subject.queue.add('mail', data))
  for (let left = count - 1; left > 0; left -= copiesAtOnce)
    await subject.client.eval(copyFirstJob, 0, subject.queue.toKey(''), Math.min(left, copiesAtOnce))
}

/** `state` is that of the jobs before the call, and `left` their number after it. */
const casesOf = (count) => ({
  clean: { state: 'completed', left: 0, call: ({ queue }) => queue.clean(0, 0, 'completed') },
  clean_waiting: { state: 'waiting', left: 0, call: ({ queue }) => queue.clean(0, 0, 'wait') },
  drain: { state: 'waiting', left: 0, call: ({ queue }) => queue.drain() },
  obliterate: { state: 'completed', left: 0, call: ({ queue }) => queue.obliterate() },
  removeOnComplete: { state: 'completed', left: 10, call: (subject) => completeOne(subject, { removeOnComplete: 10 }) },
  addBulk: { left: count, call: ({ queue }) => queue.addBulk(new Array(count).fill({ name: 'mail', data })) }
})

async function processorMsOf(client) {
  const figures = (await client.info('cpu')).matchAll(/^used_cpu_(?:sys|user):(.*)/gm)
  return [...figures].reduce((sum, [, seconds]) => sum + 1000 * seconds, 0)
}

async function measure(port, name, { state, left, call }, count) {
  const connection = { host: '127.0.0.1', port }
  const client = new Redis(connection)
  const [queue, worker] = [new Queue(name, { connection }), new Worker(name, null, { connection })]
  try {
    if (state !== undefined) await fill({ client, queue, worker }, state, count)
    const [beforeMs, startMs] = [await processorMsOf(client), performance.now()]
    await call({ queue, worker })
    const times = { ms: performance.now() - startMs, processorMs: (await processorMsOf(client)) - beforeMs }
    const found = await queue.getJobCountByTypes()
    if (found !== left) throw new Error(`${name} has left ${found} jobs instead of ${left}.`)
    return times
  } finally {
    await Promise.all([worker.close(), queue.close(), client.quit()])
  }
}

async function rowOf(name, ports, count, rounds) {
  const [own, redis] = [[], []]
  for (let round = 0; round < rounds; round++)
    for (const [i, times] of [own, redis].entries())
      times.push(await measure(ports[i], `${name}-${round}`, casesOf(count)[name], count))
  const mediansOf = (figure) => [own, redis].map((times) => Math.round(median(times.map((one) => one[figure]))))
  const [[ms, redisMs], [processorMs, redisProcessorMs]] = [mediansOf('ms'), mediansOf('processorMs')]
  return { name, ms, redisMs, processorMs, redisProcessorMs }
}

export async function run({ entries, directory, flags, only, UsageError }) {
  if (spawnSync('redis-server', ['--version']).status !== 0) throw new UsageError('This bench needs redis-server.')
  const names = Object.keys(casesOf(0))
  const unknown = only?.find((name) => !names.includes(name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${names.join(', ')} for this bench, not ${unknown}.`)
  const rounds = Number(flags.rounds ?? sized(3, 1))
  if (!Number.isSafeInteger(rounds) || rounds < 1) throw new UsageError('--rounds takes a whole number from 1 on.')
  const [port] = await steadyPorts(1)
  const node = [process.execPath, ...(process.env.VARVE_BENCH_NODE ?? '').split(' ').filter(Boolean)]
  const files = ['--dir', directory, '--save', '', '--appendonly', 'yes']
  const servers = [await startRedisProcess(['--port', String(port), '--bind', '127.0.0.1', ...files])]
  const results = []
  try {
    servers.push(await serving(spawnVarve(['--port', '0', '--data-dir', join(directory, 'data')], { node })))
    for (const name of only ?? names)
      results.push(await rowOf(name, [servers[1].port, port], sized(entries, 20), rounds))
  } finally {
    await Promise.all(servers.map((server) => server.end('SIGTERM')))
  }
  printRows(results)
  const limits = results.map(({ name, ms, redisMs }) => limit(name, hundredths(ms / redisMs), 3, "times Redis' time"))
  return { results, limits }
}
