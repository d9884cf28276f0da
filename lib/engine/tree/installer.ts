// Installer: the last steps of each flush and compaction. It makes the names of the new tables durable, appends the
// edit to the manifest, switches to the new view, and removes files that are no longer needed. If the edit fails, the
// new tables are removed, unless the edit may have reached the manifest.

import type { DataFormat } from '../../base/data-format.ts'
import { poisoned, type VarveError } from '../../base/errors.ts'
import { type Format, features } from '../../base/features.ts'
import { join, tableName } from '../../disk/files.ts'
import { attempt, type Disk, isFull, isShortage } from '../../disk/fs.ts'
import type { FileGc } from './file-gc.ts'
import type { FrozenMemtable, LsmTree } from './lsm-tree.ts'
import { formatOf, type Manifest } from './manifest.ts'
import { applyEdit, type TableFile, type VersionEdit } from './version.ts'

export interface InstallerContext {
  readonly disk: Disk
  readonly directory: string
  readonly tree: LsmTree
  readonly fileGc: FileGc
  readonly manifest: Manifest
  readonly nextNumber: () => number
  readonly currentNumber: () => number
  /** Returns the index up to which the log is certainly on disk. */
  readonly provableIndex: () => number
  readonly onPoison: (error: Error) => void
  /** Files that were no longer needed have been removed. */
  readonly onFilesRemoved: () => void
}

export interface AroundInstall {
  /**
   * Is called in the turn in which the write of the edit begins; false withdraws an edit without new tables.
   * `finishNow` blocks until the edit is installed or has failed.
   */
  readonly confirm?: (finishNow: () => void) => boolean
  readonly before?: () => void
  readonly after?: () => void
}

export class Installer {
  readonly #context: InstallerContext
  #failure: VarveError | undefined
  #raising: Promise<void> | undefined

  constructor(context: InstallerContext) {
    this.#context = context
  }

  /** The error after which nothing can be installed any more. */
  get failure(): VarveError | undefined {
    return this.#failure
  }

  /**
   * `tables` are the new tables of the edit, and `flushed` the memtables that they contain. `before` and `after`
   * are called in the same event-loop turn in which the view changes. If they throw, all further writes are refused.
   */
  async install(
    edit: VersionEdit,
    tables: readonly TableFile[],
    flushed: readonly FrozenMemtable[],
    around?: AroundInstall
  ): Promise<void> {
    const { disk, directory, tree, fileGc } = this.#context
    try {
      if (tables.length > 0) await disk.syncDirectory(directory)
      for (const table of tables) await tree.open(table)
      // The manifest must state the format before it names such a table.
      await this.resumeAfterFullDisk(formatOf(tables, edit.dataFormat))
    } catch (error) {
      if (this.#failure === undefined) await this.#discard(tables)
      throw error
    }
    await this.#append(edit, tables, flushed, around)
    void fileGc.collect().then(this.#context.onFilesRemoved)
  }

  async #append(
    edit: VersionEdit,
    tables: readonly TableFile[],
    flushed: readonly FrozenMemtable[],
    around: AroundInstall = {}
  ): Promise<void> {
    const { tree, manifest, currentNumber, provableIndex } = this.#context
    try {
      await manifest.append(
        (finishNow) => {
          if (around.confirm?.(() => this.#finishNow(finishNow)) === false) return undefined
          // Applying the edit first throws if it is inconsistent. Such an edit must not reach the manifest.
          applyEdit(tree.version, edit)
          return { ...edit, syncedIndex: provableIndex(), nextNumber: currentNumber() }
        },
        (durable) =>
          attempt(() => {
            around.before?.()
            tree.install(durable, flushed)
            around.after?.()
          })
      )
    } catch (error) {
      if (!isShortage(error)) throw this.#poison(error)
      // An incomplete line is ignored when the manifest is read.
      await this.#discard(tables)
      throw error
    }
  }

  // Writes follow at once, so they have to be refused here if the edit may have reached the manifest.
  #finishNow(finish: () => void): void {
    try {
      finish()
    } catch (error) {
      if (!isFull(error)) this.#poison(error)
    }
  }

  /** Must precede a job that may write a file of format 2, so that an older version never sees such a file. */
  async requireFormat2(): Promise<void> {
    const { format } = features.valueFilesAndCompression
    if (this.#context.manifest.format < format) await this.resumeAfterFullDisk(format)
  }

  /** Must precede the first entry of this format in the log, so that an older version never sees one. */
  async requireDataFormat(dataFormat: DataFormat): Promise<void> {
    while ((this.#context.tree.version.dataFormat ?? 1) < dataFormat) {
      this.#raising ??= this.install({ add: [], remove: [], dataFormat }, [], []).finally(() => {
        this.#raising = undefined
      })
      await this.#raising
    }
  }

  /** Makes the manifest writable again after a full disk. Rejects if there is still no space. */
  async resumeAfterFullDisk(format?: Format): Promise<void> {
    try {
      await this.#context.manifest.renew(this.#context.nextNumber, format)
    } catch (error) {
      throw isShortage(error) ? error : this.#poison(error)
    }
  }

  async #discard(tables: readonly TableFile[]): Promise<void> {
    const { disk, directory, tree } = this.#context
    for (const { number } of tables) {
      tree.forget(number)
      await disk.unlink(join(directory, tableName(number))).catch(() => undefined)
    }
  }

  #poison(error: unknown): VarveError {
    if (this.#failure !== undefined) return this.#failure
    this.#failure = poisoned(error as Error)
    this.#context.onPoison(this.#failure)
    return this.#failure
  }
}
