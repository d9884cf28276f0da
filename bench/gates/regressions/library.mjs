// The programs that use the library. They import nothing of this checkout's varve, and each does a fixed amount of work.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, get } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  each,
  keyOf,
  makeOrders,
  makeRandom,
  makeRandomBytes,
  makeValues,
  makeZipfian,
  scattered
} from '../../support/data.mjs'
import { sized } from '../../support/trial.mjs'

/**
 * @typedef {import('../../../lib/index.ts').Database<any, any>} Database
 *
 * @typedef {object} LibraryProgram
 * @property {object} options Those of `open`.
 * @property {(db: Database) => Promise<unknown>} [prepare] Writes the earlier data, in a process that is not measured.
 * @property {boolean} [isCold] The earlier data is not in the page cache.
 * @property {number} [starts] How many processes call `run`, one after another.
 * @property {(db: Database, calls: import('./calls.mjs').Calls, start: number) => Promise<unknown>} run
 */

const random = makeRandom()

/**
 * @param {number} count
 * @param {(index: number) => [key: unknown, value: unknown]} entryOf
 */
function* entries(count, entryOf) {
  for (let i = 0; i < count; i++) yield entryOf(i)
}

/**
 * Returns an unrelated call, which writes and reads a key in a space of its own.
 *
 * @param {Database} db
 */
function heartbeatOf(db) {
  const status = db.space('status', { valueEncoding: 'json' })
  return () => status.put('alive', Date.now()).then(() => status.get('alive'))
}

/**
 * Starts a web shop that counts the requests of each route. Its checkout asks another route for the postage.
 *
 * @param {Database} db
 */
async function startShop(db) {
  const [products, orders, hits] = ['products', 'orders', 'hits'].map((name) => db.space(name))
  const routes = {
    product: (id) => products.get(id),
    postage: () => sleep(15, 5),
    checkout: (id, order) =>
      db.transaction(async (tx) => {
        const { price } = await tx.space(products).get(id)
        const total = price + (await ask('postage'))
        tx.space(orders).put(order, { id, total })
        return total
      })
  }
  const server = createServer(async (request, response) => {
    const [, route, ...args] = request.url.split('/')
    await hits.increment(route)
    response.end(JSON.stringify(await routes[route](...args)))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const ask = async (path) =>
    json((await once(get(`http://127.0.0.1:${server.address().port}/${path}`), 'response'))[0])
  return { server, ask, products, orders }
}

const productCount = 1000

/** @type {LibraryProgram} */
const web = {
  options: { valueEncoding: 'json' },
  prepare: (db) => db.space('products').load(entries(productCount, (i) => [String(i), { price: 100 }])),
  async run(db, calls) {
    const { server, ask, products, orders } = await startShop(db)
    const popular = makeZipfian(productCount, random)
    const customers = { perSecond: 100, seconds: sized(3, 0.1) }
    const buy = async (order) => {
      const id = popular()
      await ask(`product/${id}`)
      await ask(`checkout/${id}/${order}`)
    }
    // The price of the most popular product follows the demand during a short sale.
    const sale = async () => {
      await sleep(sized(1000, 0))
      await calls.arriving({ perSecond: 100, seconds: sized(0.8, 0.02) }, (i) => products.put('0', { price: 20 + i }))
    }
    await calls.beside(heartbeatOf(db), () => Promise.all([calls.arriving(customers, buy), sale()]))
    assert.equal((await orders.keys().all()).length, customers.perSecond * customers.seconds)
    server.close()
  }
}

const logs = { hosts: sized(120, 3), hours: 72, perHour: 12, bytes: 1000 }

/** @param {number} index counts the log entries of all hosts in the order of their time */
const logKeyOf = (index) => [`host-${index % logs.hosts}`, Math.floor(index / logs.hosts)]

/** @type {LibraryProgram} */
const cron = {
  options: { keyEncoding: 'ordered', valueEncoding: 'buffer' },
  starts: sized(4, 2),
  prepare(db) {
    const value = makeRandomBytes(random, logs.bytes)
    return db.load(entries(logs.hosts * logs.hours * logs.perHour, (i) => [logKeyOf(i), value()]))
  },
  async run(db, calls, start) {
    const [value, count] = [makeValues(random, logs.bytes), logs.hosts * logs.perHour]
    const oldest = (start + 1) * logs.perHour
    const collect = async () => {
      await each(count, 16, (i) => db.put(logKeyOf((logs.hours + start) * count + i), value()))
      await each(logs.hosts, 1, (i) => db.deleteRange({ gte: [`host-${i}`, 0], lt: [`host-${i}`, oldest] }))
    }
    await calls.beside(() => db.get(['settings']), collect)
    assert.deepEqual(await db.keys({ limit: 1 }).all(), [['host-0', oldest]])
  }
}

const sessionCount = sized(50_000, 100)

/** @type {LibraryProgram} */
const quiet = {
  options: { valueEncoding: 'buffer' },
  prepare(db) {
    const value = makeValues(random, 500)
    return each(sessionCount, 64, (i) => db.put(keyOf(i), value(), { ttl: 86_400_000 }))
  },
  run(db, calls) {
    const visit = async (i) => {
      const key = keyOf(random(sessionCount))
      await db.put(key, await db.get(key), { ttl: 86_400_000 })
      await db.put(`token:${i}`, Buffer.from(key), { ttl: 1000 })
    }
    const serve = () => calls.arriving({ perSecond: 2, seconds: sized(6, 0.5) }, visit)
    return calls.beside(() => db.get('settings'), serve, 200)
  }
}

/** @type {LibraryProgram} */
const jobs = {
  options: { durability: 'sync', valueEncoding: 'json' },
  async run(db, calls) {
    const [waiting, done, order, count] = [db.list('waiting'), db.space('done'), makeOrders(random), sized(4000, 20)]
    const work = async () => {
      await each(count, 8, (id) => waiting.push({ ...order(), id }))
      await each(count, 8, async () => done.put(keyOf((await waiting.shift()).id), true, { ttl: 3_600_000 }))
    }
    await calls.beside(heartbeatOf(db), work)
    assert.equal((await done.keys().all()).length, count)
  }
}

const album = { count: sized(300, 10), bytes: 400_000 }

/** @type {LibraryProgram} */
const photos = {
  options: { valueEncoding: 'buffer' },
  starts: 2,
  prepare(db) {
    const photo = makeRandomBytes(random, album.bytes)
    return each(album.count, 4, (i) => db.put(keyOf(scattered(i)), photo()))
  },
  run(db, calls, start) {
    const [photo, captions] = [makeRandomBytes(random, album.bytes), db.space('captions', { valueEncoding: 'json' })]
    const uploads = album.count / 2
    const visit = async (i) => {
      const [old, added] = [0, album.count].map((first) => keyOf(scattered(first + start * uploads + i)))
      await db.put(added, photo())
      await captions.put(added, { title: `Photo ${i}` })
      assert.equal((await db.get(old)).length, album.bytes)
      if (i % 3 === 0) await db.del(old)
    }
    return calls.beside(heartbeatOf(db), () => each(uploads, 4, visit))
  }
}

const indexingStarts = 3

/**
 * `close` finishes a build that needs up to four seconds, and soon cancels one that needs over eight. Choose a count far
 * from these times. Near them, the speed of the machine decides how often the build starts and how long `close` waits.
 *
 * @param {number} orderCount
 * @returns {LibraryProgram}
 */
const indexing = (orderCount) => ({
  options: { valueEncoding: 'json' },
  starts: indexingStarts,
  prepare(db) {
    const order = makeOrders(random)
    return db.load(entries(orderCount, (i) => [keyOf(i), order()]))
  },
  async run(db, calls, start) {
    const bySku = db.index('sku', (order) => order.items.map(({ sku }) => sku))
    const isLast = start === indexingStarts - 1
    await calls.beside(heartbeatOf(db), () => (isLast ? bySku.ready : sleep(sized(200, 0))))
    if (isLast) assert.ok(await bySku.get((await db.get(keyOf(0))).items[0].sku))
  }
})

const orderIndexes = { placedAt: 'placedAt', email: 'customer.email', byState: ['state', 'placedAt'] }
const firstQueryOrders = sized(50_000, 100)

/** @type {LibraryProgram} */
const firstQuery = {
  options: { valueEncoding: 'json' },
  starts: 2,
  async prepare(db) {
    const order = makeOrders(random)
    const entryOf = (i) => [keyOf(scattered(i)), { ...order(), placedAt: i, state: i % 10 === 0 ? 'open' : 'done' }]
    await db.load(entries(firstQueryOrders, entryOf))
    for (const [name, fields] of Object.entries(orderIndexes)) await db.index(name, fields).ready
    await db.compact()
  },
  run(db, calls) {
    const orders = db.withIndexes(orderIndexes)
    const firstOf = async (query) => (await orders.query({ ...query, limit: 20 }))[0][1]
    const showPages = async () => {
      const oldest = await firstOf({ orderBy: 'placedAt' })
      assert.equal(oldest.placedAt, 0)
      assert.equal((await firstOf({ orderBy: 'placedAt', reverse: true })).placedAt, firstQueryOrders - 1)
      assert.equal((await firstOf({ where: { byState: { prefix: ['open'] } }, orderBy: 'byState' })).placedAt, 0)
      assert.ok((await orders.count({ where: { email: oldest.customer.email } })) > 0)
    }
    return calls.beside(heartbeatOf(db), showPages)
  }
}

/** @type {LibraryProgram} */
const importing = {
  options: { valueEncoding: 'buffer' },
  run(db, calls) {
    const [value, count, batchSize] = [makeValues(random, 200), sized(300_000, 1000), 500]
    const update = () => ({ type: 'put', key: keyOf(random(count)), value: value() })
    return calls.beside(heartbeatOf(db), async () => {
      assert.equal(await db.load(entries(count, (i) => [keyOf(scattered(i, count)), value()])), count)
      await each(count / batchSize, 1, () => db.batch(Array.from({ length: batchSize }, update)))
    })
  }
}

/** @type {LibraryProgram} */
const cache = {
  options: { valueEncoding: 'buffer' },
  run(db, calls) {
    const pages = db.space('pages', { maxBytes: sized(20e6, 1e5) })
    const [render, popular] = [makeValues(random, 2000), makeZipfian(200_000, random)]
    const visit = async () => {
      const key = `/page/${popular()}`
      if ((await pages.get(key)) === undefined) await pages.put(key, render(), { ttl: 3_600_000 })
    }
    return calls.beside(heartbeatOf(db), () => each(sized(100_000, 200), 16, visit))
  }
}

const documentCount = sized(200_000, 200)

/** @type {LibraryProgram} */
const cold = {
  options: { valueEncoding: 'buffer' },
  isCold: true,
  prepare(db) {
    const value = makeRandomBytes(random, 1000)
    return db.load(entries(documentCount, (i) => [keyOf(i), value()]))
  },
  run(db, calls) {
    const read = async (i) => {
      const key = keyOf(random(documentCount))
      assert.ok(i % 20 === 0 ? (await db.values({ gte: key, limit: 20 }).all())[0] : await db.get(key))
    }
    return calls.beside(heartbeatOf(db), () => each(documentCount / 20, 32, read))
  }
}

/** @type {Record<string, LibraryProgram>} */
export const libraryPrograms = {
  web,
  cron,
  quiet,
  jobs,
  photos,
  index: indexing(sized(12_000, 100)),
  large_index: indexing(sized(240_000, 200)),
  first_query: firstQuery,
  import: importing,
  cache,
  cold
}
