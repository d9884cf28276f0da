// Reads from more data than fits into memory. The keys are the names of npm packages, and each value is a JSON document
// with the repositories of some packages. The process has to run with a memory limit that includes the
// page cache, as in a container.

import { join } from 'node:path'
import { availableMemoryBytes } from '../dist/lib/base/memory.js'
import { makeRandom, makeZipfian, scattered } from './support/data.mjs'
import { readRegistry } from './support/registry.mjs'
import { printRows } from './support/report.mjs'
import { fillStore, openStore } from './support/stores.mjs'
import { timed } from './support/timed.mjs'

export async function run(options) {
  const { entries, valueBytes = 1000, seconds = 5, directory, UsageError } = options
  const { names, repositories } = readRegistry(entries)
  const half = Math.floor((entries * valueBytes) / 2)
  if (availableMemoryBytes() > half) {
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
  const random = makeRandom()
  const any = () => random(entries)
  const get = (choose) => async () => {
    if (!((await store.get(names.at(choose())))?.length >= valueBytes)) throw new Error('A document is missing.')
  }
  const workloads = {
    '(warming)': { inFlight: 64, calls: 256, work: get(any) },
    zipfian: { inFlight: 64, calls: 1024, work: get(makeZipfian(entries, random)) },
    uniform: { inFlight: 64, calls: 1024, work: get(any) },
    'ranges of 100': { weight: 100, work: () => store.scan(names.at(any()), 100) }
  }
  const results = []
  for (const [name, workload] of Object.entries(workloads)) results.push({ name, ...(await timed(seconds, workload)) })
  await store.close()
  printRows(results)
  return { results }
}
