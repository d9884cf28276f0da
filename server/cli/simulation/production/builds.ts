// Builds: notices that a leader has stored the first batches of a collection, but not its head.

import type { Database } from '../../../../lib/index.ts'
import { allOwners, orphanGcStep } from '../../../../lib/internal/collections.ts'
import type { ProductionNode } from './node.ts'

/** A batch of a build has more writes. */
const batchWritesMin = 2_000
const [systemSpace, defaultSpace] = [0, 1]

export class Builds {
  #sequence = 0
  #orphans = Number.POSITIVE_INFINITY

  /** Whether the node has begun a build since the last call. */
  hasBegunOn({ member }: ProductionNode): boolean {
    if (member === undefined || member.applied.sequence === this.#sequence) return false
    const [sequence, orphans] = [this.#sequence, this.#orphans]
    this.#sequence = member.applied.sequence
    this.#orphans = orphansIn(member.database)
    return this.#sequence >= sequence + batchWritesMin && this.#orphans > orphans
  }
}

function orphansIn(database: Database<Buffer, Buffer>): number {
  const source = database.source({ idOf: (id) => id, mode: 'blocking' })
  const store: Parameters<typeof orphanGcStep>[0] = {
    pageSubEntries: (range, limits) => source.page(systemSpace, range, limits),
    entryIn: (_, key, wantsValue) => source.get(defaultSpace, key, wantsValue),
    deleteSubEntries: () => {},
    delSubEntry: () => {}
  }
  return orphanGcStep(store, allOwners.gte, 1_000).orphans
}
