// The server's processor time for a script that gets its five keys in KEYS, and for one that derives them from an
// argument. The two are measured in turn, and the median of 30 rounds counts.

import { join } from 'node:path'
import { Redis } from 'ioredis'
import { serving, spawnVarve } from '../../scripts/support/servers.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const inFlight = 50
const fields = ['a', 'b', 'c', 'd', 'e']
const scriptOf = (keys) => keys.map((key) => `redis.call('incr', ${key})`).join(' ')

const workloads = [
  {
    name: 'declared keys',
    script: scriptOf(fields.map((_, i) => `KEYS[${i + 1}]`)),
    argumentsOf: (id) => [fields.length, ...fields.map((field) => `user:${id}:${field}`)]
  },
  {
    name: 'derived keys',
    script: scriptOf(fields.map((field) => `ARGV[1] .. ':${field}'`)),
    argumentsOf: (id) => [0, `user:${id}`]
  }
]

async function serverMicroseconds(redis) {
  const figures = (await redis.info('cpu')).matchAll(/^used_cpu_(?:sys|user):(.*)/gm)
  return [...figures].reduce((sum, [, seconds]) => sum + 1e6 * seconds, 0)
}

async function measure(redis, { script, argumentsOf }, count) {
  const sha = await redis.script('LOAD', script)
  const before = await serverMicroseconds(redis)
  for (let done = 0; done < count; done += inFlight) {
    const calls = Array.from({ length: inFlight }, (_, i) => ['evalsha', sha, ...argumentsOf((done + i) % 1000)])
    for (const [error] of await redis.pipeline(calls).exec()) if (error) throw error
  }
  return ((await serverMicroseconds(redis)) - before) / count
}

export async function run({ entries, directory }) {
  const server = await serving(spawnVarve(['--port', '0', '--data-dir', join(directory, 'data')]))
  const redis = new Redis(server.port, '127.0.0.1')
  const rounds = workloads.map(() => [])
  try {
    for (let round = 0; round < sized(30, 1); round++)
      for (const i of round % 2 === 0 ? [0, 1] : [1, 0]) rounds[i].push(await measure(redis, workloads[i], entries))
  } finally {
    redis.disconnect()
    await server.end('SIGTERM')
  }
  const [declared, derived] = rounds.map(median)
  const results = workloads.map(({ name }, i) => ({ name, 'µs for each script': hundredths(median(rounds[i])) }))
  printRows(results)
  return {
    results,
    limits: [limit('derived keys', hundredths(derived / declared), 1.1, 'times the cost of declared keys')]
  }
}
