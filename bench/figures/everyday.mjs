// What applications do every day: they store objects, read pages of them, change them in transactions, find them
// through indexes, and start processes. Each workload finds the store as the ones before have left it.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { scattered } from '../support/data.mjs'
import { hundredths, median, printRows } from '../support/report.mjs'
import { engineOf } from '../support/stores.mjs'
import { counted } from '../support/timed.mjs'
import { sized } from '../support/trial.mjs'

const ownStore = { url: new URL('everyday/stores.mjs', import.meta.url).href, name: 'varve' }
const processFile = join(import.meta.dirname, 'everyday/process.mjs')
const pageLength = 50
const ordersOfCustomer = 10
const starts = sized(9, 1)

const keyOf = (number) => `order:${String(number).padStart(8, '0')}`

/** An order of about 350 bytes of JSON. */
const orderOf = (number, customers) => ({
  number: `2026-${number}`,
  customer: `customer-${number % customers}`,
  status: 'open',
  createdAt: 1_780_000_000_000 + 1009 * number,
  cents: 500 + (number % 20_000),
  delivery: { street: `Station Road ${number % 200}`, city: 'Riverside', postcode: String(20_000 + (number % 7000)) },
  lines: [1, 2, 3].map((count) => ({ article: `a-${(17 * number + count) % 4000}`, count, price: 4.95 * count }))
})

function expect(holds) {
  if (!holds) throw new Error('The store has returned a wrong result.')
}

function objectWorkloads(store, entries) {
  const any = (i, count = entries) => keyOf((7919 * i) % count)
  const ship = (order) => ({ ...order, status: 'shipped' })
  const put = (number) => store.put(keyOf(number), orderOf(number, entries))
  const page = async (i) => expect((await store.page(any(i, entries - pageLength), pageLength)).length === pageLength)
  return {
    'object.put': { calls: entries, inFlight: 64, work: (i) => put(scattered(i, entries)) },
    'object.get': { calls: entries, work: async (i) => expect((await store.get(any(i))).cents > 0) },
    'object.page': { calls: Math.floor(entries / pageLength), work: page },
    'object.transaction': { calls: Math.floor(entries / 4), inFlight: 64, work: (i) => store.update(any(i), ship) }
  }
}

function indexWorkloads(orders, entries) {
  const customers = Math.floor(entries / 2 / ordersOfCustomer)
  const count = customers * ordersOfCustomer
  const one = async (i) => expect((await orders.withNumber(`2026-${(7919 * i) % count}`)).cents > 0)
  const ten = async (i) =>
    expect((await orders.ofCustomer(`customer-${(7919 * i) % customers}`)).length === ordersOfCustomer)
  return {
    'index.put': {
      calls: count,
      inFlight: 64,
      work: (i) => orders.add(keyOf(scattered(i, count)), orderOf(i, customers))
    },
    'index.unique': { calls: count, work: one },
    'index.ten': { calls: 2 * customers, work: ten }
  }
}

function startsPerSecond({ url, name }, path) {
  const times = Array.from({ length: starts }, () => {
    const start = performance.now()
    execFileSync(process.execPath, [processFile, url, name, path, keyOf(1)], { stdio: 'inherit' })
    return performance.now() - start
  })
  return hundredths(1000 / median(times))
}

export async function run(options) {
  const { entries, directory, only } = options
  const engine = options.engine === undefined ? ownStore : await engineOf(options)
  const path = join(directory, 'db')
  const store = await (await import(engine.url)).engines[engine.name](path)
  const all = []
  const measure = async (workloads) => {
    for (const [name, workload] of Object.entries(workloads)) all.push({ name, ...(await counted(workload)) })
  }
  try {
    await measure(objectWorkloads(store, entries))
    await measure(indexWorkloads(await store.declareIndexes(), entries))
  } finally {
    await store.close()
  }
  all.push({ name: 'process', perSecond: startsPerSecond(engine, path) })
  const results = all.filter(({ name }) => only?.includes(name) ?? true)
  printRows(results)
  return { group: 'objects and indexes', results }
}
