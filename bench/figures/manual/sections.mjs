// The sections of `npm run bench -- manual`: which benchmarks each one runs, with which sizes, and which figures it keeps.
//
// `needs` lists what a section depends on, in the form of rivals.mjs. `measure` gets the function `bench`, which runs a
// benchmark and returns its output, and returns the figures. Their `rows` are {name, varve, rival, other}: the operations
// per second of varve, the name of the other store, and its rate.
//
// The sizes are as large as twenty minutes on two cores allow for all sections together, except for those with `isLong`.
// These run only if they are named.

import { join } from 'node:path'
import { engines } from '../../support/engines.mjs'
import { median } from '../../support/report.mjs'
import { sized } from '../../support/trial.mjs'
import { peers as largePeers } from '../beyond-memory.mjs'
import { peer as steadyPeer } from '../steady-writes.mjs'
import { container, npmPackage, program, throttle } from './rivals.mjs'

const peerNames = Object.keys(engines)
const enginesFile = join(import.meta.dirname, '../../support/engines.mjs')
const rounds = sized(3, 1)
/** A round that takes about a second for each figure can differ from the next by half. */
const shortRounds = sized(7, 1)
const dataSets = [
  { valueBytes: 100, entries: sized(500_000, 1000) },
  { valueBytes: 16_000, entries: sized(20_000, 1000) }
]

/** Runs `compare`. A store that fails would make varve look better, so it fails the section. */
function compare(bench, suite, options) {
  const { results, failed } = bench(['compare', suite], { rounds, ...options })
  if (failed.length > 0) throw new Error(`These stores have failed: ${failed.join(', ')}.`)
  return results.map(({ name, varve, best, other }) => ({ name, varve, rival: best, other }))
}

const compareSizes = (bench, { valueBytes, entries }, { seconds, ...options }) =>
  compare(bench, 'sizes', { 'value-bytes': valueBytes, entries, seconds: sized(seconds, 0.01), ...options }).map(
    (row) => ({ ...row, valueBytes })
  )

const writes = {
  needs: () => peerNames.map(npmPackage),
  measure(bench, { engine = enginesFile }) {
    // rocksdb-native has no synced put.
    const syncing = peerNames.filter((name) => name !== 'rocksdb-native')
    const rows = dataSets.flatMap((data) => [
      ...compareSizes(bench, data, { engine: `${engine}:${peerNames}`, only: 'fillrandom.c64', seconds: 2 }),
      ...compareSizes(bench, data, { engine: `${engine}:${syncing}`, only: 'fillsync.c1,fillsync.c64', seconds: 1 })
    ])
    return { rows }
  }
}

const reads = {
  needs: () => [npmPackage('lmdb')],
  measure: (bench) => ({
    dataSets,
    rows: dataSets.flatMap((data) => compareSizes(bench, data, { only: 'get.c1,scanall', seconds: 1 }))
  })
}

const start = {
  needs: () => [npmPackage('lmdb'), npmPackage('better-sqlite3')],
  measure(bench) {
    const engine = `${join(import.meta.dirname, '../everyday/stores.mjs')}:lmdb,better-sqlite3`
    const entries = sized(20_000, 1000)
    return { entries, rows: compare(bench, 'everyday', { engine, entries, only: 'process', rounds: shortRounds }) }
  }
}

const server = {
  needs: () => [program('redis-server'), program('redis-benchmark')],
  measure(bench) {
    const entries = sized(300_000, 5000)
    const { varve, redis } = bench(['server'], { only: 'common', entries, rounds: shortRounds }).figures.common
    const { residentMB, ...rates } = varve
    const rows = Object.keys(rates).map((name) => ({ name, varve: rates[name], rival: 'Redis', other: redis[name] }))
    return { entries, rows, residentMB: { varve: residentMB, redis: redis.residentMB } }
  }
}

const queue = {
  needs: () => [program('redis-server'), npmPackage('bullmq')],
  measure(bench) {
    const entries = 10_000
    const { results } = bench(['queues'], { only: 'connection,server,warm', entries })
    const rateOf = (setup) => results.find(({ name }) => name === setup)['jobs/s']
    const setups = Object.entries({ jobs: 'connection', 'jobs.new': 'server', 'jobs.warm': 'warm' })
    const rows = setups.map(([name, setup]) => ({ name, varve: rateOf(setup), rival: 'Redis', other: rateOf('redis') }))
    return { entries, rows }
  }
}

const cluster = {
  needs: () => [program('etcd'), program('h2load'), program('redis-benchmark')],
  measure(bench) {
    const { figures } = bench(['cluster'], { entries: sized(40_000, 1000) })
    const rowOf = ([name, { varve, etcd }]) => ({ name, varve: median(varve), rival: 'etcd', other: median(etcd) })
    return { rows: Object.entries(figures).map(rowOf) }
  }
}

const failover = {
  needs: () => [],
  measure: (bench) => ({ failures: bench(['elections'], { only: 'idle', rounds }).results })
}

const linux = { name: '/proc/self/io', remedy: process.platform === 'linux' ? undefined : 'use Linux' }

const space = {
  needs: () => [linux],
  measure(bench) {
    const [entries, valueBytes] = [sized(500_000, 1000), 1000]
    const runs = Array.from({ length: rounds }, () => bench(['churn'], { entries, 'value-bytes': valueBytes }))
    const phases = runs[0].results.map(({ name, seconds, ...figures }, phase) => {
      const medianOf = (figure) => [figure, median(runs.map(({ results }) => results[phase][figure]))]
      return { name, ...Object.fromEntries(Object.keys(figures).map(medianOf)) }
    })
    return { entries, valueBytes, liveBytes: runs[0].liveBytes, phases }
  }
}

const steadyWrites = {
  needs: () => [linux, npmPackage(steadyPeer)],
  measure(bench, { engine = enginesFile }) {
    const { entries, valueBytes, results } = bench(['steady_writes'], { engine: `${engine}:${steadyPeer}` })
    return { entries, valueBytes, stores: results }
  }
}

const largeServer = {
  needs: ({ directory }) => [container(directory), program('kvrocks'), program('redis-benchmark')],
  measure(bench) {
    const { entries, memoryMiB, diskMB, results } = bench(['large_server'], {})
    return { entries, memoryMiB, diskMB, rows: results }
  }
}

const cores = {
  isLong: true,
  needs: () => [throttle(), program('valkey-server'), program('kvrocks')],
  measure(bench) {
    const { share, clients, threads, results } = bench(['cores'], {})
    return { share, clients, threads, results }
  }
}

const beyondMemory = {
  isLong: true,
  needs: ({ directory }) => [container(directory), ...largePeers.map(npmPackage)],
  measure(bench, { engine = enginesFile }) {
    const output = bench(['beyond_memory'], { engine: `${engine}:${largePeers}` })
    const { entries, valueBytes, memoryMiB, failures, results } = output
    return { entries, valueBytes, memoryMiB, failures, rows: results.map(({ ratio, ...row }) => row) }
  }
}

/** Each shape is a section, so that it is stored as soon as it ends. */
const capacity = (shape) => ({
  isLong: true,
  needs: ({ directory }) => [container(directory)],
  measure(bench) {
    const { memoryMiB, results } = bench(['capacity'], { only: shape })
    return { memoryMiB, databases: results }
  }
})

const replace = {
  isLong: true,
  needs: ({ directory }) => [container(directory)],
  measure(bench) {
    const { valueBytes, memoryMiB, perSecond, figures } = bench(['replace'], {})
    return { valueBytes, memoryMiB, perSecond, ...figures }
  }
}

export const sections = {
  writes,
  reads,
  start,
  server,
  queue,
  cluster,
  failover,
  space,
  steady_writes: steadyWrites,
  large_server: largeServer,
  cores,
  beyond_memory: beyondMemory,
  replace,
  capacity_1kb: capacity('1kb'),
  capacity_16b: capacity('16b'),
  capacity_5kb: capacity('5kb')
}

/** The sections that run if `--only` names none. */
export const usualSections = Object.keys(sections).filter((name) => !sections[name].isLong)
