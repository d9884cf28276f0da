// Converts the options of Level to those of varve. Level lets a program add options of its own to any call, so only
// known options are passed on.

import { type AbstractDatabaseOptions, AbstractSnapshot } from 'abstract-level'
import { invalid } from '../../base/errors.ts'
import { lenientUtf8 } from '../../bytes/encodings.ts'
import type { AnyOperation, ExpiryOptions, OpenOptions, Snapshot } from '../../index.ts'
import { optionNames } from '../../options/options.ts'
import { isUnset } from '../../options/unset-keys.ts'
import { expiryAfter } from '../expiry.ts'

/** The formats in which abstract-level passes encoded keys and values. varve has encodings with the same names. */
export type Format = 'utf8' | 'buffer' | 'view'
/** An encoded key or value. */
export type Data = string | Buffer | Uint8Array

/** abstract-level has options of these names, or `openOptionsOf` converts them. */
const converted = ['keyEncoding', 'valueEncoding', 'createIfMissing', 'errorIfExists', 'compression'] as const
type PassedOn = Exclude<keyof OpenOptions, (typeof converted)[number]>
const passedOn = optionNames.filter((name) => !converted.some((one) => one === name)) as PassedOn[]

/** The options of abstract-level, those of varve's `open`, and those of classic-level that varve has, too. */
export interface VarveLevelOptions<Key, Value>
  extends AbstractDatabaseOptions<Key, Value>,
    Pick<OpenOptions, PassedOn> {
  /** true means 'lz4', and false means 'none'. */
  readonly compression?: OpenOptions['compression'] | boolean | undefined
  /** classic-level's name of `blockCacheBytes`. */
  readonly cacheSize?: number | undefined
  /** classic-level's name of `memtableBytes`. */
  readonly writeBufferSize?: number | undefined
  /** classic-level's name of `tableBytes`. */
  readonly maxFileSize?: number | undefined
  /** true: shares the directory with the instances in other threads of this process. */
  readonly multithreading?: boolean | undefined
}

/** The option that `put`, `del` and `batch` have in addition to those of abstract-level. */
export interface SyncOption {
  /** true: resolves when the write is on disk. */
  readonly sync?: boolean | undefined
}

/** @internal */
export function openOptionsOf(options: VarveLevelOptions<unknown, unknown>): OpenOptions {
  const { compression } = options
  const named = [
    ['blockCacheBytes', within(options.cacheSize, 0, 2 ** 40)],
    ['memtableBytes', within(options.writeBufferSize, 16 << 10, 1 << 30)],
    ['tableBytes', within(options.maxFileSize, 32 << 10, 1 << 30)],
    ['compression', compression === true ? 'lz4' : compression === false ? 'none' : compression],
    ['createIfMissing', options.createIfMissing],
    ['errorIfExists', options.errorIfExists],
    ...passedOn.map((name) => [name, options[name]])
  ]
  // `open` refuses a key that is undefined for a new database.
  const unset = isUnset(options, 'encryptionKey') && { encryptionKey: undefined }
  return { ...Object.fromEntries(named.filter(([, value]) => value !== undefined)), ...unset }
}

const keyLike = /crypt|cipher|^((storage|master|secret|data|db)[_-]?)?key(_?file)?$|^(password|passphrase|secret)$/i

/** Level ignores unknown options. For a key under another name, that would store the data unencrypted. @internal */
export function checkKeyName(options: Pick<OpenOptions, 'encryptionKey'>): void {
  if (options.encryptionKey !== undefined) return
  const [name] = Object.entries(options).find(([name, value]) => value && keyLike.test(name)) ?? []
  if (name !== undefined)
    throw invalid(`VarveLevel has no option '${name}'. Pass a key as encryptionKey, or leave the option out.`)
}

// LevelDB moves a size into its range, where varve refuses it.
function within(size: number | undefined, least: number, most: number): number | undefined {
  return typeof size === 'number' && !Number.isNaN(size) ? Math.min(Math.max(Math.floor(size), least), most) : undefined
}

/** LevelDB stores a lone surrogate as U+FFFD, where varve refuses it. @internal */
export const storable = <Given extends Data | undefined>(data: Given): Given =>
  typeof data === 'string' ? (data.toWellFormed() as Given) : data

const withExpiry = <Options extends ExpiryOptions | undefined>(options: Options): Options =>
  options?.ttl === undefined ? options : { ...options, ttl: undefined, ...expiryAfter(options.ttl) }

/** @internal */
export const putOptionsOf = ({ keyEncoding, valueEncoding, sync, ttl, expiresAt }: CallOptions): CallOptions =>
  withExpiry({ keyEncoding, valueEncoding, sync: Boolean(sync), ttl, expiresAt } as CallOptions)

// The declarations of abstract-level lack the parameter of this constructor.
const OwnedSnapshot: new (options: object) => AbstractSnapshot = AbstractSnapshot

/** @internal */
export class LevelSnapshot extends OwnedSnapshot {
  readonly #inner: Snapshot

  constructor(inner: Snapshot, options: object) {
    super(options)
    this.#inner = inner
  }

  /** The snapshot of varve. Throws LEVEL_SNAPSHOT_NOT_OPEN after `close`, as `ref` does. */
  get inner(): Snapshot {
    this.ref()
    this.unref()
    return this.#inner
  }

  async _close(): Promise<void> {
    this.#inner.close()
  }
}

/** @internal */
export interface Formats {
  readonly keyEncoding: Format
  readonly valueEncoding: Format
}

/** The options that abstract-level passes to the methods of an implementation. @internal */
export interface CallOptions extends Formats, SyncOption, ExpiryOptions {
  readonly snapshot?: LevelSnapshot | null
}

/** @internal */
export interface ScanOptions extends CallOptions {
  readonly gt?: Data
  readonly gte?: Data
  readonly lt?: Data
  readonly lte?: Data
  readonly reverse: boolean
  /** -1: no limit. */
  readonly limit: number
  readonly keys?: boolean
  readonly values?: boolean
  readonly fillCache?: boolean
  readonly signal?: AbortSignal
}

/** @internal */
export interface LevelOperation extends Formats, ExpiryOptions {
  readonly type: 'put' | 'del'
  readonly key: Data
  readonly value: Data
}

/** @internal */
export type ReadOptions = Formats & { readonly snapshot?: Snapshot }

/** Level decodes bytes that are not UTF-8 to U+FFFD, where varve rejects. */
const readAs = (format: Format): unknown => (format === 'utf8' ? lenientUtf8 : format)

/** @internal */
export function readOptionsOf({ keyEncoding, valueEncoding, snapshot }: CallOptions): ReadOptions {
  return { keyEncoding, valueEncoding: readAs(valueEncoding), snapshot: snapshot?.inner } as ReadOptions
}

/** @internal */
export function scanOptionsOf(options: ScanOptions): Omit<ScanOptions, 'snapshot'> & ReadOptions {
  const { gte, lte, reverse, limit, keys, values, fillCache, signal, keyEncoding, valueEncoding } = options
  // Level ignores `gt` beside `gte`, and `lt` beside `lte`, where varve applies both.
  const gt = gte === undefined ? options.gt : undefined
  const lt = lte === undefined ? options.lt : undefined
  const snapshot = options.snapshot?.inner
  const known = {
    gt: storable(gt),
    gte: storable(gte),
    lt: storable(lt),
    lte: storable(lte),
    reverse,
    limit: Math.min(limit, Number.MAX_SAFE_INTEGER),
    keys,
    values,
    fillCache: fillCache === undefined || Boolean(fillCache),
    signal,
    keyEncoding: readAs(keyEncoding),
    valueEncoding: readAs(valueEncoding),
    snapshot
  }
  return known as ReturnType<typeof scanOptionsOf>
}

/** @internal */
export function clearOptionsOf(options: ScanOptions): ScanOptions {
  const { gt, gte, lt, lte, reverse, limit, keyEncoding } = scanOptionsOf(options)
  const given = Object.entries({ gt, gte, lt, lte, reverse, limit, keyEncoding, sync: options.sync === true })
  return Object.fromEntries(given.filter(([, value]) => value !== undefined)) as unknown as ScanOptions
}

/** @internal */
export function operationOf({
  type,
  key,
  value,
  keyEncoding,
  valueEncoding,
  ttl,
  expiresAt
}: LevelOperation): AnyOperation {
  if (type === 'del') return { type, key: storable(key), keyEncoding }
  const put = { type, key: storable(key), value: storable(value), keyEncoding, valueEncoding, ttl, expiresAt }
  return withExpiry(put as ExpiryOptions) as AnyOperation
}
