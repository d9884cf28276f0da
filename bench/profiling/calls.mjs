// Measures how long each method of a database blocks the event loop. Half of the entries in the database are
// deleted: the first quarter completely, and every second one in the second half.
//
//   npm run bench -- calls
//   npm run bench -- calls --only=first,count --profile
//
// The same limit holds for synchronous and for asynchronous calls. A batch copies its operations within the call, so it
// may take half a microsecond more for each operation. The column "without varve" shows the longest gap of a bare program
// that makes the same answer, or copies the same batch (support/bare.mjs).

import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { open } from '../../dist/lib/index.js'
import { bareAnswer, bareCopy, bareEntry, bareFlag, bareKey, bareValue } from '../support/bare.mjs'
import { keyOf } from '../support/data.mjs'
import { watchGaps } from '../support/gaps.mjs'
import { printFunctions } from '../support/profile.mjs'
import { limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const limitMs = 10
const copyUs = 0.5
const spaces = sized(100_000, 100)
const value = 'v'.repeat(100)

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

/** The keys [from, to), every `step`th of them, a thousand at a time. */
async function* keysOf(from, to, step = 1) {
  for (let first = from; first < to; first += 1000 * step) {
    const keys = []
    for (let i = first; i < to && keys.length < 1000; i += step) keys.push(keyOf(i))
    yield keys
  }
}

async function fill(db, entries) {
  for await (const keys of keysOf(0, entries)) await db.batch(keys.map((key) => ({ type: 'put', key, value })))
  for (let i = 0; i < spaces; i++) {
    const put = db.space(`space ${i}`).put('key', 'value')
    if (i % 1000 === 0) await put
  }
  await db.flush()
  const quarter = Math.floor(entries / 4)
  for await (const keys of keysOf(0, quarter)) await db.batch(keys.map((key) => ({ type: 'del', key })))
  for await (const keys of keysOf(quarter * 2, entries, 2)) await db.batch(keys.map((key) => ({ type: 'del', key })))
}

async function drainNext(iterator, count) {
  for (let i = 0; i < count; i++) await iterator.next()
  await iterator.close()
}

const keysFrom = (from, count) => () => Array.from({ length: count }, (_, i) => keyOf(from + i))
const millionOf = (entries) => Math.min(1_000_000, entries / 2)

function transfer(tx) {
  for (let i = 0; i < 10; i++) tx.put(`t${i}`, value)
}

function readsOf(db, entries) {
  const live = Math.floor(entries / 4)
  const existing = Math.floor(entries / 2)
  const keys = (from) => keysFrom(from, millionOf(entries))
  return [
    { name: 'first', call: () => db.first() },
    { name: 'first again', call: () => db.first() },
    { name: 'last', call: () => db.last() },
    { name: 'last of a deleted range', call: () => db.last({ lt: keyOf(live) }) },
    { name: 'count', call: () => db.count() },
    { name: 'estimateCount', call: async () => db.estimateCount() },
    { name: 'keys().next', call: () => drainNext(db.keys(), 1000) },
    { name: 'keys({ reverse }).next', call: () => drainNext(db.keys({ reverse: true }), 1000) },
    { name: 'nextv(200_000)', call: () => db.keys().nextv(200_000), bare: () => bareAnswer(200_000, bareKey) },
    { name: 'keys().all', call: () => db.keys().all(), bare: () => bareAnswer(existing, bareKey) },
    { name: 'values().all', call: () => db.values().all(), bare: () => bareAnswer(existing, bareValue) },
    { name: 'iterator().all', call: () => db.iterator().all(), bare: () => bareAnswer(existing, bareEntry) },
    {
      name: 'for await',
      call: async () => {
        for await (const _ of db.iterator());
      }
    },
    {
      name: 'getMany',
      prepare: keys(live),
      call: (some) => db.getMany(some),
      bare: (some) => bareAnswer(some.length, bareValue)
    },
    {
      name: 'hasMany',
      prepare: keys(0),
      call: (some) => db.hasMany(some),
      bare: (some) => bareAnswer(some.length, bareFlag)
    },
    { name: 'getInto', call: () => db.getInto(keyOf(live), Buffer.alloc(value.length)) },
    {
      name: 'get, has, getEntry, ttl',
      call: () => Promise.all(['get', 'has', 'getEntry', 'ttl'].map((m) => db[m]('k')))
    }
  ]
}

function writesOf(db, entries) {
  const live = Math.floor(entries / 4)
  const keys = (from) => keysFrom(from, millionOf(entries))
  return [
    {
      name: 'put, touch, persist, del',
      call: async () => {
        await db.put('k', value, { ttl: 1000 })
        await db.touch('k', { ttl: 5000 })
        await db.persist('k')
        await db.del('k')
      }
    },
    {
      name: 'putIf, delIf, increment',
      call: async () => {
        await db.putIf('k', value, { absent: true })
        await db.delIf('k', { value })
        await db.increment('n')
      }
    },
    { name: 'decide', call: () => db.decide([keyOf(live), 'n'], () => ({ result: 1 })) },
    { name: 'transaction', call: () => db.transaction(transfer) },
    {
      name: 'transaction over a range',
      call: () =>
        db.transaction(async (tx) => {
          await tx.keys({ lt: keyOf(live + 5000) }).all()
          tx.put('t', value)
        })
    },
    {
      name: 'transaction of many writes',
      prepare: keys(2 * entries),
      call: (some) =>
        db.transaction(async (tx) => {
          for (let i = 0; i < some.length; i++) {
            tx.put(some[i], 'v')
            if (i % 1000 === 0) await new Promise(setImmediate)
          }
        })
    }
  ]
}

function batchesOf(db, entries) {
  const million = millionOf(entries)
  const bigBatch = () => keysFrom(2 * entries, million)().map((key) => ({ type: 'put', key, value }))
  return [
    { name: 'batch', prepare: bigBatch, call: (some) => db.batch(some), copied: million, bare: bareCopy },
    {
      name: 'reads beside a batch',
      prepare: bigBatch,
      call: async (some) => {
        const written = db.batch(some)
        await new Promise(setImmediate)
        await db.first()
        await drainNext(db.keys(), 10)
        db.snapshot().close()
        await Promise.all([db.put('k', value), db.get('k'), written])
      },
      copied: million
    }
  ]
}

function upkeepOf(db, entries, directory) {
  const live = Math.floor(entries / 4)
  return [
    { name: 'flush', call: () => db.flush() },
    { name: 'checkpoint', call: () => db.checkpoint(join(directory, 'checkpoint')) },
    { name: 'backup', call: () => db.backup(join(directory, 'backups')) },
    { name: 'clear({ limit })', call: () => db.clear({ limit: 100_000 }) },
    { name: 'clear({ limit, reverse })', call: () => db.clear({ limit: 100_000, reverse: true }) },
    { name: 'deleteRange', call: () => db.deleteRange({ lt: keyOf(live + 10_000) }) },
    { name: 'compact', call: () => db.compact() },
    { name: 'drain', call: () => db.drain() },
    { name: 'clear', call: () => db.clear() },
    { name: 'first of nothing', call: () => db.first() },
    { name: 'resume', call: () => db.resume() },
    { name: 'close', call: () => db.close() }
  ]
}

/**
 * The calls, in an order in which each still finds the data that it needs. `prepare` returns the argument of `call` and
 * is not measured.
 */
const callsOf = (db, entries, directory) => [
  ...readsOf(db, entries),
  ...writesOf(db, entries),
  { name: 'snapshot', call: async () => db.snapshot().close() },
  { name: 'space', call: async () => db.space('another') },
  { name: 'spaces', call: async () => db.spaces() },
  { name: 'dropSpace', call: () => db.dropSpace('space 7') },
  { name: 'stats', call: async () => db.stats() },
  { name: 'describe', call: async () => db.describe() },
  { name: 'approximateSize', call: async () => db.approximateSize() },
  ...batchesOf(db, entries),
  ...upkeepOf(db, entries, directory)
]

/** Runs the call under `watchGaps`. The result is the milliseconds of its synchronous part. */
async function watched(call, given, isProfiled = false) {
  // Otherwise V8 would collect the garbage of earlier calls while this one runs.
  collectGarbage()
  await new Promise((resolve) => setTimeout(resolve, 20))
  const work = async () => {
    const start = performance.now()
    const answer = call(given)
    const withinMs = performance.now() - start
    await answer
    return withinMs
  }
  return watchGaps(work, { keep: 1, isProfiled })
}

const columns = ['longest gap', 'processor', 'garbage', 'without varve', 'within call', 'seconds']
const row = (name, cells) =>
  name.padEnd(28) + cells.map((cell, i) => String(cell).padStart(columns[i].length + 2)).join('')

async function measure({ name, prepare, call, bare, copied = 0 }, withProfile) {
  const given = await prepare?.()
  const { result: withinMs, seconds, gaps } = await watched(call, given, withProfile)
  const bareMs = bare && (await watched(bare, await prepare?.())).gaps.maxMs
  const { cpuMs, gcMs, functions } = gaps.longest[0] ?? {}
  console.log(row(name, [gaps.maxMs, cpuMs ?? '-', gcMs ?? '-', bareMs ?? '', withinMs.toFixed(1), seconds.toFixed(3)]))
  printFunctions(functions)
  return { name, maxMs: gaps.maxMs, cpuMs, gcMs, bareMs, limitMs: limitMs + (copied * copyUs) / 1000, seconds }
}

/** The limit of a call. If a program without varve exceeds it as well, the line says so. */
function limitOf({ name, maxMs, limitMs: most, bareMs = 0 }) {
  const kept = limit(`the loop held by ${name}`, maxMs, most, 'ms')
  return bareMs > most ? { ...kept, note: `${bareMs} ms without varve` } : kept
}

export async function run({ entries, directory, only, profile }) {
  const db = await open(join(directory, 'calls'))
  await fill(db, entries)
  const results = []
  console.log(row('ms', columns))
  for (const call of callsOf(db, entries, directory)) {
    if (only === undefined || only.includes(call.name)) results.push(await measure(call, profile))
  }
  if (only !== undefined && !only.includes('close')) await db.close()
  return { results, limits: results.map(limitOf) }
}
