// The option `restoreIfMissing`: fills a directory that has no database from the archive, while `open` holds its lock.
//
//   RESTORE.tmp → fence the timeline → tables → manifest → CURRENT
//
// Without CURRENT, RESTORE.tmp shows that the other files are left over from an interrupted restore. With CURRENT,
// recovery removes it. The fence comes first, so the restore has everything that the former writer ever uploads.

import { VarveError } from '../../base/errors.ts'
import { currentName, join, parentOf, parseName, restoringName, tableName } from '../../disk/files.ts'
import { Disk } from '../../disk/fs.ts'
import { lineageOf } from '../../engine/tree/lineage.ts'
import type { ArchiveSettings } from '../../options/archive.ts'
import { parseLocation } from '../../options/bucket.ts'
import type { Environment, Settings } from '../../options/options.ts'
import { Cancellation } from '../copies/cancellation.ts'
import { finishCopy } from '../copies/target.ts'
import { type Archive, withArchive } from './archive.ts'
import type { Chain } from './chain.ts'
import { following } from './log-object.ts'
import type { ReplayContext } from './replay.ts'
import { restoreRoute } from './restore.ts'
import { routeTo } from './spans.ts'

const fenceAttemptsMax = 100

const holdsData = (name: string): boolean => ['table', 'wal', 'manifest'].includes(parseName(name).kind)

/** Changes nothing if the directory has a database, or if the archive is empty. */
export async function restoreMissing(
  disk: Disk,
  directory: string,
  settings: Settings,
  { fs, executor, random }: Environment
): Promise<void> {
  const names = await disk.list(directory)
  if (names.includes(currentName)) return
  const options = settings.archive as ArchiveSettings
  const outside = new Disk(fs, executor)
  const cancellation = new Cancellation('The restore', options.signal)
  const unlessEmpty = (use: (archive: Archive) => Promise<void>): Promise<void> =>
    withArchive(outside, options.url, options, cancellation, async (archive) =>
      (await archive.chain.findEnd()).number === 0 ? checkMounted(outside, options.url) : use(archive)
    )
  // These files may have writes that the archive lacks. If that is empty, the first `open` was interrupted.
  if (!names.includes(restoringName) && names.some(holdsData)) {
    const text = `${directory} holds files of a database but no CURRENT. Repair it, or empty it to restore the archive.`
    return unlessEmpty(() => Promise.reject(new VarveError('VARVE_CORRUPTION', text, { file: directory })))
  }
  await disk.writeFile(join(directory, restoringName), new Uint8Array(0))
  await removeData(disk, directory)
  try {
    await unlessEmpty(async (archive) => {
      // A writer must not be stopped before it has completed a base that its log needs.
      await routeTo(archive, {})
      const target = targetOf(disk, directory, await fenceTimeline(archive.chain, settings.clock))
      const context = { route: await routeTo(archive, {}), moment: {}, target, random }
      const onProgress = (done: number, total: number) => options.onProgress?.(done, total)
      const { sequence, timeMs = 0 } = await restoreRoute(archive, context, { onProgress }, cancellation)
      const moment = `sequence ${sequence} of ${new Date(timeMs).toISOString()}`
      settings.logger?.info(`varve: restored ${directory} from ${archive.repository.place} up to ${moment}.`)
    })
  } catch (error) {
    await cleanUp(disk, directory).catch(() => undefined)
    throw error
  }
  await cleanUp(disk, directory)
}

function targetOf(disk: Disk, directory: string, fence: number): ReplayContext['target'] {
  return {
    disk,
    pathOf: ({ number }) => join(directory, tableName(number)),
    finish: (version, identity) =>
      finishCopy(disk, directory, { ...version, lineage: { ...lineageOf(version), seal: fence } }, identity)
  }
}

async function removeData(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.list(directory)) if (holdsData(name)) await disk.unlink(join(directory, name))
  await disk.syncDirectory(directory)
}

async function cleanUp(disk: Disk, directory: string): Promise<void> {
  if ((await disk.statIfThere(join(directory, currentName))) !== undefined) return
  await removeData(disk, directory)
  await disk.unlink(join(directory, restoringName))
}

// A drive that is not mounted must not pass for an empty archive.
async function checkMounted(outside: Disk, url: string): Promise<void> {
  const location = parseLocation(url)
  if (location.kind !== 'file' || (await outside.statIfThere(parentOf(location.path))) !== undefined) return
  const text = `The archive ${location.url} cannot be reached: ${parentOf(location.path)} is missing. Mount or create it.`
  throw new VarveError('VARVE_BUCKET', text)
}

// Returns the number of the fence.
async function fenceTimeline(chain: Chain, clock: () => number): Promise<number> {
  for (let attempt = 0, number = 0; attempt < fenceAttemptsMax; attempt++) {
    number = (await chain.findEnd(number)).number
    const link = await chain.readLast(number)
    if (link.kind === 'seal') return number
    if ((await chain.create(following(link, 'seal', clock()))) !== undefined) return number + 1
  }
  const text = `The archive ${chain.bucket.url} cannot be taken over while its writer uploads without pause. Stop that writer.`
  throw new VarveError('VARVE_ARCHIVE_CONFLICT', text)
}
