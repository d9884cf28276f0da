// A month of virtual time at a constant amount of live data (soak/site.mjs). Disk, memory, descriptors and threads must
// stay level. One database is never closed, and another one is restarted each night, because a restart hides some leaks
// and causes others. A third is open only for its work, so it is never idle. The restarted one is idle after each
// hour. The bytes that each of them writes are bounded too. Descriptors and threads are counted only on Linux.

import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { hundredths, limit, median } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { hourMs, Site } from './soak/site.mjs'
import { JumpingTime } from './soak/time.mjs'

const hours = sized(24, 2)
/** The live data grows for two days, and its garbage for another one. */
const warmUpDays = sized(3, 0)
/** The bytes that flushes and compactions may write for each byte of the writes. */
const writeFactorMax = 10

const countOf = (name) => (existsSync('/proc/self') ? readdirSync(`/proc/self/${name}`).length : 0)
const megabytes = (bytes) => hundredths(bytes / 1e6)
const bytesIn = (path) =>
  readdirSync(path).reduce((sum, name) => sum + (statSync(join(path, name), { throwIfNoEntry: false })?.size ?? 0), 0)

function heapBytes() {
  setFlagsFromString('--expose-gc')
  // Buffers are freed on another thread, for which the second collection waits.
  runInNewContext('gc(); gc()')
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

/**
 * A gauge is read each hour, and its curve has the highest value of each day. `isNightly`: it is read once a day.
 * `growthMax`: by how many percent it may grow and still count as level.
 */
const gaugesOf = ([kept, restarted, short]) => [
  { name: 'disk, never closed', unit: 'MB', growthMax: 15, read: () => megabytes(bytesIn(kept)) },
  { name: 'disk, restarted', unit: 'MB', growthMax: 15, read: () => megabytes(bytesIn(restarted)) },
  { name: 'disk, short runs', unit: 'MB', growthMax: 15, read: () => megabytes(bytesIn(short)) },
  { name: 'heap and buffers', unit: 'MB', growthMax: 10, read: () => megabytes(heapBytes()), isNightly: true },
  { name: 'resident memory', unit: 'MB', growthMax: 15, read: () => megabytes(process.memoryUsage.rss()) },
  { name: 'descriptors', unit: '', growthMax: 15, read: () => countOf('fd') },
  { name: 'threads', unit: '', growthMax: 15, read: () => countOf('task') }
]

/** Passes some seconds one by one, so that the databases other than `busy` notice that they are idle. */
async function rest(time, sites, busy) {
  for (let second = 0; second < 12; second++) {
    if (second % 3 === 0) await busy?.stayBusy()
    time.jump(1000)
    await sleep(2)
    for (const site of sites) await site.drain()
  }
}

/** Returns the value of each gauge. `sites` are open, and `job` is opened each hour. */
async function liveADay(time, sites, job, gauges) {
  const values = gauges.map(() => 0)
  for (let hour = 1; hour <= hours; hour++) {
    for (const site of sites) await site.workForAnHour()
    await job.open()
    await job.workForAnHour()
    await job.close()
    time.jump(hourMs)
    await sleep(1)
    await rest(time, sites, hour === hours ? undefined : sites[0])
    for (const [i, { read, isNightly }] of gauges.entries())
      if (hour === hours || !isNightly) values[i] = Math.max(values[i], read())
  }
  return values
}

/** Compares the medians of the first and the last third of the days after the warm-up. */
function curveOf({ name, unit, growthMax }, values) {
  const warm = values.slice(warmUpDays)
  const third = Math.floor(warm.length / 3)
  const [early, late] = [median(warm.slice(0, third)), median(warm.slice(-third))].map(hundredths)
  const growth = early === 0 ? 0 : Math.round(100 * (late / early - 1))
  return { name, unit, values, early, late, growth, growthMax, isLevel: growth <= growthMax }
}

function lineOf({ name, unit, values, early, late, isLevel }) {
  const most = Math.max(...values) || 1
  const bars = values.map((value) => '▁▂▃▄▅▆▇█'[Math.round((7 * value) / most)]).join('')
  return `${name.padEnd(18)}  ${bars}  ${isLevel ? 'level' : 'GROWS'}  ${early} → ${late} ${unit}`.trimEnd()
}

export async function run({ count: days = sized(30, 3), entries, directory, UsageError }) {
  if (days < warmUpDays + 3) throw new UsageError(`soak takes at least ${warmUpDays + 3} days, not --count=${days}.`)
  const time = new JumpingTime()
  const paths = ['kept', 'restarted', 'short'].map((name) => join(directory, name))
  const gauges = gaugesOf(paths)
  const sites = paths.map((path) => new Site(path, time.dateMs, entries))
  const job = sites.pop()
  const readings = []
  try {
    for (const site of sites) await site.open()
    while (readings.length < days) {
      readings.push(await liveADay(time, sites, job, gauges))
      process.stdout.write(readings.length < days ? '.' : '.\n')
      await sites[1].close()
      if (readings.length < days) await sites[1].open()
    }
    await sites[0].close()
  } finally {
    time.end()
  }
  const curves = gauges.map((gauge, i) =>
    curveOf(
      gauge,
      readings.map((values) => values[i])
    )
  )
  console.log(`${days} days, with a bar for each, on a scale from zero:\n${curves.map(lineOf).join('\n')}`)
  const lives = { busy: sites[0], quiet: sites[1], 'short runs': job }
  return {
    curves,
    limits: [
      ...curves.map(({ name, growth, growthMax }) => limit(`growth of ${name}`, growth, growthMax, '%')),
      ...Object.entries(lives).map(([name, { writeFactor }]) =>
        limit(`bytes written, ${name}`, hundredths(writeFactor), writeFactorMax, 'for each byte')
      )
    ]
  }
}
