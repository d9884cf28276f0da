// SpaceCompressions: applies the compression that `db.space` has chosen for a space, and stores it in the manifest.

import { isFull } from '../disk/fs.ts'
import { type Closable, isTransientIoError, Retry } from '../disk/retries.ts'
import type { Layout } from '../engine/compaction/layout.ts'
import type { Installer } from '../engine/tree/installer.ts'
import type { Spaces } from '../engine/write/spaces/spaces.ts'
import type { CompressionName } from '../options/options.ts'

export class SpaceCompressions {
  readonly #layout: Layout
  readonly #installer: Installer | undefined
  readonly #unstored = new Map<number, CompressionName | null>()
  readonly #retry: Retry
  #storing: Promise<void> = Promise.resolve()

  /** `installer`: undefined if the database writes no files. */
  constructor(layout: Layout, installer: Installer | undefined, database: Closable) {
    this.#retry = new Retry(database, () => void this.store())
    this.#layout = layout
    this.#installer = installer
  }

  /** null removes the choice. */
  set(space: number, compression: CompressionName | null): void {
    if (this.#installer === undefined || !this.#layout.setCompression(space, compression)) return
    this.#unstored.set(space, compression)
    void this.store()
  }

  /** Removes the choices of spaces that were dropped, or never written into so that their ids are free again. */
  prune(spaces: Spaces): void {
    const existing = new Set(spaces.some(spaces.count).map(({ id }) => id))
    for (const id of this.#layout.spaces) if (!existing.has(id)) this.set(id, null)
  }

  /** Resolves when the choices are on disk. Never rejects: after an error that may pass, it tries again later. */
  store(): Promise<void> {
    this.#storing = this.#storing
      .then(() => this.#install())
      .catch((error) => {
        if (isTransientIoError(error) || isFull(error)) this.#retry.schedule()
      })
    return this.#storing
  }

  async #install(): Promise<void> {
    if (this.#unstored.size === 0) return
    const spaces = Object.fromEntries(this.#unstored)
    await this.#installer?.install({ add: [], remove: [], options: { spaces } }, [], [])
    this.#retry.reset()
    for (const [id, name] of this.#unstored) if (spaces[id] === name) this.#unstored.delete(id)
  }
}
