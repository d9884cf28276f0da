// Runs workloads with the names of LevelDB's benchmarks, one after another on the same database, with the public API.
// Reports percentiles of single operations, the longest gap of the event loop, and the write and space amplification.

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createHistogram, monitorEventLoopDelay } from 'node:perf_hooks'
import { open } from '../../dist/lib/index.js'
import { each, keyOf, makeRandom, makeValues } from '../support/data.mjs'
import { watchGaps } from '../support/gaps.mjs'
import { hundredths, printRows, tableBytes } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const groups = {
  write_throughput: ['fillseq', 'fillrandom', 'overwrite', 'fillbatch', 'fillsync'],
  read_latency: [
    'fillrandom',
    'compact',
    'readrandom',
    'readsync',
    'readmissing',
    'readseq',
    'readreverse',
    'seekrandom'
  ],
  compaction: ['fillrandom', 'overwrite', 'compact']
}

function makeWorkloads(db, entries) {
  const random = makeRandom()
  const value = makeValues(random)
  const any = () => keyOf(random(entries))
  const put = (options) => () => db.put(any(), value(), options)
  const operation = () => ({ type: 'put', key: any(), value: value() })
  return {
    fillseq: (timed) =>
      each(
        entries,
        64,
        timed((i) => db.put(keyOf(i), value()))
      ),
    fillrandom: (timed) => each(entries, 64, timed(put())),
    overwrite: (timed) => each(entries, 64, timed(put())),
    fillsync: (timed) => each(sized(2000, 20), 1, timed(put({ sync: true }))),
    fillbatch: async (timed) => {
      const batch = timed(() => db.batch(Array.from({ length: 1000 }, operation)))
      return (await each(Math.ceil(entries / 1000), 1, batch)) * 1000
    },
    readrandom: (timed) =>
      each(
        entries,
        1,
        timed(() => db.get(any()))
      ),
    readsync: async (timed) => {
      const get = timed(() => db.getSync(any()))
      for (let i = 0; i < entries; i++) get()
      return entries
    },
    readmissing: (timed) =>
      each(
        entries,
        1,
        timed(() => db.get(`${any()}.`))
      ),
    readseq: async () => (await db.iterator().all()).length,
    readreverse: async () => (await db.iterator({ reverse: true }).all()).length,
    seekrandom: (timed) =>
      each(
        Math.ceil(entries / 20),
        1,
        timed(() => db.iterator({ gte: any(), limit: 10 }).all())
      ),
    compact: async () => {
      await db.compact()
      return 1
    }
  }
}

/**
 * Wraps a function, so that it records its duration in nanoseconds in the histogram. Supports functions that return
 * promises.
 */
const timedInto = (histogram) => (work) => (number) => {
  const start = process.hrtime.bigint()
  const note = () => histogram.record(Number(process.hrtime.bigint() - start) || 1)
  const result = work(number)
  if (typeof result?.then === 'function') return result.then(note)
  note()
}

async function measure(name, work) {
  const histogram = createHistogram()
  const delay = monitorEventLoopDelay({ resolution: 1 })
  delay.enable()
  const { result: operations, seconds, processorUs, gaps } = await watchGaps(() => work(timedInto(histogram)))
  delay.disable()
  const us = (percent) => (histogram.count > 0 ? hundredths(histogram.percentile(percent) / 1000) : null)
  return {
    name,
    operations,
    opsPerSecond: Math.round(operations / seconds),
    cpuUs: hundredths(processorUs / operations),
    p50Us: us(50),
    p99Us: us(99),
    p999Us: us(99.9),
    maxUs: histogram.count > 0 ? hundredths(histogram.max / 1000) : null,
    loopDelayP99Ms: hundredths(delay.percentile(99) / 1e6),
    gapMaxMs: gaps.maxMs
  }
}

async function liveBytes(db) {
  let bytes = 0
  const iterator = db.iterator()
  for (;;) {
    const entries = await iterator.nextv(1000)
    if (entries.length === 0) break
    for (const [key, value] of entries) bytes += key.length + value.length
  }
  await iterator.close()
  return bytes
}

function diskBytes(directory) {
  return readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).blocks * 512, 0)
}

/** Waits until no compaction is due, and returns the write and space amplification. */
async function amplification(db) {
  await db.flush()
  await db.drain()
  const live = await liveBytes(db)
  const tables = tableBytes(db)
  const disk = diskBytes(db.path)
  return {
    writeAmplification: hundredths(db.stats().writes.amplification),
    spaceAmplification: hundredths(tables / live),
    liveBytes: live,
    tableBytes: tables,
    diskBytes: disk
  }
}

export async function run({ names, entries, directory }) {
  const db = await open(join(directory, 'db'), { valueEncoding: 'buffer' })
  try {
    const workloads = makeWorkloads(db, entries)
    const wanted = names.length === 0 ? Object.keys(workloads) : names.flatMap((name) => groups[name] ?? [name])
    const results = []
    for (const name of wanted) results.push(await measure(name, workloads[name]))
    const summary = await amplification(db)
    printRows(results)
    const { writeAmplification, spaceAmplification, tableBytes: tables, diskBytes: disk } = summary
    console.log(`amplification: write ${writeAmplification}, space ${spaceAmplification}`)
    console.log(`tables ${tables} bytes, the directory ${disk} bytes on disk`)
    return { summary, results }
  } finally {
    await db.close()
  }
}
