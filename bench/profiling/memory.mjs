// Reads from more data than fits into memory. The keys are the names of npm packages, and each value is a JSON document
// with the repositories of some packages. The process has to run with a memory limit that includes the
// page cache, as in a container.

import { join } from 'node:path'
import { availableMemoryBytes } from '../../dist/lib/base/memory.js'
import { scattered } from '../support/data.mjs'
import { readRegistry, readsOf } from '../support/registry.mjs'
import { printRows } from '../support/report.mjs'
import { fillStore, openStore } from '../support/stores.mjs'
import { timedAll } from '../support/timed.mjs'
import { isTrial } from '../support/trial.mjs'

export async function run(options) {
  const { entries, valueBytes = 1000, directory, UsageError } = options
  const { names, repositories } = readRegistry(entries)
  const half = Math.floor((entries * valueBytes) / 2)
  if (availableMemoryBytes() > half && !isTrial()) {
    throw new UsageError(
      `Limit the memory to half the data: systemd-run --scope -p MemoryMax=${half} npm run bench -- memory`
    )
  }
  const documentOf = (number) => {
    let text = '['
    for (let i = number; text.length < valueBytes; i = (i + 1) % entries)
      text += `{"name":"${names.at(i)}","repository":"${repositories.at(i)}"},`
    return Buffer.from(`${text.slice(0, -1)}]`)
  }
  const store = await openStore(options, join(directory, 'db'))
  console.log(`Writing ${entries} documents …`)
  await fillStore(store, entries, (i) => [names.at(i), documentOf(scattered(i, entries))])
  await store.flush()
  const results = await timedAll(
    options,
    readsOf(store, names, (value) => value?.length >= valueBytes)
  )
  await store.close()
  printRows(results)
  return { group: 'more data than memory', results }
}
