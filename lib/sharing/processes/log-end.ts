// Finds the end of the log without POSITION, which may be outdated until the holder of the lock has opened the database.

import native from '#native'
import type { Components } from '../../components/components.ts'
import { ManifestTail } from '../../engine/tree/manifest-tail.ts'
import { LiveRecovery } from '../readers/live-recovery.ts'

/** Resolves to the index of an entry that no acknowledged write follows; undefined in the directory of a member. */
export async function findLogEnd({ recovered, directory, settings, engine }: Components): Promise<number | undefined> {
  const context = { disk: recovered.disk, directory, settings, engine, manifests: new ManifestTail() }
  const state = await new LiveRecovery({ ...context, followsMember: false }).run()
  if (state === 'member') return undefined
  const { index } = native.walState(state.replayed)
  native.release(state.replayed)
  native.release(state.memtable)
  for (const { handle } of state.tables.values()) native.release(handle)
  return index
}
