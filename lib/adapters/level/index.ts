// varve/level: a database with the interface of abstract-level 3.

import {
  type AbstractBatchOperation,
  type AbstractBatchOptions,
  type AbstractChainedBatch,
  type AbstractDelOptions,
  type AbstractGetManyOptions,
  type AbstractGetOptions,
  AbstractLevel,
  type AbstractPutOptions
} from 'abstract-level'
import { checkDeletedRange } from '../../base/arguments.ts'
import { withInherited } from '../../base/known-options.ts'
import {
  type Backup,
  type BackupOptions,
  type Checkpoint,
  type CheckpointOptions,
  type Database,
  destroy,
  type ExpiryOptions,
  type OpenOptions,
  open,
  type RangeOptions,
  type Repair,
  repair
} from '../../index.ts'
import { checkLocation, notOpen, rethrow, rethrowOpening } from './errors.ts'
import { EntryIterator, type Inner, KeyIterator, ValueIterator } from './iterators.ts'
import {
  type CallOptions,
  checkKeyName,
  clearOptionsOf,
  type Data,
  type Format,
  type LevelOperation,
  LevelSnapshot,
  openOptionsOf,
  operationOf,
  putOptionsOf,
  type ReadOptions,
  readOptionsOf,
  type ScanOptions,
  type SyncOption,
  scanOptionsOf,
  storable,
  type VarveLevelOptions
} from './options.ts'
import { isPlain, PlainIterator } from './plain-iterator.ts'
import { SharedDatabase } from './shared-database.ts'

export type { VarveLevelOptions } from './options.ts'

const manifest = {
  encodings: { utf8: true, buffer: true, view: true },
  implicitSnapshots: true,
  explicitSnapshots: true,
  getSync: true,
  has: true,
  permanence: true,
  createIfMissing: true,
  errorIfExists: true,
  signals: { iterators: true },
  additionalMethods: { approximateSize: true, compactRange: true, deleteRange: true, checkpoint: true, backup: true }
}

/** The number of keys that `clear` with a snapshot removes in one batch. */
const clearedKeysMax = 1000
/** `getMany` and `hasMany` of varve read this many keys at the state of the call. */
const oneStepKeysMax = 1000

/**
 * A database for programs and libraries that are written for Level.
 *
 * @example
 * import { VarveLevel } from 'varve/level'
 * const db = new VarveLevel('./data', { valueEncoding: 'json' })
 * await db.put('lake', { depth: 12 })
 */
export class VarveLevel<Key = string, Value = string> extends AbstractLevel<Data, Key, Value> {
  /** The directory that was passed to the constructor. */
  readonly location: string
  #database: Database<Data, Data> | undefined
  /** Takes the place of `#database` with the option `multithreading`. */
  #shared: SharedDatabase | undefined
  #written: Promise<void> | undefined
  #converted: Promise<void> = Promise.resolve()

  constructor(location: string, options?: VarveLevelOptions<Key, Value>) {
    checkLocation(location)
    super(manifest, options)
    this.location = location
  }

  /**
   * The open database of varve, for what Level lacks, such as `stats()`. Writes to it do not pass the encodings, hooks
   * and events of Level.
   */
  get database(): Database<Data, Data> {
    const database = this.#database ?? this.#shared?.database
    if (database === undefined) throw notOpen()
    return database
  }

  /** Removes a closed database, and its directory unless that has other files. */
  static async destroy(location: string): Promise<void> {
    checkLocation(location)
    await destroy(location).catch(rethrow)
  }

  /** Repairs a closed database, and resolves to the report of what was lost. */
  static async repair(location: string, options: Pick<OpenOptions, 'encryptionKey'> = {}): Promise<Repair> {
    checkLocation(location)
    checkKeyName(options)
    return repair(location, 'encryptionKey' in options ? { encryptionKey: options.encryptionKey } : {}).catch(rethrow)
  }

  // The general paths of abstract-level cost a large part of what varve needs for a whole call. They are left out if
  // they would do nothing: if there are no options, hooks or listeners, and the data needs no encoding.
  readonly #keyFormat = plainFormatOf(this.keyEncoding())
  readonly #valueFormat = plainFormatOf(this.valueEncoding())
  readonly #plainRead =
    this.#valueFormat === 'utf8' ? readOptionsOf({ valueEncoding: 'utf8' } as CallOptions) : undefined

  get #isUnobserved(): boolean {
    const { noop } = this.hooks.prewrite as { readonly noop?: boolean }
    return this.status === 'open' && noop === true && this.listenerCount('write') === 0
  }

  override get(key: Key): Promise<Value | undefined>
  override get<K = Key, V = Value>(key: K, options: AbstractGetOptions<K, V>): Promise<V | undefined>
  override get(key: unknown, options?: object): Promise<unknown> {
    const isPlain = options === undefined && this.#valueFormat !== undefined && hasFormat(key, this.#keyFormat)
    return isPlain && this.status === 'open' ? this._get(key) : super.get(key, options as object)
  }

  override getSync(key: Key): Value | undefined
  override getSync<K = Key, V = Value>(key: K, options: AbstractGetOptions<K, V>): V | undefined
  override getSync(key: unknown, options?: object): unknown {
    const isPlain = options === undefined && this.#valueFormat !== undefined && hasFormat(key, this.#keyFormat)
    return isPlain && this.status === 'open' ? this._getSync(key) : super.getSync(key, options as object)
  }

  override getMany(keys: Key[]): Promise<(Value | undefined)[]>
  override getMany<K = Key, V = Value>(keys: K[], options: AbstractGetManyOptions<K, V>): Promise<(V | undefined)[]>
  override getMany(keys: unknown[], options?: object): Promise<unknown[]> {
    const keyEncoding = this.#keyFormat
    const valueEncoding = this.#valueFormat
    const isPlain = options === undefined && keyEncoding && valueEncoding && haveFormat(keys, keyEncoding)
    if (isPlain && this.status === 'open') return this._getMany(keys, { keyEncoding, valueEncoding })
    return super.getMany(keys, options as object)
  }

  override put(key: Key, value: Value): Promise<void>
  override put<K = Key, V = Value>(
    key: K,
    value: V,
    options: AbstractPutOptions<K, V> & SyncOption & ExpiryOptions
  ): Promise<void>
  override put(key: unknown, value: unknown, options?: object): Promise<void> {
    const isPlain = namesNoEncoding(options) && hasFormat(key, this.#keyFormat) && hasFormat(value, this.#valueFormat)
    if (isPlain && this.#isUnobserved) return this._put(key, value, options as CallOptions | undefined)
    return super.put(key, value, options as object)
  }

  override del(key: Key): Promise<void>
  override del<K = Key>(key: K, options: AbstractDelOptions<K> & SyncOption): Promise<void>
  override del(key: unknown, options?: object): Promise<void> {
    return super.del(key, options as object)
  }

  override batch(operations: AbstractBatchOperation<this, Key, Value>[]): Promise<void>
  override batch<K = Key, V = Value>(
    operations: AbstractBatchOperation<this, K, V>[],
    options: AbstractBatchOptions<K, V> & SyncOption
  ): Promise<void>
  override batch(): AbstractChainedBatch<this, Key, Value>
  override batch(...given: [operations?: unknown, options?: object]): unknown {
    if (given.length === 0) return super.batch()
    const [operations, options] = given
    if (options === undefined && this.#isUnobserved && this.#arePlain(operations)) return this._batch(operations)
    return super.batch(operations as [], options as object)
  }

  #arePlain(operations: unknown): operations is LevelOperation[] {
    if (!Array.isArray(operations) || operations.length === 0) return false
    for (const one of operations as (AbstractBatchOperation<this, unknown, unknown> | undefined)[]) {
      if (!one || one.sublevel || one.keyEncoding !== undefined || !hasFormat(one.key, this.#keyFormat)) return false
      if (one.type === 'del') continue
      if (one.type !== 'put' || one.valueEncoding !== undefined || !hasFormat(one.value, this.#valueFormat))
        return false
    }
    return true
  }

  /** Resolves to about how many bytes the keys from `start` up to, but not including, `end` take in table files. */
  approximateSize<K = Key>(start: K, end: K, options?: AbstractDelOptions<K>): Promise<number> {
    return this.#whenOpen((db) =>
      db.approximateSize({ gte: this.#bound(start, options), lt: this.#bound(end, options) })
    )
  }

  /** Compacts the tables that have keys from `start` to `end`. */
  compactRange<K = Key>(start: K, end: K, options?: AbstractDelOptions<K>): Promise<void> {
    return this.#whenOpen((db) => db.compact({ gte: this.#bound(start, options), lte: this.#bound(end, options) }))
  }

  /** Returns a property of LevelDB, such as 'leveldb.stats'; an empty string for an unknown one. */
  getProperty(property: string): string {
    if (typeof property !== 'string') throw new TypeError("The first argument 'property' must be a string")
    if (this.status !== 'open') throw notOpen()
    return propertyOf(this.database, property)
  }

  /** `clear` for a range that must have a bound, so that a forgotten bound cannot remove everything. */
  async deleteRange<K = Key>(
    range: Omit<RangeOptions<K>, 'prefix'>,
    options?: AbstractDelOptions<K> & SyncOption
  ): Promise<void> {
    const advice = 'clear() removes everything.'
    checkDeletedRange({ call: 'deleteRange', names: ['gt', 'gte', 'lt', 'lte'], advice, deletesRange: true }, range)
    await this.clear({ ...(options as object), ...withInherited(range) })
  }

  /** Creates an independent copy of the database in an empty or missing directory. */
  checkpoint(directory: string, options?: CheckpointOptions): Promise<Checkpoint> {
    return this.#whenOpen((db) => db.checkpoint(directory, options))
  }

  /** Adds a backup to the directory of backups `dest`. */
  backup(dest: string, options?: BackupOptions): Promise<Backup> {
    return this.#whenOpen((db) => db.backup(dest, options))
  }

  // Encodes a key, and converts it to the format with which the database was opened.
  #bound(key: unknown, options: { readonly keyEncoding?: unknown } | undefined): Data {
    const bytes = Buffer.from(this.keyEncoding(options?.keyEncoding as 'json').encode(key))
    return this.keyEncoding().format === 'utf8' ? bytes.toString() : bytes
  }

  async #whenOpen<Result>(work: (db: Database<Data, Data>) => Result | Promise<Result>): Promise<Result> {
    if (this.status === 'opening') return this.deferAsync(() => this.#whenOpen(work))
    if (this.status !== 'open') throw notOpen()
    try {
      return await work(this.database)
    } catch (error) {
      rethrow(error)
    }
  }

  // The methods that abstract-level requires of an implementation follow. They take and return encoded data.

  // A snapshot belongs to one database, so a call that uses it cannot be repeated with the next one.
  #run<Result>(work: (database: Database<Data, Data>) => Promise<Result>, options?: CallOptions): Promise<Result> {
    return this.#shared === undefined || options?.snapshot ? work(this.database) : this.#shared.run(work)
  }

  #iterate(create: (database: Database<Data, Data>) => Inner, options: CallOptions): Inner {
    return this.#shared === undefined || options.snapshot ? create(this.database) : this.#shared.iterator(create)
  }

  /** @internal */
  async _open(options: VarveLevelOptions<unknown, unknown>): Promise<void> {
    const formats = { keyEncoding: this.keyEncoding().format, valueEncoding: this.valueEncoding().format }
    checkKeyName(options)
    const opening = { ...openOptionsOf(options), ...formats }
    try {
      if (options.multithreading && !options.shared) this.#shared = await SharedDatabase.open(this.location, opening)
      else this.#database = await open(this.location, opening)
    } catch (error) {
      rethrowOpening(error, this.location)
    }
  }

  /** @internal */
  async _close(): Promise<void> {
    const database = this.#database ?? this.#shared
    // varve closes a database even if it reports an error, so a second attempt succeeds.
    this.#database = undefined
    this.#shared = undefined
    await database?.close().catch(rethrow)
  }

  /** @internal */
  _get(key: Data, options?: CallOptions): Promise<Data | undefined> {
    return this.#run((db) => db.get(storable(key), options ? readOptionsOf(options) : this.#plainRead), options).catch(
      rethrow
    )
  }

  /** @internal */
  _getSync(key: Data, options?: CallOptions): Data | undefined {
    try {
      return this.database.getSync(storable(key), options ? readOptionsOf(options) : this.#plainRead)
    } catch (error) {
      rethrow(error)
    }
  }

  /** @internal */
  _getMany(keys: Data[], options: CallOptions): Promise<(Data | undefined)[]> {
    const stored = keys.map(storable)
    const isOneStep = !options.snapshot && keys.length <= oneStepKeysMax
    if (isOneStep) return this.#run((db) => db.getMany(stored, readOptionsOf(options))).catch(rethrow)
    return this.#atSnapshot(options, (db, at) => db.getMany(stored, at))
  }

  /** @internal */
  _has(key: Data, options: CallOptions): Promise<boolean> {
    if (options.snapshot) return this.#atSnapshot(options, (db, at) => db.has(storable(key), at))
    return this.#run((db) => db.has(storable(key), readOptionsOf(options))).catch(rethrow)
  }

  /** @internal */
  _hasMany(keys: Data[], options: CallOptions): Promise<boolean[]> {
    const stored = keys.map(storable)
    const isOneStep = !options.snapshot && keys.length <= oneStepKeysMax
    if (isOneStep) return this.#run((db) => db.hasMany(stored, readOptionsOf(options))).catch(rethrow)
    return this.#atSnapshot(options, (db, at) => db.hasMany(stored, at))
  }

  // Level promises the state at the call, and varve may read many keys in several turns of the event loop.
  #atSnapshot<Result>(
    options: CallOptions,
    read: (database: Database<Data, Data>, at: ReadOptions) => Promise<Result>
  ): Promise<Result> {
    const { snapshot: given, ...formats } = options
    return this.#run(async (db) => {
      given?.ref()
      const snapshot = given?.inner ?? db.snapshot()
      try {
        return await read(db, { ...readOptionsOf(formats), snapshot })
      } finally {
        if (given) given.unref()
        else snapshot.close()
      }
    }, options).catch(rethrow)
  }

  /** @internal */
  _put(key: Data, value: Data, options?: CallOptions): Promise<void> {
    return this.#convert(this.#run((db) => db.put(storable(key), storable(value), options && putOptionsOf(options))))
  }

  // The writes of one turn share a promise, so they can also share the conversion of its error.
  #convert(written: Promise<void>): Promise<void> {
    if (written !== this.#written) this.#converted = written.catch(rethrow)
    this.#written = written
    return this.#converted
  }

  /** @internal */
  _del(key: Data, { keyEncoding, sync }: CallOptions): Promise<void> {
    return this.#convert(this.#run((db) => db.del(storable(key), { keyEncoding, sync: sync === true })))
  }

  /** @internal */
  _batch(operations: readonly LevelOperation[], options?: CallOptions): Promise<void> {
    const converted = operations.map(operationOf) as []
    return this.#run((db) => db.batch(converted, { sync: options?.sync === true })).catch(rethrow)
  }

  /** @internal */
  _clear(options: ScanOptions): Promise<void> {
    const cleared = options.snapshot
      ? this.#clearSnapshot(options)
      : this.#run((db) => db.clear(clearOptionsOf(options)))
    return cleared.catch(rethrow)
  }

  // Removes the keys that the snapshot has. They are read as bytes, because they need not be valid utf8.
  async #clearSnapshot(options: ScanOptions): Promise<void> {
    const { database } = this
    const keyEncoding = { name: 'bytes', encode: (key: Data) => key, decode: (bytes: Buffer): Data => bytes }
    const iterator = database.keys({ ...scanOptionsOf(options), keyEncoding, collections: true })
    try {
      for (
        let keys = await iterator.nextv(clearedKeysMax);
        keys.length > 0;
        keys = await iterator.nextv(clearedKeysMax)
      ) {
        await Promise.all(keys.map((key) => database.del(key, { keyEncoding, sync: options.sync === true })))
      }
    } finally {
      await iterator.close()
    }
  }

  /** @internal */
  _iterator(options: ScanOptions): object {
    const inner = this.#iterate((db) => db.iterator(scanOptionsOf(options)), options)
    return isPlain(options) ? new PlainIterator(this, options, inner) : new EntryIterator(this, options, inner)
  }

  /** @internal */
  _keys(options: ScanOptions): object {
    const inner = this.#iterate((db) => db.keys({ ...scanOptionsOf(options), keys: true }), options)
    return new KeyIterator(this, options, inner)
  }

  /** @internal */
  _values(options: ScanOptions): object {
    const inner = this.#iterate((db) => db.values({ ...scanOptionsOf(options), values: true }), options)
    return new ValueIterator(this, options, inner)
  }

  /** @internal */
  _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(this.database.snapshot(), options)
  }
}

/** The format of an encoding that leaves data of this format unchanged; undefined for other encodings. */
function plainFormatOf({ name, format }: { readonly name: string; readonly format: Format }): Format | undefined {
  return name === format ? format : undefined
}

function hasFormat(data: unknown, format: Format | undefined): data is Data {
  return format === 'utf8' ? typeof data === 'string' : format !== undefined && data instanceof Uint8Array
}

function haveFormat(all: unknown, format: Format): all is Data[] {
  if (!Array.isArray(all) || all.length === 0) return false
  for (const data of all) if (!hasFormat(data, format)) return false
  return true
}

function namesNoEncoding(options: unknown): boolean {
  if (typeof options !== 'object' || options === null) return options === undefined
  return !('keyEncoding' in options || 'valueEncoding' in options)
}

/** The value of a property of LevelDB for `getProperty`, taken from the statistics of varve. */
function propertyOf(database: Pick<Database, 'stats' | 'describe'>, property: string): string {
  const level = /^leveldb\.num-files-at-level(\d+)$/.exec(property)?.[1]
  if (level !== undefined) return String(database.stats().levels[Number(level)]?.tables ?? '')
  if (property === 'leveldb.sstables') return database.describe()
  if (property === 'leveldb.approximate-memory-usage') {
    const { memtableBytes, pinnedBytes, cacheBytes } = database.stats().memory
    return String(memtableBytes + pinnedBytes + cacheBytes)
  }
  if (property !== 'leveldb.stats') return ''
  const rows = database.stats().levels.map(({ tables, bytes }, at) => row(at, tables, (bytes / 2 ** 20).toFixed(0)))
  return ['Compactions\n', row('Level', 'Files', 'Size(MB)'), `${'-'.repeat(27)}\n`, ...rows].join('')
}

const row = (...cells: readonly (string | number)[]): string =>
  `${cells.map((cell) => String(cell).padStart(9)).join('')}\n`
