// Hides the keys that a shard stores without owning them: those that are arriving, and those that are not cleaned up yet.

import { type Page, type PageLimits, type PageRange, rangeAfter, type Source } from '../../../lib/internal/base.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { type OwnedSource, ownershipIn } from './shard-state.ts'
import { systemDatabase } from './store.ts'

/** Shorter pages would need a seek for every few hidden keys. */
const examinedMin = 64

/** The number of entries that a page may examine. */
export const examinedBy = ({ entriesMax }: PageLimits, ownership: Ownership | undefined): number =>
  ownership?.hasHiddenKeys === true ? Math.max(entriesMax, examinedMin) : entriesMax

/** The source as clients may see it. Its pages may be empty although the range goes on. */
export function ownedPart(source: Source): OwnedSource {
  const ownership = ownershipIn(source)
  if (ownership === undefined) return source
  const page = (space: number, range: PageRange, limits: PageLimits): Page => {
    if (space >= systemDatabase) return source.page(space, range, limits)
    const stored = source.page(space, range, { ...limits, entriesMax: examinedBy(limits, ownership) })
    const entries = stored.entries.filter(([key]) => ownership.owns(slotOf(key)))
    const last = entries.splice(limits.entriesMax).length > 0 ? entries.at(-1) : undefined
    return { entries, rest: last === undefined ? stored.rest : rangeAfter(range, last[0]) }
  }
  return {
    ownership,
    get nowMs() {
      return source.nowMs
    },
    get: (space, key, wantsValue) =>
      space >= systemDatabase || ownership.owns(slotOf(key)) ? source.get(space, key, wantsValue) : undefined,
    page,
    prefetch: (space, keys, valueBytesMax) => source.prefetch(space, keys, valueBytesMax),
    forget: () => source.forget()
  }
}
