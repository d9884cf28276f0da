// Writes many entries in random order, in batches of 500, and measures how evenly they are accepted.

import { join } from 'node:path'
import { keyOf, makeRandom, makeValues, scattered } from './support/data.mjs'
import { GapWatch } from './support/gaps.mjs'
import { floor, hundredths, limit } from './support/report.mjs'
import { fillStore, openStore } from './support/stores.mjs'

const batchEntries = 500

export async function run(options) {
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
