// The owner's side of `db.migrate`. While steps run in any thread or process, its writes may pass an index by function
// that cannot check them (indexes/local/indexed-space.ts). This state is not stored, so it cannot outlive its runner.

import { sleep } from '../base/clock.ts'
import { noop } from '../base/empty.ts'
import { keepAliveTimers } from '../base/timers.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import type { IndexContext } from '../indexes/local/store.ts'

/** Tells the owner when the steps of a migration run. */
export interface Migrating {
  /** Resolves when the writes of an earlier runner are over. */
  begin(): Promise<void>
  /** Resolves when the owner has built the indexes again that the steps have passed. */
  end(): Promise<void>
}

export interface MigrationContext extends IndexContext {
  migrationRunner: unknown
}

const pauseMs = 5

export const localMigrating = (context: MigrationContext): Migrating => ({
  begin: () => beginMigration(context, context),
  end: () => endMigration(context, context)
})

/** The lock of a killed runner is free before its last requests have arrived, so the next one waits for its end here. */
export async function beginMigration(context: MigrationContext, runner: unknown): Promise<void> {
  while ((context.migrationRunner ?? runner) !== runner && !context.isClosed) await sleep(keepAliveTimers, pauseMs)
  context.migrationRunner = runner
}

/** Does nothing for any other than the present runner. */
export async function endMigration(context: MigrationContext, runner: unknown): Promise<void> {
  // Closing finishes the accepted writes of a step.
  if (context.migrationRunner !== runner || context.isClosed) return
  context.migrationRunner = undefined
  await rebuildIndexes(context)
}

/** Builds the indexes by function again that have failed, or are about to. Their `ready` reports a new failure. */
export async function rebuildIndexes(context: IndexContext): Promise<void> {
  const buildsEnded = () => Promise.all(IndexedSpace.byFunction(context).map(({ built }) => built.catch(noop)))
  await buildsEnded()
  IndexedSpace.redeclareFailed(context)
  await buildsEnded()
}
