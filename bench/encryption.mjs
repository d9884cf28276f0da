// Gets, scans and puts with and without `encryptionKey`, beside lmdb with its `encryptionKey`. `entries` is the number of
// small values. The stores take turns, and the median of the rounds counts.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { open as openLmdb } from 'lmdb'
import { open } from '../dist/lib/index.js'
import { each, keyOf, makeRandom, makeValues, scattered } from './support/data.mjs'
import { floor, hundredths, median, printRows } from './support/report.mjs'
import { sized } from './support/trial.mjs'

const encryptionKey = Buffer.alloc(32, 'not a secret')
const scanEntries = 1000

/** Without the block cache, each read takes its blocks from the page cache, and decrypts them. */
const varveWith = (options) => async (path, isCached) => {
  const db = await open(path, { valueEncoding: 'buffer', blockCacheBytes: isCached ? 2 ** 30 : 0, ...options })
  return {
    put: (key, value) => db.put(key, value),
    get: (key) => db.getSync(key),
    scan: (gte) => db.iterator({ gte, limit: scanEntries }).all(),
    settle: () => db.compact(),
    close: () => db.close()
  }
}

const stores = {
  plain: varveWith({}),
  encrypted: varveWith({ encryptionKey }),
  'lmdb, encrypted': async (path) => {
    const db = openLmdb({ path, encoding: 'binary', mapSize: 8 * 2 ** 30, encryptionKey })
    return {
      put: (key, value) => db.put(key, value),
      get: (key) => db.get(key),
      scan: (start) => [...db.getRange({ start, limit: scanEntries })],
      settle: () => db.flushed,
      close: () => db.close()
    }
  }
}

async function rateOf(count, work) {
  const start = performance.now()
  await work()
  return (1000 * count) / (performance.now() - start)
}

/** Returns the operations a second of each workload. */
async function measure(openStore, path, count, valueBytes) {
  const random = makeRandom()
  const nextValue = makeValues(random, valueBytes)
  const keyAt = (i) => keyOf(scattered(i, count))
  const rates = {}
  let store = await openStore(path, false)
  const put = (i) => store.put(keyAt(i), nextValue())
  const get = () => {
    for (let i = 0; i < count; i++) store.get(keyAt(i))
  }
  // lmdb commits each of these by itself, which takes much longer.
  const singles = Math.ceil(count / 20)
  rates['puts, one at a time'] = await rateOf(singles, () => each(singles, 1, put))
  rates['puts, 64 in flight'] = await rateOf(count, () => each(count, 64, put))
  await store.settle()
  rates['uncached gets'] = await rateOf(count, get)
  const scans = Math.ceil(count / scanEntries)
  rates['uncached scans'] = await rateOf(count, () => each(scans, 1, (i) => store.scan(keyOf(i * scanEntries))))
  await store.close()
  store = await openStore(path, true)
  for (let i = 0; i < 2; i++) get()
  rates['cached gets'] = await rateOf(count, get)
  await store.close()
  rmSync(path, { recursive: true })
  return rates
}

export async function run({ entries, directory }) {
  const results = []
  for (const [valueBytes, count] of [
    [100, entries],
    [16_000, Math.ceil(entries / 25)]
  ]) {
    const rounds = Object.fromEntries(Object.keys(stores).map((name) => [name, []]))
    for (let round = 0; round < sized(5, 1); round++) {
      for (const [name, openStore] of Object.entries(stores))
        rounds[name].push(await measure(openStore, join(directory, 'store'), count, valueBytes))
    }
    for (const workload of Object.keys(rounds.plain[0])) {
      const medians = Object.entries(rounds).map(([name, all]) => [
        name,
        Math.round(median(all.map((one) => one[workload])))
      ])
      const rates = Object.fromEntries(medians)
      results.push({
        name: `${workload}, ${valueBytes} bytes`,
        ...rates,
        ratio: hundredths(rates.encrypted / rates.plain)
      })
    }
  }
  printRows(results)
  const leastOf = (name) => (name.startsWith('cached') ? 0.95 : 0.75)
  return { results, limits: results.map(({ name, ratio }) => floor(name, ratio, leastOf(name), 'of the plain rate')) }
}
