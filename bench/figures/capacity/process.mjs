// The steps of `capacity` that run under the limit of memory.
//
// The overwrites have *positions*: that at position p changes the entry `scattered(p)`. So each entry is overwritten at
// most once, and the number of acknowledged overwrites tells the value of every entry.

import { setImmediate as nextTurn } from 'node:timers/promises'
import * as varve from '../../../dist/lib/index.js'
import { each, makeRandom, scattered } from '../../support/data.mjs'
import { Dataset } from '../../support/dataset.mjs'
import { sized } from '../../support/trial.mjs'
import { meter, settle } from '../../support/usage.mjs'

/** @typedef {{ start: number, end: number }} Span */

/** @type {import('../../../dist/lib/index.js').Database<string, Buffer>} */
let db
/** @type {Dataset} */
let data
let entries = 0
let batchEntries = 0
let hasLargeValues = false
/** @type {ReturnType<typeof meter>} */
let sinceMark
/** The levels to which compactions have written since the mark. */
const mergedLevels = new Set()
/** The compactions that have rewritten value files since the mark. */
let collections = 0
const random = makeRandom()

/** @param {{ path: string, shape: import('../../support/dataset.mjs').Shape & { hasLargeValues?: boolean } }} options */
export async function open({ path, shape }) {
  data = new Dataset(shape)
  entries = shape.entries
  hasLargeValues = shape.hasLargeValues === true
  batchEntries = Math.min(1000, Math.ceil(200_000 / shape.valueBytes), Math.ceil(entries / 100))
  const used = meter()
  db = await varve.open(path, { valueEncoding: 'buffer' })
  const result = used()
  db.on('compaction', ({ reason, level, bytesWritten }) => {
    if (reason === 'values') collections++
    else if (bytesWritten > 0) mergedLevels.add(level)
  })
  return result
}

export const close = () => db.close()

/**
 * @param {Span} span
 * @param {0 | 1} version
 */
async function write({ start, end }, version) {
  for (let first = start; first < end; first += batchEntries) {
    const operations = []
    for (let position = first; position < Math.min(end, first + batchEntries); position++) {
      const number = version === 0 ? position : scattered(position, entries)
      operations.push({ type: 'put', key: data.key(number), value: data.value(number, version) })
    }
    await db.batch(operations)
  }
}

/** @param {Span} span */
export const load = (span) => write(span, 0)

/** @param {Span} span */
export const overwrite = (span) => write(span, 1)

/**
 * Kills the process right after the last acknowledgement of the span, while the overwrites up to `issued` are under way.
 *
 * @param {Span & { issued: number }} span
 */
export async function overwriteAndDie({ start, end, issued }) {
  await overwrite({ start, end })
  await Promise.race([overwrite({ start: end, end: issued }), nextTurn()])
  process.kill(process.pid, 'SIGKILL')
}

export function mark() {
  sinceMark = meter()
  mergedLevels.clear()
  collections = 0
}

/**
 * Waits for all flushes and compactions that are due, and returns what was used since the mark. `hasRewrittenData` says
 * whether compactions have reached the bulk of the data: the last level, or the value files.
 */
export async function drain() {
  await db.flush()
  await db.drain()
  // The merges that steady writes have postponed would otherwise become due only after two idle seconds.
  db.components.scheduler.noteQuiet()
  await db.drain()
  const lastLevel = db.stats().levels.findLastIndex(({ tables }) => tables > 0)
  return { ...sinceMark(), hasRewrittenData: hasLargeValues ? collections > 0 : mergedLevels.has(lastLevel) }
}

/** Waits for idle maintenance too, which begins five seconds after the last write. */
export async function rest() {
  await drain()
  await settle({ quietMs: sized(10_000, 10) })
}

/**
 * Checks the values of `count` positions: the last acknowledged ones, or random ones.
 *
 * @param {{ count: number, acknowledged: number, issued: number, isLatest?: boolean }} options
 */
export async function check({ count, acknowledged, issued, isLatest = false }) {
  const [used, filtersBefore] = [meter(), db.stats().reads.filterChecks]
  await each(count, isLatest ? 64 : 1, async (i) => {
    const position = isLatest ? acknowledged - 1 - i : random(entries)
    const number = scattered(position, entries)
    const versions = position < acknowledged ? [1] : position < issued ? [0, 1] : [0]
    data.check(number, await db.get(data.key(number)), versions)
  })
  return { ...used(), filters: db.stats().reads.filterChecks - filtersBefore }
}

/** @param {string} destination */
export async function backup(destination) {
  const used = meter()
  await db.backup(destination)
  return used()
}

/** @param {string} path */
export async function verify(path) {
  const used = meter()
  const { ok, files } = await varve.verify(path)
  if (!ok) throw new Error(`verify has found damage: ${JSON.stringify(files.filter((file) => !file.ok))}`)
  return used()
}
