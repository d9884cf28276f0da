// Three stores of orders behind the same functions, each with its default options and used as its manual shows.
// `declareIndexes` returns the functions of a second set of orders, which has a unique index of their numbers and an
// index of their customers. This file loads a store only when it is opened, because the start of a process is measured.

import { createRequire } from 'node:module'
import { resolve } from 'node:path'

async function varve(path) {
  const { open } = await import('../../../dist/lib/index.js')
  const db = await open(path, { valueEncoding: 'json' })
  const declareIndexes = async () => {
    const orders = db.space('orders', { valueEncoding: 'json' })
    const numbers = orders.index('number', ({ number }) => number, { unique: true })
    const customers = orders.index('customer', ({ customer }) => customer)
    await Promise.all([numbers.ready, customers.ready])
    return {
      add: (key, order) => orders.put(key, order),
      withNumber: (number) => numbers.get(number),
      ofCustomer: (customer) => customers.iterator({ eq: customer }).all()
    }
  }
  return {
    put: (key, order) => db.put(key, order),
    get: (key) => db.get(key),
    page: (gte, limit) => db.values({ gte, limit }).all(),
    update: (key, change) =>
      db.transaction(async (transaction) => transaction.put(key, change(await transaction.get(key)))),
    declareIndexes,
    close: () => db.close()
  }
}

async function lmdb(path) {
  const db = createRequire(import.meta.url)('lmdb').open(path, {})
  const declareIndexes = async () => {
    const orders = db.openDB('~orders')
    const numbers = db.openDB('~numbers')
    const customers = db.openDB('~customers', { dupSort: true, encoding: 'ordered-binary' })
    const add = (key, order) => {
      if (orders.doesExist(key) || numbers.doesExist(order.number)) throw new Error(`${key} exists already.`)
      orders.put(key, order)
      numbers.put(order.number, key)
      customers.put(order.customer, key)
    }
    return {
      add: (key, order) => db.transaction(() => add(key, order)),
      withNumber: async (number) => orders.get(numbers.get(number)),
      ofCustomer: async (customer) => Array.from(customers.getValues(customer), (key) => orders.get(key))
    }
  }
  return {
    put: (key, order) => db.put(key, order),
    get: async (key) => db.get(key),
    page: async (start, limit) => Array.from(db.getRange({ start, limit }), ({ value }) => value),
    update: (key, change) => db.transaction(() => db.put(key, change(db.get(key)))),
    declareIndexes,
    close: () => db.close()
  }
}

function openSqlite(path) {
  // `compare` has installed the package. Importing support/installed.mjs for its folder would slow down the start.
  const folder = resolve(import.meta.dirname, '../../../.setup/tools/sqlite')
  const Database = createRequire(`${folder}/`)('better-sqlite3')
  const db = new Database(`${path}.sqlite`)
  db.pragma('journal_mode = WAL')
  return db
}

async function sqlite(path) {
  const db = openSqlite(path)
  db.exec('CREATE TABLE IF NOT EXISTS entries (key TEXT PRIMARY KEY, json TEXT)')
  const select = (rest) => db.prepare(`SELECT json FROM ${rest}`).pluck()
  const parseAll = (texts) => texts.map((text) => JSON.parse(text))
  const declareIndexes = async () => {
    db.exec('CREATE TABLE orders (key TEXT PRIMARY KEY, number TEXT UNIQUE, customer TEXT, json TEXT)')
    db.exec('CREATE INDEX customers ON orders (customer)')
    const insert = db.prepare('INSERT INTO orders VALUES (?, ?, ?, ?)')
    const [withNumber, ofCustomer] = [select('orders WHERE number = ?'), select('orders WHERE customer = ?')]
    return {
      add: async (key, order) => insert.run(key, order.number, order.customer, JSON.stringify(order)),
      withNumber: async (number) => JSON.parse(withNumber.get(number)),
      ofCustomer: async (customer) => parseAll(ofCustomer.all(customer))
    }
  }
  const replace = db.prepare('REPLACE INTO entries VALUES (?, ?)')
  const [one, range] = [select('entries WHERE key = ?'), select('entries WHERE key >= ? ORDER BY key LIMIT ?')]
  const put = (key, order) => replace.run(key, JSON.stringify(order))
  const get = (key) => JSON.parse(one.get(key))
  const update = db.transaction((key, change) => put(key, change(get(key))))
  return {
    put: async (key, order) => put(key, order),
    get: async (key) => get(key),
    page: async (key, limit) => parseAll(range.all(key, limit)),
    update: async (key, change) => update(key, change),
    declareIndexes,
    close: async () => db.close()
  }
}

export const engines = { varve, lmdb, 'better-sqlite3': sqlite }
