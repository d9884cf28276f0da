// Gets, scans and puts with and without `encryptionKey`, beside lmdb with its `encryptionKey`. `entries` is the number of
// small values. The stores take short turns, because the speed of a machine varies, and the median of the turns counts.

import { join } from 'node:path'
import { open as openLmdb } from 'lmdb'
import { open } from '../../dist/lib/index.js'
import { each, keyOf, makeRandom, makeValues, scattered } from '../support/data.mjs'
import { floor, hundredths, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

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

const turns = sized(20, 1)
const turnMs = sized(50, 1)

/** Repeats `step`, which makes `count` operations, for one turn. Returns the operations a second. */
async function rateOf(count, step) {
  const start = performance.now()
  let steps = 0
  do await step(steps++)
  while (performance.now() - start < turnMs)
  return (1000 * steps * count) / (performance.now() - start)
}

/** Returns a row for each workload. */
async function measure(directory, count, valueBytes) {
  const nextValue = makeValues(makeRandom(), valueBytes)
  const names = Object.keys(stores)
  const openAll = (isCached) =>
    Promise.all(names.map((name, i) => stores[name](join(directory, `${valueBytes}-${i}`), isCached)))
  let position = 0
  const nextKey = () => keyOf(scattered(position++ % count, count))
  const puts = (store, total, inFlight) => each(total, inFlight, () => store.put(nextKey(), nextValue()))
  const gets = (store, total) => {
    for (let i = 0; i < total; i++) store.get(nextKey())
  }
  const rows = []
  const compare = async (workload, operations, step) => {
    const rates = names.map(() => [])
    for (let turn = 0; turn < turns; turn++) {
      // A store also pays for the flushes of the one before it, so the order changes.
      for (const i of turn % 2 === 0 ? [0, 1, 2] : [1, 0, 2])
        rates[i].push(await rateOf(operations, (n) => step(opened[i], n)))
    }
    const row = Object.fromEntries(names.map((name, i) => [name, Math.round(median(rates[i]))]))
    rows.push({ name: `${workload}, ${valueBytes} bytes`, ...row, ratio: hundredths(row.encrypted / row.plain) })
  }

  let opened = await openAll(true)
  for (const store of opened) {
    await puts(store, count, 1000)
    await store.settle()
    for (let i = 0; i < 2; i++) gets(store, count)
  }
  await compare('cached gets', 100, (store) => gets(store, 100))
  for (const store of opened) await store.close()
  opened = await openAll(false)
  await compare('uncached gets', 100, (store) => gets(store, 100))
  const scanned = Math.min(scanEntries, count)
  await compare('uncached scans', scanned, (store, n) => store.scan(keyOf((n * scanned) % (count - scanned + 1))))
  await compare('puts, one at a time', 16, (store) => puts(store, 16, 1))
  await compare('puts, 64 in flight', 256, (store) => puts(store, 256, 64))
  for (const store of opened) await store.close()
  return rows
}

export async function run({ entries, directory }) {
  const results = [
    ...(await measure(directory, entries, 100)),
    ...(await measure(directory, Math.ceil(entries / 25), 16_000))
  ]
  printRows(results)
  const leastOf = (name) => (name.startsWith('cached') ? 0.95 : 0.75)
  return { results, limits: results.map(({ name, ratio }) => floor(name, ratio, leastOf(name), 'of the plain rate')) }
}
