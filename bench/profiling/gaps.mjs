// Measures the longest time for which the event loop is blocked in each of the workloads that compare varve with other
// engines, and the causes: garbage collection, other processor time, waiting for a processor, or sleeping (see
// support/gaps.mjs). --profile also shows which functions ran in that time.
//
//   npm run bench -- gaps --only=fillrandom.c64,get.c64 --profile
//
// A workload that --only excludes still runs, but is not measured, if a later workload needs its data.

import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { watchGaps } from '../support/gaps.mjs'
import { batches, makeData, peerOptions, reads, writes } from '../support/peer-workloads.mjs'
import { printFunctions } from '../support/profile.mjs'
import { hundredths, limit, thousandths } from '../support/report.mjs'

// getSync has no limit, because its caller blocks the event loop on purpose.
const limitsMs = { fillbatch1000: 20, getSync: Number.POSITIVE_INFINITY }
const limitMs = 10

async function measure({ name, operations, work }, isProfiled) {
  const { seconds, processorUs, gaps } = await watchGaps(work, { isProfiled })
  for (const gap of gaps.longest) {
    delete gap.startMs
    delete gap.endMs
  }
  const opsPerSecond = Math.round(operations / seconds)
  const cpuUs = hundredths(processorUs / operations)
  return { name, operations, seconds: thousandths(seconds), opsPerSecond, cpuUs, gaps }
}

const cell = (value, width = 8) => String(value ?? '-').padStart(width)

function printHead() {
  const columns = ['longest', 'gc', 'cpu', 'waiting', 'blocked', 'stolen', 'p99'].map((column) => cell(column)).join('')
  console.log(`${'ms of the longest gap'.padEnd(24)}${columns}${cell('ops/s', 10)}`)
}

function print({ name, opsPerSecond, gaps }) {
  const [first] = gaps.longest
  const parts = [first?.gcMs, first?.cpuMs, first?.waitingMs, first?.blockedMs, first?.stolenMs, gaps.p99Ms]
  const columns = [gaps.maxMs, ...parts].map((part) => cell(part)).join('')
  console.log(`${name.padEnd(24)}${columns}${cell(opsPerSecond, 10)}`)
}

function printDetails({ name, gaps }) {
  const buckets = gaps.histogram.filter((bucket) => bucket.gaps > 0)
  console.log(`\n${name}: gaps by length, ms: ${buckets.map((b) => `≤${b.toMs ?? '∞'}: ${b.gaps}`).join('  ')}`)
  const collections = Object.entries(gaps.gc).map(
    ([kind, { count, ms, maxMs }]) => `${count} ${kind} ${ms} (max ${maxMs})`
  )
  console.log(`  garbage collection, ms: ${collections.join(', ') || 'none'}`)
  for (const gap of gaps.longest) {
    const kinds = Object.entries(gap.gc).map(([kind, ms]) => `${kind} ${ms}`)
    const known =
      gap.cpuMs === undefined
        ? ''
        : ` cpu ${gap.cpuMs} waiting ${gap.waitingMs} blocked ${gap.blockedMs} stolen ${gap.stolenMs}`
    const collected = kinds.length > 0 ? ` (${kinds.join(', ')})` : ''
    console.log(`  ${cell(gap.ms)} ms at ${cell(gap.atMs, 9)}: gc ${gap.gcMs}${collected}${known}`)
    printFunctions(gap.functions)
  }
}

/**
 * Runs the workloads of one database. Measures only the wanted ones, but also runs those whose data later ones need.
 */
async function runAll(workloads, isWanted, profile) {
  const results = []
  const last = workloads.findLastIndex(({ name }) => isWanted(name))
  for (const workload of workloads.slice(0, last + 1)) {
    if (isWanted(workload.name)) {
      results.push(await measure(workload, profile))
      print(results.at(-1))
    } else if (workload.isPause || workload.name.startsWith('fill')) await workload.work()
  }
  return results
}

export async function run({ entries, directory, only, profile, UsageError }) {
  const data = makeData(entries)
  const isWanted = (name) => !name.startsWith('(') && (only?.includes(name) ?? true)
  const halves = [
    ['a', writes],
    ['b', (db, all) => [...batches(db, all), ...reads(db, all)]]
  ]
  const names = halves.flatMap(([, make]) => make(undefined, data).map(({ name }) => name))
  const known = names.filter((name) => !name.startsWith('('))
  const unknown = only?.find((name) => !known.includes(name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${known.join(', ')}, not ${unknown}.`)
  const results = []
  printHead()
  for (const [name, make] of halves) {
    const db = await open(join(directory, name), peerOptions)
    results.push(...(await runAll(make(db, data), isWanted, profile)))
    await db.close()
  }
  for (const result of results) printDetails(result)
  console.log()
  const limits = results
    .filter(({ name }) => Number.isFinite(limitsMs[name] ?? limitMs))
    .map(({ name, gaps }) => limit(`longest gap, ${name}`, gaps.maxMs, limitsMs[name] ?? limitMs, 'ms'))
  return { results, limits }
}
