// Damage: remembers that a table is damaged, until that table is replaced. Damage is found when a cluster member opens
// its directory, or when a read or a compaction meets a block with a wrong checksum. In the second case the whole
// table is read again, because a single wrong read does not prove that the file is damaged.

import native from '#native'
import { onCorruption, VarveError } from '../base/errors.ts'
import { join, tableName } from '../disk/files.ts'
import { outcome } from '../disk/jobs.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'

export class Damage {
  readonly #directory: string
  readonly #tree: LsmTree
  readonly #found: Map<number, VarveError>
  /** The tables that are being read again. */
  readonly #checks = new Map<number, Promise<void>>()
  readonly #stopListening: () => void
  #closing: AbortController | undefined

  constructor(directory: string, tree: LsmTree) {
    this.#directory = directory
    this.#tree = tree
    this.#found = new Map(tree.aside)
    this.#stopListening = onCorruption((error) => this.#note(error))
  }

  /** The error of a damaged table that is still in use; undefined if there is none. */
  get error(): VarveError | undefined {
    if (this.#found.size === 0) return undefined
    const numbers = new Set(this.#tree.version.levels.flat().map(({ number }) => number))
    for (const number of this.#found.keys()) if (!numbers.has(number)) this.#found.delete(number)
    const [first] = this.#found.values()
    return first
  }

  /** Resolves once it is known whether the errors of earlier reads were caused by damage. */
  async checked(): Promise<void> {
    await Promise.all(this.#checks.values())
  }

  // Errors of files that were just received do not count.
  #note(error: VarveError): void {
    const directory = this.#directory
    const tree = this.#tree
    const files = tree.openFiles()
    const number = files.find((file) => error.file === join(directory, tableName(file.number)))?.number
    if (number === undefined || this.#found.has(number) || this.#checks.has(number)) return
    this.#closing ??= new AbortController()
    const check = outcome(native.verifyTable(tree.table(number).handle), this.#closing.signal).then(
      () => undefined,
      (failure: unknown) => {
        if (failure instanceof VarveError && failure.code === 'VARVE_CORRUPTION') this.#found.set(number, failure)
      }
    )
    this.#checks.set(
      number,
      check.finally(() => this.#checks.delete(number))
    )
  }

  /** Cancels the checks, because their results are not stored. Returns undefined if no table is being read. */
  close(): Promise<void> | undefined {
    this.#stopListening()
    this.#closing?.abort()
    return this.#checks.size === 0 ? undefined : this.checked()
  }
}
