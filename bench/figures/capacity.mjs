// Shows that memory does not limit the size of a database. Each shape of data is written, overwritten, killed, opened,
// read and verified in a container with little memory, with the default options. One database at a time is on the disk.

import { readdirSync, rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { Ended, withContainer, withProcess } from '../support/contained.mjs'
import { hundredths, limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { bytesIn } from '../support/usage.mjs'

/**
 * `readsMax` limits the disk reads of a get: a filter, an index and a block, and one more for a large value. With small
 * entries, the filters of the upper levels do not fit into the cache either.
 *
 * `shares` has the share of the entries that each round overwrites. The first round fills the upper levels, or makes
 * enough garbage that value files are rewritten. A second round measures the write factor, which would take too long for
 * small entries.
 */
const shapes = {
  '1kb': { entries: 20_000_000, keyBytes: 16, valueBytes: 1000, readsMax: 3, shares: [1 / 2, 1 / 8] },
  '16b': { entries: 300_000_000, keyBytes: 16, valueBytes: 16, readsMax: 3.5, readsGoal: 3, shares: [1 / 8] },
  '5kb': {
    entries: 2_000_000,
    keyBytes: 90,
    valueBytes: 5000,
    hasLargeValues: true,
    readsMax: 4,
    shares: [3 / 8, 3 / 8]
  }
}
const steps = new URL('capacity/process.mjs', import.meta.url)
const gets = { first: sized(1000, 20), later: sized(20_000, 100), latest: sized(20_000, 100) }
/** A backup needs as much disk space again, so larger databases get none. */
const backupBytesMax = 4e9
const progressMs = 5000

const entryBytesOf = ({ keyBytes, valueBytes }) => keyBytes + valueBytes
/** The number of entries that take about so many bytes of a memtable. */
const entriesIn = (shape, bytes) => Math.ceil(bytes / (entryBytesOf(shape) + 64))
const secondsOf = ({ ms }) => hundredths(ms / 1000)

/** Calls a step for the positions from `start` to `end`, or until the time is over. Returns the position reached. */
async function advance({ shape, path, say }, child, step, { start, end, seconds = Number.POSITIVE_INFINITY }) {
  const began = performance.now()
  let [position, saidAt, peakDiskBytes] = [start, began, 0]
  await child.call('mark')
  do {
    const next = Math.min(end, position + entriesIn(shape, 32e6))
    await child.call(step, { start: position, end: next })
    position = next
    if (performance.now() - saidAt < progressMs) continue
    saidAt = performance.now()
    peakDiskBytes = Math.max(peakDiskBytes, bytesIn(path))
    const percent = Math.floor((100 * (position - start)) / (end - start))
    say(`${step} ${percent} %, at most ${child.peakBytes() >> 20} MiB of memory`)
  } while (position < end && performance.now() - began < 1000 * seconds)
  const used = await child.call('drain')
  const factor = hundredths(used.writtenBytes / ((position - start) * entryBytesOf(shape)))
  const perSecond = Math.round((1000 * (position - start)) / used.ms)
  const cost = `${hundredths(used.cpuUs / (position - start))} µs of processor time each`
  say(`${step} of ${position - start} entries: ${perSecond} a second, ${cost}, and a write factor of ${factor}`)
  peakDiskBytes = Math.max(peakDiskBytes, bytesIn(path))
  return { ...used, position, isWhole: position === end, factor, perSecond, peakDiskBytes }
}

/** Each round of overwrites begins and ends with no compaction due, so its bytes include all that it has caused. */
async function writeAndKill(part, child) {
  const { shape, path, shares, seconds } = part
  await child.call('open', { path, shape })
  const load = await advance(part, child, 'load', { start: 0, end: shape.entries })
  const rounds = []
  for (const share of shares) {
    const start = rounds.at(-1)?.position ?? 0
    const end = start + Math.ceil(share * shape.entries)
    rounds.push(await advance(part, child, 'overwrite', { start, end, seconds }))
  }
  const [first, second] = rounds
  const last = rounds.at(-1)
  const isSteady = first.isWhole && second?.hasRewrittenData
  const acknowledged = last.position + Math.min(Math.ceil(shape.entries / 10), entriesIn(shape, 100e6))
  const issued = acknowledged + Math.min(1000, Math.ceil(shape.entries / 10))
  await child.call('overwriteAndDie', { start: last.position, end: acknowledged, issued }).catch((error) => {
    if (!(error instanceof Ended && error.cause === 'SIGKILL')) throw error
  })
  const figures = {
    loadsPerSecond: load.perSecond,
    overwritesPerSecond: last.perSecond,
    overwrittenPercent: hundredths((100 * last.position) / shape.entries),
    firstWriteFactor: first.factor,
    writeFactor: isSteady ? second.factor : undefined,
    peakDiskMB: Math.round(Math.max(...[load, ...rounds].map(({ peakDiskBytes }) => peakDiskBytes)) / 1e6)
  }
  return { written: { acknowledged, issued }, figures }
}

async function recover({ shape, path }, child, written) {
  const opened = await child.call('open', { path, shape })
  await child.call('mark')
  await child.call('check', { ...written, count: Math.min(gets.latest, written.acknowledged), isLatest: true })
  // The gets of the next process must not share the disk with compactions, whose reads would count as theirs.
  await child.call('rest')
  await child.call('close')
  return { openAfterKillMs: Math.round(opened.ms) }
}

async function read({ shape, path, container }, child, written) {
  const opened = await child.call('open', { path, shape })
  const measure = async (count) => {
    const before = container?.diskReads()
    const { ms, readBytes, filters } = await child.call('check', { ...written, count })
    const reads = container && hundredths((container.diskReads() - before) / count)
    const us = Math.round((1000 * ms) / count)
    return { reads, filters: hundredths(filters / count), bytes: Math.round(readBytes / count), us }
  }
  const first = await measure(gets.first)
  const { reads, filters, bytes, us } = await measure(gets.later)
  const [files, diskBytes] = [readdirSync(path).length, bytesIn(path)]
  const backup = diskBytes > backupBytesMax ? undefined : await child.call('backup', `${path}-backup`)
  await child.call('close')
  return {
    files,
    diskMB: Math.round(diskBytes / 1e6),
    openMs: Math.round(opened.ms),
    firstGetReads: first.reads,
    getReads: reads,
    getFilters: filters,
    getBytes: bytes,
    getUs: us,
    backupSeconds: backup && secondsOf(backup)
  }
}

/** Each stage has a new process, and begins with an empty page cache. */
async function measure(part) {
  const peaks = {}
  const stage = (name, work) => {
    part.container?.dropPageCache()
    part.say(name)
    return withProcess(part.container, steps, async (child) => {
      const result = await work(child)
      peaks[`${name}MiB`] = Math.ceil(child.peakBytes() / 2 ** 20)
      // A later stage may fail, and these figures have taken long.
      part.say(`${name} has ended with at most ${peaks[`${name}MiB`]} MiB of memory: ${JSON.stringify(result)}`)
      return result
    })
  }
  const { written, figures } = await stage('writing', (child) => writeAndKill(part, child))
  const recovered = await stage('recovering', (child) => recover(part, child, written))
  const reads = await stage('reading', (child) => read(part, child, written))
  const verifySeconds = secondsOf(await stage('verifying', (child) => child.call('verify', part.path)))
  const peakMiB = Math.max(...Object.values(peaks))
  return { ...figures, ...recovered, ...reads, verifySeconds, ...peaks, peakMiB }
}

/** The small sizes come first, so that a fault shows early. */
function partsOf({ only = Object.keys(shapes), flags, directory, UsageError }) {
  if (process.platform !== 'linux') throw new UsageError('capacity needs the control groups of Linux.')
  const unknown = only.find((name) => !Object.hasOwn(shapes, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(shapes).join(', ')}, not ${unknown}.`)
  const percents = (flags.percent ?? sized('10,100', '100')).split(',').map(Number)
  if (!percents.every((percent) => percent >= 0.1 && percent <= 700))
    throw new UsageError(`--percent takes numbers from 0.1 to 700, such as 10,100, not ${flags.percent}.`)
  const parts = percents.flatMap((percent) =>
    only.map((name) => {
      const { readsMax, readsGoal, shares, ...shape } = shapes[name]
      shape.entries = sized(Math.round((shape.entries * percent) / 100), 1000)
      return { name: `${name}, ${percent} %`, shape, readsMax, readsGoal, shares }
    })
  )
  const neededBytes = 1.5 * Math.max(...parts.map(({ shape }) => shape.entries * entryBytesOf(shape)))
  const { bavail, bsize } = statfsSync(directory)
  if (bavail * bsize < neededBytes)
    throw new UsageError(`${directory} needs ${Math.ceil(neededBytes / 1e9)} GB free. Use --directory or --percent.`)
  return parts
}

/** Prints a column for each part, because there are many figures. */
function print(results) {
  const figures = Object.keys(results[0]).filter((figure) => figure !== 'name')
  const rowOf = (figure) => Object.fromEntries(results.map((result) => [result.name, result[figure] ?? '']))
  console.table(Object.fromEntries(figures.map((figure) => [figure, rowOf(figure)])))
}

export async function run(options) {
  const { memoryMiB = 256, seconds = 900, directory, save, UsageError } = options
  if (!(seconds > 0)) throw new UsageError('--seconds takes a positive number.')
  const [results, limits, start] = [[], [], performance.now()]
  for (const { name, shape, readsMax, readsGoal, shares } of partsOf(options)) {
    const say = (text) => console.log(`${Math.round((performance.now() - start) / 1000)} s  ${name}: ${text}`)
    const path = join(directory, 'db')
    const figures = await withContainer({ memoryBytes: memoryMiB * 2 ** 20, directory, UsageError }, (container) =>
      measure({ shape, path, shares, seconds, container, say })
    )
    for (const made of [path, `${path}-backup`]) rmSync(made, { recursive: true, force: true })
    results.push({ name, ...shape, ...figures })
    if (figures.getReads !== undefined)
      limits.push(limit(`disk reads of a get, ${name}`, figures.getReads, readsMax, '', readsGoal))
    print(results)
    save({ memoryMiB, results, limits })
  }
  return { memoryMiB, results, limits }
}
