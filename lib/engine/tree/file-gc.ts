// FileGc: removes the files of tables that no version, view or pin uses any more. The edit that removed them is
// durable by then.

import native from '#native'
import { join, tableName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { Removals } from '../../disk/removals.ts'
import { ignoringError, type Task, TaskQueue } from '../../disk/tasks.ts'
import type { LsmTree } from './lsm-tree.ts'

export class FileGc {
  readonly #removals: Removals
  readonly #directory: string
  readonly #tree: LsmTree
  readonly #queue = new TaskQueue()

  constructor(disk: Disk, directory: string, tree: LsmTree, lock?: native.Lock) {
    this.#removals = new Removals(disk, lock)
    this.#directory = directory
    this.#tree = tree
  }

  /** Removes the files that are unused. Others remain for a later call. */
  collect(): Promise<void> {
    return this.#queue.add(this.#collectOnce())
  }

  *#collectOnce(): Task<void> {
    for (const [number, table] of this.#tree.obsolete) {
      if (this.#tree.pins.has(number, table) || native.tableUses(table.handle) > 0) continue
      this.#tree.obsolete.delete(number)
      native.release(table.handle)
      yield* this.remove(number)
    }
  }

  /** Removes the file of a table that nothing uses. After a permanent error, that is left to the next open. */
  *remove(number: number): Task<void> {
    yield* ignoringError(this.#removals.remove(join(this.#directory, tableName(number))))
  }

  /** Collects once more, and ends the retries. */
  async close(): Promise<void> {
    await this.#removals.close()
    await this.collect()
  }
}
