// ServedIndexes: the library's side of the indexes in the spaces of a single server. The server writes their records and
// maintains their entries. The library builds and sweeps them.

import type { Components } from '../components/components.ts'
import { mayPass, retryLater } from '../disk/retries.ts'
import type { Spaces } from '../engine/write/spaces/spaces.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import { report } from '../indexes/local/steps.ts'
import { Database } from './database.ts'

export const idReserverOf = (database: Database<Buffer, Buffer>): Pick<Spaces, 'reserve' | 'storeReserved'> =>
  Database.componentsOf(database).spaces

export class ServedIndexes {
  readonly #components: Components
  readonly #spaceNames: readonly string[]
  /** The calls of `adopt` in a row that have failed. */
  #failures = 0

  constructor(database: Database<Buffer, Buffer>, spaceNames: readonly string[]) {
    this.#components = Database.componentsOf(database)
    this.#spaceNames = spaceNames
  }

  /** Without a name, in any space of the server. It is true while a change of the catalog could not be read. */
  existIn(spaceName?: string): boolean {
    if (this.#failures > 0) return true
    return this.#components.spaces.hasDerived(spaceName === undefined ? this.#spaceNames : [spaceName])
  }

  /**
   * Has to follow a batch that changes the catalog, before a program can write past a new index. That batch is written,
   * so an error that may pass is not thrown, and the call is repeated in the background.
   */
  adopt(): void {
    try {
      this.#components.writer.drainSync()
      IndexedSpace.adopt(this.#components)
      this.#failures = 0
    } catch (error) {
      if (!mayPass(error)) throw error
      retryLater(this.#components, ++this.#failures, () => this.#retry())
      this.#report(error)
    }
  }

  #retry(): void {
    try {
      if (this.#failures > 0) this.adopt()
    } catch (error) {
      this.#report(error)
    }
  }

  #report(error: unknown): void {
    report(this.#components, 'reading the catalog of indexes', error)
  }
}
