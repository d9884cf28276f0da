// Compares what the slow loads write on two builds. Their figures are counts, so all processes run side by side.

import { mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ServerProcess } from '../../../scripts/support/servers.mjs'
import { hundredths, limit, printRows } from '../../support/report.mjs'
import { requireSuccess } from './probe.mjs'

/**
 * @typedef {object} SlowFigures
 * @property {number} tableBytes What flushes and compactions have written.
 * @property {number} keptBytes The size of the tables at the end.
 * @property {number} entries
 * @property {number} filters
 * @property {number} blocks
 *
 * @typedef {{ load: string, baseline: SlowFigures, checkout: SlowFigures }} SlowComparison
 */

const processFile = join(import.meta.dirname, 'slow-process.mjs')
/** A process that hangs is ended after this time. */
const timeoutMs = 300_000
/** The moment of a flush varies from run to run, and so does the size of its table. */
const tolerance = { ratio: 1.05, bytes: 200_000 }

const megabytes = (bytes) => hundredths(bytes / 1e6)

/**
 * In bytes that a merge could write in the same time, as in docs/internals/compaction.md.
 *
 * @param {SlowFigures} figures
 */
const readWorkOf = ({ entries, filters, blocks }) => 64 * (entries + filters) + 4096 * blocks

/**
 * A load may write more than on the baseline only as far as its reads save work.
 *
 * @param {SlowComparison} comparison
 */
export function slowLimitOf({ load, baseline, checkout }) {
  const saved = Math.max(0, readWorkOf(baseline) - readWorkOf(checkout))
  const most = baseline.tableBytes * tolerance.ratio + tolerance.bytes + saved
  return {
    ...limit(`${load}: tables written`, megabytes(checkout.tableBytes), megabytes(most), 'MB'),
    note: `the baseline has ${megabytes(baseline.tableBytes)}, and reads save ${megabytes(saved)}`
  }
}

/** @returns {Promise<SlowFigures>} */
async function measure(name, checkout, parent) {
  const directory = mkdtempSync(join(parent, `${name}-`))
  const out = join(directory, 'figures.json')
  const task = JSON.stringify({ checkout, path: join(directory, 'data'), name, out })
  const child = new ServerProcess([process.execPath, processFile, task])
  setTimeout(() => child.child.kill(), timeoutMs).unref()
  requireSuccess(await child.exited, `${child.output}\nIt ran the load ${name} on ${checkout}.`)
  return JSON.parse(readFileSync(out, 'utf8'))
}

/** @param {readonly SlowComparison[]} comparisons */
function printTable(comparisons) {
  const rowOf = (name, figures) => ({
    name,
    writtenMB: megabytes(figures.tableBytes),
    keptMB: megabytes(figures.keptBytes),
    entries: figures.entries,
    filters: figures.filters,
    blocks: figures.blocks,
    readWorkMB: megabytes(readWorkOf(figures))
  })
  printRows(
    comparisons.flatMap((one) => ['baseline', 'checkout'].map((side) => rowOf(`${one.load}, ${side}`, one[side])))
  )
}

/**
 * @param {readonly string[]} loads
 * @param {Record<import('./verdict.mjs').Side, { path: string }>} sides
 * @param {string} directory
 * @returns {Promise<SlowComparison[]>}
 */
export async function compareSlowLoads(loads, sides, directory) {
  if (loads.length === 0) return []
  console.log(`side by side: ${loads.join(', ')}`)
  const compare = async (load) => {
    const runs = [sides.baseline, sides.checkout].map(({ path }) => measure(load, path, directory))
    const [baseline, checkout] = await Promise.all(runs)
    return { load, baseline, checkout }
  }
  const comparisons = await Promise.all(loads.map(compare))
  printTable(comparisons)
  return comparisons
}
