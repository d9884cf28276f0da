// ServedIndexes: the library's side of the indexes in the spaces of a single server. The server writes their records and
// maintains their entries. The library builds and sweeps them.

import { VarveError } from '../base/errors.ts'
import type { Range } from '../base/source.ts'
import type { Components } from '../components/components.ts'
import { isTransientIoError, Retry } from '../disk/retries.ts'
import type { Spaces } from '../engine/write/spaces/spaces.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import { report } from '../indexes/local/steps.ts'
import { Database } from './database.ts'

export const idReserverOf = (database: Database<Buffer, Buffer>): Pick<Spaces, 'reserve' | 'storeReserved'> =>
  Database.componentsOf(database).spaces

export class ServedIndexes {
  readonly #components: Components
  readonly #spaceNames: readonly string[]
  readonly #retry: Retry
  /** It is set while a change of the catalog could not be read. */
  #endRefusal: (() => void) | undefined

  constructor(database: Database<Buffer, Buffer>, spaceNames: readonly string[]) {
    this.#components = Database.componentsOf(database)
    this.#spaceNames = spaceNames
    this.#retry = new Retry(this.#components, () => this.#adoptAgain())
  }

  /** Without a name, in any space of the server. It is true while a change of the catalog could not be read. */
  existIn(spaceName?: string): boolean {
    if (this.#endRefusal !== undefined) return true
    return this.#components.spaces.hasDerived(spaceName === undefined ? this.#spaceNames : [spaceName])
  }

  /** @see SweepPace.noteWritten */
  readonly noteWritten = (units: number): void => this.#components.orphanGc.sweeps?.noteWritten(units)

  /** Has to precede a batch that leaves the index entries of a deleted range to a sweep. */
  sweepRange(spaceName: string, range: Range): void {
    const { spaces, time } = this.#components
    const { derived } = spaceName === '' ? spaces.default : spaces.of(spaceName)
    if (derived instanceof IndexedSpace) derived.sweepRange(range, time.now())
  }

  /**
   * Has to follow a batch that changes the catalog, before a program can write past a new index. That batch is written,
   * so an error that may pass is not thrown, and the call is repeated in the background. Until it succeeds, the
   * program's writes to the spaces of the server are refused.
   */
  adopt(): void {
    try {
      this.#components.writer.drainSync()
      IndexedSpace.adopt(this.#components)
      this.#endRefusal?.()
      this.#endRefusal = undefined
      this.#retry.reset()
    } catch (error) {
      if (!isTransientIoError(error)) throw error
      this.#endRefusal?.()
      this.#endRefusal = IndexedSpace.refuseWrites(this.#components, this.#spaceNames, () =>
        this.#refuse(error as Error)
      )
      this.#retry.schedule()
      this.#report(error)
    }
  }

  // The catalog is read again outside of the refused write.
  #refuse(cause: Error): never {
    void Promise.resolve().then(() => this.#adoptAgain())
    const text = `The catalog of indexes could not be read (${cause.message}), so this write was not made. Repeat the write.`
    throw new VarveError('VARVE_IO_ERROR', text, { cause })
  }

  #adoptAgain(): void {
    try {
      if (this.#endRefusal !== undefined && !this.#components.isClosed) this.adopt()
    } catch (error) {
      this.#report(error)
    }
  }

  #report(error: unknown): void {
    report(this.#components, 'reading the catalog of indexes', error)
  }
}
