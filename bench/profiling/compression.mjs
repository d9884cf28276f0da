// Compares databases with each value of the option `compression`. The tables do not fit into the block cache, but into
// the page cache of the operating system. So most reads have to verify a block, and decompress it if necessary.
//
// For each kind of data, all databases are filled first. They are then read in turn, three times, and the best time of
// each counts.

import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { each, keyOf, makeOrders, makeRandom, makeRandomBytes, shuffled } from '../support/data.mjs'
import { fileBytes, hundredths, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const rounds = sized(3, 1)
const choices = ['none', 'lz4', 'zstd']
const options = { valueEncoding: 'buffer', blockCacheBytes: 16 << 20 }
function makeDocuments(random) {
  const order = makeOrders(random)
  return () => Buffer.from(JSON.stringify(order()))
}

const kinds = [
  { name: 'documents of 1 KB', share: 1, make: makeDocuments },
  { name: 'random values of 100 bytes', share: 5, make: makeRandomBytes }
]

/** The time of an operation in microseconds. */
async function timeOf(operations, work) {
  const start = performance.now()
  await work()
  return hundredths(((performance.now() - start) * 1000) / operations)
}

async function fill(path, compression, entries, make) {
  const random = makeRandom()
  const [value, order] = [make(random), shuffled(entries, random)]
  const db = await open(path, { ...options, compression })
  const row = { put: await timeOf(entries, () => each(entries, 64, (i) => db.put(keyOf(order[i]), value()))) }
  row.compact = await timeOf(entries, () => db.compact())
  row.megabytes = hundredths(fileBytes(path, '.sst') / 1e6)
  return { db, row }
}

async function read(db, entries) {
  const random = makeRandom(54321)
  const any = () => keyOf(random(entries))
  const reads = Math.min(entries, 100_000)
  const getSync = await timeOf(reads, () => {
    for (let i = 0; i < reads; i++) db.getSync(any())
  })
  const get = await timeOf(reads, () => each(reads, 1, () => db.get(any())))
  const seeks = reads / 10
  const range10 = await timeOf(seeks, () => each(seeks, 1, () => db.iterator({ gte: any(), limit: 10 }).all()))
  const scan = await timeOf(entries, async () => {
    const iterator = db.iterator()
    while ((await iterator.nextv(1000)).length > 0);
    await iterator.close()
  })
  return { getSync, get, range10, scan }
}

export async function run({ entries, directory }) {
  const results = []
  for (const [number, { name, share, make }] of kinds.entries()) {
    const filled = []
    for (const choice of choices)
      filled.push(await fill(join(directory, `${number}-${choice}`), choice, entries * share, make))
    for (let round = 0; round < rounds; round++) {
      for (const { db, row } of filled) {
        for (const [figure, time] of Object.entries(await read(db, entries * share)))
          row[figure] = Math.min(row[figure] ?? time, time)
      }
    }
    for (const { db } of filled) await db.close()
    results.push(...filled.map(({ row }, i) => ({ name: `${name}, ${choices[i]}`, ...row })))
  }
  console.log('Microseconds for each operation, or each entry of a scan or compaction:')
  printRows(results)
  return { results }
}
