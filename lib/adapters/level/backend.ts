// LevelBackend: the methods that abstract-level requires of an implementation. They get and return encoded data.

import { AbstractLevel } from 'abstract-level'
import { type Database, open } from '../../index.ts'
import { notOpen, rethrow, rethrowOpening } from './errors.ts'
import { EntryIterator, KeyIterator, ValueIterator } from './iterators.ts'
import {
  type CallOptions,
  type Data,
  LevelSnapshot,
  type Operation,
  openOptionsOf,
  operationOf,
  type ReadOptions,
  readOptionsOf,
  type ScanOptions,
  scanOptionsOf,
  type VarveLevelOptions
} from './options.ts'
import { isPlain, PlainIterator } from './plain-iterator.ts'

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
/** `getMany` of varve reads so many keys at the state of the call. */
const oneStepKeysMax = 1000

export class LevelBackend<Key, Value> extends AbstractLevel<Data, Key, Value> {
  /** The directory that was passed to the constructor. */
  readonly location: string
  #database: Database<Data, Data> | undefined
  #written: Promise<void> | undefined
  #converted: Promise<void> = Promise.resolve()

  constructor(location: string, options?: VarveLevelOptions<Key, Value>) {
    if (typeof location !== 'string' || location === '') {
      throw new TypeError("The first argument 'location' must be the path of a directory.")
    }
    super(manifest, options)
    this.location = location
  }

  /**
   * The open database of varve, for what Level lacks, such as `stats()`. Writes to it do not pass the encodings, hooks
   * and events of Level.
   */
  get database(): Database<Data, Data> {
    if (this.#database === undefined) throw notOpen()
    return this.#database
  }

  /** @internal */
  async _open(options: VarveLevelOptions<unknown, unknown>): Promise<void> {
    const formats = { keyEncoding: this.keyEncoding().format, valueEncoding: this.valueEncoding().format }
    try {
      this.#database = await open(this.location, { ...openOptionsOf(options), ...formats })
    } catch (error) {
      rethrowOpening(error, this.location)
    }
  }

  /** @internal */
  async _close(): Promise<void> {
    const database = this.#database
    // varve closes a database even if it reports an error, so a second attempt succeeds.
    this.#database = undefined
    await database?.close().catch(rethrow)
  }

  /** @internal */
  _get(key: Data, options?: CallOptions): Promise<Data | undefined> {
    return this.database.get(key, options && readOptionsOf(options)).catch(rethrow)
  }

  /** @internal */
  _getSync(key: Data, options?: CallOptions): Data | undefined {
    try {
      return this.database.getSync(key, options && readOptionsOf(options))
    } catch (error) {
      rethrow(error)
    }
  }

  /** @internal */
  _getMany(keys: Data[], options: CallOptions): Promise<(Data | undefined)[]> {
    const isOneStep = !options.snapshot && keys.length <= oneStepKeysMax
    if (isOneStep) return this.database.getMany(keys, readOptionsOf(options)).catch(rethrow)
    return this.#atSnapshot(options, (at) => this.database.getMany(keys, at))
  }

  /** @internal */
  _has(key: Data, options: CallOptions): Promise<boolean> {
    if (options.snapshot) return this.#atSnapshot(options, (at) => this.database.has(key, at))
    return this.database.has(key, readOptionsOf(options)).catch(rethrow)
  }

  /** @internal */
  _hasMany(keys: Data[], options: CallOptions): Promise<boolean[]> {
    return this.#atSnapshot(options, (at) => this.database.hasMany(keys, at))
  }

  // Level promises the state at the call, and varve may read many keys in several turns of the event loop.
  async #atSnapshot<Result>(options: CallOptions, read: (at: ReadOptions) => Promise<Result>): Promise<Result> {
    const { keyEncoding, valueEncoding, snapshot: given } = options
    given?.ref()
    const snapshot = given?.inner ?? this.database.snapshot()
    try {
      return await read({ keyEncoding, valueEncoding, snapshot })
    } catch (error) {
      return rethrow(error)
    } finally {
      if (given) given.unref()
      else snapshot.close()
    }
  }

  /** @internal */
  _put(key: Data, value: Data, options?: CallOptions): Promise<void> {
    return this.#convert(this.database.put(key, value, options))
  }

  // The writes of one turn share a promise, so they can also share the conversion of its error.
  #convert(written: Promise<void>): Promise<void> {
    if (written !== this.#written) this.#converted = written.catch(rethrow)
    this.#written = written
    return this.#converted
  }

  /** @internal */
  _del(key: Data, { keyEncoding, sync }: CallOptions): Promise<void> {
    return this.#convert(this.database.del(key, { keyEncoding, sync: sync === true }))
  }

  /** @internal */
  _batch(operations: readonly Operation[], options?: CallOptions): Promise<void> {
    return this.database.batch(operations.map(operationOf) as [], { sync: options?.sync === true }).catch(rethrow)
  }

  /** @internal */
  _clear(options: ScanOptions): Promise<void> {
    const cleared = options.snapshot
      ? this.#clearSnapshot(options)
      : this.database.clear({ ...scanOptionsOf(options), sync: options.sync === true })
    return cleared.catch(rethrow)
  }

  // Removes the keys that the snapshot has. They are read as bytes, because they need not be valid utf8.
  async #clearSnapshot(options: ScanOptions): Promise<void> {
    const { database } = this
    const keyEncoding = { name: 'bytes', encode: (key: Data) => key, decode: (bytes: Buffer): Data => bytes }
    const iterator = database.keys({ ...scanOptionsOf(options), keyEncoding })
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
    const inner = this.database.iterator(scanOptionsOf(options))
    return isPlain(options) ? new PlainIterator(this, options, inner) : new EntryIterator(this, options, inner)
  }

  /** @internal */
  _keys(options: ScanOptions): object {
    return new KeyIterator(this, options, this.database.keys({ ...scanOptionsOf(options), keys: true }))
  }

  /** @internal */
  _values(options: ScanOptions): object {
    return new ValueIterator(this, options, this.database.values({ ...scanOptionsOf(options), values: true }))
  }

  /** @internal */
  _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(this.database.snapshot(), options)
  }
}
