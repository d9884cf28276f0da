// ServedIndexes: the library's side of the indexes in the spaces of a single server. The server writes their records and
// maintains their entries. The library builds and sweeps them.

import type { Components } from '../components/components.ts'
import type { Spaces } from '../engine/write/spaces/spaces.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import { Database } from './database.ts'

export const idReserverOf = (database: Database<Buffer, Buffer>): Pick<Spaces, 'reserve' | 'storeReserved'> =>
  Database.componentsOf(database).spaces

export class ServedIndexes {
  readonly #components: Components
  readonly #spaceNames: readonly string[]

  constructor(database: Database<Buffer, Buffer>, spaceNames: readonly string[]) {
    this.#components = Database.componentsOf(database)
    this.#spaceNames = spaceNames
  }

  /** Without a name, in any space of the server. */
  existIn(spaceName?: string): boolean {
    return this.#components.spaces.hasDerived(spaceName === undefined ? this.#spaceNames : [spaceName])
  }

  /** Has to follow a batch that changes the catalog, before a program can write past a new index. */
  adopt(): void {
    this.#components.writer.drainSync()
    IndexedSpace.adopt(this.#components)
  }
}
