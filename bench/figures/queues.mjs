// BullMQ on Redis, in one process with varve, on a server, and on a cluster of three members. Each measurement has new processes,
// so the figures include the time that they need to warm up, unless the server is `warm`. The medians of three rounds count. Needs Debian's redis-server.

import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { serving, spawnVarve, startRedisProcess } from '../../scripts/support/servers.mjs'
import { runJobs } from '../support/child.mjs'
import { withNodes } from '../support/nodes.mjs'
import { floor, hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

async function onRedis(directory, count) {
  const [port] = await steadyPorts(1)
  const files = ['--dir', directory, '--save', '', '--appendonly', 'yes']
  const server = await startRedisProcess(['--port', String(port), '--bind', '127.0.0.1', ...files])
  try {
    return await runJobs({ count, ports: [port] })
  } finally {
    await server.end('SIGTERM')
  }
}

const onServer = (isWarm) => async (directory, count) => {
  const server = await serving(spawnVarve(['--port', '0', '--data-dir', directory]))
  try {
    if (isWarm) await runJobs({ count, ports: [server.port] })
    return await runJobs({ count, ports: [server.port] })
  } finally {
    await server.end('SIGTERM')
  }
}

const onCluster = (isAtLeader) => (directory, count) =>
  withNodes(directory, async (nodes) => {
    const leader = await nodes.leader()
    const ids = [leader, ...nodes.ids.filter((id) => id !== leader)]
    return runJobs({ count, ports: (isAtLeader ? ids : ids.reverse()).map((id) => nodes.port(id)) })
  })

const setups = {
  redis: onRedis,
  connection: (path, count) => runJobs({ count, path, ports: [] }),
  server: onServer(false),
  warm: onServer(true),
  leader: onCluster(true),
  follower: onCluster(false)
}

const floors = {
  server: { name: 'a new server', share: 0.3, goal: 0.4 },
  warm: { name: 'a warm server', share: 0.5 },
  leader: { name: 'three members, client at the leader', share: 0.4 },
  follower: { name: 'three members, client at the follower', share: 0.4 }
}

export async function run({ entries, directory, only = Object.keys(setups), UsageError }) {
  if (spawnSync('redis-server', ['--version']).status !== 0) throw new UsageError('This bench needs redis-server.')
  const unknown = only.find((name) => !Object.hasOwn(setups, name))
  if (unknown !== undefined)
    throw new UsageError(`--only takes ${Object.keys(setups).join(', ')} for this bench, not ${unknown}.`)
  const rounds = Object.fromEntries(['redis', ...only].map((name) => [name, []]))
  for (let round = 0; round < sized(3, 1); round++) {
    for (const [name, measured] of Object.entries(rounds)) {
      const path = join(directory, name)
      mkdirSync(path)
      measured.push(await setups[name](path, sized(entries, 100)))
      rmSync(path, { recursive: true })
    }
  }
  const figureOf = (name, figure) => median(rounds[name].map((measured) => measured[figure]))
  const ratioOf = (name, figure) => hundredths(figureOf(name, figure) / figureOf('redis', figure))
  const results = Object.keys(rounds).map((name) => ({
    name,
    'jobs/s': Math.round(figureOf(name, 'rate')),
    'µs of processor time for a job': Math.round(figureOf(name, 'micros'))
  }))
  printRows(results)
  const limitOf = (name) =>
    name === 'connection'
      ? limit('processor time through connection', ratioOf(name, 'micros'), 2.5, 'times that of BullMQ and Redis', 1)
      : floor(
          floors[name].name,
          ratioOf(name, 'rate'),
          floors[name].share,
          'of the jobs of one Redis',
          floors[name].goal
        )
  return { results, limits: only.filter((name) => name !== 'redis').map(limitOf) }
}
