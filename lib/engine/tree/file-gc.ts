// FileGc: removes the files of tables that no version, view or pin uses any more. The edit that removed them is
// durable by then.

import native from '#native'
import { assert } from '../../base/assert.ts'
import { join, tableName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { Removals } from '../../disk/removals.ts'
import { ignoringError, type Task, TaskQueue } from '../../disk/tasks.ts'
import type { HeldFiles } from './held-files.ts'
import type { LsmTree } from './lsm-tree.ts'

export class FileGc {
  readonly #removals: Removals
  readonly #directory: string
  readonly #tree: LsmTree
  readonly #held: HeldFiles
  readonly #queue = new TaskQueue()

  constructor(disk: Disk, directory: string, tree: LsmTree, held: HeldFiles, lock?: native.Lock) {
    this.#removals = new Removals(disk, lock)
    this.#directory = directory
    this.#tree = tree
    this.#held = held
  }

  /** Removes the files that are unused. Others remain for a later call. */
  collect(): Promise<void> {
    return this.#queue.add(this.#collectOnce())
  }

  *#collectOnce(): Task<void> {
    const { obsolete, pins } = this.#tree
    const unused: number[] = []
    for (const [number, table] of obsolete)
      if (!pins.has(number, table) && native.tableUses(table.handle) === 0) unused.push(number)
    if (unused.length > 0) yield* this.#held.watch(unused, this.#removeObsolete(unused))
  }

  *#removeObsolete(numbers: readonly number[]): Task<void> {
    const { obsolete } = this.#tree
    for (const number of numbers) {
      const table = obsolete.get(number)
      // The tree has been closed.
      if (table === undefined) return
      obsolete.delete(number)
      native.release(table.handle)
      yield* this.#remove(number)
    }
  }

  /** Removes the file of a table that nothing uses. After a permanent error, that is left to the next open. */
  *remove(number: number): Task<void> {
    assert(!this.#tree.isOpen(number), 'the file of an open table is not removed')
    yield* this.#remove(number)
  }

  *#remove(number: number): Task<void> {
    yield* ignoringError(this.#removals.remove(join(this.#directory, tableName(number))))
  }

  /** Collects once more, and ends the retries. */
  async close(): Promise<void> {
    await this.#removals.close()
    await this.collect()
  }
}
