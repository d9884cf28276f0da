// `varve import appendonlydir --dir`, compared with the time in which Redis loads that directory when it starts. First all
// data is in commands. Then it is in an RDB base, and a fiftieth as much follows in commands. Needs Debian's redis-server.

import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fill, kinds } from '../support/redis-data.mjs'
import { hundredths, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { timed, withRedis } from './redis-import.mjs'

const options = ['--appendonly', 'yes', '--auto-aof-rewrite-percentage', '0']
const ask = (port, ...words) => String(execFileSync('redis-cli', ['-p', String(port), ...words]))

async function rewrite(port) {
  ask(port, 'BGREWRITEAOF')
  while (/aof_rewrite_(in_progress|scheduled):1/.test(ask(port, 'INFO', 'persistence'))) await sleep(100)
}

export async function run({ directory, count = sized(200, 1), only = [], UsageError }) {
  if (spawnSync('redis-server', ['--version']).status !== 0) throw new UsageError('This bench needs redis-server.')
  const names = only.length > 0 ? only : Object.keys(kinds)
  if (!names.every((name) => Object.hasOwn(kinds, name)))
    throw new UsageError(`--only takes ${Object.keys(kinds).join(', ')}.`)
  const [files, data] = [join(directory, 'appendonlydir'), join(directory, 'data')]
  const ways = {
    'commands only': (port) => fill(port, names, count * 1e6),
    'RDB base and commands': (port) => rewrite(port).then(() => fill(port, names, (count * 1e6) / 50))
  }
  const results = []
  for (const [name, write] of Object.entries(ways)) {
    const keys = await withRedis(directory, write, options)
    const redisSeconds = await withRedis(directory, (_, seconds) => seconds, options)
    const { seconds, processorSeconds, MB } = await timed('import', ['--dir', data], files, keys)
    rmSync(data, { recursive: true })
    const filesMB = readdirSync(files).reduce((sum, file) => sum + statSync(join(files, file)).size, 0) / 1e6
    const figures = { filesMB, keys, redisSeconds, seconds, processorSeconds, MB }
    results.push({ name, ...Object.fromEntries(Object.entries(figures).map(([key, one]) => [key, hundredths(one)])) })
  }
  printRows(results)
  return { results, limits: [] }
}
