// Runs a benchmark on varve and on other stores in turn, each in a process of its own, and prints the medians of varve
// divided by those of the best other store.

import { join } from 'node:path'
import { runInChild } from '../support/child.mjs'
import { comparison, medianOf, own } from '../support/comparison.mjs'
import { provide } from '../support/installed.mjs'
import { printRows } from '../support/report.mjs'

const beside = (file) => join(import.meta.dirname, file)
const lmdb = `${beside('../support/engines.mjs')}:lmdb`
const sqlite = 'better-sqlite3'
/** The benchmarks that can be compared, with the other stores that run if `--engine` names none. */
const suites = {
  sizes: lmdb,
  everyday: `${beside('everyday/stores.mjs')}:lmdb,${sqlite}`
}
/** A store repeats a workload only if it has reached this share of the best other store. */
const closeShare = 0.75
/** A store that needs so much longer than the first run of varve is stopped. */
const slownessMax = 3
const timeoutMinMs = 180_000

/** Returns the runs of one process; none if it fails. */
function measure(store, args, directory, timeout) {
  const { group, results = [] } = runInChild(args, directory, timeout) ?? {}
  return results.map((result) => ({ group, store, ...result }))
}

export function run({ names: [, suite], flags, directory, UsageError }) {
  const { engine = suites[suite], out, json, directory: parent, profile, trial, busy, rounds = '3', ...passed } = flags
  const [, file, list] = /^(.+):(.+)$/.exec(engine ?? '') ?? []
  if (!Object.hasOwn(suites, suite) || file === undefined || !/^[1-9]\d*$/.test(rounds)) {
    throw new UsageError(`Use: compare ${Object.keys(suites).join('|')} [--engine=FILE:NAME,NAME…] [--rounds=N]`)
  }
  // The stores are installed here, so that this does not count as their time. A trial leaves out a missing default store.
  const others = list.split(',').filter((store) => provide(store) || engine !== suites[suite])
  const given = Object.entries(passed).filter(([, value]) => value !== false)
  const common = [suite, ...given.map(([name, value]) => (value === true ? `--${name}` : `--${name}=${value}`))]
  const [runs, failed, start] = [[], [], Date.now()]
  let timeoutMs
  for (let round = 1; round <= Number(rounds); round++) {
    for (const store of [own, ...others]) {
      const args = store === own ? common : [...common, `--engine=${file}:${store}`]
      if (round > 1 && store !== own) {
        const close = comparison(runs).filter(({ name, other }) => medianOf(runs, store, name) >= closeShare * other)
        if (close.length === 0) continue
        args.push(`--only=${close.map(({ name }) => name)}`)
      }
      console.log(`\nRound ${round} of ${rounds}: ${store}`)
      const measured = measure(store, args, directory, timeoutMs)
      if (measured.length === 0 && store === own) throw new Error('The run of varve has failed.')
      if (measured.length === 0) failed.push(store)
      timeoutMs ??= Math.max(timeoutMinMs, slownessMax * (Date.now() - start))
      runs.push(...measured)
    }
  }
  const results = comparison(runs).map(({ title, ...row }) => row)
  printRows(results)
  if (failed.length > 0) console.log(`These stores failed or took too long: ${failed.join(', ')}.`)
  return { command: common.join(' '), results, failed, runs }
}
