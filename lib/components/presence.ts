// Looks into the stored data for the collections that need background work (engine/write/collection-presence.ts).

import native from '#native'
import { bytesOf } from '../base/key-text.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { IndexStore } from '../indexes/local/store.ts'
import type { Components } from './components.ts'

/** A larger range counts as used without a scan, which might have to pass millions of deleted entries. */
const scannedBytesMax = 256 << 10

const storedKeyOf = (key: string): Buffer => bytesOf(String.fromCharCode(systemSpace) + key)

/** Estimates the size of a range of the system space in the tables, without waiting for the disk. */
function tableBytesIn(tree: LsmTree, start: string, end: string): number {
  const first = storedKeyOf(start)
  const last = storedKeyOf(end)
  let bytes = 0
  for (const { number, keyFirst, keyLast } of tree.openTables()) {
    if (last.compare(keyFirst) <= 0 || first.compare(keyLast) > 0) continue
    const { handle } = tree.table(number)
    bytes += native.tableOffset(handle, last, false) - native.tableOffset(handle, first, false)
  }
  return bytes
}

/** Never rejects. */
export function lookForCollections(components: Components): Promise<void> {
  const store = new IndexStore(components)
  return components.writer.observers.presence.look(async (span) => {
    if (tableBytesIn(components.tree, span.start, span.end) > scannedBytesMax) return span.start
    const [first] = await store.page({ space: systemSpace, span, values: false }, 1)
    return first?.[0]
  })
}
