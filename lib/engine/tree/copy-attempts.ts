// CopyAttempts: decides whether a copy that has given way (version-pins.ts) goes on with a newer version.
//
// A copy that is faster than its tables are rewritten lacks less of each version than of the one before. Compactions come
// in bursts, so it gives up only when that has failed several times since the version of which it lacked least.

import { VarveError } from '../../base/errors.ts'
import { sizeText } from '../../base/size-text.ts'
import { bytesOf, filesOf, type Version } from './version.ts'

const attemptsWithoutGainMax = 6

export class CopyAttempts {
  readonly #what: string
  #last: { readonly version: Version; readonly missingBytes: number } | undefined
  /** What has happened since the version of which the copy lacked least. */
  #since = { missingBytes: Number.POSITIVE_INFINITY, ms: 0, attempts: 0, copiedBytes: 0, writtenBytes: 0 }

  /** `what` begins the error message, for example "The backup". */
  constructor(what: string) {
    this.#what = what
  }

  /** The copy begins with a version. Throws VARVE_DISK_FULL with both rates if it does not keep up. */
  begin(version: Version, missingBytes: number, nowMs: number): void {
    const before = this.#last
    const since = this.#since
    this.#last = { version, missingBytes }
    if (before === undefined || missingBytes < since.missingBytes) {
      this.#since = { missingBytes, ms: nowMs, attempts: 0, copiedBytes: 0, writtenBytes: 0 }
      return
    }
    const older = new Set(filesOf(before.version.levels).map(({ number }) => number))
    since.writtenBytes += bytesOf(filesOf(version.levels).filter(({ number }) => !older.has(number)))
    if (missingBytes < before.missingBytes || ++since.attempts < attemptsWithoutGainMax) return
    const rateOf = (bytes: number): string =>
      `${sizeText(Math.round((1000 * bytes) / Math.max(1, nowMs - since.ms)))}/s`
    throw new VarveError(
      'VARVE_DISK_FULL',
      `${this.#what} cannot end: it copies ${rateOf(since.copiedBytes)}, but tables are rewritten at ` +
        `${rateOf(since.writtenBytes)}, and the disk has no room to keep the old ones. ` +
        'Enlarge the disk, speed up the transfer, or repeat it while there are fewer writes.'
    )
  }

  noteCopied(bytes: number): void {
    this.#since.copiedBytes += bytes
  }
}
