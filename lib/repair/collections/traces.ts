// Tells whether a database may have collections. `verify` and `repair` read all of its keys only if it does.

import native from '#native'
import { isSubkey } from '../../collections/structures/subkeys.ts'
import type { Components } from '../../components/components.ts'
import { callNative } from '../../disk/fs.ts'
import { entriesOf } from '../../engine/log/entry.ts'
import { hasHeads, type TableFile, type Version } from '../../engine/tree/version.ts'
import { CollectionPresence } from '../../engine/write/collection-presence.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import { limits } from '../../options/options.ts'

// Subkeys are the first keys of the system space, and so of a table.
const showsCollections = (table: TableFile): boolean =>
  hasHeads(table) || (table.keyFirst[0] === systemSpace && isSubkey(table.keyFirst.subarray(1)))

export const tablesShowCollections = ({ levels }: Version): boolean => levels.flat().some(showsCollections)

export async function mayHaveCollections({ engine, tree, log, turn }: Components): Promise<boolean> {
  if (tablesShowCollections(tree.version)) return true
  const presence = new CollectionPresence()
  for (let next = tree.version.flushed.index + 1; next <= log.state().index;) {
    const entries = entriesOf(callNative(() => native.readRecords(engine, next, limits.slicedBytes)))
    for (const { kind, payload } of entries) {
      if (kind !== 'batches') continue
      presence.notePayload(payload)
      if (presence.hasSubkeys || native.holdsHeads(payload)) return true
    }
    next += entries.length
    await turn.spend(limits.slicedOperations)
  }
  return false
}
