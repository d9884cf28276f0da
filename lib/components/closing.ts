// Closes a database: accepted writes finish, everything is synced, snapshots and iterators are closed, and the
// directory is released.

import native from '#native'
import { isFull, isNotFound } from '../disk/fs.ts'
import type { Manifest } from '../engine/tree/manifest.ts'
import type { Parts } from './components.ts'
import { shrinkAtClose } from './shrinking.ts'

/**
 * At close, a memtable larger than this is flushed so that the next open is quick. A smaller one is replayed from the
 * log, unless the database is small (shrinking.ts).
 */
const closeFlushBytes = 3 << 20

/**
 * Closes all parts, whatever fails. Rejects afterwards if something could not be written and no earlier error or event
 * has reported that.
 */
export function closeParts(parts: Parts): Promise<void> {
  parts.closed ??= closeOnce(parts)
  return parts.closed
}

async function closeOnce(parts: Parts): Promise<void> {
  const { recovered, environment, writer, scheduler, idleMaintenance, health, engine } = parts
  parts.beginClosing()
  await Promise.allSettled(parts.copies)
  await parts.spaceCompressions.store()
  // An earlier failure was already reported by an event and by every later write.
  const wasHealthy = writer.failure === undefined
  idleMaintenance.end()
  parts.collectionSweeper.end()
  await health.close()
  parts.applier?.end()
  scheduler.end()
  await parts.spaces.parked.lastOf()
  await Promise.all(parts.sweeps)
  await writer.close()
  let failure = parts.endSharing && (await parts.endSharing().catch((error: unknown) => error))
  await parts.applier?.close()
  if (parts.archiver !== undefined) await parts.archiver.close()
  await Promise.all(parts.pins.live().map((pinned) => pinned.release()))
  parts.pins.close()
  if (recovered.manifest !== undefined) failure = await closeFiles(parts, recovered.manifest)
  parts.cacheSize.end()
  parts.tree.close()
  native.release(engine)
  if (recovered.lock !== undefined) native.release(recovered.lock)
  recovered.disk.release()
  native.release(environment.executor)
  failure ??= writer.failure
  if (wasHealthy && failure !== undefined) throw failure
}

// Returns the first error.
async function closeFiles(parts: Parts, manifest: Manifest): Promise<unknown> {
  const { writer, scheduler, idleMaintenance, tree, log, sweeper, recovered } = parts
  const isOwner = await recovered.disk.renewLock(recovered.lock as native.Lock).then(
    () => true,
    () => false
  )
  let failure: unknown
  try {
    // If the files of the log were removed, its records are lost on disk but still in memory, so they are flushed.
    const isLogLost = isNotFound(writer.failure?.cause)
    if (isOwner && (isLogLost || writer.failure === undefined)) {
      if (isLogLost || native.memtableStats(tree.memtable).bytes > closeFlushBytes) parts.rotate()
      if (tree.frozen.length > 0) await scheduler.drainFlushes()
      if (!isLogLost) await shrinkAtClose(parts)
    }
  } catch (error) {
    if (!scheduler.gaveUp) failure = error
  }
  await scheduler.close()
  await idleMaintenance.close()
  try {
    await log.close()
    // A directory that was removed, or that another process has taken, is left as it is.
    if (isOwner && writer.failure === undefined) {
      await log.trim()
      await recordSyncedIndex(parts, manifest)
    }
  } catch (error) {
    failure ??= error
  }
  await manifest.close()
  await sweeper.sweep()
  return failure
}

// Records in the manifest up to which index the log is on disk. If a later open finds a shorter log, it is damaged,
// even if it looks complete.
async function recordSyncedIndex({ provableIndex, tree, installer }: Parts, manifest: Manifest): Promise<void> {
  const syncedIndex = provableIndex()
  manifest.preferShort()
  try {
    await installer.resumeAfterFullDisk()
    if (syncedIndex === tree.version.syncedIndex) return
    await manifest.append(
      () => ({ add: [], remove: [], syncedIndex }),
      () => undefined
    )
  } catch (error) {
    // The record is an additional safeguard. On a full disk it is left out.
    if (!isFull(error)) throw error
  }
}
