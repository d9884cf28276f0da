// Runs a compaction: a native merge or collection, or only an edit if tables just move to another level.

import native from '#native'
import { outcome } from '../disk/jobs.ts'
import { type NewFile, newFile, outputsNeeded, writtenTables } from '../tree/new-files.ts'
import type { Tree } from '../tree/tree.ts'
import { bytesOf, keyLevelsOf, referredBytesOf, type TableFile, type VersionEdit, valueLevel } from '../tree/version.ts'
import { searchedBy } from './collection.ts'
import type { Layout } from './layout.ts'
import type { Compaction } from './picker.ts'

export interface CompactorContext {
  readonly engine: native.Engine
  readonly directory: string
  readonly tree: Tree
  readonly tableBytes: number
  readonly layout: Layout
  readonly nextNumber: () => number
  readonly random: (bytes: number) => Uint8Array
  readonly snapshots: () => number[]
  readonly expiredMs: () => number
}

export interface CompactionOutcome {
  readonly edit: VersionEdit
  readonly bytesRead: number
  readonly bytesWritten: number
  /** The new tables. They have to be removed if the edit is not installed. */
  readonly tables: readonly TableFile[]
}

const removals = (compaction: Compaction): VersionEdit['remove'] =>
  compaction.inputs.flatMap(({ level, tables }) => tables.map(({ number }) => ({ level, number })))

export function moveEdit(compaction: Compaction): VersionEdit {
  const moved = compaction.inputs.flatMap(({ tables }) => tables)
  return { add: moved.map((table) => ({ level: compaction.outputLevel, table })), remove: removals(compaction) }
}

/** Each table of level 0 is a sorted run of its own. On deeper levels all tables of a level form one run. */
function runsOf(inputs: Compaction['inputs'], tree: Tree): native.Table[][] {
  return inputs.flatMap(({ level, tables }) => {
    const handles = tables.map((table) => tree.table(table.number).handle)
    return level === 0 ? handles.map((handle) => [handle]) : [handles]
  })
}

function factsOf(compaction: Compaction, context: CompactorContext): native.MergeFacts {
  const inputs = new Set(compaction.inputs.flatMap(({ tables }) => tables.map(({ number }) => number)))
  const deeper = keyLevelsOf(context.tree.version)
    .slice(compaction.outputLevel)
    .map((tables) => tables.filter(({ number }) => !inputs.has(number)))
    .filter((tables) => tables.length > 0)
    .map((tables) => tables.flatMap(({ keyFirst, keyLast }) => [keyFirst, keyLast]))
  return { snapshots: context.snapshots(), expiredMs: context.expiredMs(), bottommost: deeper.length === 0, deeper }
}

interface Started {
  readonly job: native.Job<native.JobResult>
  readonly files: readonly NewFile[]
}

function startMerge(compaction: Compaction, table: native.TableOptions, context: CompactorContext): Started {
  const { engine, tree, layout } = context
  const inputs = compaction.inputs.flatMap(({ tables }) => tables)
  const inlinesValues = compaction.reason === 'manual' && layout.largeValueBytes === 0
  const outputBytesMax = compaction.outputBytesMax ?? context.tableBytes
  const most = outputsNeeded(inputs, outputBytesMax, inlinesValues ? referredBytesOf(inputs) : 0)
  const files = Array.from({ length: most }, () => newFile(context))
  const below = keyLevelsOf(tree.version)[compaction.outputLevel + 1] ?? []
  const job = native.compactJob(engine, {
    runs: runsOf(compaction.inputs, tree),
    outputs: files,
    outputBytesMax,
    cutAfter: below.map(({ keyLast }) => keyLast),
    table,
    facts: factsOf(compaction, context),
    values: tree.valueHandles(),
    inlinesValues
  })
  return { job, files }
}

function startCollection(collection: Compaction, table: native.TableOptions, context: CompactorContext): Started {
  const { engine, tree } = context
  const output = newFile(context)
  const job = native.collectJob(engine, {
    files: runsOf(collection.inputs, tree).flat(),
    runs: runsOf(searchedBy(collection, tree), tree),
    output,
    table
  })
  return { job, files: [output] }
}

/** Starts the native job, which can be cancelled. REQUIRES: the inputs are marked as busy. */
export function startJob(
  compaction: Compaction,
  options: native.TableOptions,
  context: CompactorContext
): { job: number; done: Promise<CompactionOutcome> } {
  const isCollection = compaction.outputLevel === valueLevel
  const { job, files } = (isCollection ? startCollection : startMerge)(compaction, options, context)
  const done = outcome(job).then((result): CompactionOutcome => {
    const { garbage, bytesIn } = result
    const tables = writtenTables(files, result)
    const add = tables.map((table) => ({ level: compaction.outputLevel, table }))
    const edit = { add, remove: removals(compaction), ...(Object.keys(garbage).length > 0 ? { garbage } : {}) }
    const bytesRead = isCollection ? bytesIn : bytesOf(compaction.inputs.flatMap((input) => input.tables))
    return { edit, bytesRead, bytesWritten: bytesOf(tables), tables }
  })
  return { job, done }
}
