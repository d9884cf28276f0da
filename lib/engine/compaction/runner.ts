// CompactionRunner: carries out a chosen compaction and installs its result: a native merge or value GC, or only an
// edit if tables move to another level or are dropped. A table that cannot be read is set aside (tree/damage.ts).

import native from '#native'
import { VarveError } from '../../base/errors.ts'
import type { Emit } from '../../base/events.ts'
import { outcome } from '../../disk/jobs.ts'
import { resultOf, type Task } from '../../disk/tasks.ts'
import type { Damage } from '../tree/damage.ts'
import type { Installer } from '../tree/installer.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { type NewFile, newFile, outputsNeeded, writtenTables } from '../tree/new-files.ts'
import type { Pacing } from '../tree/pacing.ts'
import { totalsOf } from '../tree/totals.ts'
import { bytesOf, keyLevelsOf, referredBytesOf, type TableFile, type VersionEdit, valueLevel } from '../tree/version.ts'
import { checkChoice } from './choice-check.ts'
import type { Progress } from './forecast.ts'
import type { Layout } from './layout.ts'
import { endOfSpace, inputBytesOf, overlapping, runsBelow, tablesOf } from './merges.ts'
import type { Compaction, OutputLimits } from './picker.ts'
import { searchedBy } from './value-gc.ts'

export interface CompactionRunnerContext {
  readonly engine: native.Engine
  readonly directory: string
  readonly tree: LsmTree
  readonly damage: Damage
  readonly layout: Layout
  readonly nextNumber: () => number
  readonly random: (bytes: number) => Uint8Array
  readonly snapshots: () => number[]
  readonly expiredMs: () => number
  readonly installer: Installer
  readonly emit: Emit
}

export class CompactionRunner {
  readonly #context: CompactionRunnerContext
  readonly #pacing: Pacing
  #isClosed = false
  /** The running job, the entries and bytes that it has to read, and the size of its outputs once they are complete. */
  #running: (Pick<Progress, 'job' | 'entries' | 'bytes'> & { outputBytes?: number }) | undefined
  readonly counts = { compactions: 0, collections: 0, moves: 0, compactionBytesRead: 0, compactionBytesWritten: 0 }

  constructor(context: CompactionRunnerContext, pacing: Pacing) {
    this.#context = context
    this.#pacing = pacing
  }

  /** Returns the new tables. */
  *run(compaction: Compaction, limits: OutputLimits): Task<TableFile[]> {
    const { tree, installer } = this.#context
    const inputs = tablesOf(compaction.inputs)
    checkChoice(compaction, tree)
    for (const table of inputs) tree.busy.add(table.number)
    try {
      if (compaction.isDrop) {
        yield installer.install({ add: [], remove: removals(compaction) }, [], [])
        this.#report(compaction, 0, 0)
      } else if (compaction.isMove) {
        yield installer.install(moveEdit(compaction), [], [])
        this.counts.moves += inputs.length
      } else return yield* this.#merge(compaction, limits)
      return []
    } catch (error) {
      this.#context.damage.setAside(error)
      throw error
    } finally {
      this.#running = undefined
      this.#pacing.end()
      for (const { number } of inputs) if (!tree.aside.has(number)) tree.busy.delete(number)
    }
  }

  *#merge(compaction: Compaction, limits: OutputLimits): Task<TableFile[]> {
    const options = this.#context.layout.lastingOptions(this.#context.tree.version)
    if (this.#isClosed) throw new VarveError('VARVE_CLOSED', 'The database is closing.')
    const isValueGc = compaction.outputLevel === valueLevel
    const { job, files } = isValueGc
      ? startValueGc(compaction, options, this.#context)
      : startMerge(compaction, options, limits, this.#context)
    const done = outcome(job)
    const { entries, plainBytes } = totalsOf(tablesOf(compaction.inputs))
    this.#running = { job, entries, bytes: plainBytes }
    this.#pacing.begin(job, compaction)
    const result = yield* resultOf(done)
    const { garbage, bytesIn } = result
    const tables = writtenTables(files, result).map((file) =>
      keepsValues(compaction) ? joined(file, compaction) : file
    )
    this.#running.outputBytes = bytesOf(tables)
    const add = tables.map((table) => ({ level: compaction.outputLevel, table }))
    const edit = { add, remove: removals(compaction), ...(Object.keys(garbage).length > 0 ? { garbage } : {}) }
    const bytesRead = isValueGc ? bytesIn : inputBytesOf(compaction.inputs)
    yield this.#context.installer.install(edit, tables, [])
    this.#report(compaction, bytesRead, bytesOf(tables))
    return tables
  }

  #report({ reason, outputLevel: level }: Compaction, bytesRead: number, bytesWritten: number): void {
    this.counts.compactions++
    if (level === valueLevel) this.counts.collections++
    this.counts.compactionBytesRead += bytesRead
    this.counts.compactionBytesWritten += bytesWritten
    this.#context.emit('compaction', { reason, level, bytesRead, bytesWritten })
  }

  /** How far the running job has come; undefined if there is none. */
  get progress(): Progress | undefined {
    const running = this.#running
    const counts = running && native.progress(running.job)
    return running && counts && { ...running, bytesRead: counts[0], entriesRead: counts[2] }
  }

  get writtenBytes(): number {
    return this.#running === undefined ? 0 : (this.#running.outputBytes ?? native.progress(this.#running.job)?.[1] ?? 0)
  }

  /** Lets `run` fail with VARVE_ABORTED, unless its job has ended already. */
  cancel(): void {
    if (this.#running !== undefined) native.cancel(this.#running.job)
  }

  /** Cancels the running job, and starts no other. */
  close(): void {
    this.#isClosed = true
    this.#pacing.close()
    this.cancel()
  }

  /** The error of a table that the compaction has to read and that was set aside; undefined if there is none. */
  damageIn(compaction: Compaction): VarveError | undefined {
    const { tree } = this.#context
    if (tree.aside.size === 0) return undefined
    const searched =
      compaction.outputLevel === valueLevel && !keepsValues(compaction) ? searchedBy(compaction, tree) : []
    const tables = tablesOf([...compaction.inputs, ...searched])
    return tables.map(({ number }) => tree.aside.get(number)).find((error) => error !== undefined)
  }
}

const removals = (compaction: Compaction): VersionEdit['remove'] =>
  compaction.inputs.flatMap(({ level, tables }) => tables.map(({ number }) => ({ level, number })))

function moveEdit(compaction: Compaction): VersionEdit {
  const moved = tablesOf(compaction.inputs)
  return { add: moved.map((table) => ({ level: compaction.outputLevel, table })), remove: removals(compaction) }
}

/** Each table of level 0 is a sorted run of its own. On deeper levels all tables of a level form one run. */
function runsOf(inputs: Compaction['inputs'], tree: LsmTree): native.Table[][] {
  return inputs.flatMap(({ level, tables }) => {
    const handles = tables.map((table) => tree.table(table.number).handle)
    return level === 0 ? handles.map((handle) => [handle]) : [handles]
  })
}

const keepsValues = ({ reason, outputLevel }: Compaction): boolean => reason === 'small' && outputLevel === valueLevel

/** A join of value files copies their garbage too. Another compression may have changed its size. */
function joined(file: TableFile, { inputs }: Compaction): TableFile {
  const files = inputs[0]?.tables ?? []
  // After a repair, 0 stands for garbage that was not counted.
  if (files.every(({ garbageBytes }) => garbageBytes === undefined)) return file
  const { garbageFileBytes, bytes } = totalsOf(files)
  return { ...file, garbageBytes: Math.round((garbageFileBytes / bytes) * (file.valueBytes ?? 0)) }
}

const spansMax = 512

/** The bounds of the tables of a level. If they are many, neighbours share a span, which keeps a few more tombstones. */
function spansOf(tables: readonly TableFile[]): [first: Buffer, last: Buffer][] {
  const stride = Math.max(1, Math.ceil(tables.length / spansMax))
  return Array.from({ length: Math.ceil(tables.length / stride) }, (_, at) => [
    (tables[at * stride] as TableFile).keyFirst,
    (tables[Math.min((at + 1) * stride, tables.length) - 1] as TableFile).keyLast
  ])
}

function factsOf({ inputs, outputLevel }: Compaction, context: CompactionRunnerContext): native.MergeFacts {
  const merged = tablesOf(inputs)
  const numbers = new Set(merged.map(({ number }) => number))
  const { version } = context.tree
  const own = outputLevel === 0 ? [] : overlapping(version.levels[outputLevel], merged)
  const deeper = [own.filter(({ number }) => !numbers.has(number)), ...runsBelow(version, outputLevel, merged)]
    .filter((tables) => tables.length > 0)
    .map((tables) => spansOf(tables).flat())
  return { snapshots: context.snapshots(), expiredMs: context.expiredMs(), bottommost: deeper.length === 0, deeper }
}

/** The end of the first space of each table that has several. A table across it keeps rising keys from moving down. */
const bordersIn = (tables: readonly TableFile[]): Buffer[] =>
  tables.flatMap(({ keyFirst, keyLast }) => [endOfSpace(keyFirst)].filter((end) => end.compare(keyLast) < 0))

interface Started {
  readonly job: native.Job<native.JobResult>
  readonly files: readonly NewFile[]
}

function startMerge(
  compaction: Compaction,
  table: native.TableOptions,
  limits: OutputLimits,
  context: CompactionRunnerContext
): Started {
  const { engine, tree, layout } = context
  const inputs = tablesOf(compaction.inputs)
  const inlinesValues = compaction.reason === 'manual' && layout.largeValueBytes(tree.version) === 0
  const cutBytesMin = Math.min(compaction.cutBytesMin ?? Number.POSITIVE_INFINITY, limits.bytes / 2)
  const most = outputsNeeded(inputs, 2 * cutBytesMin, inlinesValues ? referredBytesOf(inputs) : 0, limits.entries)
  const pieces = compaction.cutsAlways ? (compaction.cutAfter?.length ?? 0) : 0
  const files = Array.from({ length: most + pieces }, () => newFile(context))
  const below = overlapping(keyLevelsOf(tree.version)[compaction.outputLevel + 1], inputs)
  const cuts = compaction.cutAfter ?? spansOf(below).map(([, last]) => last)
  const job = native.compactJob(engine, {
    runs: runsOf(compaction.inputs, tree),
    outputs: files,
    outputBytesMax: limits.bytes,
    outputEntriesMax: limits.entries,
    cutAfter: compaction.cutsAlways ? cuts : [...cuts, ...bordersIn(inputs)].sort(Buffer.compare),
    cutBytesMin: Math.floor(cutBytesMin),
    table,
    facts: factsOf(compaction, context),
    inlinesValues,
    cutsAlways: compaction.cutsAlways === true,
    seesSurroundings: compaction.seesSurroundings === true,
    damaged: [...tree.aside.keys()]
  })
  return { job, files }
}

function startValueGc(valueGc: Compaction, table: native.TableOptions, context: CompactionRunnerContext): Started {
  const { engine, tree } = context
  const output = newFile(context)
  const job = native.valueGcJob(engine, {
    files: runsOf(valueGc.inputs, tree).flat(),
    runs: keepsValues(valueGc) ? [] : tree.aside.size === 0 ? undefined : runsOf(searchedBy(valueGc, tree), tree),
    keepsAll: keepsValues(valueGc),
    output,
    table
  })
  return { job, files: [output] }
}
