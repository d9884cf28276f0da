// Installer: the last steps of each flush and compaction. It makes the names of the new tables durable, appends the
// edit to the manifest, switches to the new view, and removes files that are no longer needed. If the edit fails, the
// new tables are removed, unless the edit may have reached the manifest. It also raises the format version.

import { baseFormat, type DataFormat } from '../../base/data-format.ts'
import { poisoned, type VarveError, wouldBlock } from '../../base/errors.ts'
import { firstFormat } from '../../base/features.ts'
import { callNative, type Disk, isFull, isShortage } from '../../disk/fs.ts'
import { isTransientIoError } from '../../disk/retries.ts'
import { finish, startTask, type Task } from '../../disk/tasks.ts'
import type { FileGc } from './file-gc.ts'
import type { FrozenMemtable, LsmTree } from './lsm-tree.ts'
import type { Manifest } from './manifest.ts'
import type { TableFile, VersionEdit } from './version.ts'

export interface InstallerContext {
  readonly disk: Disk
  readonly directory: string
  readonly tree: LsmTree
  readonly fileGc: FileGc
  readonly manifest: Manifest
  /** Continues a resumed log and manifest. @see Log.begin */
  readonly begin: () => void
  readonly nextNumber: () => number
  readonly currentNumber: () => number
  /** Returns the index up to which the log is certainly on disk. */
  readonly provableIndex: () => number
  readonly reserveBytes: () => number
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
  /** A failure leaves the files of the new tables to the caller, which cannot write them again. */
  readonly keepsFiles?: boolean
  readonly before?: () => void
  readonly after?: () => void
}

/** The edits of the manifest may take this share of the disk's reserve. */
const editsShare = 1 / 4

export class Installer {
  readonly #context: InstallerContext
  #failure: VarveError | undefined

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
  install(
    edit: VersionEdit,
    tables: readonly TableFile[],
    flushed: readonly FrozenMemtable[],
    around?: AroundInstall
  ): Promise<void> {
    const installed: Promise<void> = startTask(this.#install(edit, tables, flushed, around, () => finish(installed)))
    return installed
  }

  *#install(
    edit: VersionEdit,
    tables: readonly TableFile[],
    flushed: readonly FrozenMemtable[],
    around: AroundInstall | undefined,
    finishNow: () => void
  ): Task<void> {
    const { disk, directory, tree, fileGc } = this.#context
    try {
      if (tables.length > 0) yield disk.syncDirectory(directory)
      for (const table of tables) yield tree.open(table)
      this.#begin()
      yield* this.#renewManifest()
    } catch (error) {
      if (this.#failure === undefined) yield* this.#discard(tables, around)
      throw error
    }
    try {
      yield this.#append(edit, flushed, around ?? {}, finishNow)
    } catch (error) {
      if (!this.#mayRetry(error)) throw this.#poison(error)
      // An incomplete line is ignored when the manifest is read.
      yield* this.#discard(tables, around)
      throw error
    }
    void fileGc.collect().then(this.#context.onFilesRemoved)
  }

  #append(
    edit: VersionEdit,
    flushed: readonly FrozenMemtable[],
    around: AroundInstall,
    finishNow: () => void
  ): Promise<void> {
    const { tree, manifest, currentNumber, provableIndex } = this.#context
    return manifest.append(
      () => {
        if (around.confirm?.(finishNow) === false) return undefined
        tree.checkEdit(edit, flushed)
        return { ...edit, syncedIndex: provableIndex(), nextNumber: currentNumber() }
      },
      (durable) =>
        callNative(() => {
          around.before?.()
          tree.install(durable, flushed)
          around.after?.()
        }),
      // A merge of references may find garbage in every value file.
      edit.garbage && edit
    )
  }

  /** Whether the directory has yet to take the format that all writes need. */
  get lacksBaseFormat(): boolean {
    return this.#format < baseFormat
  }

  get #format(): DataFormat {
    return this.#context.tree.version.dataFormat ?? firstFormat
  }

  /** Resolves when the manifest durably states at least this format. A failure, as on a full disk, changes nothing. */
  raiseFormat(format: DataFormat = baseFormat): Promise<void> {
    return startTask(this.#raiseFormat(format))
  }

  /** `raiseFormat` that blocks, and throws its error. */
  raiseFormatNow(): void {
    let failure: unknown = wouldBlock('The first write has to wait for the manifest. Make it an asynchronous one.')
    const raising = this.#raiseFormat(baseFormat)
    function* attempt(): Task<void> {
      try {
        yield* raising
      } catch (error) {
        failure = error
      }
    }
    finish(startTask(attempt()))
    if (this.lacksBaseFormat) throw failure
  }

  *#raiseFormat(dataFormat: DataFormat): Task<void> {
    if (this.#format >= dataFormat) return
    yield* this.#renewManifest(dataFormat)
    callNative(() => this.#context.tree.install({ add: [], remove: [], dataFormat }, []))
  }

  /** Makes the manifest writable again after a full disk. Rejects if there is still no space. */
  resumeAfterFullDisk(): Promise<void> {
    return startTask(this.#renewManifest())
  }

  *#renewManifest(format?: DataFormat): Task<void> {
    try {
      const { manifest, nextNumber, reserveBytes } = this.#context
      yield manifest.renew(nextNumber, format, reserveBytes() > 0 ? editsShare * reserveBytes() : undefined)
    } catch (error) {
      throw this.#mayRetry(error) ? error : this.#poison(error)
    }
  }

  // A new manifest makes up for a session that has found no space, and a flush for a log that was removed.
  #begin(): void {
    try {
      this.#context.begin()
    } catch (error) {
      if (isFull(error) || this.#context.manifest.hasBegun) return
      throw this.#mayRetry(error) ? error : this.#poison(error)
    }
  }

  #mayRetry(error: unknown): boolean {
    return isShortage(error) || (isTransientIoError(error) && this.#context.manifest.isIntact)
  }

  *#discard(tables: readonly TableFile[], around: AroundInstall | undefined): Task<void> {
    const { tree, fileGc } = this.#context
    for (const { number } of tables) {
      tree.forget(number)
      if (around?.keepsFiles !== true) yield* fileGc.remove(number)
    }
  }

  #poison(error: unknown): VarveError {
    if (this.#failure !== undefined) return this.#failure
    this.#failure = poisoned(error as Error)
    this.#context.onPoison(this.#failure)
    return this.#failure
  }
}
