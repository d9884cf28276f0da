// SharedHandle: the use of a database by a server, while the program that has opened it goes on using it. The database
// keeps its encodings, its indexes keep refusing writes, and only the program closes it.

import { invalid, VarveError } from '../base/errors.ts'
import { encodingsOf } from '../bytes/encodings.ts'
import type { Waiters } from '../collections/waits/waiters.ts'
import type { Components } from '../components/components.ts'
import type { WriteListener } from '../engine/write/observer.ts'
import type { KeyUses } from '../engine/write/spaces/spaces.ts'
import { Database } from './database.ts'

export class SharedHandle {
  /** The same database with keys and values as bytes. */
  readonly database: Database<Buffer, Buffer>
  readonly waiters: Waiters
  readonly #components: Components

  /** Throws if the database cannot be served. */
  constructor(database: unknown, listener: WriteListener) {
    if (!(database instanceof Database)) {
      throw invalid(
        'db must be a result of open() from the same copy of varve. Check whether the package is installed twice.'
      )
    }
    const components = Database.componentsOf(database)
    if (components.settings.attach) {
      const text = components.settings.shared
        ? 'A database that was opened with shared cannot be served. Open it without shared, and let the other processes connect to the server.'
        : 'A database that was opened with attach cannot be served. Call serve in the thread that owns it.'
      throw new VarveError('VARVE_OWNER_ONLY', text)
    }
    components.checkWritable()
    if (components.writer.observers.listener !== undefined) {
      const text = `The database in ${components.directory} has a server already. Use that one, or close it first.`
      throw new VarveError('VARVE_LOCKED', text)
    }
    components.writer.observers.listener = listener
    this.#components = components
    this.waiters = components.collections.waits.open()
    this.database = new Database(
      components,
      encodingsOf({ keyEncoding: 'buffer', valueEncoding: 'buffer' }, components.settings)
    )
  }

  get isAlwaysSynced(): boolean {
    return this.#components.settings.durability === 'sync'
  }

  /** Is aborted within the program's call of `close`. */
  get closing(): AbortSignal {
    return this.#components.closing.signal
  }

  /** Whether operations with this id belong to the named space; '' is the default space. It reads nothing. */
  isSpace(name: string, id: number): boolean {
    return this.#components.spaces.hasId(name, id)
  }

  /** Takes the reads of the named space, if anything evicts its keys. */
  usageOf(name: string): KeyUses | undefined {
    return this.#components.spaces.usageOf(name)
  }

  hasIndexesByFunction(names: readonly string[]): boolean {
    return this.#components.spaces.hasFunctions(names)
  }

  isBlocked(spaceName: string, key: Uint8Array): boolean {
    const { spaces, transactions } = this.#components
    return spaces.isBlocked(spaceName, key) || transactions.isContested(spaceName, key)
  }

  /** The listener can tell what `write` writes from the writes of the program. REQUIRES: it runs in a decision. */
  own<Result>(write: () => Result): Result {
    return this.#components.writer.own(write)
  }

  end(): void {
    this.#components.writer.observers.listener = undefined
    this.database.leaveExpiredFieldsIn([])
  }
}
