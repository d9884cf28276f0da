// Measures how often and how long this machine interrupts a program, without varve: the gaps in the clock that a busy
// loop sees while one processor is busy, while all are busy, and while all are busy and files are written and synced.
// Also measures the gaps of the event loop while the fillrandom workload runs against a store that stores nothing.
//
// Such gaps come from the machine, for example from other guests of a virtual machine's host, or from a limit on
// processor time. The longest gap in other benchmarks cannot be shorter than these, and comparisons are not reliable
// while they occur.

import { closeSync, fdatasyncSync, openSync, unlinkSync, writeSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { watchGaps } from '../support/gaps.mjs'
import { makeData, writes } from '../support/peer-workloads.mjs'
import { hundredths, limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const spanMs = sized(4_000, 20)
const syncs = sized(500, 10)
const gapMs = 2
const limitMs = 5
const fillLimitMs = 10 // as in `gaps`

const busyLoop = `const end = performance.now() + ${spanMs}; while (performance.now() < end);`

/** The gaps that this thread sees while it only reads the clock. */
function spin() {
  const gaps = []
  const start = performance.now()
  for (let last = start; last < start + spanMs; ) {
    const now = performance.now()
    if (now - last > gapMs) gaps.push({ atMs: Math.round(last - start), ms: hundredths(now - last) })
    last = now
  }
  return gaps
}

const syncing = (path) => `
  const { openSync, writeSync, fdatasyncSync, closeSync } = require('node:fs')
  const end = performance.now() + ${spanMs}
  const file = openSync(${JSON.stringify(path)}, 'w')
  const bytes = Buffer.alloc(1 << 20, 1)
  for (let i = 0; performance.now() < end; i = (i + 1) % 64) {
    writeSync(file, bytes, 0, bytes.length, i << 20)
    if (i % 8 === 0) fdatasyncSync(file)
  }
  closeSync(file)`

async function gapsBeside(scripts) {
  const workers = scripts.map((script) => new Worker(script, { eval: true }))
  const ended = workers.map((worker) => new Promise((resolve) => worker.once('exit', resolve)))
  const gaps = spin()
  await Promise.all(ended)
  return gaps
}

/** The median time of fdatasync after a small append, in microseconds. */
function syncUs(path) {
  const file = openSync(path, 'w')
  const took = Array.from({ length: syncs }, () => {
    writeSync(file, Buffer.alloc(200))
    const start = performance.now()
    fdatasyncSync(file)
    return performance.now() - start
  }).sort((a, b) => a - b)
  closeSync(file)
  unlinkSync(path)
  return Math.round((took[syncs / 2] ?? 0) * 1_000)
}

/**
 * A store that stores nothing. All puts of one iteration of the event loop are resolved together in the next one, as in
 * varve.
 */
function emptyStore() {
  let waiting = []
  const answer = () => {
    const turn = waiting
    waiting = []
    for (const { resolve } of turn) resolve()
  }
  const put = (key, value) =>
    new Promise((resolve) => {
      if (waiting.length === 0) setImmediate(answer)
      waiting.push({ key, value, resolve })
    })
  return { put }
}

/**
 * The longest gap that Node.js itself causes during the fill, while V8 enlarges its young generation. It must be
 * measured first, because the young generation stays large.
 */
async function fillNothing(entries) {
  const [{ work }] = writes(emptyStore(), makeData(entries))
  const { maxMs, longest } = (await watchGaps(work)).gaps
  return { longestMs: maxMs, gcMs: longest[0]?.gcMs ?? 0 }
}

export async function run({ directory, entries }) {
  const nothing = await fillNothing(entries)
  const { longestMs, gcMs } = nothing
  console.log(`fillrandom.c64 into nothing: longest gap ${longestMs} ms, garbage collection ${gcMs} ms of it`)
  const others = cpus().length - 1
  const path = join(directory, 'busy')
  const cases = {
    'one processor busy': [],
    'all processors busy': Array(others).fill(busyLoop),
    'all busy, and the disk': [...Array(others).fill(busyLoop), syncing(path)]
  }
  const figures = { fillingNothing: nothing, fdatasyncUs: syncUs(path) }
  console.log(`fdatasync after a small append: ${figures.fdatasyncUs} us, the median of ${syncs}`)
  for (const [name, scripts] of Object.entries(cases)) {
    const gaps = await gapsBeside(scripts)
    const longest = Math.max(0, ...gaps.map(({ ms }) => ms))
    figures[name] = { gaps: gaps.length, longestMs: longest, first: gaps.slice(0, 20) }
    const places = gaps.slice(0, 8).map(({ atMs, ms }) => `${ms} at ${atMs}`)
    console.log(`${name.padEnd(24)} ${gaps.length} gaps, the longest ${longest} ms  ${places.join(', ')}`)
  }
  const limits = Object.keys(cases).map((name) => limit(`longest gap, ${name}`, figures[name].longestMs, limitMs, 'ms'))
  limits.push(limit('longest gap, fillrandom.c64 into nothing', nothing.longestMs, fillLimitMs, 'ms'))
  return { limits, figures }
}
