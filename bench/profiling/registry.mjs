// Reads from a database with realistic keys: the names of 4.5 million npm packages, each with the address of its
// repository. The first gets after the load find few of their blocks in the cache of the store.

import { join } from 'node:path'
import { scattered } from '../support/data.mjs'
import { readRegistry, readsOf } from '../support/registry.mjs'
import { printRows } from '../support/report.mjs'
import { fillStore, openStore } from '../support/stores.mjs'
import { counted } from '../support/timed.mjs'
import { sized } from '../support/trial.mjs'

const firstGets = sized(200_000, 200)
const gets = sized(3_000_000, 1000)
const ranges = sized(50_000, 10)

/** Runs all workloads in this order, because each one fills the cache for the next. */
async function measure({ zipfian, uniform, range100 }) {
  return [
    { name: 'zipfian.first', ...(await counted({ ...zipfian, calls: firstGets })) },
    { name: 'uniform.first', ...(await counted({ ...uniform, calls: firstGets })) },
    { name: 'zipfian', ...(await counted({ ...zipfian, calls: gets })) },
    { name: 'uniform', ...(await counted({ ...uniform, calls: gets })) },
    { name: 'range100', ...(await counted({ ...range100, calls: ranges })) }
  ]
}

export async function run(options) {
  const { names, repositories } = readRegistry(options.entries)
  const entryOf = (number) => [names.at(number), repositories.bytesAt(number)]
  const store = await openStore(options, join(options.directory, 'db'))
  try {
    console.log(`Writing ${names.length} entries …`)
    // With smaller batches in random order, a B-tree would take many minutes.
    await fillStore(store, names.length, (i) => entryOf(scattered(i, names.length)), 100_000)
    await store.flush()
    const isRight = (value, number) => value?.length === repositories.sizeAt(number)
    const all = await measure(readsOf(store, names, isRight))
    const results = all.filter(({ name }) => options.only?.includes(name) ?? true)
    printRows(results)
    return { group: 'real keys', results }
  } finally {
    await store.close()
  }
}
