// Writes many entries in random order, in batches of 500, and measures how evenly they are accepted.
// With `--only=load` it compares such batches with `db.load` instead.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { keyOf, makeRandom, makeValues, scattered } from '../support/data.mjs'
import { GapWatch } from '../support/gaps.mjs'
import { floor, hundredths, limit, median, printRows } from '../support/report.mjs'
import { fillStore, openStore } from '../support/stores.mjs'
import { sized } from '../support/trial.mjs'

const batchEntries = 500

const ways = {
  async batches(db, entries) {
    let batch = []
    for (const [key, value] of entries) {
      if (batch.push({ type: 'put', key, value }) < batchEntries) continue
      await db.batch(batch)
      batch = []
    }
    await db.batch(batch, { sync: true })
  },
  load: (db, entries) => db.load(entries)
}

/** `seconds`: until all entries are on disk. `settledSeconds`: until no compaction is due. */
async function measure(write, { entries, valueBytes, directory }) {
  const value = makeValues(makeRandom(), valueBytes)
  function* unsorted() {
    for (let i = 0; i < entries; i++) yield [keyOf(scattered(i, entries)), value()]
  }
  const path = join(directory, 'db')
  const db = await open(path, { valueEncoding: 'buffer' })
  const watch = new GapWatch()
  const [start, usage] = [performance.now(), process.cpuUsage()]
  await write(db, unsorted())
  const seconds = (performance.now() - start) / 1000
  await db.drain()
  const settledSeconds = (performance.now() - start) / 1000
  const { user, system } = process.cpuUsage(usage)
  const { maxMs } = await watch.stop()
  const count = await db.count()
  await db.close()
  rmSync(path, { recursive: true })
  if (count !== entries) throw new Error(`The database has ${count} of ${entries} entries.`)
  return { seconds, settledSeconds, processorSeconds: (user + system) / 1e6, longestGapMs: maxMs }
}

async function compareLoad(options) {
  const rounds = { batches: [], load: [] }
  for (let round = 0; round < Number(options.flags.rounds ?? sized(3, 1)); round++)
    for (const [name, write] of Object.entries(ways)) rounds[name].push(await measure(write, options))
  const results = Object.entries(rounds).map(([name, all]) => {
    const medians = Object.keys(all[0]).map((figure) => [figure, hundredths(median(all.map((one) => one[figure])))])
    return { name, ...Object.fromEntries(medians) }
  })
  printRows(results)
  const [batches, load] = results
  const limits = [
    floor('speed of load, as a multiple of batches', hundredths(batches.seconds / load.seconds), 2),
    limit('longest gap of load', load.longestGapMs, 20, 'ms')
  ]
  return { results, limits }
}

export async function run(options) {
  if (options.only?.includes('load')) return compareLoad(options)
  const { entries, valueBytes, directory } = options
  const value = makeValues(makeRandom(), valueBytes)
  const store = await openStore(options, join(directory, 'db'))
  const watch = new GapWatch()
  const start = performance.now()
  const counts = []
  for (let first = 0; first < entries; first += batchEntries) {
    await fillStore(store, batchEntries, (i) => [keyOf(scattered(first + i, entries)), value()])
    while (counts.length <= (performance.now() - start) / 1000) {
      if (counts.length % 10 === 0) console.log(`${first} of ${entries} entries`, ...counts.slice(-10))
      counts.push(0)
    }
    counts[counts.length - 1] += batchEntries
  }
  const mean = Math.round(entries / ((performance.now() - start) / 1000))
  const gaps = await watch.stop()
  await store.close()
  const worst = Math.min(mean, ...counts.slice(0, -1))
  console.log(`${mean} entries per second, ${worst} in the worst second. The longest gaps:`)
  console.table(gaps.longest, ['ms', 'atMs', 'gcMs', 'cpuMs', 'waitingMs', 'blockedMs', 'stolenMs'])
  const limits = [
    floor('worst second, as a share of the mean', hundredths(worst / mean), 0.25),
    limit('longest gap', gaps.maxMs, 20, 'ms')
  ]
  return { mean, counts, gaps, limits }
}
