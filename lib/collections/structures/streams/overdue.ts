// Passes the entries that have been pending for the longest time to a consumer. Pending entries are stored by their ids, so
// the search reads all those of the group.
import type { Steps } from '../../../base/source.ts'
import { sorted } from '../sorting.ts'
import { announce, each, fetched } from '../store.ts'
import type { StreamEntry } from './entries.ts'
import type { StoredGroup } from './group.ts'
import type { Consumer, Delivered } from './group-records.ts'
import { announceChange, sortedByIds } from './id-map.ts'
import { compareIds } from './ids.ts'

interface Overdue {
  /** In the order of their last deliveries, and then of their ids. */
  readonly due: readonly Delivered[]
  /** If none is due, the earliest delivery of the others; infinite if there are none. */
  readonly earliestAt: number
}

/** The candidates are sorted and cut when they exceed twice the wanted number by this much. */
const surplusMax = 256

/** The first `countMax` pending entries that were last delivered up to `latestAt`, and are still in the stream. */
export function* findOverdue(group: StoredGroup, latestAt: number, countMax: number): Steps<Overdue> {
  const { store } = group.stream
  const entries = group.stream.finder()
  const { count, reader } = yield* fetched(store, () => group.pending())
  announce(store, count >>> 1)
  let due: Delivered[] = []
  let earliestAt = Number.POSITIVE_INFINITY
  // From this time on, an entry changes nothing.
  let bound = Number.POSITIVE_INFINITY
  for (let some = yield* reader(); some !== undefined; some = yield* reader()) {
    const candidates = some.filter(({ deliveredAt }) => deliveredAt < bound)
    yield* each(store, candidates, ({ id, deliveredAt, deliveries }) => {
      if (deliveredAt >= bound || !entries.has(id)) return
      // The copy of the id keeps no page in memory.
      if (deliveredAt <= latestAt) due.push({ id: Buffer.from(id), deliveredAt, deliveries })
      else bound = earliestAt = deliveredAt
    })
    if (due.length < 2 * countMax + surplusMax) continue
    due = yield* oldestOf(group, due, countMax)
    bound = (due.at(-1) as Delivered).deliveredAt
  }
  return { due: yield* oldestOf(group, due, countMax), earliestAt }
}

function* oldestOf({ stream }: StoredGroup, all: readonly Delivered[], countMax: number): Steps<Delivered[]> {
  const byId = (a: Delivered, b: Delivered): number => compareIds(a.id, b.id)
  const oldest = yield* sorted(stream.store, all, ({ deliveredAt }) => deliveredAt, byId)
  oldest.length = Math.min(oldest.length, countMax)
  return oldest
}

const partSize = 2_048

/** Visits what `findOverdue` has found, each entry with its former delivery. `seenAt` is the time of the new one. */
export function* deliverOverdue(
  group: StoredGroup,
  { number, seenAt }: Consumer,
  due: readonly Delivered[],
  visit: (entry: StreamEntry, former: Delivered) => void
): Steps<void> {
  const { store } = group.stream
  const entries = group.stream.finder()
  announceChange(store, 5 * due.length)
  for (let start = 0; start < due.length; start += partSize) {
    const delivered: Delivered[] = []
    yield* each(store, due.slice(start, start + partSize), (former) => {
      visit(entries.get(former.id) as StreamEntry, former)
      delivered.push({ id: former.id, deliveredAt: seenAt, deliveries: former.deliveries + 1n })
      store.spend(3)
    })
    yield* group.setAllPending(number, yield* sortedByIds(store, delivered, ({ id }) => id))
  }
}
