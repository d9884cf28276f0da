// Defaults and validation of all options of `open`. Every other module receives a complete, frozen `Settings`.

import native from '#native'
import { invalid } from '../base/errors.ts'
import { checkListener, type EventListeners } from '../base/events.ts'
import { suggestion } from '../base/known-options.ts'
import {
  type CallEncodings,
  defaultEncodings,
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  type ValueEncoding
} from '../bytes/encodings.ts'
import { type ArchiveOptions, type ArchiveSettings, archiveSettingsOf } from './archive.ts'
import { type MemorySizes, memorySizesOf } from './memory-sizes.ts'
import { isUnset, unsetKey } from './unset-keys.ts'
import { bytesOption, type EncryptionKey, flag, keyOf } from './values.ts'

/** When a write resolves. The option `durability` of `open` explains the values. */
export type Durability = 'interval' | 'sync' | 'os'

/** How tables are compressed. The option `compression` of `open` explains the values. */
export type CompressionName = 'none' | 'lz4' | 'zstd'

/** In the order of their numbers in native/core/block/compression.h. @internal */
export const compressions: readonly CompressionName[] = ['none', 'lz4', 'zstd']

/** @internal */
export const compressionOf = (given: unknown): CompressionName => choice('compression', given, compressions, 'lz4')

/** Receives messages for operators. `console` is a valid logger. */
export interface Logger {
  info(message: string): void
  warn(message: string): void
  error(message: string): void
}

/** The option `limits` of `open`. */
export interface LimitOptions {
  /**
   * Disk space in bytes that puts leave free, so that deletes, flushes and compactions still work when the disk is
   * nearly full. Puts also leave the space that flushes and the next compaction of level 0 need. Default: an eighth of
   * the disk space that is free or used by the database, at most 64 MiB. With 0, puts are accepted until the disk is
   * full.
   */
  readonly diskReserveBytes?: number | undefined
  /**
   * Age in milliseconds at which the event `snapshot-old` reports an open snapshot or iterator. Default: 600 000, which
   * is 10 minutes. 0 turns the report off.
   */
  readonly snapshotAgeMaxMs?: number | undefined
  /** Maximum number of entries that a transaction may read. The commit checks each of them again. Default 10 000. */
  readonly checkedEntriesMax?: number | undefined
  /**
   * How many tables, value files and old log files stay open, in all databases of the process together. Others are
   * opened when they are read. The latest `open` that gives a value decides. Default: half of the file descriptors that
   * are free at the first `open`.
   */
  readonly openFilesMax?: number | undefined
}

/** @internal */
export interface Limits {
  /** undefined: derived from the free disk space and the size of the database (engine/tree/health.ts). */
  readonly diskReserveBytes: number | undefined
  readonly snapshotAgeMaxMs: number
  readonly checkedEntriesMax: number
  /** undefined: the limit of the process stays as it is. */
  readonly openFilesMax: number | undefined
}

/** Options of `createMemoryBudget`. They mean the same as those of `open`, for all databases of the budget together. */
export type MemoryBudgetOptions = Pick<OpenOptions, 'memoryBytes' | 'blockCacheBytes'>

/** Marks the budgets of all copies of this code. */
export const budgetBrand: unique symbol = Symbol.for('varve.MemoryBudget')

/** Memory that several databases share. `createMemoryBudget` returns it. */
export interface MemoryBudget {
  readonly [budgetBrand]: true
  readonly memoryBytes: number
  readonly blockCacheBytes: number
}

/**
 * Options of `open`. The database stores `historyBytes`, `logExpiries`, `compression`, `largeValueBytes` and
 * `tableBytes`: they stay in force until an `open` for writing gives another value.
 */
export interface OpenOptions<
  AskedKey extends KeyEncoding = KeyEncoding,
  AskedValue extends ValueEncoding = ValueEncoding
> extends CallEncodings<AskedKey, AskedValue> {
  /**
   * When a write resolves, which decides what a power cut can lose. Default 'interval'.
   * - 'interval': when the operating system has the data. A background sync follows within `syncIntervalMs`.
   * - 'sync': when the data is on disk.
   * - 'os': when the operating system has the data. No background sync is scheduled.
   */
  readonly durability?: Durability | undefined
  /** With durability 'interval': the longest time in milliseconds until the background sync of a write. Default 10. */
  readonly syncIntervalMs?: number | undefined
  /**
   * Memory budget in bytes for the memtables and the block cache, which also holds the indexes and filters of tables.
   * The block cache shrinks if the memtables need more. Default: up to half of the memory. That default is five times
   * `memtableBytes` plus the block cache, but at least 256 MiB. The size of the block cache is added once more for
   * indexes and filters, unless you give `blockCacheBytes`. The sum is limited to half of the memory of the machine or
   * container, unless the sizes that are given need more.
   */
  readonly memoryBytes?: number | undefined
  /**
   * A result of `createMemoryBudget`, through which several databases share their block cache and their limit of
   * memory. It replaces `memoryBytes` and `blockCacheBytes`. Default: none.
   */
  readonly memoryBudget?: MemoryBudget | undefined
  /**
   * Size in bytes at which a memtable (the latest writes, in memory) is flushed to a table file. Default: 16 to 64 MiB,
   * and less with little memory. It grows from 16 MiB while compactions do not keep up, if disk space allows it, and is
   * at most a sixteenth of `memoryBytes`. A size that you set is fixed.
   */
  readonly memtableBytes?: number | undefined
  /**
   * Maximum size in bytes of the block cache, which also holds the indexes and filters of tables, and grows as data is
   * read. Default: about an eighth of the memory. Data takes up to that share of the machine or container, but at least
   * 64 MiB and at most 4 GiB, and indexes and filters also take what `memoryBytes` leaves. If the files take more than
   * half of that memory, the room for data grows only while few reads need the disk.
   */
  readonly blockCacheBytes?: number | undefined
  /**
   * Size in bytes at which a compaction completes a table file and starts the next one, counted without compression.
   * Default: 32 to 512 MiB. It grows once the database has 16 GiB of data. A size that you set is fixed.
   */
  readonly tableBytes?: number | undefined
  /**
   * How value files and the tables below level 0 are compressed. Blocks that do not shrink by an eighth stay as they are.
   * Default 'lz4'.
   * - 'lz4': by LZ4, which costs little time.
   * - 'zstd': by Zstandard, which saves more space but is slower.
   * - 'none': not at all.
   */
  readonly compression?: CompressionName | undefined
  /**
   * Values of at least this many bytes are stored apart from their keys, so that compactions need not copy them. With 0,
   * all values stay with their keys. Default 4096.
   */
  readonly largeValueBytes?: number | undefined
  /** How many bytes of the log are kept for `changes({ since })` although they are flushed. Default 0. */
  readonly historyBytes?: number | undefined
  /** Makes change feeds also report entries that expire. Needs `historyBytes`. Default false. */
  readonly logExpiries?: boolean | undefined
  /**
   * How many scans and other long reads may run at the same time, each on a thread. Gets do not count: up to
   * 256 of them wait for the disk together. Default 2.
   */
  readonly readThreads?: number | undefined
  /**
   * Type of the keys: 'utf8', 'buffer', 'view', 'ordered' or a codec. Keys are sorted by their encoded bytes.
   * Default 'utf8'.
   */
  readonly keyEncoding?: AskedKey
  /** Type of the values: 'utf8', 'json', 'buffer', 'view', 'msgpack' or a codec. Default 'utf8'. */
  readonly valueEncoding?: AskedValue
  /**
   * Opens the database for reading only, also while another process writes to it. Reads show the state at `open`, or at
   * the last `refresh`. Default false.
   */
  readonly readOnly?: boolean | undefined
  /** With `readOnly`: keeps writers out, and rejects with VARVE_LOCKED if there is one. Default false. */
  readonly lock?: boolean | undefined
  /** Shares the database that another thread of this process has open for writing. Default false. */
  readonly attach?: boolean | undefined
  /**
   * Lets any number of processes and threads of this machine read and write the database. One of them owns the
   * directory, and another one takes over when it ends. It excludes `readOnly` and `attach`. Default false.
   */
  readonly shared?: boolean | undefined
  /** With `shared`: how long calls wait in milliseconds for an owner that neither answers nor makes progress. Default 10 000. */
  readonly ownerTimeoutMs?: number | undefined
  /**
   * How long `open` waits in milliseconds while the directory is open elsewhere, for example in a process that is still
   * closing. The time starts again with each new holder. Then it rejects with VARVE_LOCKED. Default 0.
   */
  readonly lockTimeoutMs?: number | undefined
  /** Creates the directory and the database if they are missing. Default true. */
  readonly createIfMissing?: boolean | undefined
  /** Rejects with VARVE_EXISTS if the directory already contains a database. Default false. */
  readonly errorIfExists?: boolean | undefined
  /**
   * Encrypts all files of a new database, and is needed to open it: 32 random bytes, also as hex or base64. Nothing can be
   * read without this key. `rewrite` encrypts an existing database. A new database refuses `undefined`, so leave the
   * option out for a plain one. Default: none.
   */
  readonly encryptionKey?: EncryptionKey | undefined
  /**
   * Continuous backup: uploads the log every second, and a base backup from time to time. It has no effect with
   * `readOnly` or `attach`. Default: none.
   */
  readonly archive?: ArchiveOptions | undefined
  /** Limits of disk space, snapshots, transactions and open files. */
  readonly limits?: LimitOptions | undefined
  /** Receives messages about stalls, old snapshots and failed background work. Default: none. */
  readonly logger?: Logger | undefined
  /**
   * Event listeners by event name, for example `{ stall: (detail) => … }`. They receive the first event, too.
   * Default: none.
   */
  readonly events?: EventListeners | undefined
  /** Returns the current time in milliseconds since 1970. Default: `Date.now`. */
  readonly clock?: (() => number) | undefined
}

/** @internal */
export interface Settings extends Encodings, MemorySizes {
  readonly durability: Durability
  readonly syncIntervalMs: number
  readonly memoryBudget: MemoryBudget | undefined
  readonly tableBytes: number
  readonly compression: CompressionName
  readonly largeValueBytes: number
  readonly historyBytes: number
  readonly logExpiries: boolean
  /** The options as they were given. Stored values take the place of those that are missing (stored-options.ts). */
  readonly given: OpenOptions
  readonly readThreads: number
  readonly readOnly: boolean
  readonly lock: boolean
  /** Whether writes go to an owner. It is also true in the components that the user of a shared database holds. */
  readonly attach: boolean
  readonly shared: boolean
  readonly ownerTimeoutMs: number
  readonly createIfMissing: boolean
  readonly errorIfExists: boolean
  readonly lockTimeoutMs: number
  readonly encryptionKey: Buffer | undefined
  readonly archive: ArchiveSettings | undefined
  readonly limits: Limits
  readonly logger: Logger | undefined
  readonly events: EventListeners
  readonly clock: () => number
}

const KiB = 1024
const MiB = 1024 * KiB

/** @internal */
export const limits = {
  frozenMax: 4,
  level0Trigger: 4,
  level0Tiered: { least: 8, most: 12 },
  level0Slow: 20,
  level0Stop: 44,
  levelFactor: 10,
  baseMemtables: 16,
  levels: 7,
  diskReserveBytes: 64 * MiB,
  slicedOperations: 1000,
  slicedBytes: 256 * KiB
} as const

/** @internal */
export const tableOptions: native.TableOptions = {
  blockBytes: 4096,
  restartInterval: 8,
  filterBitsPerKey: 10,
  hashIndex: true
}

/**
 * The file system, threads and random source of a database. Tests and the simulator replace them.
 * @internal
 */
export interface Environment {
  readonly fs: native.FileSystem
  readonly executor: native.Executor
  /** Returns an array of random bytes, for the identities of files and segments. */
  readonly random: (bytes: number) => Uint8Array
  /** Whether the files outlast this process. Those of a simulation do not, so they need not record where it ends. */
  readonly outlastsProcess?: boolean
}

/** `Date.now` is looked up at each call, because a test may replace it after a database was opened. @internal */
export const systemClock = (): number => Date.now()

const readThreadsByDefault = 2
const byDefault = { readThreads: readThreadsByDefault }
// The scheduler runs one compaction at a time. Copies and verifications use the same lane, and must not wait for a paced merge.
const compactThreads = 2

/** @internal */
export function realEnvironment({ readThreads }: Pick<Settings, 'readThreads'> = byDefault): Environment {
  return {
    fs: native.posixFileSystem(),
    executor: native.threadExecutor(readThreads, compactThreads),
    random: randomBytes,
    outlastsProcess: true
  }
}

/** Avoids `crypto`, which Node.js takes several milliseconds to load. @internal */
export function randomBytes(count: number): Uint8Array {
  const bytes = new Uint8Array(count)
  return native.fillRandom(bytes) ? bytes : crypto.getRandomValues(bytes)
}

/** A key for one temporary file. It exists only in this process. @internal */
export const throwawayKey = (): Uint8Array => randomBytes(32)

/** The names of the options of `open`. @internal */
export const optionNames: readonly string[] = [
  'durability',
  'syncIntervalMs',
  'memoryBytes',
  'memoryBudget',
  'memtableBytes',
  'blockCacheBytes',
  'tableBytes',
  'compression',
  'largeValueBytes',
  'historyBytes',
  'logExpiries',
  'readThreads',
  'keyEncoding',
  'valueEncoding',
  'readOnly',
  'lock',
  'attach',
  'shared',
  'ownerTimeoutMs',
  'createIfMissing',
  'errorIfExists',
  'lockTimeoutMs',
  'encryptionKey',
  'archive',
  'limits',
  'logger',
  'events',
  'clock'
]

/**
 * Checks the options and fills in the defaults. Throws VARVE_INVALID_ARGUMENT with a message for the user.
 * @internal
 */
export function settingsOf(options: OpenOptions = {}): Settings {
  if (typeof options !== 'object' || options === null) throw invalid('Options must be an object.')
  for (const name of Object.keys(options)) {
    if (!optionNames.includes(name))
      throw invalid(`There is no option '${name}'${suggestion(name, optionNames)}. Options: ${optionNames.join(', ')}.`)
  }
  if (options.lock !== undefined && (options.readOnly !== true || options.attach === true)) {
    throw invalid('lock needs readOnly, without attach: a writer always locks its directory.')
  }
  if (options.attach === true && options.errorIfExists === true) {
    throw invalid('attach shares a database that exists, so it cannot be combined with errorIfExists.')
  }
  if (options.shared === true && (options.readOnly === true || options.attach === true)) {
    throw invalid(
      'shared cannot be combined with readOnly or attach. Threads pass only shared, and readers only readOnly.'
    )
  }
  const memoryBudget = checkedBudget(options)
  const encryptionKey = keyOf(options)
  if (encryptionKey === undefined && isUnset(options.archive, 'encryptionKey'))
    throw unsetKey('archive.encryptionKey', 'the archive would not be encrypted')
  return Object.freeze({
    durability: choice('durability', options.durability, ['interval', 'sync', 'os'] as const, 'interval'),
    syncIntervalMs: bytesOption('syncIntervalMs', options.syncIntervalMs, 10, 1, 60_000),
    ...memorySizesOf(options, memoryBudget),
    memoryBudget,
    tableBytes: bytesOption('tableBytes', options.tableBytes, 32 * MiB, 32 * KiB, 1024 * MiB),
    compression: compressionOf(options.compression),
    largeValueBytes: bytesOption('largeValueBytes', options.largeValueBytes, 4 * KiB, 0, 1024 * MiB),
    historyBytes: bytesOption('historyBytes', options.historyBytes, 0, 0, 2 ** 40),
    logExpiries: flag('logExpiries', options.logExpiries, false),
    // The caller may wipe its key after the call.
    given: { ...options, ...(encryptionKey && { encryptionKey }) },
    encryptionKey,
    readThreads: bytesOption('readThreads', options.readThreads, readThreadsByDefault, 1, 64),
    ...encodingsOf(options, defaultEncodings),
    readOnly: flag('readOnly', options.readOnly, false),
    lock: flag('lock', options.lock, options.readOnly !== true && options.attach !== true),
    attach: flag('attach', options.attach, false),
    shared: flag('shared', options.shared, false),
    ownerTimeoutMs: bytesOption('ownerTimeoutMs', options.ownerTimeoutMs, 10_000, 1, 2 ** 31 - 1),
    createIfMissing: flag('createIfMissing', options.createIfMissing, true),
    errorIfExists: flag('errorIfExists', options.errorIfExists, false),
    lockTimeoutMs: bytesOption('lockTimeoutMs', options.lockTimeoutMs, 0, 0, 2 ** 31 - 1),
    archive: options.archive === undefined ? undefined : archiveSettingsOf(options.archive),
    limits: limitsOf(options.limits),
    logger: options.logger,
    events: eventsOf(options.events),
    clock: options.clock ?? systemClock
  })
}

function checkedBudget({ memoryBudget, memoryBytes, blockCacheBytes }: OpenOptions): MemoryBudget | undefined {
  if (memoryBudget === undefined) return undefined
  if (memoryBudget?.[budgetBrand] !== true) {
    throw invalid('memoryBudget must be a result of createMemoryBudget in this thread.')
  }
  if (memoryBytes !== undefined || blockCacheBytes !== undefined) {
    throw invalid('memoryBudget replaces memoryBytes and blockCacheBytes. Pass these to createMemoryBudget.')
  }
  return memoryBudget
}

function eventsOf(given: EventListeners = {}): EventListeners {
  if (typeof given !== 'object' || given === null) throw invalid('events must be an object of listeners.')
  for (const [name, listener] of Object.entries(given)) checkListener(name, listener)
  return given
}

const knownLimits = ['diskReserveBytes', 'snapshotAgeMaxMs', 'checkedEntriesMax', 'openFilesMax']

function limitsOf(given: LimitOptions = {}): Limits {
  if (typeof given !== 'object' || given === null) throw invalid('limits must be an object.')
  for (const name of Object.keys(given)) {
    if (!knownLimits.includes(name))
      throw invalid(`There is no limit '${name}'${suggestion(name, knownLimits)}. Limits: ${knownLimits.join(', ')}.`)
  }
  const { diskReserveBytes, snapshotAgeMaxMs, checkedEntriesMax, openFilesMax } = given
  return Object.freeze({
    diskReserveBytes:
      diskReserveBytes === undefined
        ? undefined
        : bytesOption('limits.diskReserveBytes', diskReserveBytes, 0, 0, Number.MAX_SAFE_INTEGER),
    snapshotAgeMaxMs: bytesOption('limits.snapshotAgeMaxMs', snapshotAgeMaxMs, 600_000, 0, 2 ** 31 - 1),
    checkedEntriesMax: bytesOption('limits.checkedEntriesMax', checkedEntriesMax, 10_000, 1, 2 ** 31 - 1),
    openFilesMax:
      openFilesMax === undefined ? undefined : bytesOption('limits.openFilesMax', openFilesMax, 0, 1, 2 ** 31 - 1)
  })
}

function choice<Choice extends string>(
  name: string,
  value: unknown,
  choices: readonly Choice[],
  fallback: Choice
): Choice {
  if (value === undefined) return fallback
  if (choices.includes(value as Choice)) return value as Choice
  throw invalid(`${name} must be one of ${choices.map((one) => `'${one}'`).join(', ')}, not ${String(value)}.`)
}
