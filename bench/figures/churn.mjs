// Fills a store in random order, then overwrites as many entries at random, without a requested compaction. Measures the
// bytes of all write calls of the process (Linux only), the largest size of the directory, and the most resident memory.
// The values cannot be compressed, so the figures show only how often the store copies them.

import { join } from 'node:path'
import { keyBytes, keyOf, makeRandom, makeRandomBytes, scattered } from '../support/data.mjs'
import { hundredths, limit, printRows } from '../support/report.mjs'
import { fillStore, openStore } from '../support/stores.mjs'
import { sized } from '../support/trial.mjs'
import { bytesIn, bytesWritten, settle } from '../support/usage.mjs'

/**
 * By the size of the values. Those for 1 KB are below the figures of RocksDB. `space` takes the bytes of the data.
 * Level 0, the output of its merge and the log do not shrink with the data, so they decide the size of a small database.
 */
const bounds = {
  1000: { filling: 4.5, overwriting: 4.5, space: (bytes) => hundredths(1.6 + 700e6 / bytes), spaceGoal: 2 },
  16000: { filling: 2.2, overwriting: 2.8, space: () => 1.5 }
}

export async function run(options) {
  const { entries, valueBytes = 16_000, directory, engine, UsageError } = options
  if (process.platform !== 'linux') throw new UsageError('churn reads /proc/self/io, which only Linux has.')
  const random = makeRandom()
  const value = makeRandomBytes(random, valueBytes)
  const liveBytes = entries * (keyBytes + valueBytes)
  const store = await openStore(options, join(directory, 'db'))
  const phase = async (name, numberOf) => {
    const [before, start] = [bytesWritten(), performance.now()]
    let most = 0
    const entryOf = (i) => {
      if (i % Math.ceil(entries / 200) === 0) most = Math.max(most, bytesIn(directory))
      return [keyOf(numberOf(i)), value()]
    }
    await fillStore(store, entries, entryOf, Math.ceil(250_000 / valueBytes))
    await store.flush()
    await settle({ quietMs: sized(8000, 20) })
    const [written, space, peakSpace] = [bytesWritten() - before, bytesIn(directory), most].map((bytes) =>
      hundredths(bytes / liveBytes)
    )
    const seconds = Math.round((performance.now() - start) / 1000)
    const peakResidentMB = Math.round((1024 * process.resourceUsage().maxRSS) / 1e6)
    const row = { name, seconds, written, space, peakSpace, peakResidentMB }
    printRows([row])
    return row
  }
  const filling = await phase('filling', (i) => scattered(i, entries))
  const overwriting = await phase('overwriting', () => random(entries))
  await store.close()
  const bound = engine === undefined ? bounds[valueBytes] : undefined
  const limits = bound && [
    limit('write amplification, filling', filling.written, bound.filling, ''),
    limit('write amplification, overwriting', overwriting.written, bound.overwriting, ''),
    limit('largest directory per live byte', overwriting.peakSpace, bound.space(liveBytes), '', bound.spaceGoal)
  ]
  return { liveBytes, results: [filling, overwriting], limits }
}
