// LibraryWrites: what a store has to know of a database that its program also writes to, through the library.
//
// 1. Watches and changes get all writes from the write observer, so those of clients and of the program keep one order.
// 2. The write lock does not hold back the program. A request that runs under it reads through an Isolation instead.
// 3. The library maintains the indexes by function. One of them may refuse a write, and with it the whole batch, so each
//    request has its own batch while there are any.
import type { Waiters } from '../../../lib/internal/collections.ts'
import { type LoggedOperation, SharedHandle, type WriteListener } from '../../../lib/internal/store.ts'
import { type Change, Changes } from './changes.ts'
import { spaceNames, systemSpace } from './databases.ts'
import { Isolation } from './isolation.ts'
import { databaseIndexes, type Reads } from './store.ts'
import { Watches } from './watches.ts'

export class LibraryWrites implements WriteListener {
  readonly handle: SharedHandle
  readonly watches = new Watches()
  readonly allChanges = new Changes()
  /** Only the writes of the program, without its records of expiries. */
  readonly changes = new Changes()
  readonly #isolations = new Set<Isolation>()
  /** The position of each database at the end of the log. */
  #positions = databaseIndexes

  constructor(database: unknown) {
    this.handle = new SharedHandle(database, this)
  }

  get waiters(): Waiters {
    return this.handle.waiters
  }

  setPositions(positions: readonly number[]): void {
    this.#positions = positions
    this.waiters.rebuildQueues()
  }

  spaceOf(database: number): string {
    return spaceNames[this.#positions[database] as number] as string
  }

  usageIn(database: number): ReturnType<SharedHandle['usageOf']> {
    return this.handle.usageOf(this.spaceOf(database))
  }

  get hasIndexesByFunction(): boolean {
    return this.handle.hasIndexesByFunction(spaceNames)
  }

  isBlocked(spaceName: string, key: Uint8Array): boolean {
    return this.handle.isBlocked(spaceName, key)
  }

  get isListening(): boolean {
    const { watches, allChanges, changes } = this
    return watches.needsPuts || allChanges.hasListeners || changes.hasListeners || this.#isolations.size > 0
  }

  async isolate<Result>(reads: Reads, run: (isolation: Isolation) => Promise<Result>): Promise<Result> {
    const snapshot = reads.snapshot()
    const isolation = new Isolation(snapshot)
    this.#isolations.add(isolation)
    try {
      return await run(isolation)
    } finally {
      this.#isolations.delete(isolation)
      snapshot.close()
    }
  }

  written(operations: readonly LoggedOperation[], isOwn: boolean): void {
    const changes = this.#changesOf(operations)
    this.allChanges.emit(changes)
    if (isOwn) return
    for (const change of changes) if (change.type === 'put') this.watches.put(change.key, change.database)
    for (const isolation of this.#isolations) {
      isolation.written(changes)
      isolation.indexesWritten(operations)
    }
    this.changes.emit(changes.filter((change) => !('hasExpired' in change)))
  }

  #changesOf(operations: readonly LoggedOperation[]): Change[] {
    const timeMs = Date.now()
    const databases = new Map([[systemSpace, -1]])
    return operations.flatMap((operation) => {
      const { space } = operation
      const database =
        databases.get(space) ??
        this.#positions.indexOf(spaceNames.findIndex((name) => this.handle.isSpace(name, space)))
      databases.set(space, database)
      return database < 0 ? [] : { ...operation, database, timeMs }
    })
  }
}
