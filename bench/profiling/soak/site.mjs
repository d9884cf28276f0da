// The database of a web site, and its work in one hour. Keys are new all the time, but after two days as much data
// expires, is deleted or is evicted as is written.

import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { open } from '../../../dist/lib/index.js'
import { keyOf, makeRandom } from '../../support/data.mjs'

export const hourMs = 3_600_000
const dayMs = 24 * hourMs
/** Memtables and tables are small, so that a month has as many compactions as with much more data. */
const sizes = { memtableBytes: 1 << 20, tableBytes: 1 << 20, blockCacheBytes: 4 << 20, historyBytes: 2 << 20 }

/** Values are parts of it. A larger one would hide a growth of the memory. */
const pool = createHash('shake128', { outputLength: 1 << 20 }).digest()

const times = (count, make) => Array.from({ length: Math.ceil(count) }, (_, i) => make(i))

export class Site {
  #path
  #clock
  /** The number of live orders. All other amounts follow from it. */
  #orders
  #random = makeRandom()
  #hour = 0
  #db
  #feed
  #following
  #token = 'now'
  #errors = []
  #lastChanged
  /** The bytes of the writes of all closed runs, and those that flushes and compactions have written. */
  #bytes = { put: 0, written: 0 }

  constructor(path, clock, orders) {
    this.#path = path
    this.#clock = clock
    this.#orders = orders
  }

  async open() {
    const events = {
      'background-error': ({ error }) => this.#errors.push(error),
      flush: ({ bytes }) => (this.#bytes.written += bytes),
      compaction: ({ bytesWritten }) => (this.#bytes.written += bytesWritten)
    }
    this.#db = await open(this.#path, { ...sizes, clock: this.#clock, valueEncoding: 'buffer', events })
    const orders = this.#orderSpace()
    await orders.index('customer', 'customer').ready
    await orders.index('mail', 'mail', { unique: true }).ready
    await this.#db.stream('events').group('mailers').create()
    this.#feed = orders.changes({ since: this.#token })
    this.#following = this.#follow().catch((error) => this.#errors.push(error))
  }

  #orderSpace() {
    return this.#db.space('orders', { valueEncoding: 'json' })
  }

  async #follow() {
    for await (const { key } of this.#feed) this.#lastChanged = key
  }

  /** Throws if background work or the feed has failed. */
  async close() {
    // A feed that lags in each short run would fall out of the history.
    const mark = `end of hour ${this.#hour}`
    await this.#orderSpace().del(mark, { sync: true })
    for (let polls = 0; this.#lastChanged !== mark && polls < 60_000; polls++) await sleep(1)
    this.#token = this.#feed.token
    this.#feed.close()
    await this.#following
    this.#bytes.put += this.#db.stats().writes.payloadBytes
    await this.#db.close()
    if (this.#errors.length > 0) throw this.#errors[0]
    if (this.#lastChanged !== mark) throw new Error('The feed of the orders has not caught up.')
  }

  /** What flushes and compactions have written for each byte of the writes. REQUIRES: the database is closed. */
  get writeFactor() {
    return this.#bytes.written / this.#bytes.put
  }

  /** Writes just so much that this second does not count as quiet. */
  stayBusy() {
    return this.#db.put('status', this.#value(sizes.memtableBytes / 64))
  }

  drain() {
    return this.#db.drain()
  }

  async workForAnHour() {
    const count = Math.ceil(this.#orders / 48)
    const first = this.#hour++ * count
    for (const work of [this.#sessions, this.#queues, this.#caches, this.#indexes, this.#reports])
      await work.call(this, first, count)
  }

  #value(bytes) {
    const start = this.#random(pool.length - bytes)
    return pool.subarray(start, start + bytes)
  }

  // Most sessions last for hours. A few users stay logged in for a year, and renew that.
  async #sessions(first, count) {
    const sessions = this.#db.space('sessions')
    const ttl = () => hourMs * 2 ** this.#random(6)
    await Promise.all(times(count, (i) => sessions.put(keyOf(first + i), this.#value(500), { ttl: ttl() })))
    await Promise.all(
      times(count / 50, (i) => sessions.put(`upload ${first + i}`, this.#value(12_000), { ttl: ttl() }))
    )
    await sessions.put(`remembered ${this.#random(20)}`, this.#value(500), { ttl: 365 * dayMs })
    await Promise.all(times(count, () => sessions.get(keyOf(this.#random(first + count)))))
    const fieldsFrom = (start) => times(count, (i) => [keyOf(start + i), this.#value(50)])
    await sessions.hash('devices').setMany(fieldsFrom(first), { ttl: dayMs })
    await sessions.hash(`cart ${first}`).setMany(fieldsFrom(0))
    await sessions.touch(`cart ${first}`, { ttl: ttl() })
  }

  // Each queue has a backlog of some hours.
  async #queues(first, count) {
    const [jobs, delayed, events] = [this.#db.list('jobs'), this.#db.sortedSet('delayed'), this.#db.stream('events')]
    await Promise.all(times(count, () => jobs.push(this.#value(300))))
    await delayed.addMany(times(count, (i) => [keyOf(first + i), first + i]))
    const trim = { maxSize: 6 * count }
    await Promise.all(times(count, () => events.add({ body: this.#value(100) }, { trim })))
    const mailers = events.group('mailers')
    const taken = await mailers.consumer('worker').read({ limit: count })
    await mailers.acknowledgeMany(taken.map(({ id }) => id))
    if (this.#hour <= 6) return
    await jobs.shiftMany(count)
    await delayed.deleteMany(times(count, (i) => keyOf(first - 6 * count + i)))
  }

  async #caches(first, count) {
    const pages = this.#db.space('pages', { maxBytes: 200 * this.#orders })
    const read = async (key) => (await pages.get(key)) ?? pages.put(key, this.#value(this.#random(20) ? 800 : 8000))
    await Promise.all(times(count, (i) => read(`/page/${i % 2 === 0 ? this.#random(count) : first + i}`)))
    await pages.hash(`/list/${first}`).setMany(times(count, (i) => [keyOf(i), this.#value(50)]))
  }

  // Old orders go by turns one by one and as a range.
  async #indexes(first, count) {
    const orders = this.#orderSpace()
    const orderOf = (id) => ({
      customer: this.#random(count),
      mail: `${id}@example.com`,
      note: this.#value(90).toString('hex')
    })
    await Promise.all(times(count, (i) => orders.put(keyOf(first + i), orderOf(first + i))))
    await this.#db.transaction(async (tx) => {
      const inside = tx.space(orders)
      inside.put(keyOf(first), { ...(await inside.get(keyOf(first))), isPaid: true })
    })
    await orders.query({ where: { customer: this.#random(count) } })
    const old = first - 48 * count
    if (old < 0) return
    if (this.#hour % 4 === 0) await orders.deleteRange({ lt: keyOf(old + count) })
    else if (this.#hour % 4 !== 3) await Promise.all(times(count, (i) => orders.del(keyOf(old + i))))
  }

  // A report reads a snapshot, follows the changes for a moment, and fills a space that is dropped an hour later.
  async #reports(first, count) {
    const [orders, snapshot] = [this.#orderSpace(), this.#db.snapshot()]
    const feed = orders.changes({ since: snapshot.sequence, follow: false })
    const keys = await orders.keys({ snapshot, limit: Math.ceil(count / 4) }).all()
    await feed.next()
    feed.close()
    snapshot.close()
    await this.#db.space(`report ${first}`).batch(keys.map((key) => ({ type: 'put', key, value: this.#value(100) })))
    await this.#db.dropSpace(`report ${first - count}`)
  }
}
