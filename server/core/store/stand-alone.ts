// DatabaseStore: a store on a database in this process, without a cluster. It is always the leader, in term 1.
//
// Writes that arrive within one turn of the event loop are executed as one batch, with one record of the write-ahead
// log. The batch is executed as soon as the event loop has read all sockets of the turn, so writes hardly wait for it.

import {
  type ArchiveOptions,
  type Database,
  type EncryptionKey,
  type OpenOptions,
  open,
  type Stats
} from '../../../lib/index.ts'
import type { Spans } from '../../../lib/internal/base.ts'
import type { ExpiryTime } from '../../../lib/internal/store.ts'
import { turn } from '../../base/net/turn.ts'
import { ChangeLog } from './change-log.ts'
import type { Changes } from './changes.ts'
import { DatabaseWrites } from './database-writes.ts'
import { type Databases, spaceNames } from './databases.ts'
import { writeDecision } from './decisions.ts'
import type { StoreIndexes } from './indexes/store-indexes.ts'
import { LibraryWrites } from './library-writes.ts'
import { DecisionQueue } from './queue.ts'
import { PinnedDatabase, readEntries, readValues } from './reading.ts'
import type {
  Attachable,
  Decision,
  Entry,
  Key,
  Pinned,
  Reads,
  Store,
  StoreOperation,
  StoreStatus,
  SystemRecords,
  WriteObserver,
  WriteOptions
} from './store.ts'
import type { Watches } from './watches.ts'

export interface DatabaseStoreOptions {
  /** The size of the block cache. The rest of the memory budget keeps its default. */
  readonly cacheBytes?: number | undefined
  /** The whole memory budget, in place of `cacheBytes`. */
  readonly memoryBytes?: number
  readonly clock?: () => number
  readonly events?: NonNullable<OpenOptions['events']>
  readonly durability?: 'interval' | 'sync' | 'os'
  readonly compression?: 'none' | 'lz4' | 'zstd'
  readonly diskReserveBytes?: number | undefined
  readonly openFilesMax?: number | undefined
  readonly historyBytes?: number
  readonly logExpiries?: boolean
  readonly archive?: ArchiveOptions
  readonly encryptionKey?: EncryptionKey | undefined
  /** The number of threads for reads from disk. */
  readonly readThreads?: number
}

/** The options of `open`, without the encodings. */
export function openOptionsOf(options: DatabaseStoreOptions): Omit<OpenOptions, 'keyEncoding' | 'valueEncoding'> {
  const { cacheBytes, diskReserveBytes, openFilesMax, ...others } = options
  const memory = cacheBytes === undefined ? {} : { blockCacheBytes: cacheBytes }
  const limits = {
    ...(diskReserveBytes === undefined ? {} : { diskReserveBytes }),
    ...(openFilesMax === undefined ? {} : { openFilesMax })
  }
  return { ...memory, limits, ...others }
}

export class DatabaseStore implements Store {
  readonly database: Database<Buffer, Buffer>
  readonly records: SystemRecords
  readonly changes: Changes
  readonly changeLog: ChangeLog
  readonly databases: Databases
  readonly indexes: StoreIndexes
  readonly watches: Watches
  readonly writeObservers: Set<WriteObserver>
  readonly cluster = undefined
  readonly library: LibraryWrites | undefined
  readonly reads: Reads
  readonly isAlwaysSynced: boolean
  readonly expiryTime: ExpiryTime
  attachable: Attachable | undefined
  readonly #queue: DecisionQueue

  private constructor(database: Database<Buffer, Buffer>, isAlwaysSynced: boolean, library?: LibraryWrites) {
    this.database = database
    this.library = library
    this.isAlwaysSynced = isAlwaysSynced
    if (library === undefined) database.skipUnbuiltIndexes()
    this.records = recordsOf(database)
    const writes = new DatabaseWrites(database, library)
    this.changes = writes.changes
    this.watches = writes.watches
    this.databases = writes.databases
    this.indexes = writes.indexes
    this.reads = readsOf(this.databases)
    this.writeObservers = new Set([this.watches])
    const { history, dispatcher } = database
    this.expiryTime = history.context.time
    this.changeLog = new ChangeLog({
      history,
      dispatcher,
      databases: this.databases,
      refresh: () => history.context.writer.drain()
    })
    this.#queue = new DecisionQueue(writes, {
      atEnd: (call) => turn.atEnd(call),
      isAlwaysSynced,
      observers: this.writeObservers,
      onLock: () => database.pauseOrphanGc()
    })
    database.leaveExpiredFieldsIn(spaceNames)
  }

  static async open(path: string, options: DatabaseStoreOptions = {}): Promise<DatabaseStore> {
    const database = await open(path, { keyEncoding: 'buffer', valueEncoding: 'buffer', ...openOptionsOf(options) })
    const store = new DatabaseStore(database, options.durability === 'sync')
    // Another thread would let entries expire by the system's clock.
    if (options.clock === undefined) store.attachable = { path: database.path, encryptionKey: options.encryptionKey }
    return store
  }

  /** A store on a database that its program goes on using, and closes itself. */
  static sharing(database: unknown): DatabaseStore {
    const library = new LibraryWrites(database)
    const { handle } = library
    try {
      return new DatabaseStore(handle.database, handle.isAlwaysSynced, library)
    } catch (error) {
      handle.end()
      throw error
    }
  }

  readsAt(): Reads {
    return this.reads
  }

  getMany(keys: readonly Key[]): Promise<readonly (Uint8Array | undefined)[]> {
    return readValues(this.reads, keys)
  }

  /** The database delays its records for that too, but not those that are written under the write lock. */
  keepUpWithOrphans(): Promise<void> | undefined {
    return this.database.orphanPacing.keepUp()
  }

  get isLocked(): boolean {
    return this.#queue.isLocked
  }

  confirm(sync: boolean): Promise<void> | undefined {
    return this.database.confirm(sync)
  }

  hurry(): () => void {
    return this.#queue.hurry()
  }

  putZeroCopy(puts: Spans): Promise<void> {
    return this.#queue.putZeroCopy(puts)
  }

  discard(bytes: Uint8Array): void {
    this.database.discard(bytes)
  }

  getEntries(keys: readonly Key[], database = 0): Promise<readonly (Entry | undefined)[]> {
    return readEntries(this.reads, keys, database)
  }

  write(operations: readonly StoreOperation[], { sync = false }: WriteOptions = {}): Promise<void> {
    return this.#queue.decide(writeDecision(operations), sync)
  }

  decide<Result>(decision: Decision<Result>, { sync = false }: WriteOptions = {}): Promise<Result> {
    return this.#queue.decide(decision, sync)
  }

  pin(database = 0): Pinned {
    return new PinnedDatabase(this.reads, database)
  }

  status(): StoreStatus {
    return { role: 'LEADER', term: 1, commitIndex: this.database.stats().log.lastIndex }
  }

  engineStats(): Stats {
    return this.database.stats()
  }

  async close(): Promise<void> {
    await this.#queue.idle()
    if (this.library === undefined) await this.database.close()
    else this.library.handle.end()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

export const readsOf = (databases: Databases): Reads => ({
  barrier: () => undefined,
  getRespEncoded: (keys, respOutput) => databases.spaceOf(0).getRespEncoded(keys, respOutput),
  latest: (isShortOnly) => databases.source(false, isShortOnly === true ? 'short' : 'bounded'),
  snapshot: () => databases.source(true, 'bounded'),
  pin: async () => databases.source(true),
  recover: async () => false
})

export function recordsOf({ system }: Database<Buffer, Buffer>): SystemRecords {
  return {
    list: (prefix) => system.iterator({ gte: prefix, lt: `${prefix}\u{10ffff}` }).all(),
    put: (key, value) => system.put(key, value, { sync: true }),
    del: (key) => system.del(key, { sync: true })
  }
}
