// CompactionRunner: carries out a chosen compaction and installs its result. A table that cannot be read is set aside
// until the next open: it stays in place and is still read, but is not compacted.

import { VarveError } from '../base/errors.ts'
import type { Emit } from '../base/events.ts'
import { nameOf, tableName } from '../disk/files.ts'
import type { Installer } from '../tree/installer.ts'
import type { Pacing } from '../tree/pacing.ts'
import { valueLevel } from '../tree/version.ts'
import { searchedBy } from './collection.ts'
import { type CompactorContext, moveEdit, startJob } from './compactor.ts'
import type { Compaction } from './picker.ts'

export interface CompactionRunnerContext extends CompactorContext {
  readonly installer: Installer
  readonly emit: Emit
}

export class CompactionRunner {
  readonly #context: CompactionRunnerContext
  readonly #pacing: Pacing
  #isClosed = false
  readonly counts = { compactions: 0, collections: 0, moves: 0, compactionBytesRead: 0, compactionBytesWritten: 0 }

  constructor(context: CompactionRunnerContext, pacing: Pacing) {
    this.#context = context
    this.#pacing = pacing
  }

  async run(compaction: Compaction): Promise<void> {
    const { tree, installer } = this.#context
    const inputs = compaction.inputs.flatMap(({ tables }) => tables)
    for (const table of inputs) tree.busy.add(table.number)
    try {
      if (compaction.isMove) {
        await installer.install(moveEdit(compaction), [], [])
        this.counts.moves += inputs.length
      } else await this.#merge(compaction)
    } catch (error) {
      this.#setAside(error)
      throw error
    } finally {
      this.#pacing.end()
      for (const { number } of inputs) if (!tree.aside.has(number)) tree.busy.delete(number)
    }
  }

  async #merge(compaction: Compaction): Promise<void> {
    const options = this.#context.layout.lastingOptions()
    if (options.compression !== undefined) await this.#context.installer.requireFormat2()
    if (this.#isClosed) throw new VarveError('VARVE_CLOSED', 'The database is closing.')
    const { job, done } = startJob(compaction, options, this.#context)
    this.#pacing.begin(job)
    const { edit, bytesRead, bytesWritten, tables } = await done
    await this.#context.installer.install(edit, tables, [])
    this.counts.compactions++
    if (compaction.outputLevel === valueLevel) this.counts.collections++
    this.counts.compactionBytesRead += bytesRead
    this.counts.compactionBytesWritten += bytesWritten
    const { reason, outputLevel: level } = compaction
    this.#context.emit('compaction', { reason, level, bytesRead, bytesWritten })
  }

  /** Cancels the running job, and starts no other. */
  close(): void {
    this.#isClosed = true
    this.#pacing.close()
  }

  // Sets aside the table that a read error names.
  #setAside(error: unknown): void {
    if (!(error instanceof VarveError) || error.file === undefined) return
    if (error.code !== 'VARVE_CORRUPTION' && error.code !== 'VARVE_IO_ERROR') return
    const { file } = error
    const { tree } = this.#context
    const damaged = tree.openFiles().find(({ number }) => nameOf(file) === tableName(number))
    if (damaged === undefined) return
    tree.aside.set(damaged.number, error)
    tree.busy.add(damaged.number)
  }

  /** The error of a table that the compaction has to read and that was set aside; undefined if there is none. */
  damageIn(compaction: Compaction): VarveError | undefined {
    const { tree } = this.#context
    if (tree.aside.size === 0) return undefined
    const searched = compaction.outputLevel === valueLevel ? searchedBy(compaction, tree) : []
    const tables = [...compaction.inputs, ...searched].flatMap((input) => input.tables)
    return tables.map(({ number }) => tree.aside.get(number)).find((error) => error !== undefined)
  }
}
