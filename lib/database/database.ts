// Database: the object that `open` returns. It is the default space, plus everything that concerns the whole database.

import native from '#native'
import { type Backup, type BackupOptions, backup } from '../backup/copies/backup.ts'
import { type Checkpoint, type CheckpointOptions, checkpoint } from '../backup/copies/checkpoint.ts'
import type { CopySource } from '../backup/copies/source.ts'
import { unlessInterrupted } from '../base/abort.ts'
import { checkArguments, checkFurther } from '../base/arguments.ts'
import type { DataFormat } from '../base/data-format.ts'
import { invalid, type VarveError } from '../base/errors.ts'
import { checkListener, type EventName, type Events, type HealthState } from '../base/events.ts'
import { checkOptions } from '../base/known-options.ts'
import type { Batch } from '../bytes/batch.ts'
import { describeType } from '../bytes/codec.ts'
import {
  type CallEncodings,
  type Encodings,
  type EncodingsFor,
  encodingsOf,
  type KeyEncoding,
  type KeyOf,
  type OptionsFor,
  type ValueEncoding,
  type ValueEncodingFor,
  type ValueOf
} from '../bytes/encodings.ts'
import { closeComponents } from '../components/closing.ts'
import type { Components } from '../components/components.ts'
import type { Stats } from '../components/stats.ts'
import { slabValueBytesMax } from '../engine/read/slabs.ts'
import type { Snapshot } from '../engine/read/snapshot.ts'
import type { CollectionPresence } from '../engine/write/collection-presence.ts'
import type { TransactionOptions } from '../engine/write/transactions/transactions.ts'
import { type SourceOptions, StoredSource } from '../engine/write/workspace/stored-source.ts'
import { type CloseOptions, closeRefusalOf, closeTimeoutOf } from '../options/close.ts'
import { compressionOf } from '../options/options.ts'
import { isUnset, unsetKey } from '../options/unset-keys.ts'
import { flag, maxBytesOf } from '../options/values.ts'
import { describeTree } from './describe.ts'
import { Migrator } from './migrations.ts'
import { ofDatabase } from './parameters.ts'
import { noteClose } from './pending-closes.ts'
import { runReaderCopy } from './reader-copies.ts'
import { Space } from './space.ts'
import type { SpaceOptions } from './space-options.ts'
import { Transaction } from './transaction.ts'

/**
 * What the function of `db.transaction` gets. If the values are `unknown`, it also fits a parameter `tx: Transaction`.
 * It is not exported, because the declarations of a program would then have to import it from this file.
 */
type TransactionOf<Key, Value> = Transaction<Key, Value> &
  (Value extends string | number | boolean | bigint | symbol | object | null | undefined ? unknown : Transaction<Key>)

/** A step of `db.migrate`. */
export interface Migration<Key = string, Value = string> {
  /** Identifies the step in the database, so it must never change. */
  readonly name: string
  /** Changes the data. It runs again if it was interrupted or has thrown, so it has to accept its own results. */
  readonly run: (db: Database<Key, Value>) => unknown
}

/**
 * An open database, returned by `open`.
 *
 * @example
 * import { open } from 'varve'
 * const db = await open('./data')
 * await db.put('hello', 'world')
 * console.log(await db.get('hello')) // world
 * await db.close()
 */
export class Database<Key = string, Value = string> extends Space<Key, Value> {
  /** @internal */
  constructor(components: Components, encodings: Encodings = components.settings) {
    super(components, components.spaces.default, encodings)
  }

  /** @internal */
  static componentsOf(database: Database<unknown, unknown>): Components {
    return database.components
  }

  /** The absolute path of the directory as it was at `open`. It does not change if the directory is renamed. */
  get path(): string {
    return this.components.directory
  }

  /**
   * Returns the key space with this name. The keys of different spaces are independent of each other. The first write
   * into a space creates it; until then it is empty. Encodings are not stored with a space, so name them in each call
   * if they differ from those of the database.
   *
   * @throws VarveError: VARVE_INVALID_ARGUMENT, VARVE_MISSING_PACKAGE
   * @example
   * const users = db.space('users', { valueEncoding: 'json' })
   * await users.put('ada', { born: 1815 })
   */
  space<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    name: string,
    options?: CallEncodings<AskedKey, AskedValue> & SpaceOptions
  ): Space<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>
  /** Returns the key space with this name, with an explicit type of values: `db.space<User>('users', { valueEncoding: 'json' })`. */
  space<ItsValue>(
    name: string,
    ...options: OptionsFor<ValueEncodingFor<ItsValue, Value> & SpaceOptions>
  ): Space<Key, ItsValue>
  /**
   * Returns the key space with this name, with explicit types of keys and values:
   * `db.space<string, User>('users', { valueEncoding: 'json' })`.
   */
  space<ItsKey, ItsValue>(
    name: string,
    ...options: OptionsFor<EncodingsFor<ItsKey, ItsValue, Key, Value> & SpaceOptions>
  ): Space<ItsKey, ItsValue>
  space(
    name: string,
    options?: CallEncodings<KeyEncoding, ValueEncoding> & SpaceOptions,
    next?: unknown
  ): Space<unknown, unknown> {
    this.components.checkOpen()
    checkArguments(ofDatabase.space, options, next)
    const known = this.components.spaces.of(name)
    if (options?.compression !== undefined)
      this.components.admin.setCompression(known, compressionOf(options.compression))
    const space = new Space<unknown, unknown>(this.components, known, encodingsOf(options, this.encodings))
    if (options?.maxBytes === undefined) return space
    const maxBytes = maxBytesOf(options.maxBytes)
    if (!this.components.settings.readOnly) this.components.caches.setBound(known, maxBytes)
    return space
  }

  /**
   * Frees the memory of a value at once, without waiting for the garbage collector. Does nothing for short values,
   * because they share their memory with others. REQUIRES: the value is not used afterwards.
   * @internal
   */
  discard({ buffer, byteLength }: Uint8Array): void {
    if (byteLength === buffer.byteLength && byteLength > slabValueBytesMax && buffer instanceof ArrayBuffer) {
      native.freeBuffer(buffer)
    }
  }

  /**
   * Lets no write wait for the build of a unique index, or fail because that build has failed. A server must go on
   * serving. The build reports the duplicates.
   * @internal
   */
  skipUnbuiltIndexes(): void {
    this.components.skipsUnbuiltIndexes = true
    this.components.spaces.blocked.unguard()
    // A server is no short visit. No request would start its builds, and its health has to show a conflict of the archive.
    this.components.activation.activate()
  }

  /** @internal */
  randomBytes(count: number): Uint8Array {
    return this.components.environment.random(count)
  }

  /** The entries for synchronous reads. @internal */
  source(options: SourceOptions): StoredSource {
    this.components.order.beforeSnapshot()
    return new StoredSource(this.components, options)
  }

  /** Calls `decide` when all earlier writes are visible. What it writes is the next record of the log. @internal */
  runDecision<Result>(decide: () => Result): Promise<Result> {
    this.components.checkWritable()
    return this.components.decisions.run(undefined, decide)
  }

  /** Writes one atomic batch. `idOf` creates a space if necessary; the name of the default space is empty. @internal */
  writeBatch(
    encode: (batch: Batch, idOf: (name: string) => number) => void,
    sync: boolean,
    isOfServer = false
  ): Promise<void> {
    const { spaces } = this.components
    return spaces.write(
      (batch, into) => {
        encode(batch, (name) => {
          const space = name === '' ? spaces.default : spaces.of(name)
          into(space)
          return space.id
        })
      },
      sync,
      undefined,
      isOfServer
    )
  }

  /** `writeBatch` for a server's writes that have changed nothing. @internal */
  confirm(sync: boolean): Promise<void> | undefined {
    return this.components.writer.confirm(sync)
  }

  /** `writeBatch` for a server's batch that is filled over several turns of the event loop. @internal */
  prepareBatch(): { idOf(name: string): number; write(batch: Batch, sync: boolean): Promise<void> } {
    const { spaces } = this.components
    const used = new Set<typeof spaces.default>()
    return {
      idOf: (name) => {
        const space = name === '' ? spaces.default : spaces.of(name)
        used.add(space)
        return space.id
      },
      write: (batch, sync) => spaces.write((_, into) => used.forEach(into), sync, batch, true)
    }
  }

  /** What the manifest durably states. @internal */
  get dataFormat(): DataFormat {
    return this.components.dataFormat
  }

  /** Resolves when `dataFormat` is at least this. Writes raise it to `baseFormat` by themselves. @internal */
  prepareFormat(format: DataFormat): Promise<void> {
    return this.components.prepareFormat(format)
  }

  /** Only a database that writes the files knows it. @internal */
  get collectionPresence(): Pick<CollectionPresence, 'hasSubkeys' | 'hasExpiringFields'> {
    return this.components.writer.observers.presence
  }

  /** Subkeys without a head stay until the returned function is called. @internal */
  pauseOrphanGc(): () => void {
    return this.components.orphanGc.pause()
  }

  /** For a server, whose writers wait for the removal of orphans too. @internal */
  get orphanPacing(): Pick<Components['orphanGc'], 'keepUp' | 'writtenBytes' | 'size'> {
    return this.components.orphanGc
  }

  /** A server removes the expired fields of hashes in these spaces, because it has to report them. @internal */
  leaveExpiredFieldsIn(spaceNames: readonly string[]): void {
    this.components.orphanGc.servedSpaces = spaceNames
  }

  /** The system space, in which varve keeps its own entries. @internal */
  get system(): Space<string, unknown> {
    this.components.checkOpen()
    return new Space(
      this.components,
      this.components.spaces.system,
      encodingsOf({ keyEncoding: 'utf8', valueEncoding: 'json' }, this.components.settings)
    )
  }

  /** The system space with keys and values as bytes. @internal */
  get systemBytes(): Space<Buffer, Buffer> {
    const encodings = encodingsOf({ keyEncoding: 'buffer', valueEncoding: 'buffer' }, this.components.settings)
    return new Space(this.components, this.components.spaces.system, encodings)
  }

  /** The entries of the index with this id, for reading. @internal */
  indexEntries(id: number): Space<Buffer, Buffer> {
    const encodings = encodingsOf({ keyEncoding: 'buffer', valueEncoding: 'buffer' }, this.components.settings)
    return new Space(this.components, { ...this.components.spaces.system, id }, encodings)
  }

  /** @internal */
  get history(): Components['history'] {
    return this.components.history
  }

  /** @internal */
  get dispatcher(): Components['dispatcher'] {
    return this.components.dispatcher
  }

  /** The names of all existing spaces, sorted by their bytes. The default space has no name and is not included. */
  spaces(): string[] {
    this.components.checkOpen()
    this.components.spaces.settle()
    return this.components.spaces.names()
  }

  /**
   * Removes a space and all of its entries in one atomic write. Does nothing if the space does not exist. Existing
   * `Space` objects for it refuse all calls with VARVE_CLOSED afterwards. Open iterators still return its entries.
   */
  async dropSpace(name: string, options?: { readonly sync?: boolean | undefined }, ...further: []): Promise<void> {
    this.components.checkWritable()
    checkArguments(ofDatabase.dropSpace, options, ...further)
    const dropped = this.components.admin.dropSpace(name, options?.sync === true)
    this.components.usedCaches?.noteDrop(name, dropped)
    await dropped
  }

  /**
   * Returns a snapshot of the current state, for the option `snapshot` of reads. Close it after use: until then,
   * compaction keeps all entries that the snapshot can see.
   */
  snapshot(): Snapshot {
    this.components.order.beforeSnapshot()
    return this.components.snapshot(this.snapshot)
  }

  /**
   * Moves a read-only database to a state with all writes that its writer had acknowledged before the call. Open
   * snapshots and iterators keep their state. Other databases are always up to date, so it does nothing there.
   */
  async refresh(): Promise<void> {
    this.components.checkOpen()
    await this.components.mode.refresh?.()
  }

  /**
   * Whether the database accepts writes:
   * - 'ok': all writes are accepted.
   * - 'slowed': writes resolve later, because flushes and compactions do not keep up. Or `memoryBytes` is too small for
   *   the memtables and open tables.
   * - 'stopped': puts are refused, because the disk is full or nearly full; or all writes, for lack of file descriptors
   *   or because the disk keeps failing, or because the archive has another writer.
   * - 'poisoned': all writes are refused until the database is opened again, because its files could not be written.
   */
  get health(): HealthState {
    this.components.access.checkNotAttached()
    return this.components.admin.health
  }

  /** @see Health.reserveRoomBytes @internal */
  get reserveRoomBytes(): number {
    return this.components.health.reserveRoomBytes
  }

  /** The error of puts while the disk is full, or descriptors are lacking. @internal */
  get putRefusal(): Error | undefined {
    return this.components.health.refusal
  }

  /** @see Health.conflict @internal */
  get archiveConflict(): VarveError | undefined {
    return this.components.health.conflict
  }

  /**
   * Checks the free disk space at once, and accepts puts again if there is enough. Likewise after a lack of file
   * descriptors. Without this call the database does so within seconds. Rejects with the reason if writes are still
   * refused.
   *
   * @throws VarveError: VARVE_DISK_FULL, VARVE_IO_ERROR, VARVE_POISONED
   */
  async resume(): Promise<void> {
    this.components.checkOwner()
    await this.components.admin.resume()
  }

  /**
   * Runs a function as a serializable transaction, and resolves to its result. All writes of the function take effect
   * together, or none if it throws. The function reads from a snapshot and sees its own writes. If another write
   * changes an entry or range that it has read, the function runs again. So it should have no other side effects.
   *
   * @throws VarveError: VARVE_CONFLICT (only where `retries` is given), VARVE_SELF_CONFLICT (if the function keeps
   *   writing through the database what it reads through the transaction), VARVE_TRANSACTION_TOO_LARGE, VARVE_CLOSED (also
   *   if the database is closed while the function runs)
   * @example
   * await db.transaction(async (tx) => {
   *   const balance = Number(await tx.get('ada'))
   *   tx.put('ada', String(balance - 10))
   * })
   */
  async transaction<Result>(
    work: (transaction: TransactionOf<Key, Value>) => Promise<Result> | Result,
    options: TransactionOptions = {},
    ...further: []
  ): Promise<Result> {
    this.components.checkWritable()
    if (typeof work !== 'function') throw invalid(`transaction takes a function, not ${describeType(work)}.`)
    checkArguments(ofDatabase.transaction, options, ...further)
    checkRetries(options.retries)
    const { components } = this
    return components.transactions.run((attempt) => {
      const result = work(new Transaction<Key, Value>(components, attempt, this) as TransactionOf<Key, Value>)
      return unlessInterrupted(Promise.resolve(result), components.byClosing)
    }, options)
  }

  /**
   * Runs the steps that the database has not had yet, in their order, and records each one when it has ended. A step that
   * was interrupted or has thrown runs again at the next call. Of several threads or processes, one runs the steps and
   * the others wait. With nothing to do, the call only reads. Resolves to the names of the steps that this call has run.
   *
   * @throws VarveError: VARVE_MIGRATION_MISMATCH (if the recorded steps are not the first ones of the list),
   *   VARVE_READ_ONLY, VARVE_MEMBER, VARVE_CLOSED; and what a step throws
   * @example
   * await db.migrate([{ name: 'remove drafts', run: (db) => db.clear({ prefix: 'draft:' }) }])
   */
  async migrate(steps: readonly Migration<Key, Value>[], ...further: []): Promise<string[]> {
    this.components.checkOpen()
    checkFurther('migrate', further)
    return new Migrator<Database<Key, Value>>(this, this.components, steps).run()
  }

  /**
   * Writes the memtable (the latest writes, in memory) to a table file. Resolves when the file is on disk. The database
   * also does this by itself.
   */
  flush(): Promise<void> {
    return this.components.admin.flush()
  }

  /**
   * Resolves when no flush or compaction is due. Under steady writes some merges are postponed until the writes end. So
   * call `compact` instead at the end of an import whose result is only read.
   */
  async drain(): Promise<void> {
    this.components.access.checkNotAttached()
    this.components.checkOpen()
    // A read-only database never flushes or compacts, whatever its tables look like.
    if (this.components.settings.readOnly) return
    await this.components.admin.drain()
  }

  /**
   * Creates an independent copy of the database in an empty or missing directory. The copy contains everything that was
   * visible at the call. Its table files are hard links if the file system supports them, and copies otherwise. Other
   * writes are not blocked meanwhile.
   *
   * @throws VarveError: VARVE_INVALID_ARGUMENT, VARVE_LOCKED, VARVE_IO_ERROR, VARVE_DISK_FULL, VARVE_ABORTED
   * @example
   * const { bytes, linkMs } = await db.checkpoint('./checkpoint')
   */
  async checkpoint(directory: string, options: CheckpointOptions = {}): Promise<Checkpoint> {
    return this.#copy((source) => checkpoint(source, directory, options))
  }

  /**
   * Adds a backup to the directory or bucket `dest`. The backups there share their table files, so only those
   * tables are copied that no earlier backup contains. Every copied byte is verified. Other writes are not blocked
   * meanwhile. `restore` creates a database from a backup. With `readOnly`, it copies the newest state of the directory.
   *
   * @throws VarveError: VARVE_CORRUPTION, VARVE_LOCKED, VARVE_IO_ERROR, VARVE_DISK_FULL, VARVE_ABORTED, VARVE_BUCKET,
   * VARVE_ENCRYPTION_KEY
   * @example
   * const { id, tablesCopied } = await db.backup('./backups')
   */
  async backup(dest: string, options: BackupOptions = {}): Promise<Backup> {
    if (isUnset(options, 'encryptionKey') && this.components.settings.encryptionKey === undefined)
      throw unsetKey('encryptionKey', `this backup of ${this.path} would not be encrypted`)
    return this.#copy((source) => backup(source, dest, options))
  }

  #copy<Result>(work: (source: CopySource) => Promise<Result>): Promise<Result> {
    const { settings, admin } = this.components
    return settings.readOnly && !settings.attach ? runReaderCopy(this.components, work) : admin.copy(work)
  }

  /**
   * Uploads at once, and resolves when all earlier writes can be restored from the archive. It looks for lost objects,
   * and waits for the base backup that replaces them. If it rejects, the upload is still repeated in the background.
   *
   * @throws VarveError: VARVE_BUCKET, VARVE_ARCHIVE_CONFLICT, VARVE_CORRUPTION, VARVE_INVALID_ARGUMENT,
   * VARVE_ENCRYPTION_KEY
   */
  flushArchive(): Promise<void> {
    return this.components.admin.flushArchive()
  }

  /**
   * Makes a base backup in the archive at once, and resolves when it can be restored. `incremental: false` uploads all
   * tables again, which replaces those that `verifyBackup` has found damaged.
   *
   * @throws VarveError: VARVE_BUCKET, VARVE_ARCHIVE_CONFLICT, VARVE_CORRUPTION, VARVE_INVALID_ARGUMENT,
   * VARVE_ENCRYPTION_KEY
   */
  async backupToArchive(options: Pick<BackupOptions, 'incremental'> = {}): Promise<Backup> {
    checkOptions('backupToArchive', options, ['incremental'])
    return this.components.admin.backupToArchive(flag('incremental', options.incremental, true))
  }

  /**
   * Ends a conflict: begins a new timeline in the archive with the data of this database, and accepts writes again. The
   * other writer then gets the conflict, and its timeline stays restorable. Resolves when the base backup of the new
   * timeline is complete. Without a conflict, it is `backupToArchive`.
   *
   * @throws VarveError: VARVE_BUCKET, VARVE_CORRUPTION, VARVE_INVALID_ARGUMENT, VARVE_ENCRYPTION_KEY, and
   * VARVE_ARCHIVE_CONFLICT if the other writer takes the archive over again
   */
  takeOverArchive(): Promise<Backup> {
    return this.components.admin.takeOverArchive()
  }

  /** Statistics of all components of the database, as plain data. */
  stats(): Stats {
    this.components.access.checkNotAttached()
    this.components.checkOpen()
    return this.components.admin.stats()
  }

  /** A readable summary of the log, the memtable, the spaces and the levels. */
  describe(): string {
    this.components.access.checkNotAttached()
    this.components.checkOpen()
    const { tree, admin, spaces } = this.components
    return describeTree(tree, admin.logState(), spaces)
  }

  /**
   * Calls the listener for each event of this name, until `off` removes the listener. `Events` describes the events.
   *
   * @example
   * db.on('health', ({ health, before }) => console.log(`${before} → ${health}`))
   */
  on<Name extends EventName>(event: Name, listener: (detail: Events[Name]) => void): this
  /** Adds a listener for an event whose name is only known at run time. */
  on<Name extends string>(event: string extends Name ? Name : never, listener: (detail: unknown) => void): this
  on(event: string, listener: (detail: unknown) => void): this {
    checkListener(event, listener)
    this.components.events.on(event, listener)
    return this
  }

  /** Removes a listener that `on` added. */
  off<Name extends EventName>(event: Name, listener: (detail: Events[Name]) => void): this
  /** Removes a listener of an event whose name is only known at run time. */
  off<Name extends string>(event: string extends Name ? Name : never, listener: (detail: unknown) => void): this
  off(event: string, listener: (detail: unknown) => void): this {
    checkListener(event, listener)
    this.components.events.off(event, listener)
    return this
  }

  /**
   * Finishes and syncs all accepted writes, closes all iterators and snapshots, and releases the directory. Rejects if
   * something could not be written and no earlier error or event has reported that; the database is closed even then.
   * A further call returns the same promise, and its `timeoutMs` can shorten the wait.
   *
   * @example
   * await db.close({ timeoutMs: 1000 })
   */
  close(options: CloseOptions | undefined): Promise<void>
  /** Closes the database with the default options. It can serve as a callback, such as the listener of a signal. */
  close(): Promise<void>
  close(options?: unknown): Promise<void> {
    const refusal = closeRefusalOf(options)
    if (refusal !== undefined) return Promise.reject(refusal)
    const timeoutMs = closeTimeoutOf(options)
    if (timeoutMs !== undefined) this.components.closeDeadline.limit(timeoutMs)
    const { closed, directory, environment } = this.components
    if (closed === undefined && environment.outlastsProcess) noteClose(directory, closeComponents(this.components))
    return closeComponents(this.components)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

function checkRetries(retries: unknown): void {
  if (retries === undefined || retries === Number.POSITIVE_INFINITY) return
  if (Number.isSafeInteger(retries) && (retries as number) >= 0) return
  throw invalid(`retries must be a whole number of at least 0, not ${String(retries)}.`)
}
