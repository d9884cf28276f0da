// Runs the checkpoints and backups of an open database.

import native from '#native'
import type { CopySource } from '../backup/copies/source.ts'
import { Disk } from '../disk/fs.ts'
import type { Components } from './components.ts'

export function copySourceOf(components: Components): CopySource {
  const { directory, recovered, engine, tree, environment, settings, closing } = components
  return {
    directory,
    disk: recovered.disk,
    outside: new Disk(environment.fs, environment.executor),
    pin: () => tree.pins.pinForCopy(),
    random: environment.random,
    clock: settings.clock,
    flush: () => flushVisible(components),
    requestCount: () => {
      const { filterChecks, entriesScanned } = native.engineStats(engine)
      return components.now().sequence + filterChecks + entriesScanned
    },
    closing: closing.signal
  }
}

/** Like `Admin.flush`, but waits only for writes that were made before the call. */
export async function flushVisible(components: Components): Promise<void> {
  await components.order.beforeFlush()
  await components.writer.whenFree(() => components.rotate())
  const [newest] = components.tree.frozen
  await components.spaceCompressions.store()
  if (newest !== undefined) await components.scheduler.drainFlushes(newest.upTo.index)
}

export function runCopy<Result>(
  components: Components,
  work: (source: CopySource) => Promise<Result>
): Promise<Result> {
  const running = work(copySourceOf(components)).finally(() => components.copies.delete(running))
  components.copies.add(running)
  return running
}
