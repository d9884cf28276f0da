// Runs the checkpoints and backups of an open database.

import type { Parts } from '../components/components.ts'
import { Disk } from '../disk/fs.ts'
import type { CopySource } from './copies/source.ts'

export function copySourceOf(parts: Parts): CopySource {
  const { directory, recovered, engine, tree, environment, settings, sweeper, closing } = parts
  return {
    directory,
    disk: recovered.disk,
    outside: new Disk(environment.fs, environment.executor),
    engine,
    tree,
    random: environment.random,
    clock: settings.clock,
    flush: () => flushVisible(parts),
    sweep: () => void sweeper.sweep(),
    closing: closing.signal
  }
}

/** Like `Parts.flush`, but waits only for writes that were made before the call. */
export async function flushVisible(parts: Parts): Promise<void> {
  await parts.writer.settle()
  await parts.writer.whenFree(() => parts.rotate())
  const [newest] = parts.tree.frozen
  await parts.spaceCompressions.store()
  if (newest !== undefined) await parts.scheduler.drainFlushes(newest.upTo.index)
}

export function runCopy<Result>(parts: Parts, work: (source: CopySource) => Promise<Result>): Promise<Result> {
  parts.checkOwner()
  const running = work(copySourceOf(parts)).finally(() => parts.copies.delete(running))
  parts.copies.add(running)
  return running
}
