// Measures queries for the 10 nearest of 100 000 vectors (`--entries`) with warm caches and default options, in the library
// and by FT.SEARCH. `--only` chooses among library, server and kvrocks. The last needs its path in KVROCKS_PROGRAM.

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { open } from '../../dist/lib/index.js'
import { serving, spawnVarve } from '../../scripts/support/servers.mjs'
import { each, makeRandom } from '../support/data.mjs'
import { startKvrocks } from '../support/kvrocks.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const dimensions = 384
const vectorBytes = 4 * dimensions
const wanted = 10
/** Each is a field, of whose values a query asks for one. */
const filters = { half: 2, tenth: 10, hundredth: 100 }
/** Kvrocks builds a graph, which is slow. It is measured with the vectors that it takes in this time. */
const kvrocksLoadMs = sized(60_000, 500)

const random = makeRandom(1)
const tagsOf = (i) => Object.fromEntries(Object.entries(filters).map(([name, count]) => [name, `t${i % count}`]))

function newVector() {
  const vector = []
  while (vector.length < dimensions) vector.push((random(2e6) - 1e6) / 1e6)
  return vector
}

/** The first calls warm the caches. */
async function medianMs(call) {
  const times = []
  for (let i = -sized(10, 0); i < sized(31, 1); i++) {
    const startMs = performance.now()
    await call()
    if (i >= 0) times.push(performance.now() - startMs)
  }
  return hundredths(median(times))
}

const rateOf = (vectors, ms) => hundredths((vectors * vectorBytes) / ms / 1e6)

/** `search` resolves to the number of its results. */
async function rowOf(name, vectors, search, fields = Object.keys(filters)) {
  const msWith = (field) =>
    medianMs(async () => {
      const found = await search(field)
      if (found !== wanted) throw new Error(`${name} found ${found} neighbours instead of ${wanted}.`)
    })
  const ms = await msWith(undefined)
  const row = { name, vectors, ms, 'GB/s': rateOf(vectors, ms) }
  for (const field of fields) row[`ms, filter of ${100 / filters[field]} %`] = await msWith(field)
  return row
}

async function memcpy(vectors) {
  const [from, to] = [1, 2].map((fill) => Buffer.alloc(Math.min(vectors, 500_000) * vectorBytes, fill))
  const ms = await medianMs(() => to.set(from))
  return { name: 'memcpy', vectors: from.length / vectorBytes, ms, 'GB/s': rateOf(from.length / vectorBytes, ms) }
}

async function library(entries, directory) {
  const db = await open(directory, { valueEncoding: 'json' })
  try {
    await db.index('vector', 'vector', { vector: { dimensions, metric: 'cosine' } }).ready
    for (const field of Object.keys(filters)) await db.index(field, field).ready
    await each(entries, 64, (i) => db.put(`doc:${i}`, { ...tagsOf(i), vector: newVector() }))
    await db.drain()
    return await rowOf('library, JSON', entries, async (field) => {
      const nearest = { index: 'vector', vector: newVector() }
      return (await db.query({ nearest, where: field && { [field]: 't0' }, limit: wanted })).length
    })
  } finally {
    await db.close()
  }
}

async function overRedis(name, server, port, { entries, loadMs = Number.POSITIVE_INFINITY, fields, bits = 32 }) {
  const newBytes = () => Buffer.from(new (bits === 32 ? Float32Array : Float64Array)(newVector()).buffer)
  const redis = new Redis(port, '127.0.0.1', { protocol: 2 })
  try {
    const tags = Object.keys(filters).map((field) => `${field} TAG`)
    const schema = `${tags.join(' ')} v VECTOR HNSW 6 TYPE FLOAT${bits} DIM ${dimensions} DISTANCE_METRIC COSINE`
    await redis.call('FT.CREATE', ...`docs ON HASH PREFIX 1 doc: SCHEMA ${schema}`.split(' '))
    let loaded = 0
    for (const endMs = performance.now() + loadMs; loaded < entries && performance.now() < endMs;)
      await each(Math.min(50, entries - loaded), 50, () => {
        const i = loaded++
        return redis.hset(`doc:${i}`, { ...tagsOf(i), v: newBytes() })
      })
    const search = async (field) => {
      const query = `${field ? `(@${field}:{t0})` : '*'}=>[KNN ${wanted} @v $v]`
      return (await redis.callBuffer('FT.SEARCH', 'docs', query, 'PARAMS', 2, 'v', newBytes(), 'DIALECT', 2))[0]
    }
    return await rowOf(name, loaded, search, fields)
  } finally {
    redis.disconnect()
    await server.end()
  }
}

async function server(entries, directory) {
  const varve = await serving(spawnVarve(['--port', '0', '--data-dir', directory]))
  return overRedis('FT.SEARCH, hashes', varve, varve.port, { entries })
}

async function kvrocks(entries, directory) {
  mkdirSync(directory)
  const started = await startKvrocks(directory)
  const row = await overRedis('Kvrocks, approximate, FLOAT64', started, started.port, {
    entries,
    loadMs: kvrocksLoadMs,
    fields: [],
    bits: 64
  })
  return { name: row.name, vectors: row.vectors, ms: row.ms }
}

export async function run({ entries, directory, only }) {
  const parts = { library, server, ...(process.env.KVROCKS_PROGRAM && { kvrocks }) }
  const results = [await memcpy(entries)]
  const limits = []
  for (const [name, measure] of Object.entries(parts)) {
    if (only?.includes(name) === false) continue
    const row = await measure(entries, join(directory, name))
    results.push(row)
    if (name !== 'kvrocks') limits.push(limit(row.name, row.ms, 40 * Math.max(1, entries / 100_000), 'ms'))
  }
  printRows(results)
  return { results, limits }
}
