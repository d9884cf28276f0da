// `varve export` of an RDB file from a data directory and from a server, with the data of redis-import.mjs. Redis has to
// load all keys from each file. Needs Debian's redis-server.

import { statSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { fill } from '../support/redis-data.mjs'
import { hundredths, limit, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { withServer } from '../support/watched-server.mjs'
import { chosenKinds, timed, withRedis } from './redis-import.mjs'

async function keysIn(port) {
  const redis = new Redis(port, '127.0.0.1')
  return redis.dbsize().finally(() => redis.disconnect())
}

export async function run({ directory, count = sized(200, 1), only = [], UsageError }) {
  const names = chosenKinds(only, UsageError)
  const [file, data] = [join(directory, 'dump.rdb'), join(directory, 'data')]
  const keys = await withRedis(directory, (port) => fill(port, names, count * 1e6))
  await timed('import', ['--dir', data], file, keys)
  const exported = async (name, source) => {
    const { seconds, processorSeconds, MB } = await timed('export', source, file, keys)
    const fileMB = statSync(file).size / 1e6
    const figures = Object.entries({ fileMB, seconds, 'MB/s': fileMB / seconds, processorSeconds, MB })
    return { name, ...Object.fromEntries(figures.map(([figure, number]) => [figure, hundredths(number)])) }
  }
  const fromServer = async (server) => {
    const before = await server.ask('usage')
    const result = await exported('export from a server', ['--port', String(server.port)])
    const { cpuUs, residentBytesMax } = await server.ask('usage')
    const serverSeconds = hundredths((cpuUs - before.cpuUs) / 1e6)
    return { ...result, serverSeconds, serverMB: Math.round(residentBytesMax / 1e6) }
  }
  const results = []
  for (const measure of [() => exported('export --dir', ['--dir', data]), () => withServer(data, fromServer)]) {
    results.push(await measure())
    const loaded = await withRedis(directory, keysIn)
    if (loaded !== keys) throw new Error(`The export has ${keys} keys, but Redis has loaded ${loaded}.`)
  }
  printRows(results)
  return { results, limits: [limit('most resident memory', Math.max(...results.map(({ MB }) => MB)), 300, 'MB')] }
}
