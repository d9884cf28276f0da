// Reads from a database with realistic keys: the names of 4.5 million npm packages, each with the address of its
// repository.

import { join } from 'node:path'
import { scattered } from './support/data.mjs'
import { readRegistry, readsOf } from './support/registry.mjs'
import { printRows } from './support/report.mjs'
import { fillStore, openStore } from './support/stores.mjs'
import { timedAll } from './support/timed.mjs'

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
    const results = await timedAll(options, readsOf(store, names, isRight))
    printRows(results)
    return { results }
  } finally {
    await store.close()
  }
}
