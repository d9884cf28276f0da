// Measures the bytes that steady random overwrites cost the disk, in varve and in RocksDB. Both get the same rate of
// puts, at which their compactions keep up: a store that falls behind merges more at once, and so writes less.

import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { keyBytes, keyOf, makeRandom, makeRandomBytes } from '../support/data.mjs'
import { provide } from '../support/installed.mjs'
import { hundredths, printRows } from '../support/report.mjs'
import { fillStore, nameOf, openStore } from '../support/stores.mjs'
import { bytesIn, meter, settle } from '../support/usage.mjs'

export const peer = 'rocksdb-native'
const enginesFile = join(import.meta.dirname, '../support/engines.mjs')
const bytesPerMs = 25_000
const batchEntries = 250

/**
 * @param {Awaited<ReturnType<typeof openStore>>} store
 * @param {{ entries: number, valueBytes: number, folder: string }} options
 */
async function measure(store, { entries, valueBytes, folder }) {
  const random = makeRandom()
  const value = makeRandomBytes(random, valueBytes)
  const entryBytes = keyBytes + valueBytes
  let peakBytes = 0
  /** Resolves to the bytes of the keys and values. */
  const overwrite = async (count) => {
    const start = performance.now()
    let put = 0
    while (put < count) {
      if (put % (50 * batchEntries) === 0) peakBytes = Math.max(peakBytes, bytesIn(folder))
      put += await fillStore(store, batchEntries, () => [keyOf(random(entries)), value()])
      const aheadMs = start + (put * entryBytes) / bytesPerMs - performance.now()
      if (aheadMs > 0) await sleep(aheadMs)
    }
    return put * entryBytes
  }
  await fillStore(store, entries, (number) => [keyOf(number), value()])
  // After the load the upper levels are empty, so the first overwrites are cheaper than the later ones.
  await overwrite(entries / 2)
  const used = meter()
  const putBytes = await overwrite(entries)
  const { ms, writtenBytes } = used()
  await settle()
  return {
    putMBps: Math.round(putBytes / ms / 1000),
    written: hundredths(writtenBytes / putBytes),
    afterwards: hundredths((used().writtenBytes - writtenBytes) / (entries * entryBytes)),
    peakSpace: hundredths(peakBytes / (entries * entryBytes))
  }
}

export async function run({ entries, valueBytes = 1000, engine, directory, UsageError }) {
  if (process.platform !== 'linux') throw new UsageError('steady_writes reads /proc/self/io, which only Linux has.')
  // A trial installs nothing, and leaves out a missing store.
  const other = engine ?? (provide(peer) ? `${enginesFile}:${peer}` : undefined)
  const [results, folder] = [[], join(directory, 'store')]
  for (const [name, chosen] of Object.entries({ varve: undefined, ...(other && { [nameOf(other)]: other }) })) {
    console.log(`${name}: loading and overwriting ${entries} entries …`)
    mkdirSync(folder)
    const store = await openStore({ engine: chosen, valueBytes, UsageError }, join(folder, 'db'))
    results.push({ name, ...(await measure(store, { entries, valueBytes, folder })) })
    await store.close()
    rmSync(folder, { recursive: true })
  }
  printRows(results)
  return { valueBytes, results }
}
