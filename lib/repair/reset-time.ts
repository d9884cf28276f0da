// resetTime: sets the time of a closed database back to the clock, after a wrong date has moved it ahead.
//
//   remove what has expired → close → lock → check that nothing expired is left → new manifest → remove the log
//
// The times in a log never go back, so the new manifest begins a new lineage without the log, as a repair does. Feeds
// then copy the entries again, and an archive gets a new base. Both need that, because the log does not show which
// entries were removed. The rename of CURRENT is the commit: recovery discards a log that ends before the manifest.

import native from '#native'
import { Cancellation } from '../backup/copies/cancellation.ts'
import { withDatabase } from '../backup/copies/environment.ts'
import { invalid, VarveError } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import { loadState, numbersOf } from '../components/recovery.ts'
import { Database } from '../database/database.ts'
import { openIn } from '../database/open.ts'
import { checkPath, lockDirectory } from '../disk/directory.ts'
import { join, parseName } from '../disk/files.ts'
import type { Disk } from '../disk/fs.ts'
import { hasExpired } from '../engine/compaction/expiry.ts'
import { replay } from '../engine/log/replay.ts'
import { aheadMsMax, Time } from '../engine/log/time.ts'
import { lineageOf, withNewLineage } from '../engine/tree/lineage.ts'
import { Manifest } from '../engine/tree/manifest.ts'
import { type FlushedState, keyLevelsOf, type Version, withoutMembership } from '../engine/tree/version.ts'
import { type Environment, settingsOf, systemClock } from '../options/options.ts'
import type { KeyOption } from '../options/values.ts'

/** Options of `resetTime`. */
export interface ResetTimeOptions extends KeyOption {
  /** Returns the correct time in milliseconds since 1970. Default: `Date.now`. */
  readonly clock?: (() => number) | undefined
  /** Ends the call with VARVE_ABORTED, and leaves the time as it was. */
  readonly signal?: AbortSignal | undefined
}

/** The result of `resetTime`. */
export interface TimeReset {
  /** By how many milliseconds the time was set back. 0: it was not ahead, and nothing was changed. */
  readonly aheadMs: number
}

/** Another process may open the directory between the two steps. */
const attemptsMax = 3

/** `resetTime` with a file system and executor that the caller provides. @internal */
export async function resetTimeIn(
  directory: string,
  options: ResetTimeOptions,
  environmentOf: () => Environment
): Promise<TimeReset> {
  checkPath('resetTime', directory)
  checkOptions('resetTime', options, ['encryptionKey', 'clock', 'signal'])
  const { encryptionKey, clock = systemClock, signal } = options
  if (typeof clock !== 'function') throw invalid('clock must be a function.')
  const cancellation = new Cancellation('The reset of the time', signal)
  let path: string = directory
  let cleanSequence: number | undefined
  for (let attempts = 0; ; attempts++) {
    cancellation.check()
    const locked = async (disk: Disk, absolute: string, { random }: Environment): Promise<TimeReset | undefined> => {
      path = absolute
      const lock = await lockDirectory(disk, path, true)
      return setBack({ disk, path, random, clock }, cleanSequence).finally(() => native.release(lock))
    }
    const reset = await withDatabase(path, options, locked, environmentOf)
    if (reset !== undefined) return reset
    if (attempts === attemptsMax) {
      const text = `The time of ${path} was not changed, because expired entries are left. Stop all programs that open it, run compact, and repeat the call.`
      throw new VarveError('VARVE_LOCKED', text, { file: path })
    }
    // With a clock that stands still, no further entries expire during the removal.
    const dateMs = clock()
    const db = await openIn(path, { createIfMissing: false, encryptionKey, clock: () => dateMs }, environmentOf)
    cleanSequence = await removeExpired(db, cancellation)
  }
}

const holdsExpired = (version: Version, timeMs: number): boolean =>
  keyLevelsOf(version).some((tables) => tables.some((table) => hasExpired(table, timeMs)))

/** Closes the database with all its entries in tables, and resolves to its last sequence. */
async function removeExpired(db: Database<unknown, unknown>, cancellation: Cancellation): Promise<number> {
  const components = Database.componentsOf(db)
  const remove = async (): Promise<void> => {
    // The removal skips a hash while the build of an index blocks its writes, and after it has ended the process.
    await components.spaces.blocked.lastOf()
    await components.orphanGc.removeExpiredFields()
    const [reason] = components.crashGuard.stopReasons
    if (reason !== undefined) throw invalid(`The time was not changed, because background work is stopped. ${reason}`)
    await db.flush()
    if (holdsExpired(components.tree.version, components.time.now())) await db.compact()
  }
  let sequence = 0
  // Background work writes until this step of closing.
  components.stopServing = async () => {
    sequence = components.position().sequence
    components.rotate()
  }
  await cancellation.race(remove()).finally(() => db.close())
  return sequence
}

interface Locked extends Pick<Environment, 'random'> {
  readonly disk: Disk
  readonly path: string
  readonly clock: () => number
}

/** Resolves to undefined if expired entries have to be removed first. `cleanSequence`: the result of their removal. */
async function setBack(locked: Locked, cleanSequence: number | undefined): Promise<TimeReset | undefined> {
  const { disk, path, random, clock } = locked
  const names = await disk.list(path)
  const { version, nextNumber } = await loadState(disk, path, names, settingsOf({ createIfMissing: false }), 'unknown')
  if (version.member !== undefined) {
    const text = `${path} belongs to a member of a cluster, whose time is not reset. Entries keep expiring there while the log time is ahead.`
    throw new VarveError('VARVE_MEMBER', text, { file: path })
  }
  const end = await endOfLog(locked, names, version)
  const timeMs = Math.floor(clock())
  if (!Number.isSafeInteger(timeMs) || timeMs < 0)
    throw invalid(`The time of ${path} was not changed. clock must return milliseconds since 1970, not ${timeMs}.`)
  const aheadMs = new Time(() => timeMs, end.timeMs, version.timeAnchor).leadMs
  if (aheadMs <= aheadMsMax) return { aheadMs: 0 }
  if (end.sequence !== cleanSequence || end.sequence !== version.flushed.sequence) return undefined
  if (holdsExpired(version, Math.max(end.timeMs, version.timeAnchor?.timeMs ?? 0))) return undefined
  const lineage = { ...lineageOf(version), ended: 'repaired' } as const
  const next = withNewLineage({ ...version, flushed: { ...end, timeMs }, lineage, timeAnchor: undefined }, random)
  const number = names.reduce((most, name) => Math.max(most, parseName(name).number + 1), nextNumber)
  await (await Manifest.create(disk, path, number, next, number + 1)).close()
  for (const name of names) if (['wal', 'manifest'].includes(parseName(name).kind)) await disk.unlink(join(path, name))
  await disk.syncDirectory(path)
  return { aheadMs }
}

async function endOfLog({ disk, path }: Locked, names: readonly string[], version: Version): Promise<FlushedState> {
  const engine = native.createEngine(disk.executor, disk.fs, 0)
  const memtable = native.createMemtable(engine, 1 << 20)
  try {
    await replay(engine, path, numbersOf(names, 'wal'), version, memtable, { applies: 'none' })
    return withoutMembership(native.walState(engine))
  } finally {
    native.release(memtable)
    native.release(engine)
  }
}
