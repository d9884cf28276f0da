// Looks into the stored data for the collections that need background work (engine/write/collection-presence.ts).

import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { IndexStore } from '../indexes/local/store.ts'
import type { Components } from './components.ts'

/** Never rejects. */
export function lookForCollections(components: Components): Promise<void> {
  const store = new IndexStore(components)
  return components.writer.observers.presence.look(async (span) => {
    const [first] = await store.page({ space: systemSpace, span, values: false }, 1)
    return first?.[0]
  })
}
