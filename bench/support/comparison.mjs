// Combines the runs of several engines into a comparison for each workload.

import { median } from './report.mjs'

/** The titles of the workloads, in the order in which they are drawn. */
const workloadTitles = {
  'fillrandom.c64': 'random puts, 64 in flight',
  'fillseq.c1': 'puts in order, one at a time',
  'fillsync.c1': 'synced puts, one at a time',
  'fillsync.c64': 'synced puts, 64 in flight',
  fillbatch1000: 'batches of 1 000',
  'get.c1': 'gets, one at a time',
  'get.c64': 'gets, 64 in flight',
  getSync: 'gets at once (getSync)',
  getMany100: 'gets of 100 keys',
  'getmiss.c64': 'gets of absent keys',
  scanall: 'a scan of everything',
  range100: 'ranges of 100 entries',
  range10: 'ranges of 10 entries',
  'ycsbA.c16': 'half gets, half puts'
}

/** This engine acknowledges a sync before the data can be on disk, so its synced writes are not comparable. */
export const isNoPeer = (engine, workload) => workload.startsWith('fillsync') && engine.startsWith('@nxtedition')

/** Converts a result of `gaps` to a row like those of other engines. */
export function rowOfGaps({ bench, entries, machine, results }) {
  if (bench !== 'gaps') throw new Error(`A result of ${bench} holds nothing to compare by; gaps does.`)
  const row = { engine: 'project', n: entries, node: machine.node }
  for (const { name, opsPerSecond, gaps } of results) {
    row[name] = opsPerSecond
    row[`${name}.gap_max_ms`] = gaps.maxMs
  }
  return row
}

/** The median of each field in the rows of an engine. */
function merged(rows) {
  const names = new Set(rows.flatMap(Object.keys))
  const numbers = (name) => rows.map((row) => row[name]).filter((value) => typeof value === 'number')
  return Object.fromEntries(
    [...names].filter((name) => numbers(name).length > 0).map((name) => [name, median(numbers(name))])
  )
}

/**
 * Combines rows to {engines, workloads}. Engines are in the order of their rows, but varve ("project") is first. The
 * JavaScript Map, which the benchmark measures for reference, is omitted. A workload is {name, title, best, bars:
 * [{engine, opsPerSecond, ratio, gapMs}]}. `ratio` is the speed divided by that of the best other engine, or undefined
 * if there is no other.
 */
export function comparison(rows) {
  const found = [...new Set(rows.map(({ engine }) => engine))].filter((engine) => engine !== 'map')
  const engines = [...found.filter((engine) => engine === 'project'), ...found.filter((engine) => engine !== 'project')]
  const runs = engines.map((engine) => merged(rows.filter((row) => row.engine === engine)))
  const workloads = Object.entries(workloadTitles)
    .map(([name, title]) => {
      const bars = engines
        .map((engine, i) => ({ engine, opsPerSecond: runs[i][name], gapMs: runs[i][`${name}.gap_max_ms`] }))
        .filter(({ engine, opsPerSecond }) => opsPerSecond !== undefined && !isNoPeer(engine, name))
      const peers = bars.filter(({ engine }) => engine !== 'project').map(({ opsPerSecond }) => opsPerSecond)
      const best = peers.length === 0 ? undefined : Math.max(...peers)
      const withRatio = (bar) => ({ ...bar, ratio: best === undefined ? undefined : bar.opsPerSecond / best })
      return { name, title, best, bars: bars.map(withRatio) }
    })
    .filter(({ bars }) => bars.some(({ engine }) => engine === 'project'))
  return { engines, workloads, entries: Math.max(...runs.map(({ n }) => n ?? 0)) }
}
