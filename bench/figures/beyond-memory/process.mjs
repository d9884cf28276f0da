// The workloads of `beyond_memory`, which run on one store under the limit of memory.

import { makeRandom, makeZipfian } from '../../support/data.mjs'
import { Dataset } from '../../support/dataset.mjs'
import { fillStore, openStore } from '../../support/stores.mjs'
import { meter, settle } from '../../support/usage.mjs'

let store
/** @type {Dataset} */
let data
/** @type {import('../../support/dataset.mjs').Shape} */
let shape
const random = makeRandom()
const versions = [0, 1]

const any = () => random(shape.entries)
const get = async (number) => data.check(number, await store.get(data.key(number)), versions)
const put = (number) => store.put(data.key(number), data.value(number, random(2)))

async function getMany() {
  const numbers = Array.from({ length: 100 }, any)
  const values = await store.getMany(numbers.map((number) => data.key(number)))
  for (const [i, number] of numbers.entries()) data.check(number, values[i], versions)
}

async function getAbsent() {
  const key = `${data.key(any())}x`
  if (await store.get(key)) throw new Error(`The store has returned a value for the absent key ${key}.`)
}

async function scan(count) {
  const bytes = await store.scan(data.key(random(shape.entries - count)), count)
  if (bytes !== count * (shape.keyBytes + shape.valueBytes))
    throw new Error(`The store has returned ${bytes} bytes for ${count} entries.`)
}

/** A call of `work` counts as `weight` operations. */
function workloads() {
  const popular = makeZipfian(shape.entries, random)
  const scanEntries = Math.min(100_000, shape.entries >> 1)
  return {
    overwrites: { inFlight: 64, work: () => put(any()) },
    'gets.c1': { work: () => get(any()) },
    'gets.c64': { inFlight: 64, work: () => get(any()) },
    getMany: { weight: 100, work: getMany },
    absent: { inFlight: 64, work: getAbsent },
    ranges: { inFlight: 16, work: () => scan(20) },
    scans: { weight: scanEntries, work: () => scan(scanEntries) },
    popular: { inFlight: 64, work: () => get(popular()) },
    mixed: { inFlight: 64, work: () => (random(2) === 0 ? get : put)(popular()) }
  }
}

/** @param {() => Promise<number>} run resolves to the number of its operations */
async function measured(run) {
  const used = meter()
  const count = await run()
  const { ms, cpuUs, readBytes, writtenBytes } = used()
  const each = (sum) => Number((sum / count).toPrecision(3))
  const perSecond = Math.round((1000 * count) / ms)
  return { perSecond, cpuUs: each(cpuUs), readBytes: each(readBytes), writtenBytes: each(writtenBytes) }
}

/** @param {{ engine?: string, path: string, shape: import('../../support/dataset.mjs').Shape }} options */
export async function open(options) {
  shape = options.shape
  data = new Dataset(shape)
  store = await openStore({ engine: options.engine, valueBytes: shape.valueBytes, exceedsMemory: true }, options.path)
}

/** The load is in the order of the keys, because a B-tree would need hours for a random order. */
export const load = () =>
  measured(() => fillStore(store, shape.entries, (number) => [data.key(number), data.value(number, 0)]))

/** Lets the compactions end, also the postponed ones, so that the next workload has the disk to itself. */
export async function rest() {
  await store.flush()
  await settle()
}

/** @param {{ name: string, seconds: number }} options */
export function run({ name, seconds }) {
  const { work, inFlight = 1, weight = 1 } = workloads()[name]
  return measured(async () => {
    const end = performance.now() + 1000 * seconds
    let calls = 0
    const caller = async () => {
      do {
        await work()
        calls++
      } while (performance.now() < end)
    }
    await Promise.all(Array.from({ length: inFlight }, caller))
    return calls * weight
  })
}
