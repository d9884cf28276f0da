// The processor time of every command whose cost depends on a size, beside Redis without persistence, at a tenth of
// `--entries` and at all of them. The median of the rounds counts. Needs Debian's redis-server.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { commands } from '../../dist/server/core/commands/table.js'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { serving, spawnVarve, startRedisProcess } from '../../scripts/support/servers.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { cases, leftOut } from './commands/cases.mjs'
import { Subject } from './commands/subject.mjs'

/** Shorter times count as this one. */
const floorMs = 20
/** The commands of these groups have no data of their own, or Redis lacks them. */
const groupsLeftOut = [
  'connection',
  'server',
  'cluster',
  'pubsub',
  'scripting',
  'transactions',
  'json',
  'search',
  'varve'
]

const commandOf = (template) => template.split(' ')[0]
const ratioOf = (ms, otherMs) => hundredths(Math.max(ms, floorMs) / Math.max(otherMs, floorMs))

function checkComplete() {
  const known = [...Object.values(cases).flat().map(commandOf), ...Object.values(leftOut).join(' ').split(/\s+/)]
  const forgotten = [...commands.values()]
    .filter(({ name, group }) => !groupsLeftOut.includes(group) && !known.includes(name))
    .map(({ name }) => name)
  if (forgotten.length > 0) throw new Error(`Add ${forgotten.join(', ')} to bench/profiling/commands/cases.mjs.`)
}

/** The chosen cases of each group that has any. */
function chosen(only, UsageError) {
  const named = (names) =>
    Object.entries(cases)
      .map(([group, all]) =>
        all.filter((one) => names.some((name) => name === group || `${one} `.startsWith(`${name} `)))
      )
      .filter(({ length }) => length > 0)
  const unknown = only.find((name) => named([name]).length === 0)
  if (unknown === undefined) return named(only)
  throw new UsageError(`--only takes commands in upper case and ${Object.keys(cases).join(', ')}, not ${unknown}.`)
}

async function knownTo(redis, templates) {
  const known = []
  for (const template of templates) {
    const name = commandOf(template)
    if (await redis.has(name)) known.push(template)
    else console.log(`${name} is left out, because it needs a later redis-server in PATH.`)
  }
  return known
}

async function timesOf(subject, templates, size, rounds) {
  await subject.reset(size)
  const medians = []
  for (const template of templates) {
    const times = []
    while (times.length < rounds) times.push(await subject.measure(template))
    medians.push(Math.round(median(times)))
  }
  return medians
}

async function rowsOf(subjects, templates, size, rounds) {
  const times = []
  for (const count of [Math.floor(size / 10), size])
    for (const subject of subjects) times.push(await timesOf(subject, templates, count, rounds))
  return templates.map((template, i) => {
    const [tenthMs, redisTenthMs, ms, redisMs] = times.map((all) => all[i])
    const ratio = Math.max(ratioOf(ms, redisMs), ratioOf(tenthMs, redisTenthMs))
    const name = template.replace(/!| \(\S+\)/g, '')
    return { name, tenthMs, redisTenthMs, ms, redisMs, ratio, growth: ratioOf(ms, tenthMs) }
  })
}

export async function run({ entries, directory, flags, only = Object.keys(cases), UsageError }) {
  checkComplete()
  const groups = chosen(only, UsageError)
  if (spawnSync('redis-server', ['--version']).status !== 0) throw new UsageError('This bench needs redis-server.')
  const [port] = await steadyPorts(1)
  const node = [process.execPath, ...(process.env.VARVE_BENCH_NODE ?? '').split(' ').filter(Boolean)]
  const redis = await startRedisProcess([
    '--port',
    String(port),
    '--bind',
    '127.0.0.1',
    '--dir',
    directory,
    '--save',
    ''
  ])
  const varve = await serving(spawnVarve(['--port', '0', '--data-dir', join(directory, 'data')], { node }))
  const subjects = [new Subject(varve.port), new Subject(port)]
  const results = []
  try {
    for (const group of groups) {
      const templates = await knownTo(subjects[1], group)
      if (templates.length === 0) continue
      const rows = await rowsOf(subjects, templates, sized(entries, 20), Number(flags.rounds ?? sized(3, 1)))
      printRows(rows)
      results.push(...rows)
    }
  } finally {
    for (const subject of subjects) subject.close()
    await Promise.all([varve.end('SIGTERM'), redis.end('SIGTERM')])
  }
  console.log(`The ten worst of ${results.length} rows:`)
  printRows(results.toSorted((a, b) => b.ratio - a.ratio).slice(0, 10))
  const over = (figure, most) => results.filter((row) => row[figure] > most).length
  const limits = [
    limit("over 5 times Redis' processor time", over('ratio', 5), 0, 'rows'),
    limit('over 13 times the time of a tenth of the size', over('growth', 13), 0, 'rows')
  ]
  return { results, limits }
}
