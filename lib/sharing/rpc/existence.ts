// Finds out which keys of a write existed before it.

import { EntryReader } from '../../engine/read/entry.ts'
import { diskNeeded, tiers } from '../../engine/read/reader.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import type { Turn } from '../../engine/read/turn.ts'
import type { SpaceKey } from '../../engine/write/conditional.ts'

export interface ExistenceContext {
  readonly entries: EntryReader
  readonly turn: Turn
  snapshot(opened: (...options: never[]) => unknown): Snapshot
}

/** Resolves to a '1' or '0' for each key. REQUIRES: the writes up to the snapshot are applied. */
export async function existenceAt(
  context: ExistenceContext,
  snapshot: Snapshot,
  keys: Iterable<SpaceKey>
): Promise<string> {
  let digits = ''
  for (const { space, key } of keys) {
    const entries = snapshot.engine === undefined ? context.entries : new EntryReader(snapshot.engine)
    const place = [space.id, key, snapshot.check(), snapshot.timeMs] as const
    const cached = entries.get(...place, tiers.noWait, false)
    const entry = cached === diskNeeded ? await entries.getFromDisk(...place, false) : cached
    digits += entry === undefined ? '0' : '1'
    await context.turn.spend(1)
  }
  return digits
}
