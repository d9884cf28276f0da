// Runs `compact()`. A merge drops only what is deleted, or expired by the time of the log. So the deletes that
// background work still owes come first, and the log's time is advanced. In the end the log and the manifest are replaced,
// because they have copies of what the merge has dropped.

import { noop } from '../base/empty.ts'
import { isFull } from '../disk/fs.ts'
import { compactSpan } from '../engine/compaction/manual.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { isEverySpace, spanOfSpace, wholeSpaceOf } from '../engine/write/spaces/space-spans.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import type { Components } from './components.ts'
import type { CompactedSpan } from './open-mode.ts'
import { emptyLog } from './shrinking.ts'

/** REQUIRES: the earlier writes of the caller are flushed. */
export async function runCompaction(components: Components, span: CompactedSpan): Promise<void> {
  const { log, tree } = components
  const space = wholeSpaceOf(span)
  await runStep(components, ({ installer }) => installer.raiseFormat())
  if (tree.aside.size > 0) await runStep(components, ({ damage }) => damage.checkAgain())
  if (space !== undefined || isEverySpace(span)) await deleteLeftovers(components)
  await runStep(components, advanceTime)
  await log.shrink(tree.version.flushed.index)
  await compactSpan(components, span)
  // After the deadline the scheduler skips merges, so deleted entries may still be on disk.
  if (components.closeDeadline.hasPassed) components.checkNotClosed()
  // The elements of collections and the entries of indexes lie outside of the span of their space.
  if (space !== undefined) {
    for (const id of [systemSpace, ...IndexedSpace.idsOfIndexes(components, space)])
      if (!components.isClosed) await compactSpan(components, spanOfSpace(id), 'garbage')
  }
  await runStep(components, replaceLogAndManifest)
}

// Closing waits for a step. A full disk only ends the step, because the merge may free the space that is missing.
async function runStep(components: Components, step: (components: Components) => Promise<void>): Promise<void> {
  if (components.isClosed || components.writer.failure !== undefined) return
  const running = step(components)
  const ended: Promise<void> = running.catch(noop).then(() => void components.orphanGcPasses.delete(ended))
  components.orphanGcPasses.add(ended)
  await running.catch((error: unknown) => {
    if (!isFull(error) && !components.isClosed) throw error
  })
}

// In a cluster only the background passes of the leader may write these deletes.
async function deleteLeftovers(components: Components): Promise<void> {
  if (components.applier !== undefined) return
  const { sequence } = components.tree.version.flushed
  // The removal of fields needs puts, which a full disk refuses. The deletes of orphans go on.
  await runStep(components, ({ orphanGc }) => orphanGc.removeExpiredFields())
  await runStep(components, ({ orphanGc }) => orphanGc.removeOrphans())
  // These include the sweeps of indexes, whose snapshots also keep the deleted entries.
  await Promise.all(components.orphanGcPasses)
  await runStep(components, IndexedSpace.clearOutdated)
  await runStep(components, async ({ admin }) => {
    if (components.position().sequence > sequence) await admin.flush()
  })
}

async function advanceTime(components: Components): Promise<void> {
  const { tree, time, writer } = components
  const logMs = components.position().timeMs
  const nowMs = time.local()
  const hasExpiredSince = tree.version.levels
    .flat()
    .some(
      ({ expiring, expiresFirstMs, expiresLastMs }) => expiring > 0 && expiresFirstMs <= nowMs && expiresLastMs > logMs
    )
  if (hasExpiredSince && nowMs > logMs) await writer.whenFree(() => components.advanceTime(time.local()))
}

// While puts are refused, the prepared segment of the log is the room for deletes.
async function replaceLogAndManifest(components: Components): Promise<void> {
  if (components.health.refusal !== undefined) return
  await emptyLog(components)
  components.recovered.manifest?.forgetEdits()
  await components.installer.resumeAfterFullDisk()
}
