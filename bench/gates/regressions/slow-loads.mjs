// The slow loads: programs with the default options that delete all the time, but write so little that their databases
// count as idle. They import nothing of this checkout's varve, and each does a fixed amount of work.

import assert from 'node:assert/strict'
import { keyOf, makeRandom, makeRandomBytes, scattered } from '../../support/data.mjs'
import { sized } from '../../support/trial.mjs'

/**
 * @typedef {import('./library.mjs').Database} Database
 *
 * @typedef {object} SlowLoad
 * @property {(db: Database) => Promise<unknown>} prepare Writes the earlier data, which is then compacted.
 * @property {(db: Database, step: number) => Promise<unknown>} write
 * @property {(db: Database, step: number) => Promise<unknown>} [read] Follows each write.
 */

/** The loads outlast a short run, whose `close` would do work of its own. */
export const schedule = { steps: sized(800, 3), stepMs: 100 }

const random = makeRandom()
const noise = makeRandomBytes(random, 300)
const text = (length) => noise().toString('base64', 0, length).slice(0, length)
const times = (length, itemOf) => Array.from({ length }, (_, i) => itemOf(i))
const put = (key, value, options) => ({ type: 'put', key, value, ...options })
const del = (key) => ({ type: 'del', key })

/** Calls `write` with the items in groups. */
async function inGroups(count, itemOf, write) {
  for (let first = 0; first < count; first += 1000) await write(times(1000, (i) => itemOf(first + i)))
}

const documentCount = sized(60_000, 1000)
const anyDocument = () => keyOf(random(documentCount))

/** @param {Database} db */
const putDocuments = (db) => db.load(times(documentCount, (i) => [keyOf(i), text(300)]))

/**
 * Keeps the last measurements. Every so many steps it adds some, and deletes as many of the oldest.
 *
 * @returns {SlowLoad}
 */
function windowOf(everySteps) {
  const [kept, perStep] = [sized(300_000, 1000), 150]
  const measurement = (i) => put(keyOf(i), text(20))
  return {
    prepare: (db) => db.load(times(kept, (i) => [keyOf(i), text(20)])),
    async write(db, step) {
      if ((step + 1) % everySteps !== 0) return
      const [first, count] = [(step + 1 - everySteps) * perStep, everySteps * perStep]
      await db.batch(times(count, (i) => measurement(kept + first + i)))
      await db.batch(times(count, (i) => del(keyOf(first + i))))
    }
  }
}

/** @type {SlowLoad} */
const misses = {
  prepare: putDocuments,
  write: (db) => db.batch(times(150, () => del(`${anyDocument()}/preview`)))
}

/** @type {SlowLoad} */
const locks = {
  prepare: putDocuments,
  async write(db, step) {
    const keys = times(100, () => `${anyDocument()}/lock/${step}`)
    await db.batch(keys.map((key) => put(key, 'held')))
    await db.batch(keys.map(del))
  }
}

/** @param {Database} db */
const devicesOf = (db) => db.space('devices', { valueEncoding: 'json' })
const device = (i, seen) => put(keyOf(i), { seen, name: text(100) })

/** @type {SlowLoad} */
const indexed = {
  async prepare(db) {
    await devicesOf(db).index('seen', 'seen').ready
    await inGroups(
      documentCount,
      (i) => device(i, i - documentCount),
      (puts) => devicesOf(db).batch(puts)
    )
  },
  write: (db, step) => devicesOf(db).batch(times(40, () => device(random(documentCount), step))),
  read: async (db) => assert.equal((await devicesOf(db).index('seen').iterator({ limit: 10 }).all()).length, 10)
}

/** @type {SlowLoad} */
const queue = {
  prepare: putDocuments,
  async write(db, step) {
    await db.batch(times(100, (i) => put(`job/${random(4)}/${keyOf(100 * step + i)}`, text(30))))
    await db.batch((await db.keys({ prefix: 'job/', limit: 99 }).all()).map(del))
  },
  read: async (db) => assert.equal((await db.keys({ prefix: 'job/', limit: 1 }).all()).length, 1)
}

const elementCount = sized(100_000, 1000)

/** @type {SlowLoad} */
const list = {
  prepare: (db) =>
    inGroups(
      elementCount,
      () => text(100),
      (lines) => db.list('lines').pushMany(lines)
    ),
  async write(db) {
    await db.list('lines').pushMany(times(50, () => text(100)))
    assert.equal((await db.list('lines').shiftMany(50)).length, 50)
  }
}

const visitor = (i) => [`visitor ${scattered(i)}`, i]

/** @type {SlowLoad} */
const ranking = {
  prepare: (db) => inGroups(elementCount, visitor, (members) => db.sortedSet('recent').addMany(members)),
  async write(db, step) {
    await db.sortedSet('recent').addMany(times(40, (i) => visitor(elementCount + 40 * step + i)))
    await db.sortedSet('recent').popMinMany(40)
  },
  read: async (db) => assert.equal((await db.sortedSet('recent').range({ limit: 10 })).length, 10)
}

const tokenOf = (step, i) => `token/${scattered(100 * step + i)}`

/** @type {SlowLoad} */
const tokens = {
  prepare: putDocuments,
  async write(db, step) {
    await db.batch(times(100, (i) => put(tokenOf(step, i), text(40), { ttl: 10_000 })))
    if (step >= 20) await db.batch(times(50, (i) => del(tokenOf(step - 20, i))))
  }
}

/** @type {SlowLoad} */
const purge = {
  prepare: putDocuments,
  write: (db, step) => db.batch(times(40, (i) => del(keyOf(scattered(40 * step + i, documentCount))))),
  read: (db) => Promise.all(times(20, () => db.keys({ gte: anyDocument(), limit: 50 }).all()))
}

/** @type {Record<string, SlowLoad>} */
export const slowLoads = {
  window: windowOf(1),
  bursts: windowOf(sized(80, 2)),
  misses,
  locks,
  indexed,
  queue,
  list,
  ranking,
  tokens,
  purge
}
