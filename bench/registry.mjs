// Reads from a database with realistic keys: the names of 4.5 million npm packages, each with the address of its
// repository.

import { each, makeRandom, makeZipfian, shuffled } from './support/data.mjs'
import { readRegistry } from './support/registry.mjs'
import { printRows } from './support/report.mjs'
import { fillStore, openStore } from './support/stores.mjs'

function fill(store, { names, repositories }, random) {
  const order = shuffled(names.length, random)
  return fillStore(store, order.length, (i) => [names.at(order[i]), repositories.bytesAt(order[i])])
}

function makeWorkloads(store, registry, random) {
  const { names, repositories } = registry
  const popular = makeZipfian(names.length, random)
  const check = (value, i) => {
    if (value?.length !== repositories.sizeAt(i)) throw new Error(`${names.at(i)} has a wrong value.`)
  }
  const read = (count, inFlight, choose) => () =>
    each(count, inFlight, async () => {
      const i = choose()
      check(await store.get(names.at(i)), i)
    })
  const any = () => random(names.length)
  return {
    zipfian: read(1_000_000, 64, popular),
    'zipfian one at a time': read(500_000, 1, popular),
    uniform: read(1_000_000, 64, any),
    'uniform one at a time': read(500_000, 1, any),
    'uniform getSync': () => {
      for (let n = 0; n < 500_000; n++) {
        const i = any()
        check(store.getSync(names.at(i)), i)
      }
      return 500_000
    },
    'ranges of 100': async () => {
      for (let n = 0; n < 20_000; n++) await store.scan(names.at(any()), 100)
      return 2_000_000
    }
  }
}

async function timed(name, work) {
  const start = performance.now()
  const operations = await work()
  const perSecond = Math.round((operations / (performance.now() - start)) * 1000)
  return { name, perSecond }
}

export async function run({ entries, directory, engine, UsageError }) {
  const store = await openStore({ engine, UsageError }, `${directory}/db`)
  try {
    const registry = readRegistry(entries)
    const random = makeRandom()
    const results = [await timed('fill in batches of 1 000', () => fill(store, registry, random))]
    await store.flush()
    const workloads = makeWorkloads(store, registry, random)
    for (const [name, work] of Object.entries(workloads)) {
      if (store.getSync || !name.endsWith('getSync')) results.push(await timed(name, work))
    }
    printRows(results)
    return { engine: engine ?? 'varve', results }
  } finally {
    await store.close()
  }
}
