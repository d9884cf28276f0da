// The metadata of a terabyte, without its data: how long each kind of work holds the event loop, and how many bytes the
// picker's compactions write for each flushed byte.

import { join } from 'node:path'
import { GCProfiler } from 'node:v8'
import { decodeCatalogue, encodeCatalogue } from '../../dist/lib/backup/copies/catalogue.js'
import { inTurns } from '../../dist/lib/disk/steps.js'
import { nextExpiryMs } from '../../dist/lib/engine/compaction/expiry.js'
import { LeveledPicker } from '../../dist/lib/engine/compaction/leveled.js'
import { OptionalMerges } from '../../dist/lib/engine/compaction/optional-merges.js'
import { encodeStateSteps, manifestSteps } from '../../dist/lib/engine/tree/manifest.js'
import { editedLevels, filesOf, valueLevel, valueSizesOf } from '../../dist/lib/engine/tree/version.js'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { GiB, lastLevel, MiB, Model, writeFactorsOf } from './terabyte/model.mjs'
import { treeOf } from './terabyte/tree.mjs'

const terabyte = sized(1024 * GiB, 2 * GiB)
const edits = sized(40, 6)
const turnMsMax = 10
const defaults = { memtableBytes: 16 * MiB, tableBytes: 32 * MiB }
const none = new Set()

/** The sizes of the files: on the last level, on the levels above it, and of value files. */
const shapes = {
  grown: { last: 256 * MiB, upper: 32 * MiB },
  'grown, values': { last: 32 * MiB, upper: 32 * MiB, values: 160 * MiB },
  small: { last: 11 * MiB, upper: 11 * MiB },
  'small, values': { last: 32 * MiB, upper: 32 * MiB, values: 10 * MiB }
}

/**
 * Every table has a few tombstones and expiring entries, and every value file some garbage, so the picker looks at each.
 * @param {{ last: number, upper: number, values?: number }} shape
 */
function modelOf({ last, upper, values }) {
  const tableBytes = values === undefined ? terabyte : terabyte / 128
  const model = new Model(new LeveledPicker(defaults), tableBytes)
  const facts = { tombstones: 10, expiring: 10, expiresFirstMs: 1e12, expiresLastMs: 2e12, expiryPartsMs: [] }
  for (let level = lastLevel, bytes = tableBytes; bytes > 64 * MiB; level--, bytes /= 10) {
    const size = level === lastLevel ? last : upper
    model.fill(level, Math.floor(bytes / size), size, () => facts)
  }
  const valueFacts = (/** @type {number} */ at, /** @type {number} */ valueBytes) => ({
    valueBytes,
    entries: Math.floor(valueBytes / 5120),
    garbageBytes: Math.floor((valueBytes * (at % 100)) / 500) + 1
  })
  if (values !== undefined) model.fill(valueLevel, Math.floor(terabyte / values), values, valueFacts)
  return model
}

/** @param {() => unknown} work */
function msOf(work) {
  const start = performance.now()
  work()
  return performance.now() - start
}

/**
 * The longest turn of the event loop during the work, without and with the pauses of V8's garbage collector. Each is the
 * least of three runs.
 * @param {() => Promise<unknown>} work
 */
async function longestTurnOf(work) {
  const least = { ms: Number.POSITIVE_INFINITY, withGcMs: Number.POSITIVE_INFINITY }
  for (let run = 0; run < 3; run++) {
    const longest = { ms: 0, withGcMs: 0 }
    let [done, isOver] = [undefined, false]
    while (!isOver) {
      const profiler = new GCProfiler()
      profiler.start()
      const start = performance.now()
      done ??= work().finally(() => {
        isOver = true
      })
      await new Promise(setImmediate)
      const ms = performance.now() - start
      const gcMs = profiler.stop().statistics.reduce((sum, { cost }) => sum + cost / 1000, 0)
      longest.ms = Math.max(longest.ms, ms - gcMs)
      longest.withGcMs = Math.max(longest.withGcMs, ms)
    }
    await done
    least.ms = Math.min(least.ms, longest.ms)
    least.withGcMs = Math.min(least.withGcMs, longest.withGcMs)
  }
  return least
}

/**
 * Flushes and compacts, then installs the same edits in a real tree. Returns the 90th percentile of each step's time.
 * @param {Model} model
 * @param {string} directory
 */
async function measureSteps(model, directory) {
  const { picker, version: first } = model
  /** @type {Record<string, number[]>} */
  const times = { pick: [], idle: [], join: [], install: [], stats: [], pin: [] }
  const made = []
  while (made.length < edits) {
    const { version } = model
    let [picked, joined] = []
    times.pick.push(msOf(() => (picked = picker.pick(version, none))))
    times.join.push(msOf(() => (joined = picker.join(version, none, terabyte, GiB))))
    const compaction = picked ?? (made.length % 2 === 0 ? joined : undefined)
    const edit = compaction === undefined ? model.flush(defaults.memtableBytes) : model.compact(compaction)
    model.apply(edit)
    made.push(edit)
  }
  const added = made.flatMap(({ add }) => add.map(({ table }) => table))
  const { engine, tree, close } = await treeOf(directory, first, added)
  const health = { refusal: undefined, isNearlyFull: false, isTight: false }
  const room = { allows: () => true }
  const context = { ...defaults, engine, tree, picker, health, room, snapshots: () => [], expiredMs: () => 0 }
  const optional = new OptionalMerges(context, () => {})
  const occasion = /** @type {const} */ ({ activity: 'pausing', room: { spaceBytes: terabyte }, tiering: 'left' })
  for (const edit of made) {
    times.install.push(msOf(() => tree.install({ ...edit, add: [...edit.add] }, [])))
    times.idle.push(msOf(() => [optional.next(occasion), nextExpiryMs(tree.version, 0)]))
    times.stats.push(msOf(() => [tree.levelSizes(), valueSizesOf(tree.version), tree.pinnedBytes()]))
    times.pin.push(msOf(() => tree.pins.pin().unpin()))
  }
  // A merge of references can find garbage in every value file.
  const garbage = Object.fromEntries(tree.version.levels[valueLevel].map(({ number }) => [number, 1]))
  const garbageTurn = await longestTurnOf(async () => {
    const edit = { add: [], remove: [], garbage }
    await inTurns(editedLevels(tree.version.levels, edit))
    await new Promise(setImmediate)
    Buffer.from(JSON.stringify(edit))
    await new Promise(setImmediate)
    tree.install(edit, [])
  })
  optional.close()
  close()
  const slowOf = (/** @type {number[]} */ all) => median(all.sort((a, b) => b - a).slice(0, Math.ceil(edits / 5)))
  return { ...Object.fromEntries(Object.entries(times).map(([name, all]) => [name, slowOf(all)])), garbageTurn }
}

/** @param {import('../../lib/engine/tree/version.ts').Version} version */
async function measureLines(version) {
  const manifest = await inTurns(encodeStateSteps(version, 1))
  const tables = version.levels.flatMap((files, level) => files.map((table) => ({ level, table, checksum: 1 })))
  const catalogue = { id: 1, createdMs: 0, database: 'model', flushed: version.flushed, tables }
  const encoded = await encodeCatalogue(catalogue)
  const turns = {
    writeManifest: await longestTurnOf(() => inTurns(encodeStateSteps(version, 1))),
    readManifest: await longestTurnOf(() => inTurns(manifestSteps('model', manifest))),
    writeCatalogue: await longestTurnOf(() => encodeCatalogue(catalogue)),
    readCatalogue: await longestTurnOf(() => decodeCatalogue('model', encoded))
  }
  const times = Object.fromEntries(Object.entries(turns).map(([name, { ms }]) => [name, ms]))
  const withGc = Object.fromEntries(Object.entries(turns).map(([name, { withGcMs }]) => [name, hundredths(withGcMs)]))
  return { times, withGc, manifestMiB: hundredths(manifest.length / MiB) }
}

/**
 * @param {number} bytes
 * @param {number} memtableBytes
 * @param {'tiered' | 'grown' | 'fixed'} kind The last two are leveled. With 'fixed', `tableBytes` is given, so files do not grow.
 */
function factorOf(bytes, memtableBytes, kind) {
  const model = new Model(new LeveledPicker({ ...defaults, memtableBytes }), bytes)
  model.isTiered = kind === 'tiered'
  if (kind === 'fixed') model.apply({ add: [], remove: [], options: { tableBytes: defaults.tableBytes } })
  model.fill(lastLevel, bytes / (32 * MiB), 32 * MiB)
  const factors = writeFactorsOf(model, memtableBytes, Math.max(bytes / (model.isTiered ? 2 : 4), sized(8 * GiB, 0)))
  return {
    name: `${bytes / GiB} GiB, memtable ${memtableBytes / MiB} MiB, ${kind}`,
    files: filesOf(model.version.levels).length,
    factor: hundredths(factors.reduce((sum, factor) => sum + factor)),
    byLevel: factors.flatMap((factor) => (factor > 0 ? [factor.toFixed(1)] : [])).join(' + '),
    longestMiB: Math.round(model.readBytesMax / MiB)
  }
}

/** @param {{ directory: string }} options */
export async function run({ directory }) {
  const [results, withPauses, limits] = [[], [], []]
  for (const [name, shape] of Object.entries(shapes)) {
    const model = modelOf(shape)
    const files = filesOf(model.version.levels).length
    const { garbageTurn, ...steps } = await measureSteps(model, join(directory, String(results.length)))
    const { times, withGc, manifestMiB } = await measureLines(model.version)
    const all = Object.entries({ ...steps, ...times }).map(([step, ms]) => [step, hundredths(ms)])
    results.push({ name, files, manifestMiB, ...Object.fromEntries(all), garbage: hundredths(garbageTurn.ms) })
    withPauses.push({ name: `${name}, with V8's pauses`, ...withGc, garbage: hundredths(garbageTurn.withGcMs) })
    limits.push(...all.map(([step, ms]) => limit(`${name}: ${step}`, ms, turnMsMax, 'ms')))
  }
  printRows(results)
  printRows(withPauses)
  const factors = sized([1.5, 20, 64], [1]).flatMap((size) =>
    /** @type {const} */ (['tiered', 'grown', 'fixed']).map((kind) =>
      factorOf(size * GiB, defaults.memtableBytes, kind)
    )
  )
  printRows(factors)
  const [tiered, grown, fixed] = factors.slice(-3)
  limits.push(limit('bytes written with tiered levels', hundredths(tiered.factor / grown.factor), 0.7, 'times'))
  limits.push(limit('bytes written with grown files', hundredths(grown.factor / fixed.factor), 1.1, 'times'))
  limits.push(limit('the longest compaction reads', Math.max(grown.longestMiB, tiered.longestMiB), 2048, 'MiB'))
  return { results, withPauses, factors, limits }
}
