// Closes a database: accepted writes finish, everything is synced, snapshots and iterators are closed, and the
// directory is released.

import native from '#native'
import { noop } from '../base/empty.ts'
import { isNotFound, isShortage } from '../disk/fs.ts'
import { together } from '../disk/together.ts'
import type { Manifest } from '../engine/tree/manifest.ts'
import { closeWaitMs } from '../options/close.ts'
import type { Components } from './components.ts'
import { freezeBeforeClose, shrinkAtClose } from './shrinking.ts'

/**
 * Closes all components, whatever fails. Rejects afterwards if something could not be written and no earlier error or
 * event has reported that.
 */
export function closeComponents(components: Components): Promise<void> {
  components.closed ??= closeOnce(components).finally(() => components.endClosing())
  return components.closed
}

async function closeOnce(components: Components): Promise<void> {
  const { recovered, writer, scheduler, idleMaintenance, health } = components
  components.beginClosing()
  beginDeadline(components)
  await Promise.allSettled([...components.copies, components.damage.close()])
  await components.spaceCompressions.store()
  await components.anchorStore?.close()
  if (components.usedCaches !== undefined) await components.usedCaches.close()
  await components.shortRun.finish()
  if (components.evictors !== undefined) await components.evictors.close()
  // An earlier failure was already reported by an event and by every later write.
  const wasHealthy = writer.failure === undefined
  idleMaintenance.end()
  components.orphanGc.end()
  await health.close()
  components.applier?.end()
  scheduler.end()
  await components.transactions.finishCommits()
  await components.spaces.blocked.lastOf()
  await Promise.all(components.orphanGcPasses)
  await writer.close()
  // A database either depends on an owner or is one.
  const endSharing = components.mode.close ?? components.stopServing
  let failure = endSharing && (await endSharing().catch((error: unknown) => error))
  await components.applier?.close()
  if (components.archiver !== undefined) await components.archiver.close()
  await Promise.all(components.pins.live().map((pinned) => pinned.release()))
  components.pins.close()
  if (recovered.manifest !== undefined) failure = await closeFiles(components, recovered.manifest)
  if (components.mode.leaveTree?.() !== true) release(components)
  if (components.temporary !== undefined) await components.temporary.remove()
  failure ??= writer.failure
  if (wasHealthy && failure !== undefined) throw failure
}

// Much of what closing awaits may in turn wait for a compaction, so the deadline cancels that.
function beginDeadline({ closeDeadline, archiver, spaces, idleMaintenance, scheduler }: Components): void {
  closeDeadline.changes.listen(() => {
    // A build for which accepted writes wait continues until the timeout, and needs compactions.
    if (!closeDeadline.hasPassed || (!closeDeadline.hasTimedOut && spaces.blocked.lastOf() !== undefined)) return
    idleMaintenance.end()
    scheduler.endCompactions()
  })
  closeDeadline.begin(archiver === undefined ? closeWaitMs.plain : closeWaitMs.withArchive)
}

function release({ cacheSize, tree, engine, recovered, environment }: Components): void {
  cacheSize.end()
  tree.close()
  native.release(engine)
  if (recovered.lock !== undefined) native.release(recovered.lock)
  recovered.disk.release()
  native.release(environment.executor)
}

// Returns the first error.
async function closeFiles(components: Components, manifest: Manifest): Promise<unknown> {
  const { writer, scheduler, idleMaintenance, log, fileGc, recovered, activation } = components
  // A visit that has only read leaves the directory as the previous `close` has left it.
  const isUnchanged = (): boolean => !manifest.hasBegun && !activation.isActive
  let isOwner = true
  let failure: unknown
  // It runs beside the following steps. After a failure, `log.close` tries again and reports the error.
  const syncing = writer.failure === undefined && log.state().needsSync && log.trySync()
  if (!isUnchanged()) {
    isOwner = await recovered.disk.renewLock(recovered.lock as native.Lock).then(
      () => true,
      () => false
    )
    if (isOwner) failure = await flushAtClose(components)
  }
  await scheduler.close()
  await idleMaintenance.close()
  // A directory that was removed, or that another process has taken, is left as it is.
  const mayWrite = (): boolean => isOwner && writer.failure === undefined && !isUnchanged()
  try {
    const [, isRenewed] = await together([
      Promise.resolve(syncing).then(() => log.close()),
      mayWrite() && renewManifest(components, manifest)
    ])
    if (isRenewed && mayWrite()) await recordSyncedIndex(components, manifest)
    // This comes last, because it tells the next open that the directory was closed.
    if (mayWrite()) await log.trim(0)
  } catch (error) {
    failure ??= error
  }
  await manifest.close()
  await fileGc.close()
  await components.crashGuard.close(isOwner)
  return failure
}

// Returns the error, if there is one.
async function flushAtClose(components: Components): Promise<unknown> {
  const { writer, scheduler, tree, closeDeadline } = components
  try {
    // If the files of the log were removed, its records are lost on disk but still in memory, so they are flushed.
    const isLogLost = isNotFound(writer.failure?.cause)
    // Any other flush only makes the next open quicker.
    if (!isLogLost && (writer.failure !== undefined || closeDeadline.hasTimedOut)) return undefined
    if (isLogLost) components.rotate()
    else freezeBeforeClose(components)
    if (tree.frozen.length > 0) await scheduler.drainFlushes()
    if (!isLogLost) await shrinkAtClose(components)
    return undefined
  } catch (error) {
    return scheduler.gaveUp ? undefined : error
  }
}

// What closing adds to the manifest is an additional safeguard. Without space or descriptors it is left out.
function unlessShort(error: unknown): false {
  if (!isShortage(error)) throw error
  return false
}

// Replaces a manifest that is long or was removed. Resolves to whether it can be appended to.
function renewManifest({ installer }: Components, manifest: Manifest): Promise<boolean> {
  manifest.preferShort()
  return installer.resumeAfterFullDisk().then(() => true, unlessShort)
}

// Records in the manifest up to which index the log is on disk. If a later open finds a shorter log, it is damaged,
// even if it looks complete.
async function recordSyncedIndex({ provableIndex, tree, archiver }: Components, manifest: Manifest): Promise<void> {
  const archiveMark = archiver?.newMark
  const syncedIndex = provableIndex()
  if (syncedIndex === tree.version.syncedIndex && archiveMark === undefined) return
  await manifest.append(() => ({ add: [], remove: [], syncedIndex, archiveMark }), noop).catch(unlessShort)
}
