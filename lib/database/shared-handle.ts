// Loan: the use of a database by a server, while the program that has opened it goes on using it. The database keeps its
// encodings, its indexes keep refusing writes, and only the program closes it.

import { invalid, VarveError } from '../base/errors.ts'
import { encodingsOf } from '../bytes/encodings.ts'
import type { Waiters } from '../collections/waits/waiters.ts'
import type { Parts } from '../components/components.ts'
import type { TapListener } from '../engine/write/observer.ts'
import { Database } from './database.ts'

export class Loan {
  /** The same database with keys and values as bytes. */
  readonly database: Database<Buffer, Buffer>
  readonly waiters: Waiters
  readonly #parts: Parts

  /** Throws if the database cannot be served. */
  constructor(lender: unknown, listener: TapListener) {
    if (!(lender instanceof Database)) {
      throw invalid(
        "db must be a result of open() from the same copy of varve. Load 'varve' and 'varve/server' both by import or both by require."
      )
    }
    const parts = Database.partsOf(lender)
    if (parts.settings.attach) {
      const text = parts.settings.shared
        ? 'A database that was opened with shared cannot be served. Open it without shared, and let the other processes connect to the server.'
        : 'A database that was opened with attach cannot be served. Call serve in the thread that owns it.'
      throw new VarveError('VARVE_OWNER_ONLY', text)
    }
    parts.checkWritable()
    if (parts.writer.tap.listener !== undefined) {
      const text = `The database in ${parts.directory} has a server already. Use that one, or close it first.`
      throw new VarveError('VARVE_LOCKED', text)
    }
    parts.writer.tap.listener = listener
    this.#parts = parts
    this.waiters = parts.collections.waits.open()
    this.database = new Database(parts, encodingsOf({ keyEncoding: 'buffer', valueEncoding: 'buffer' }, parts.settings))
  }

  get isAlwaysSynced(): boolean {
    return this.#parts.settings.durability === 'sync'
  }

  /** Is aborted within the program's call of `close`. */
  get closing(): AbortSignal {
    return this.#parts.closing.signal
  }

  /** Whether operations with this id belong to the named space; '' is the default space. It reads nothing. */
  isSpace(name: string, id: number): boolean {
    return this.#parts.spaces.hasId(name, id)
  }

  hasIndexes(names: readonly string[]): boolean {
    return this.#parts.spaces.hasDerived(names)
  }

  /** The listener can tell what `write` writes from the writes of the program. REQUIRES: it runs in a decision. */
  own<Result>(write: () => Result): Result {
    return this.#parts.writer.own(write)
  }

  end(): void {
    this.#parts.writer.tap.listener = undefined
  }
}
