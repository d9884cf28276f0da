// Compares varve with the best other store in each workload.
//
// A run is {group, store, name, perSecond, gapMs}: one measurement of the workload `name`. Runs of one group have the
// same data.

import { hundredths, median } from './report.mjs'

export const own = 'varve'

/** The titles of the workloads, in the order in which they are shown. */
export const titles = {
  'fillrandom.c64': 'random puts, 64 in flight',
  'fillseq.c1': 'puts in order, one at a time',
  'fillsync.c1': 'synced puts, one at a time',
  'fillsync.c64': 'synced puts, 64 in flight',
  fillbatch1000: 'batches of 1 000',
  'get.c1': 'gets, one at a time',
  'get.c64': 'gets, 64 in flight',
  getSync: 'gets at once (getSync)',
  getInto: 'gets into a buffer (getIntoSync)',
  getMany100: 'gets of 100 keys',
  'getmiss.c64': 'gets of absent keys',
  scanall: 'a scan of everything',
  'zipfian.first': 'the first 200 000 Zipfian gets',
  'uniform.first': 'the first 200 000 uniform gets',
  zipfian: 'Zipfian gets',
  uniform: 'uniform gets',
  range100: 'ranges of 100 entries',
  range10: 'ranges of 10 entries',
  'ycsbA.c16': 'half gets, half puts',
  'object.put': 'puts of objects, 64 in flight',
  'object.get': 'one object',
  'object.page': 'a page of 50 objects',
  'object.transaction': 'transactions, 64 in flight',
  'index.put': 'puts with two indexes, 64 in flight',
  'index.unique': 'one object by a unique index',
  'index.ten': 'ten objects by an index',
  process: 'a process starts, reads and ends',
  'queue.push.c1': 'pushes, one at a time',
  'queue.push.c64': 'pushes, 64 in flight',
  'queue.shift.c1': 'pops, one at a time',
  'queue.shift.c64': 'pops, 64 in flight',
  'board.add': 'new players, 64 in flight',
  'board.update.c1': 'new scores, one at a time',
  'board.update.c64': 'new scores, 64 in flight',
  'board.rank': 'the rank of a player',
  'board.top': 'the ten best players',
  'hash.set.c1': 'new fields, one at a time',
  'hash.set.c64': 'new fields, 64 in flight',
  'hash.get': 'one field',
  'hash.all': 'a hash of ten fields'
}
const order = Object.keys(titles)
const placeOf = (name) => (order.includes(name) ? order.indexOf(name) : order.length)

/** This store acknowledges a sync before the data can be on disk, so its synced writes are not comparable. */
const isNoPeer = ({ store, name }) => name.startsWith('fillsync') && store.startsWith('@nxtedition')

export const groupOfSize = (entries, valueBytes) =>
  `${entries.toLocaleString('en-US')} values of ${valueBytes.toLocaleString('en-US')} bytes`.replaceAll(',', ' ')

/** The runs in a row with all workloads of a store: {engine, n, val, "get.c1": per second, "get.c1.gap_max_ms", …}. */
function runsOfRow({ engine, n, val = 100, ...figures }) {
  if (engine === 'map') return []
  const store = engine === 'project' ? own : engine
  return order
    .filter((name) => typeof figures[name] === 'number')
    .map((name) => {
      const [perSecond, gapMs] = [figures[name], figures[`${name}.gap_max_ms`]]
      return { group: groupOfSize(n, val), store, name, perSecond, gapMs }
    })
}

function runsOfOutput({ bench, entries, results, runs }) {
  if (bench === 'compare') return runs
  if (bench !== 'gaps') throw new Error(`A result of ${bench} holds nothing to compare by; gaps and compare do.`)
  const group = groupOfSize(entries, 100)
  return results.map((one) => ({
    group,
    store: own,
    name: one.name,
    perSecond: one.opsPerSecond,
    gapMs: one.gaps.maxMs
  }))
}

/** Reads JSON lines with runs or rows, or what `gaps` or `compare` has written to `--out`. */
export function runsIn(text) {
  const lines = text.trim().split('\n')
  if (lines[0].trim() === '{') return runsOfOutput(JSON.parse(text))
  return lines.map((line) => JSON.parse(line)).flatMap((line) => ('engine' in line ? runsOfRow(line) : [line]))
}

/** The median of a store's figures in a workload, or undefined if it has none. */
export function medianOf(runs, store, name, field = 'perSecond') {
  const figures = runs.filter((run) => run.store === store && run.name === name).map((run) => run[field])
  const known = figures.filter((figure) => figure !== undefined)
  return known.length === 0 ? undefined : median(known)
}

/**
 * Returns {name, title, varve, best, other, ratio, gapMs} for each workload of varve in the runs of one group. `other`
 * is the rate of the store `best`. Without another store, these two and `ratio` are undefined.
 */
export function comparison(runs) {
  const names = new Set(runs.filter(({ store }) => store === own).map(({ name }) => name))
  return [...names]
    .sort((a, b) => placeOf(a) - placeOf(b))
    .map((name) => {
      const rateOf = (store) => medianOf(runs, store, name)
      const peers = runs.filter((run) => run.name === name && run.store !== own && !isNoPeer(run))
      const [best] = [...new Set(peers.map(({ store }) => store))].sort((a, b) => rateOf(b) - rateOf(a))
      const [varve, other] = [rateOf(own), rateOf(best)]
      const ratio = other === undefined ? undefined : hundredths(varve / other)
      return { name, title: titles[name] ?? name, varve, best, other, ratio, gapMs: medianOf(runs, own, name, 'gapMs') }
    })
}

/** Returns {title, rows} for each group in which varve has run. */
export function comparisons(runs) {
  return [...new Set(runs.map(({ group }) => group))]
    .map((group) => ({ title: group ?? '', rows: comparison(runs.filter((run) => run.group === group)) }))
    .filter(({ rows }) => rows.length > 0)
}
