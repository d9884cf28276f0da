// repair: saves what can be read of a damaged database. It repairs the files (files/repair.ts), and then the
// collections in them (collections/repair.ts) and the indexes (indexes.ts). Each call checks both, so
// it completes an interrupted repair.

import { Cancellation, type CopyOptions, checkOptions } from '../backup/copies/cancellation.ts'
import { invalid } from '../base/errors.ts'
import { checkPath } from '../disk/directory.ts'
import { type Environment, realEnvironment } from '../options/options.ts'
import type { KeyOption } from '../options/values.ts'
import { type RepairedCollection, repairCollections } from './collections/repair.ts'
import type { DamagedFile } from './files/lost.ts'
import { repairFiles } from './files/repair.ts'
import { type IndexName, repairIndexes } from './indexes.ts'
import { type ResetTimeOptions, resetTimeIn, type TimeReset } from './reset-time.ts'
import { openAlone } from './verify.ts'

/** Options of `repair`. */
export interface RepairOptions extends CopyOptions, KeyOption {
  /** true: reports the damage and the losses of a repair, but changes nothing. Default false. */
  readonly dryRun?: boolean | undefined
  /** Called while collections are checked, with the number of entries that were read and an estimate of their total. */
  readonly onCollectionProgress?: ((done: number, total: number) => void) | undefined
}

/** The result of `repair`. */
export interface Repair {
  /** true if no file, collection or index was damaged. In that case no key was changed. */
  readonly ok: boolean
  /** The damaged files, each with its lost entries. */
  readonly files: readonly DamagedFile[]
  /**
   * The damaged collections. Left out if the database has never had a collection, and in a dry run that has found a
   * damaged file.
   */
  readonly collections?: readonly RepairedCollection[]
  /** The indexes that the next `open` or declaration builds again. Left out if there are none. */
  readonly indexes?: readonly IndexName[]
  /** Whether any entry was lost. */
  readonly isLossy: boolean
  /** The directory that contains the original files that were replaced. */
  readonly keptIn?: string
}

/**
 * Repairs a damaged database, which must be closed. Keeps every readable entry, and reports the key ranges in which
 * entries were lost. A damaged collection is rebuilt from its readable members. The original files that the repair
 * replaces are kept in the subdirectory `lost/`.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_LOCKED, VARVE_MEMBER, VARVE_UNSUPPORTED, VARVE_IO_ERROR, VARVE_DISK_FULL,
 * VARVE_ABORTED, VARVE_ENCRYPTION_KEY
 * @example
 * import { repair } from 'varve'
 * const { files, keptIn } = await repair('./data')
 * for (const { name, error, lost } of files) console.log(name, error, lost)
 */
export async function repair(directory: string, options: RepairOptions = {}): Promise<Repair> {
  return repairIn(directory, options, realEnvironment)
}

/**
 * `repair` with a file system and executor that the caller provides.
 * @internal
 */
export async function repairIn(
  directory: string,
  options: RepairOptions,
  environmentOf: () => Environment
): Promise<Repair> {
  checkPath('repair', directory)
  checkOptions('repair', options, ['dryRun', 'onCollectionProgress', 'encryptionKey'])
  const { dryRun: isDryRun = false, onCollectionProgress: onProgress } = options
  if (typeof isDryRun !== 'boolean') throw invalid('dryRun must be true or false.')
  if (onProgress !== undefined && typeof onProgress !== 'function')
    throw invalid('onCollectionProgress must be a function.')
  const cancellation = new Cancellation('The repair', options.signal)
  cancellation.check()
  const { path, ...report } = await repairFiles(directory, { ...options, isDryRun, cancellation }, environmentOf)
  if (isDryRun && !report.ok) return report
  const common = {
    open: (readOnly: boolean) => openAlone(path, readOnly, environmentOf, options),
    isDryRun,
    checkGoesOn: () => cancellation.check()
  }
  const lost = report.files.flatMap((file) => file.lost.flatMap((one) => (one.kind === 'keys' ? one : [])))
  const collections = await repairCollections({ ...common, lost, onProgress })
  const isWell = (collections?.length ?? 0) === 0
  const isLossy = report.isLossy || !isWell
  const indexes = await repairIndexes({ ...common, isLossy })
  const ok = report.ok && isWell && indexes.length === 0
  return { ...report, ok, ...(collections && { collections }), ...(indexes.length > 0 && { indexes }), isLossy }
}

/**
 * Sets the time of a closed database back to the clock, after a wrong date has moved it ahead. It first removes all that
 * has expired by the wrong time, which may compact the database. Change feeds end with VARVE_HISTORY_GONE. After a power
 * cut the database has its old or its new time, and the call can be repeated.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_LOCKED, VARVE_MEMBER, VARVE_CORRUPTION, VARVE_DISK_FULL, VARVE_ABORTED,
 * VARVE_ENCRYPTION_KEY
 * @example
 * import { resetTime } from 'varve'
 * const { aheadMs } = await resetTime('./data')
 */
export async function resetTime(directory: string, options: ResetTimeOptions = {}): Promise<TimeReset> {
  return resetTimeIn(directory, options, realEnvironment)
}
