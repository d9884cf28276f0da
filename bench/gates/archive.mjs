// What an archive costs and what it saves. README.md describes the parts.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { open, restore } from '../../dist/lib/index.js'
import { makeRandom } from '../support/data.mjs'
import { waitFor, withNodes } from '../support/nodes.mjs'
import { floor, hundredths, limit, median, printRows } from '../support/report.mjs'
import { isTrial, sized } from '../support/trial.mjs'
import { idle } from './archive/idle.mjs'
import { rolling } from './archive/rolling.mjs'
import { configOf, startProxy, startSeaweed, startSink } from './archive/servers.mjs'

const MiB = 2 ** 20
const encryptionKey = 'ab'.repeat(32)
const remove = (path) => rmSync(path, { recursive: true, force: true })
const archiveIn = ({ url, options }, name) => ({ url: `${url}/${name}`, ...options })

/** Runs `use` from the writer's first report on. Then kills the writer, removes its directory, and returns all reports. */
async function withWriter(task, use = async () => {}) {
  const child = fork(new URL('./archive/writer.mjs', import.meta.url), [JSON.stringify(task)])
  const reports = []
  child.on('message', (report) => reports.push(report))
  const ended = once(child, 'close')
  try {
    const failed = ended.then(() => Promise.reject(new Error('The writer has ended.')))
    await Promise.race([once(child, 'message').then(() => use(reports)), failed])
  } finally {
    child.kill('SIGKILL')
    await ended
    remove(task.path)
  }
  return reports
}

async function restoredTimeMs({ url, ...options }, path) {
  await restore(url, path, options)
  const db = await open(path)
  const timeMs = Number(await db.get('time'))
  await db.close()
  remove(path)
  return timeMs
}

async function measureRates({ directory, entries, rounds }, stores) {
  const path = join(directory, 'rate')
  const runs = Object.keys(stores).map(() => [])
  for (let round = 0; round < rounds; round++) {
    const [without] = await withWriter({ path, entries })
    for (const [i, [name, store]] of Object.entries(stores).entries()) {
      const [run] = await withWriter({ path, entries, archive: archiveIn(store, `${name}-${round}`) })
      if (run.gaps + run.failures > 0) throw new Error(`The archive has not kept up: ${JSON.stringify(run)}`)
      runs[i].push({ ...run, without: without.rate, ratio: run.rate / without.rate })
    }
  }
  return Object.keys(stores).map((name, i) => {
    const all = (field) => runs[i].map((run) => run[field])
    return {
      name,
      'puts/s': Math.round(median(all('rate'))),
      'without archive': Math.round(median(all('without'))),
      ratio: hundredths(median(all('ratio'))),
      rounds: all('ratio').map(hundredths).join(' '),
      'longest lag ms': Math.max(...all('lagMs')),
      'MiB uploaded': Math.round(median(all('bytes')) / MiB)
    }
  })
}

async function measureOutage({ directory, seconds = sized(300, 0.1) }, store, name) {
  let fault
  let catchUpMs
  const proxy = await startProxy(store, () => fault, sized(20_000, 10))
  const task = { path: join(directory, name), archive: archiveIn(proxy, name), bytesPerStep: sized(20_000, 10) }
  const reports = await withWriter(task, async (reports) => {
    fault = name
    await sleep(seconds * 1000)
    fault = undefined
    const endMs = Date.now()
    const isCaughtUp = ({ timeMs, lagMs }) => timeMs - lagMs > endMs && lagMs < 1500
    while (!isCaughtUp(reports.at(-1)) && Date.now() < endMs + 120_000) await sleep(10)
    catchUpMs = Date.now() - endMs
  }).finally(proxy.stop)
  const most = (field, some = reports) => some.reduce((most, report) => Math.max(most, report[field]), 0)
  return {
    name,
    steps: reports.length,
    'longest put ms': most('putMs'),
    'MiB after a third': Math.round(most('rss', reports.slice(0, reports.length / 3)) / MiB),
    'MiB of memory': Math.round(most('rss') / MiB),
    'MiB of log': Math.round(most('logBytes') / MiB),
    'lag s': Math.round(most('lagMs') / 1000),
    gaps: most('gaps'),
    'catch-up s': hundredths(catchUpMs / 1000),
    'lost ms': reports.at(-1).timeMs - (await restoredTimeMs(archiveIn(store, name), task.path))
  }
}

/** Writes the time to a cluster, kills its leader, and later all members. Returns the last time that was acknowledged. */
async function writeUntilKilled(nodes, random) {
  let isWriting = true
  let acknowledgedMs
  const write = async (redis) => {
    const timeMs = Date.now()
    await redis.set('time', timeMs)
    acknowledgedMs = timeMs
    await sleep(5)
  }
  const isUploaded = async () =>
    /archive_state:ok\s+archive_lag_ms:\d+\s+archive_sequence:[1-9]/.test(
      await nodes.use(await nodes.leader(), (redis) => redis.info())
    )
  await nodes.use(await nodes.leader(), write)
  await waitFor('the first upload', isUploaded)
  const writing = nodes.repeat(() => isWriting, write)
  try {
    const leader = await nodes.leader()
    await nodes.kill(leader)
    nodes.start(leader)
    await nodes.whole()
    await waitFor('an upload of the new leader', isUploaded)
    await sleep(sized(2000 + random(5000), 10))
  } finally {
    isWriting = false
    await writing
  }
  await nodes.killAll('SIGKILL')
  return acknowledgedMs
}

const lossOutcome = (name, title, losses) => ({
  rows: [{ name, 'median ms': median(losses), 'worst ms': Math.max(...losses) }],
  limits: [limit(title, Math.max(...losses), 2000, 'ms')]
})

const parts = {
  async rate(request) {
    const rows = await measureRates(request, { S3: request.sink })
    return { rows, limits: [floor('puts with an archive', rows[0].ratio, 0.85, 'of the rate without')] }
  },
  async stores(request) {
    const { sink, directory, realStore } = request
    const encrypted = { ...sink, options: { ...sink.options, encryptionKey } }
    const stores = { encrypted, directory: { url: pathToFileURL(directory).href }, SeaweedFS: await realStore() }
    return { rows: await measureRates(request, stores), limits: [] }
  },
  async loss({ directory, count = sized(10, 1), realStore }) {
    const [path, archive, random] = [join(directory, 'loss'), archiveIn(await realStore(), 'loss'), makeRandom()]
    const task = { path, archive: { ...archive, restoreIfMissing: true }, bytesPerStep: sized(20_000, 10) }
    const losses = []
    for (let kill = 0; kill < count; kill++) {
      const reports = await withWriter(task, () => sleep(sized(2000 + random(1000), 10)))
      losses.push(reports.at(-1).timeMs - (await restoredTimeMs(archive, path)))
    }
    return lossOutcome('lost writes', 'writes lost with the directory', losses)
  },
  async cluster({ directory, count = sized(10, 1), realStore }) {
    const [path, random, { url, options }] = [join(directory, 'cluster'), makeRandom(), await realStore()]
    const losses = []
    for (let kill = 0; kill < count; kill++) {
      const store = { url: `${url}/cluster-${kill}`, options }
      const config = configOf(store, { encryption_key: encryptionKey, base_every: '5s' })
      mkdirSync(path)
      const lastMs = await withNodes(path, (nodes) => writeUntilKilled(nodes, random), { config, mayElect: true })
      remove(path)
      losses.push(lastMs - (await restoredTimeMs({ url: store.url, ...options, encryptionKey }, path)))
    }
    return lossOutcome('lost writes of a cluster', 'writes lost with all members', losses)
  },
  async outage(request) {
    const store = await request.realStore()
    const rows = await Promise.all(['down', 'slow', '503'].map((name) => measureOutage(request, store, name)))
    // The log also has the entries of the memtables.
    const bounds = { 'MiB of log': 512 + 64, 'MiB of memory': 512, 'catch-up s': 60, 'lost ms': 2000 }
    const limitsOf = (row) => Object.entries(bounds).map(([unit, most]) => limit(row.name, row[unit], most, unit))
    return { rows, limits: rows.flatMap(limitsOf) }
  },
  idle,
  rolling
}

export async function run({ only = ['rate', 'stores', 'loss', 'cluster'], flags, UsageError, ...request }) {
  const unknown = only.find((name) => !Object.hasOwn(parts, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(parts).join(', ')}, not ${unknown}.`)
  const sink = await startSink()
  let seaweed
  const realStore = async () => {
    if (!isTrial()) seaweed ??= await startSeaweed()
    return seaweed ?? sink
  }
  const outcome = { results: [], limits: [] }
  try {
    for (const name of only) {
      const { rows, limits } = await parts[name]({
        ...request,
        rounds: Number(flags.rounds ?? sized(5, 1)),
        sink,
        realStore
      })
      printRows(rows)
      outcome.results.push(...rows)
      outcome.limits.push(...limits)
    }
    return outcome
  } finally {
    sink.stop()
    await seaweed?.stop()
  }
}
