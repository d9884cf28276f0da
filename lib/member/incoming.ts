// Installs a snapshot of another cluster member: its tables replace all local tables and the local log.
//
//   move the tables in → one manifest edit removes all old tables and adds the new ones → restart the log
//
// If the process crashes before the edit, recovery finds the old state and removes the new files as orphans. If it
// crashes later, recovery finds a log that does not continue the tables, and restarts it. The view, the visible
// sequence and the log change in the same turn of the event loop, so no read combines a sequence of one state with the
// tables of the other. Open snapshots and iterators keep reading the old view.

import native from '#native'
import { assert } from '../base/assert.ts'
import { baseFormat, type DataFormat, laterFormat } from '../base/data-format.ts'
import type { Components } from '../components/components.ts'
import { lookForCollections } from '../components/presence.ts'
import { join, tableName } from '../disk/files.ts'
import { memberPatience, withRetries } from '../disk/retries.ts'
import { startTask } from '../disk/tasks.ts'
import type { EntryLog } from '../engine/log/entry-log.ts'
import { KeptView } from '../engine/read/kept-view.ts'
import { continuing, type Lineage } from '../engine/tree/lineage.ts'
import type { FlushedState, TableFile } from '../engine/tree/version.ts'

export interface IncomingTable {
  readonly level: number
  /** Numbered by the sender. The table gets a new file number here. */
  readonly table: TableFile
  /** Path of the verified file on the local disk. */
  readonly path: string
}

/** The complete version of another member. */
export interface IncomingSnapshot {
  /** Includes the membership of the group. */
  readonly flushed: FlushedState
  readonly tables: readonly IncomingTable[]
  /** That of the sender. */
  readonly dataFormat?: DataFormat | undefined
  /** That of the sender's directory, which tells where the data of the cluster has come from. */
  readonly lineage?: Lineage | undefined
}

/** The size of the batches in which entries are read from the log. */
const appliedBytes = 1 << 20

const retried = <Result>(components: Components, step: () => Promise<Result>): Promise<Result> =>
  withRetries(step, components, memberPatience)

/** Replaces all tables and the log by the snapshot. */
export async function installSnapshot(
  components: Components,
  log: EntryLog,
  incoming: IncomingSnapshot
): Promise<void> {
  const { flushed } = incoming
  assert(
    flushed.index > components.position().index,
    `a snapshot up to entry ${flushed.index} is older than what is applied`
  )
  await retried(components, () => components.admin.flush())
  await components.scheduler.exclusively(() => switchTo(components, log, incoming))
  await components.log.dropAll(flushed.index)
  await lookForCollections(components)
  await components.spaces.load()
  components.writer.observers.meter?.reset()
}

/** Replaces all tables, some of which are damaged, by those of another member. The log stays as it is. */
export async function replaceTables(components: Components, log: EntryLog, incoming: IncomingSnapshot): Promise<void> {
  const { flushed } = incoming
  const { applier } = components
  assert(applier !== undefined && log.term(flushed.index) === flushed.term, 'the log does not match the snapshot')
  await log.sync()
  for (;;) {
    const next = components.position().index + 1
    if (next > flushed.index) break
    const entries = (await retried(components, async () => log.read(next, appliedBytes))) ?? []
    applier.applyPaused(entries.filter(({ index }) => index <= flushed.index))
  }
  const { index, sequence } = components.position()
  assert(index === flushed.index && sequence === flushed.sequence, `a snapshot up to entry ${flushed.index} is too old`)
  await retried(components, () => components.admin.flush())
  await components.scheduler.exclusively(() => switchTo(components, log, incoming, true))
  await lookForCollections(components)
  await components.spaces.load()
  components.writer.observers.meter?.reset()
}

async function switchTo(
  components: Components,
  log: EntryLog,
  { flushed, tables, dataFormat, lineage: ofSender }: IncomingSnapshot,
  keepsLog = false
): Promise<void> {
  const { tree, installer, applier, fileGc } = components
  // Its old entries would hide those of the new tables, or be flushed later.
  assert(tree.isMemtableEmpty, 'the memtable is flushed before all tables are replaced')
  // The next compaction is picked by the free space, which was last measured without these tables.
  await startTask(components.health.measure())
  await retried(components, () => components.prepareFormat(laterFormat(baseFormat, dataFormat)))
  const moved: { level: number; table: TableFile }[] = []
  for (const { level, table, path } of tables)
    moved.push({ level, table: await retried(components, () => moveIn(components, table, path)) })
  const restart = keepsLog ? undefined : await retried(components, () => components.log.prepareRestart(flushed))
  const remove = tree.version.levels.flatMap((files, level) => files.map(({ number }) => ({ level, number })))
  const added = moved.map(({ table }) => table)
  const lineage = ofSender && {
    ...continuing(tree.version.lineage, ofSender),
    ancestors: ofSender.ancestors
  }
  const around = {
    keepsFiles: true,
    before: () => keepForReaders(components),
    after: () => {
      restart?.()
      components.keyCounts.clear()
      if (!keepsLog) log.noteRestart(flushed.index)
      applier?.moveTo(flushed)
    }
  }
  try {
    await retried(components, () => installer.install({ add: moved, remove, flushed, lineage }, added, [], around))
  } catch (error) {
    // After a failure of the installer, the manifest may name the tables.
    if (installer.failure === undefined) for (const { number } of added) await startTask(fileGc.remove(number))
    throw error
  }
}

/** Lets open snapshots and iterators read the old view, because the new view may lack entries that they see. */
function keepForReaders(components: Components): void {
  const { engine, recovered, tree, pins, fileGc } = components
  const live = pins.live()
  if (live.length === 0) return
  const own = native.createEngine(recovered.disk.executor, recovered.disk.fs, 0)
  const { index, term, timeMs } = components.position()
  const sequence = native.visibleSequence(engine)
  const at = { index, term, timeMs, sequence, hardTerm: term, hardVote: 0, hardCommit: 0, syncedIndex: 0 }
  native.openWal(own, at, new Uint8Array(0))
  tree.showTo(own)
  const view = new KeptView(own, () => void fileGc.collect())
  for (const pin of live) pin.keep(view)
  view.endIfFree()
}

async function moveIn(
  { directory, nextNumber, recovered }: Components,
  table: TableFile,
  path: string
): Promise<TableFile> {
  const number = nextNumber()
  await recovered.disk.rename(path, join(directory, tableName(number)))
  return { ...table, number }
}
