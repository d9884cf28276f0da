// What all reads of ranges through indexes share: their snapshot and their signal.

import { VarveError } from '../base/errors.ts'
import type { Snapshot } from '../read/snapshot.ts'
import type { LiveIndex } from './live-index.ts'
import type { IndexStore } from './store.ts'

/** Resolves to `given`, or else to a new snapshot: of the state at the call, or at the end of the last build. */
export async function snapshotFor(
  store: IndexStore,
  indexes: readonly LiveIndex[],
  given?: Snapshot
): Promise<Snapshot> {
  for (const live of indexes) if (!live.isComplete) await live.ready
  // A snapshot of an attached thread shows only the writes that the owner has answered.
  if (store.context.settings.attach) await store.context.writer.settle()
  for (const live of indexes) live.check(given)
  return given ?? store.context.snapshot(snapshotFor)
}

export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal?.aborted !== true) return
  throw new VarveError('VARVE_ABORTED', 'The read was aborted by its signal.', { cause: signal.reason })
}
