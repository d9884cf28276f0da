// The option `archive` of `open`: its type, defaults and checks.

import { invalid } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import { type BucketOptions, bucketOptionNames, checkBucketOptions } from './bucket.ts'
import { bytesOption, flag } from './values.ts'

/** Continuous backup to object storage. */
export interface ArchiveOptions extends BucketOptions {
  /** `s3://bucket/prefix` or `file:///directory`. Each database needs its own. */
  readonly url: string
  /** How often new writes are uploaded, in milliseconds. Default 1000. */
  readonly intervalMs?: number | undefined
  /** The longest time in milliseconds between base backups of a database that is written to. Default: one day. */
  readonly baseIntervalMs?: number | undefined
  /**
   * For how many milliseconds each moment stays restorable. The newest one always does. Default: the retention
   * that the archive has recorded, and 7 days for a new one.
   */
  readonly keepMs?: number | undefined
  /** The longest time in milliseconds that `close`, or the end of the program, waits for the last uploads. Default 5000. */
  readonly closeTimeoutMs?: number | undefined
  /**
   * If the directory has no database, `open` restores the newest state of the archive and takes it over. It rejects if
   * the bucket cannot be reached. Default false.
   */
  readonly restoreIfMissing?: boolean | undefined
  /** Called during that restore with the number of processed bytes and their total. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined
  /** Cancels that restore. */
  readonly signal?: AbortSignal | undefined
  /** Whether a cancelled restore leaves its tables, so that the next `open` continues with them. Default false. */
  readonly keepOnAbort?: boolean | undefined
}

/** @internal */
export interface ArchiveSettings extends ArchiveOptions {
  readonly intervalMs: number
  readonly baseIntervalMs: number
  readonly closeTimeoutMs: number
  readonly restoreIfMissing: boolean
}

const dayMs = 86_400_000
const names = [
  'url',
  'intervalMs',
  'baseIntervalMs',
  'keepMs',
  'closeTimeoutMs',
  'restoreIfMissing',
  'onProgress',
  'signal',
  'keepOnAbort'
]

/** Throws VARVE_INVALID_ARGUMENT. It makes no request. @internal */
export function archiveSettingsOf(options: ArchiveOptions): ArchiveSettings {
  checkOptions('archive', options, [...names, ...bucketOptionNames])
  const { url, onProgress, signal, keepMs } = options
  checkBucketOptions(url, options)
  if (onProgress !== undefined && typeof onProgress !== 'function')
    throw invalid('archive.onProgress must be a function.')
  if (signal !== undefined && !(signal instanceof AbortSignal)) throw invalid('archive.signal must be an AbortSignal.')
  const most = Number.MAX_SAFE_INTEGER
  return {
    ...options,
    intervalMs: bytesOption('archive.intervalMs', options.intervalMs, 1000, 1, dayMs),
    baseIntervalMs: bytesOption('archive.baseIntervalMs', options.baseIntervalMs, dayMs, 1, most),
    keepMs:
      keepMs === undefined
        ? undefined
        : bytesOption('archive.keepMs', keepMs === Number.POSITIVE_INFINITY ? most : keepMs, 0, 0, most),
    closeTimeoutMs: bytesOption('archive.closeTimeoutMs', options.closeTimeoutMs, 5000, 0, dayMs),
    keepOnAbort: flag('archive.keepOnAbort', options.keepOnAbort, false),
    restoreIfMissing: flag('archive.restoreIfMissing', options.restoreIfMissing, false)
  }
}
