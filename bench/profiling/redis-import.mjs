// `varve import` of an RDB file, compared with the time in which Redis loads that file when it starts. The time of the
// import is that of the whole process, with its check of the file. Needs Debian's redis-server.

import { execFile, spawnSync } from 'node:child_process'
import { rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { startRedisProcess } from '../../scripts/support/servers.mjs'
import { fill, kinds } from '../support/redis-data.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { withServer } from '../support/watched-server.mjs'

const cli = new URL('../../dist/server/cli.js', import.meta.url).pathname
const printUsage = 'process.on("exit", () => console.error(JSON.stringify(process.resourceUsage())))'

/** `use` gets its port, and the seconds in which it has loaded its files. */
export async function withRedis(directory, use, further = []) {
  const [port] = await steadyPorts(1)
  const options = ['--port', String(port), '--bind', '127.0.0.1', '--dir', directory, '--save', '', ...further]
  const server = await startRedisProcess(options)
  try {
    const seconds = /DB loaded from (?:disk|append only file): ([\d.]+)/.exec(server.output)?.[1]
    return await use(port, Number(seconds))
  } finally {
    await server.end()
  }
}

/** Runs `varve import` or `varve export`. */
export async function timed(command, target, file, keys) {
  const start = performance.now()
  const args = ['--import', `data:text/javascript,${printUsage}`, cli, command, file, '--json', ...target]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
  const seconds = (performance.now() - start) / 1000
  const { entries } = JSON.parse(stdout)
  if (entries !== keys) throw new Error(`The file has ${keys} keys, but the ${command} has counted ${entries}.`)
  const { maxRSS, userCPUTime, systemCPUTime } = JSON.parse(stderr.trim().split('\n').at(-1))
  return { seconds, processorSeconds: (userCPUTime + systemCPUTime) / 1e6, MB: (maxRSS * 1024) / 1e6 }
}

export function chosenKinds(only, UsageError) {
  if (spawnSync('redis-server', ['--version']).status !== 0) throw new UsageError('This bench needs redis-server.')
  const chosen = only.filter((name) => name !== 'server')
  const unknown = chosen.find((name) => !Object.hasOwn(kinds, name))
  if (unknown !== undefined)
    throw new UsageError(`--only takes server, ${Object.keys(kinds).join(', ')}, not ${unknown}.`)
  return chosen.length > 0 ? chosen : Object.keys(kinds)
}

export async function run({ directory, count = sized(2_000, 1), only = [], flags, UsageError }) {
  const names = chosenKinds(only, UsageError)
  const [file, data] = [join(directory, 'dump.rdb'), join(directory, 'data')]
  const keys = await withRedis(directory, (port) => fill(port, names, count * 1e6))
  console.log(`The file has ${Math.round(statSync(file).size / 1e6)} MB and ${keys} keys.`)
  const ways = {
    'Redis loads it': () => withRedis(directory, (_, seconds) => ({ seconds })),
    'import --dir': () => timed('import', ['--dir', data], file, keys)
  }
  if (only.includes('server'))
    ways['import into a server'] = () =>
      withServer(data, ({ port }) => timed('import', ['--port', String(port)], file, keys))
  const rounds = Object.fromEntries(Object.keys(ways).map((name) => [name, []]))
  for (let round = 0; round < Number(flags.rounds ?? sized(3, 1)); round++) {
    for (const [name, measure] of Object.entries(ways)) {
      rounds[name].push(await measure())
      rmSync(data, { recursive: true, force: true })
    }
  }
  const results = Object.entries(rounds).map(([name, all]) => ({
    name,
    ...Object.fromEntries(
      Object.keys(all[0]).map((figure) => [figure, hundredths(median(all.map((one) => one[figure])))])
    )
  }))
  printRows(results)
  const [redis, { seconds }] = results
  const limits = [
    limit('import --dir, ratio to Redis', hundredths(seconds / redis.seconds), 3, ''),
    limit('most resident memory', Math.round(Math.max(...rounds['import --dir'].map(({ MB }) => MB))), 300, 'MB')
  ]
  return { results, limits }
}
