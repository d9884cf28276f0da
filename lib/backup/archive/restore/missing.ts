// The option `restoreIfMissing`: fills a directory that has no database from the archive, while `open` holds its lock.
//
//   RESTORE.tmp → tables and log → fence (writer/fence.ts) → the rest of the log → manifest → CURRENT
//
// RESTORE.tmp shows that the other files are left over from an interrupted restore, and recovery removes it. The former
// writer uploads until the fence, and the restore has all of that.

import { VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import { currentName, holdsData, join, parentOf, restoringName, tableName } from '../../../disk/files.ts'
import { Disk } from '../../../disk/fs.ts'
import { applyKey, checkKeyNameIsFree } from '../../../disk/key-files.ts'
import { lineageOf, withNewLineage } from '../../../engine/tree/lineage.ts'
import { currentManifest, readManifest } from '../../../engine/tree/manifest.ts'
import type { ArchiveSettings } from '../../../options/archive.ts'
import { parseLocation } from '../../../options/bucket.ts'
import type { Environment, Settings } from '../../../options/options.ts'
import { OutageWait } from '../../buckets/outage.ts'
import { Cancellation } from '../../copies/cancellation.ts'
import { Keyring } from '../../copies/keyring.ts'
import {
  beginRestore,
  finishCopy,
  keyOfRestore,
  leaveRestore,
  mayContinueAfter,
  versionOfCopy
} from '../../copies/target.ts'
import { type Archive, withArchive } from '../archive.ts'
import { RestoredHistory } from '../history/history.ts'
import type { SegmentsContext } from '../history/segments.ts'
import type { Chain } from '../log/chain.ts'
import { busyWriter, Fence, fenceTimeoutMs } from '../writer/fence.ts'
import { baseOf, Restoration } from './restore.ts'
import { routeTo } from './spans.ts'

/** Limits the rounds that catch up with the writer, both before and after the fence. */
const roundsMax = 4

const keyAdvice =
  'restoreIfMissing has only the key of open. Restore the archive with restore() or varve restore, which take several keys and can accept plain objects.'

/** Changes nothing if the directory has a database, or if the archive is empty. */
export async function restoreMissing(
  disk: Disk,
  directory: string,
  settings: Settings,
  { fs, executor, random }: Environment
): Promise<void> {
  const names = await disk.list(directory)
  if (names.includes(currentName) && !(names.includes(restoringName) && (await isUnopened(disk, directory, settings))))
    return
  const options = settings.archive as ArchiveSettings
  const outside = new Disk(fs, executor)
  const cancellation = new Cancellation('The restore', options.signal)
  const keyring = new Keyring({ storageKey: settings.encryptionKey }, keyAdvice)
  const access = { ...options, keys: { keyring, disk }, outage: new OutageWait(options) }
  const unlessEmpty = (use: (archive: Archive) => Promise<void>): Promise<void> =>
    withArchive(outside, options.url, access, cancellation, async (archive) =>
      (await archive.chain.findEnd()).number === 0 ? checkMounted(outside, options.url) : use(archive)
    )
  // These files may have writes that the archive lacks. If that is empty, the first `open` was interrupted.
  if (!names.includes(restoringName) && names.some(holdsData)) {
    const text = `${directory} holds files of a database but no CURRENT. Repair it, or empty it to restore the archive.`
    return unlessEmpty(() => Promise.reject(new VarveError('VARVE_CORRUPTION', text, { file: directory })))
  }
  if (settings.encryptionKey !== undefined) await checkKeyNameIsFree(disk, directory)
  await beginRestore(disk, directory)
  try {
    await unlessEmpty((archive) => takeOver(archive, keyring, { disk, directory, random }, settings, cancellation))
  } catch (error) {
    // A start with a wrong key must not cost the download of an earlier one.
    const hasWrongKey = names.includes(restoringName) && (error as VarveError).code === 'VARVE_ENCRYPTION_KEY'
    const keepsTables = cancellation.signal.aborted ? options.keepOnAbort : hasWrongKey || mayContinueAfter(error)
    await cleanUp(disk, directory, keepsTables).catch(() => undefined)
    throw error
  }
  await cleanUp(disk, directory)
}

// A restore that no `open` has completed has no writes of its own, and the former writer may have continued since.
async function isUnopened(disk: Disk, directory: string, { encryptionKey }: Settings): Promise<boolean> {
  await applyKey(disk, directory, encryptionKey)
  const path = join(directory, (await currentManifest(disk, directory)) as string)
  const { fork, sessions } = lineageOf(readManifest(path, await disk.readFile(path)).version)
  return fork?.seal !== undefined && sessions.length === 0
}

async function takeOver(
  archive: Archive,
  keyring: Keyring,
  place: SegmentsContext,
  settings: Settings,
  cancellation: Cancellation
): Promise<void> {
  const { chain } = archive
  const { disk, directory, random } = place
  const route = await routeTo(archive, {})
  const key = await keyOfRestore(disk, directory, { keyring, catalogue: baseOf(route, archive, keyring), random })
  if (key !== undefined) disk.useKey(key)
  // Credentials that cannot write fail before the download.
  await chain.bucket.checkConditionalWrites({ signal: chain.signal })
  const target = { disk, directory, pathOf: ({ number }: { number: number }) => join(directory, tableName(number)) }
  const history = new RestoredHistory(place, chain, settings)
  const fence = new Fence(chain, settings.clock)
  // A slow callback must not use up the time of the fence.
  const onProgress = (done: number, total: number): void => {
    if (!fence.isSet) settings.archive?.onProgress?.(done, total)
  }
  const context = { archive, keyring, moment: {}, target, random, cancellation, onProgress, history }
  const restoration = new Restoration(context, route)
  try {
    await restoration.load()
    const seal = await catchUpToFence(chain, restoration, fence)
    const copy = versionOfCopy(restoration.version)
    const version = await history.finish(withNewLineage({ ...copy, lineage: { ...lineageOf(copy), seal } }, random))
    cancellation.check()
    await finishCopy(disk, directory, version, random(16))
  } catch (error) {
    await fence.lift()
    throw error
  } finally {
    history.release()
  }
  const { sequence, timeMs = 0 } = restoration.result
  const moment = `sequence ${sequence} of ${new Date(timeMs).toISOString()}`
  settings.logger?.info(`varve: restored ${directory} from ${archive.repository.place} up to ${moment}.`)
}

// Returns the number of the fence.
async function catchUpToFence(chain: Chain, restoration: Restoration, fence: Fence): Promise<number> {
  for (let round = 0, before = 0; round < roundsMax && before !== restoration.lastNumber; round++) {
    before = restoration.lastNumber
    await restoration.catchUp()
  }
  for (let round = 1; round <= roundsMax; round++) {
    const setMs = await fence.set(restoration.lastNumber)
    const { kind, number } = await restoration.catchUp()
    // The rest of the fence's time is for opening the database.
    if (kind === 'seal' && (timers.monotonicMs() - setMs < fenceTimeoutMs / 4 || round === roundsMax)) return number
  }
  throw busyWriter(chain)
}

async function cleanUp(disk: Disk, directory: string, keepsTables = false): Promise<void> {
  if ((await disk.statIfThere(join(directory, currentName))) !== undefined) return
  await leaveRestore(disk, directory, keepsTables)
}

/** A drive that is not mounted must not pass for an empty archive. */
export async function checkMounted(outside: Disk, url: string): Promise<void> {
  const location = parseLocation(url)
  if (location.kind !== 'file' || (await outside.statIfThere(parentOf(location.path))) !== undefined) return
  const text = `The archive ${location.url} cannot be reached: ${parentOf(location.path)} is missing. Mount or create it.`
  throw new VarveError('VARVE_BUCKET', text)
}
