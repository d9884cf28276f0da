// The workloads of support/comparison.mjs with any size of values, on varve or another store, each for a given time.
// The last line of the output is the result as JSON, as `picture` reads it.

import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { groupOfSize } from '../support/comparison.mjs'
import { each, keyBytes, keyOf, makeRandom, makeValues, scattered } from '../support/data.mjs'
import { fillStore, nameOf, openStore } from '../support/stores.mjs'
import { defaultSeconds, timed } from '../support/timed.mjs'

/** Each of these workloads begins with an empty store, and writes distinct keys. */
function writes(value) {
  let written = 0
  const next = () => keyOf(scattered(written++))
  const durable = (store) => store.putDurable && (() => store.putDurable(next(), value()))
  return {
    'fillrandom.c64': (store) => ({ inFlight: 64, work: () => store.put(next(), value()) }),
    'fillseq.c1': (store) => ({ work: () => store.put(keyOf(written++), value()) }),
    'fillsync.c1': (store) => ({ work: durable(store) }),
    'fillsync.c64': (store) => ({ inFlight: 64, work: durable(store) }),
    fillbatch1000: (store) => ({ calls: 1, weight: 1000, work: () => fillStore(store, 1000, () => [next(), value()]) })
  }
}

function expect(bytes, expected) {
  if (bytes !== expected) throw new Error(`The store returned ${bytes} bytes instead of ${expected}.`)
}

function reads({ entries, valueBytes, random, value }) {
  const any = () => keyOf(random(entries))
  const get = (store) => async () => expect((await store.get(any()))?.length, valueBytes)
  const range = (store, weight, start, limit = weight) => ({
    calls: Math.ceil(1000 / weight),
    weight,
    work: async () => expect(await store.scan(start(), limit), weight * (keyBytes + valueBytes))
  })
  const near = () => keyOf(random(entries - 200))
  const getSync = (store) => () => {
    for (let i = 0; i < 1000; i++) expect(store.getSync(any())?.length, valueBytes)
  }
  const target = Buffer.alloc(valueBytes)
  const getInto = (store) => () => {
    for (let i = 0; i < 1000; i++) expect(store.getInto(any(), target), valueBytes)
  }
  const getMany = (store) => async () => {
    const keys = []
    while (keys.length < 100) keys.push(any())
    expect((await store.getMany(keys))[99]?.length, valueBytes)
  }
  return {
    'get.c1': (store) => ({ calls: 1000, work: get(store) }),
    'get.c64': (store) => ({ inFlight: 64, work: get(store) }),
    getSync: (store) => ({ calls: 1, weight: 1000, work: store.getSync && getSync(store) }),
    getInto: (store) => ({ calls: 1, weight: 1000, work: store.getInto && getInto(store) }),
    getMany100: (store) => ({ weight: 100, work: getMany(store) }),
    'getmiss.c64': (store) => ({
      inFlight: 64,
      work: async () => expect((await store.get(`${any()}x`))?.length, undefined)
    }),
    scanall: (store) => range(store, entries, () => '0', Number.POSITIVE_INFINITY),
    range100: (store) => range(store, 100, near),
    range10: (store) => range(store, 10, near),
    'ycsbA.c16': (store) => ({
      inFlight: 16,
      work: () => (random(2) === 0 ? store.put(any(), value()) : store.get(any()))
    })
  }
}

async function withStore(options, use) {
  const folder = join(options.directory, 'store')
  mkdirSync(folder)
  const store = await openStore(options, join(folder, 'db'))
  try {
    await use(store)
  } finally {
    await store.close()
    rmSync(folder, { recursive: true })
  }
}

export async function run(options) {
  const { entries, valueBytes = 1000, seconds = defaultSeconds, only, engine } = options
  const random = makeRandom()
  const value = makeValues(random, valueBytes)
  const row = { engine: nameOf(engine), n: entries, val: valueBytes, seconds, node: process.version }
  const results = []
  const measure = async (name, workload) => {
    if (!workload.work) return
    const { perSecond, gapMs } = await timed(seconds, workload)
    results.push({ name, perSecond, gapMs })
    Object.assign(row, { [name]: perSecond, [`${name}.gap_max_ms`]: gapMs })
    console.log(`${name.padEnd(16)} ${String(perSecond).padStart(9)} per second, longest gap ${gapMs} ms`)
  }
  const chosen = (workloads) => Object.entries(workloads).filter(([name]) => only?.includes(name) ?? true)
  for (const [name, workload] of chosen(writes(value)))
    await withStore(options, (store) => measure(name, workload(store)))
  const reading = chosen(reads({ entries, valueBytes, random, value }))
  if (reading.length > 0) {
    await withStore(options, async (store) => {
      await fillStore(store, entries, (i) => [keyOf(scattered(i, entries)), value()])
      await store.flush()
      await each(entries, 64, (i) => store.get(keyOf(i)))
      for (const [name, workload] of reading) {
        await measure(name, workload(store)).catch((error) => {
          // Some stores throw for an absent key.
          if (engine === undefined) throw error
          console.log(`${name} has failed: ${error.message}`)
        })
      }
    })
  }
  console.log(JSON.stringify(row))
  return { ...row, group: groupOfSize(entries, valueBytes), results }
}
